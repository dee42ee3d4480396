/// Rate-limits log lines that all partitions on a node may emit at once, for example after a restart.
///
/// Lines are grouped by format string. The first `lines_max` per group and period are logged normally. The rest are
/// demoted to `debug`, and a summary line counts them at the end of the period.
#pragma once

#include <map>
#include <mutex>
#include <string>
#include <utility>

#include "actors/common/log.hpp"
#include "kommander/types.hpp"

namespace kommander {

/// Thread-safe.
class throttled_logger {
public:
  static constexpr std::size_t lines_max = 32;
  static constexpr std::chrono::seconds period{10};

  explicit throttled_logger(std::shared_ptr<spdlog::logger> log) : log_{std::move(log)} {}

  throttled_logger(const throttled_logger&) = delete;
  throttled_logger& operator=(const throttled_logger&) = delete;

  template <class... Args>
  void info(fmt::format_string<Args...> format, Args&&... args) {
    write(spdlog::level::info, format, fmt::make_format_args(args...));
  }

  template <class... Args>
  void warn(fmt::format_string<Args...> format, Args&&... args) {
    write(spdlog::level::warn, format, fmt::make_format_args(args...));
  }

  template <class... Args>
  void error(fmt::format_string<Args...> format, Args&&... args) {
    write(spdlog::level::err, format, fmt::make_format_args(args...));
  }

  /// Logs the summaries and starts a new period once the current one is over.
  void tick(time_point now) {
    std::unique_lock guard{mutex_};
    if (now < period_end_)
      return;
    period_end_ = now + period;
    guard.unlock();
    log_summaries();
  }

  /// Logs one line for each format string that had lines suppressed.
  void log_summaries() {
    std::unique_lock guard{mutex_};
    auto ended = std::exchange(lines_by_format_, {});
    guard.unlock();
    for (const auto& [format, lines] : ended)
      if (lines.count > lines_max)
        log_->log(lines.level, "{} more lines like this one (log level debug shows all): {}", lines.count - lines_max,
                  lines.last);
  }

private:
  struct kind {
    spdlog::level::level_enum level = spdlog::level::info;
    std::size_t count = 0;
    std::string last;
  };

  void write(spdlog::level::level_enum level, fmt::string_view format, fmt::format_args args) {
    if (!log_->should_log(level))
      return;
    auto line = fmt::vformat(format, args);
    std::unique_lock guard{mutex_};
    auto& lines = lines_by_format_[std::string{format.data(), format.size()}];
    lines = {level, lines.count + 1, line};
    auto is_omitted = lines.count > lines_max;
    guard.unlock();
    log_->log(is_omitted ? spdlog::level::debug : level, "{}", line);
  }

  std::shared_ptr<spdlog::logger> log_;
  std::mutex mutex_; ///< Guards the following fields.
  std::map<std::string, kind> lines_by_format_;
  time_point period_end_{};
};

} // namespace kommander
