#include "log_file.hpp"

#include <cerrno>
#include <cstring>
#include <utility>

#include <fcntl.h>
#include <unistd.h>

#include <spdlog/async.h>
#include <spdlog/sinks/dist_sink.h>
#include <spdlog/spdlog.h>

namespace server {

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
      auto text = std::to_string(lost - before) + " log lines are lost, because the output was blocked";
      dist_sink::sink_it_({line.time, {}, line.logger_name, spdlog::level::warn, text});
    }
    dist_sink::sink_it_(line);
  }

private:
  spdlog::details::thread_pool& queue_;
  std::size_t reported_ = 0;
};

} // namespace

log_file::~log_file() {
  if (descriptor_ >= 0)
    ::close(descriptor_);
}

kommander::failure_or<kommander::done> log_file::open() {
  // Without O_NONBLOCK, a pipe without a reader would block the server.
  auto opened = ::open(path_.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NONBLOCK, 0644);
  if (opened < 0)
    return kommander::failure{kommander::status::invalid_argument,
                              "the log file \"" + path_ + "\" cannot be opened: " + std::strerror(errno)};
  std::lock_guard guard{mutex_};
  if (descriptor_ >= 0)
    ::close(descriptor_);
  descriptor_ = opened;
  return kommander::done{};
}

void log_file::sink_it_(const spdlog::details::log_msg& line) {
  spdlog::memory_buf_t text;
  formatter_->format(line, text);
  if (lost_ > 0 && !append("(lines that could not be written: " + std::to_string(lost_) + ")\n")) {
    ++lost_;
    return;
  }
  lost_ = append({text.data(), text.size()}) ? 0 : 1;
}

/// Returns true if all of `text` was written. A full disk may leave a partial line.
bool log_file::append(std::string_view text) {
  auto written = ::write(descriptor_, text.data(), text.size());
  return written == static_cast<ssize_t>(text.size());
}

void write_log_to(const log_file_ptr& file) {
  spdlog::init_thread_pool(queued_lines_max, 1);
  auto sinks = file ? std::vector<spdlog::sink_ptr>{file} : spdlog::default_logger()->sinks();
  auto output = std::make_shared<loss_reporter>(std::move(sinks), *spdlog::thread_pool());
  spdlog::set_default_logger(std::make_shared<spdlog::async_logger>("", std::move(output), spdlog::thread_pool(),
                                                                    spdlog::async_overflow_policy::overrun_oldest));
}

} // namespace server
