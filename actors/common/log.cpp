#include "actors/common/log.hpp"

#include <cerrno>
#include <csignal>
#include <mutex>
#include <typeinfo>
#include <utility>

#include <spdlog/formatter.h>
#include <spdlog/sinks/sink.h>
#include <spdlog/sinks/stdout_color_sinks.h>
#include <spdlog/spdlog.h>

#include "actors/common/library_logger.hpp"

#if FMT_VERSION / 10000 == 9
template void fmt::detail::vformat_to<char>(buffer<char>&, string_view, format_args, locale_ref);
#endif

namespace kommander {

namespace {

constexpr std::string_view name_prefix = "kommander.";

std::mutex creation; // protects the creation of loggers, and their initial level
spdlog::level::level_enum present_level = spdlog::level::info;

/// While it exists, writes of this thread to a pipe or socket without a reader fail without SIGPIPE. The signal
/// settings of the application do not change.
class broken_pipe_guard {
public:
  broken_pipe_guard() {
    sigset_t pending;
    sigpending(&pending);
    was_pending_ = sigismember(&pending, SIGPIPE) == 1;
    sigemptyset(&pipe_);
    sigaddset(&pipe_, SIGPIPE);
    pthread_sigmask(SIG_BLOCK, &pipe_, &before_);
  }

  ~broken_pipe_guard() {
    auto error = errno;
    timespec at_once{};
    while (!was_pending_ && sigtimedwait(&pipe_, nullptr, &at_once) < 0 && errno == EINTR)
      ;
    pthread_sigmask(SIG_SETMASK, &before_, nullptr);
    errno = error;
  }

  broken_pipe_guard(const broken_pipe_guard&) = delete;
  broken_pipe_guard& operator=(const broken_pipe_guard&) = delete;

private:
  sigset_t pipe_{};
  sigset_t before_{};
  bool was_pending_ = false;
};

/// Forwards all lines to a sink of the application.
class guarded_sink final : public spdlog::sinks::sink {
public:
  explicit guarded_sink(spdlog::sink_ptr inner) : inner_{std::move(inner)} {}

  void log(const spdlog::details::log_msg& line) override {
    if (!inner_->should_log(line.level))
      return;
    broken_pipe_guard guard;
    inner_->log(line);
  }

  void flush() override {
    broken_pipe_guard guard;
    inner_->flush();
  }

  void set_pattern(const std::string& pattern) override {
    inner_->set_pattern(pattern);
  }

  void set_formatter(std::unique_ptr<spdlog::formatter> formatter) override {
    inner_->set_formatter(std::move(formatter));
  }

private:
  spdlog::sink_ptr inner_;
};

/// True for the logger that spdlog creates by itself. It writes to standard output, which belongs to the application.
bool is_built_in(const spdlog::logger& logger) {
  return typeid(logger) == typeid(spdlog::logger) && logger.name().empty() && logger.sinks().size() == 1
         && std::dynamic_pointer_cast<spdlog::sinks::stdout_color_sink_mt>(logger.sinks().front());
}

} // namespace

std::shared_ptr<spdlog::logger> make_library_logger(std::string name) {
  auto made = spdlog::default_logger()->clone(std::move(name));
  if (is_built_in(*spdlog::default_logger()))
    made->sinks() = {std::make_shared<spdlog::sinks::stderr_color_sink_mt>()};
  for (auto& sink : made->sinks())
    sink = std::make_shared<guarded_sink>(std::move(sink));
  return made;
}

std::shared_ptr<spdlog::logger> component_logger(std::string_view component) {
  auto name = std::string{name_prefix} + std::string{component};
  auto guard = std::scoped_lock{creation};
  if (auto known = spdlog::get(name))
    return known;
  auto made = make_library_logger(name);
  made->set_level(present_level);
  spdlog::register_logger(made);
  return made;
}

void set_log_level(const std::string& level) {
  auto guard = std::scoped_lock{creation};
  present_level = spdlog::level::from_str(level);
  spdlog::apply_all([](const std::shared_ptr<spdlog::logger>& logger) {
    if (logger->name().starts_with(name_prefix))
      logger->set_level(present_level);
  });
}

} // namespace kommander
