#include "actors/common/log.hpp"

#include <cerrno>
#include <condition_variable>
#include <csignal>
#include <deque>
#include <mutex>
#include <thread>
#include <typeinfo>
#include <utility>

#include <spdlog/details/log_msg_buffer.h>
#include <spdlog/sinks/stdout_color_sinks.h>
#include <spdlog/spdlog.h>

#include "kommander/types.hpp"

#if FMT_VERSION / 10000 == 9
template void fmt::detail::vformat_to<char>(buffer<char>&, string_view, format_args, locale_ref);
#endif

namespace kommander {

namespace {

constexpr std::string_view name_prefix = "kommander.";
constexpr std::string_view audit_name = "kommander.audit"; ///< Exempt from the log level.

std::mutex creation_mutex; // guards logger creation and the initial level
spdlog::level::level_enum current_level = spdlog::level::info;

/// While in scope, this thread's writes to a broken pipe or socket fail without raising SIGPIPE. The application's
/// signal settings are left unchanged.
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
    timespec zero_timeout{};
    while (!was_pending_ && sigtimedwait(&pipe_, nullptr, &zero_timeout) < 0 && errno == EINTR)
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

void deliver(spdlog::logger& to, const spdlog::details::log_msg& line) {
  broken_pipe_guard guard;
  to.log(line.time, line.source, line.level, line.payload);
}

/// Queues lines from threads that must not run the application's sinks, and delivers them on its own thread.
class deferred_lines {
public:
  /// Never destroyed, because the network thread may log during process exit.
  static deferred_lines& instance() {
    static auto* lines = new deferred_lines;
    return *lines;
  }

  void add(std::shared_ptr<spdlog::logger> to, const spdlog::details::log_msg& line) {
    std::scoped_lock guard{mutex_};
    if (is_closed_ || waiting_.size() == deferred_lines_max) {
      ++lost_;
      return;
    }
    if (!has_thread_) {
      std::thread{[this] { deliver_all(); }}.detach();
      has_thread_ = true;
      std::atexit([] { instance().await(/*closes=*/true); }); // before spdlog and the sinks are destroyed
    }
    waiting_.emplace_back(std::move(to), line);
    changed_.notify_all();
  }

  /// Waits until the queue has drained, or a sink has blocked for a second. With `closes`, later lines are dropped.
  void await(bool closes) {
    std::unique_lock guard{mutex_};
    is_closed_ = is_closed_ || closes;
    if (!changed_.wait_for(guard, std::chrono::seconds{1}, [this] { return waiting_.empty(); }) && closes)
      waiting_.erase(waiting_.begin() + 1, waiting_.end());
  }

private:
  void deliver_all() {
    pthread_setname_np(pthread_self(), "kommander.log");
    for (std::unique_lock guard{mutex_};; changed_.notify_all()) {
      changed_.wait(guard, [this] { return !waiting_.empty(); });
      auto [to, line] = waiting_.front();
      auto lost = waiting_.size() == 1 ? std::exchange(lost_, 0) : 0;
      guard.unlock();
      deliver(*to, line);
      if (lost > 0)
        deliver(*to, {to->name(), spdlog::level::warn,
                      std::to_string(lost) + " lines were lost, because a log sink is slow or blocked"});
      guard.lock();
      waiting_.pop_front();
    }
  }

  std::mutex mutex_; ///< Guards the following fields.
  std::condition_variable changed_;
  std::deque<std::pair<std::shared_ptr<spdlog::logger>, spdlog::details::log_msg_buffer>> waiting_;
  std::size_t lost_ = 0;
  bool has_thread_ = false;
  bool is_closed_ = false; ///< True during process exit.
};

thread_local bool defers_lines = false;

/// Forwards each line to the registered logger, which owns the level and the sinks.
class front_logger final : public spdlog::logger {
public:
  explicit front_logger(std::shared_ptr<spdlog::logger> to) : spdlog::logger{to->name()}, to_{std::move(to)} {
    set_level(spdlog::level::trace);
  }

private:
  void sink_it_(const spdlog::details::log_msg& line) override {
    if (!to_->should_log(line.level))
      return;
    auto text = escaped({line.payload.data(), line.payload.size()}); // names and reasons are untrusted
    auto safe = line;
    safe.payload = text;
    defers_lines ? deferred_lines::instance().add(to_, safe) : deliver(*to_, safe);
  }

  void flush_() override {
    if (defers_lines)
      return;
    deferred_lines::instance().await(/*closes=*/false);
    broken_pipe_guard guard;
    to_->flush();
  }

  std::shared_ptr<spdlog::logger> to_;
};

/// True for spdlog's built-in default logger. It writes to standard output, which belongs to the application.
bool is_built_in(const spdlog::logger& logger) {
  return typeid(logger) == typeid(spdlog::logger) && logger.name().empty() && logger.sinks().size() == 1
         && std::dynamic_pointer_cast<spdlog::sinks::stdout_color_sink_mt>(logger.sinks().front());
}

} // namespace

std::shared_ptr<spdlog::logger> component_logger(std::string_view component) {
  auto name = std::string{name_prefix} + std::string{component};
  auto guard = std::scoped_lock{creation_mutex};
  auto known = spdlog::get(name);
  if (!known) {
    known = spdlog::default_logger()->clone(name);
    if (is_built_in(*spdlog::default_logger()))
      known->sinks() = {std::make_shared<spdlog::sinks::stderr_color_sink_mt>()};
    known->set_level(name == audit_name ? spdlog::level::info : current_level);
    spdlog::register_logger(known);
  }
  return std::make_shared<front_logger>(std::move(known));
}

void defer_log_lines_of_this_thread() noexcept {
  defers_lines = true;
}

void set_log_level(const std::string& level) {
  auto guard = std::scoped_lock{creation_mutex};
  current_level = spdlog::level::from_str(level);
  spdlog::apply_all([](const std::shared_ptr<spdlog::logger>& logger) {
    if (logger->name().starts_with(name_prefix) && logger->name() != audit_name)
      logger->set_level(current_level);
  });
}

} // namespace kommander
