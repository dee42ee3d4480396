/// Logs slow operations, such as WAL writes or proposals, at most once per period.
#pragma once

#include <chrono>
#include <cstdint>
#include <mutex>
#include <string>
#include <utility>

#include "actors/common/log.hpp"

namespace kommander {

/// Thread-safe. Actors that share an object also share the limit of one line per period.
class slow_operation_log {
public:
  slow_operation_log(std::string component, std::string operation, std::chrono::nanoseconds limit,
                     std::chrono::nanoseconds period = std::chrono::seconds{10})
    : component_{std::move(component)},
      operation_{std::move(operation)},
      slow_threshold_{limit},
      log_interval_{period} {}

  /// Times `operation` and returns its result.
  template <class F>
  auto time(F operation) {
    auto start = std::chrono::steady_clock::now();
    auto value = operation();
    record(std::chrono::steady_clock::now() - start);
    return value;
  }

  /// Records an operation that the caller has timed.
  void record(std::chrono::nanoseconds took) {
    if (took < slow_threshold_)
      return;
    std::lock_guard guard{mutex_};
    ++unlogged_count_;
    auto now = std::chrono::steady_clock::now();
    if (now < quiet_until_)
      return;
    component_logger(component_)
      ->warn("{} took {} ms ({} slow operations since the last such line)", operation_,
             std::chrono::duration_cast<std::chrono::milliseconds>(took).count(), std::exchange(unlogged_count_, 0));
    quiet_until_ = now + log_interval_;
  }

private:
  std::string component_;
  std::string operation_;
  std::chrono::nanoseconds slow_threshold_;
  std::chrono::nanoseconds log_interval_;
  std::mutex mutex_;
  std::chrono::steady_clock::time_point quiet_until_{};
  std::uint64_t unlogged_count_ = 0;
};

} // namespace kommander
