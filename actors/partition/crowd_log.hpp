/// Log for lines that each partition of a node may write at the same time, for example after a restart.
///
/// Lines with the same format are of one kind. The first `lines_max` of a kind in each period are written. The others
/// have the level `debug`, and one line counts them at the end of the period.
#pragma once

#include <map>
#include <mutex>
#include <string>
#include <utility>

#include "actors/common/log.hpp"
#include "kommander/types.hpp"

namespace kommander {

/// Thread-safe.
class crowd_log {
public:
  static constexpr std::size_t lines_max = 32;
  static constexpr std::chrono::seconds period{10};

  explicit crowd_log(std::shared_ptr<spdlog::logger> log) : log_{std::move(log)} {}

  crowd_log(const crowd_log&) = delete;
  crowd_log& operator=(const crowd_log&) = delete;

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

  /// Takes the time, and ends the period if it is over.
  void tick(time_point now) {
    std::unique_lock guard{mutex_};
    if (now < period_end_)
      return;
    period_end_ = now + period;
    guard.unlock();
    sum_up();
  }

  /// Writes one line for each kind with omitted lines.
  void sum_up() {
    std::unique_lock guard{mutex_};
    auto ended = std::exchange(kinds_, {});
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
    auto& lines = kinds_[std::string{format.data(), format.size()}];
    lines = {level, lines.count + 1, line};
    auto is_omitted = lines.count > lines_max;
    guard.unlock();
    log_->log(is_omitted ? spdlog::level::debug : level, "{}", line);
  }

  std::shared_ptr<spdlog::logger> log_;
  std::mutex mutex_; ///< Guards the following fields.
  std::map<std::string, kind> kinds_;
  time_point period_end_{};
};

} // namespace kommander
