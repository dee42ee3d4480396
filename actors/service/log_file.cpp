#include "actors/service/log_file.hpp"

#include <cerrno>
#include <cstring>
#include <utility>

#include <fcntl.h>
#include <unistd.h>

#include <nlohmann/json.hpp>
#include <spdlog/async.h>
#include <spdlog/details/os.h>
#include <spdlog/sinks/dist_sink.h>
#include <spdlog/spdlog.h>

namespace kommander::server {

namespace {

/// Queue capacity. Each line takes about 400 bytes.
constexpr std::size_t queued_lines_max = 1024;

/// Forwards lines, and reports how many the queue has dropped. Called only on the queue's thread.
class loss_reporter final : public spdlog::sinks::dist_sink_mt {
public:
  loss_reporter(std::vector<spdlog::sink_ptr> outputs, spdlog::details::thread_pool& queue)
    : dist_sink{std::move(outputs)},
      queue_{queue} {
    // nop
  }

protected:
  void sink_it_(const spdlog::details::log_msg& line) override {
    auto lost = queue_.overrun_counter();
    if (auto before = std::exchange(reported_, lost); lost > before) {
      auto text = std::to_string(lost - before) + " log lines were lost, because the output was blocked";
      dist_sink::sink_it_({line.time, {}, line.logger_name, spdlog::level::warn, text});
    }
    dist_sink::sink_it_(line);
  }

private:
  spdlog::details::thread_pool& queue_;
  std::size_t reported_ = 0;
};

class json_formatter final : public spdlog::formatter {
public:
  void format(const spdlog::details::log_msg& line, spdlog::memory_buf_t& to) override {
    auto text = json_log_line(line);
    to.append(text.data(), text.data() + text.size());
  }

  std::unique_ptr<spdlog::formatter> clone() const override {
    return std::make_unique<json_formatter>();
  }
};

} // namespace

log_file::~log_file() {
  if (descriptor_ >= 0)
    ::close(descriptor_);
}

failure_or<done> log_file::open() {
  // Without O_NONBLOCK, a pipe without a reader would block the process.
  auto opened = ::open(path_.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NONBLOCK, 0644);
  if (opened < 0)
    return failure{status::invalid_argument,
                   "the log file \"" + path_ + "\" cannot be opened: " + std::strerror(errno)};
  std::lock_guard guard{mutex_};
  if (descriptor_ >= 0)
    ::close(descriptor_);
  descriptor_ = opened;
  return done{};
}

void log_file::sink_it_(const spdlog::details::log_msg& line) {
  spdlog::memory_buf_t text;
  if (lost_ > 0)
    formatter_->format(
      {line.logger_name, spdlog::level::warn, "lines that could not be written: " + std::to_string(lost_)}, text);
  formatter_->format(line, text);
  lost_ = append({text.data(), text.size()}) ? 0 : lost_ + 1;
}

/// Returns true if all of `text` was written. A full disk may leave a partial line.
bool log_file::append(std::string_view text) {
  auto written = ::write(descriptor_, text.data(), text.size());
  return written == static_cast<ssize_t>(text.size());
}

std::string json_log_line(const spdlog::details::log_msg& line) {
  auto utc = spdlog::details::os::gmtime(spdlog::log_clock::to_time_t(line.time));
  char seconds[32];
  std::strftime(seconds, sizeof seconds, "%FT%T.", &utc);
  auto fraction = line.time.time_since_epoch() / std::chrono::milliseconds{1} % 1000;
  auto quote = [](spdlog::string_view_t text) {
    return nlohmann::json(std::string{text.data(), text.size()})
      .dump(-1, ' ', /*ensure_ascii=*/false, nlohmann::json::error_handler_t::replace);
  };
  return "{\"time\":\"" + (seconds + std::to_string(1000 + fraction).substr(1))
         + "Z\",\"level\":" + quote(spdlog::level::to_string_view(line.level))
         + ",\"logger\":" + quote(line.logger_name.size() != 0 ? line.logger_name : "service")
         + ",\"message\":" + quote(line.payload) + "}\n";
}

void write_log_to(const spdlog::sink_ptr& sink, bool as_json) {
  spdlog::init_thread_pool(queued_lines_max, 1);
  auto sinks = sink ? std::vector{sink} : spdlog::default_logger()->sinks();
  auto output = std::make_shared<loss_reporter>(std::move(sinks), *spdlog::thread_pool());
  if (as_json)
    output->set_formatter(std::make_unique<json_formatter>());
  spdlog::set_default_logger(std::make_shared<spdlog::async_logger>("", std::move(output), spdlog::thread_pool(),
                                                                    spdlog::async_overflow_policy::overrun_oldest));
}

} // namespace kommander::server
