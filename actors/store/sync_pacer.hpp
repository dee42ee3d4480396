/// Postpones a timed sync while heavy writes continue. Pure.
///
/// A flush writes each changed row once, however often it has changed, so rare flushes save a busy store much work.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "kommander/types.hpp"

namespace kommander::row_storage {

/// Covers the time from one sync to the next.
class sync_pacer {
public:
  static constexpr time_span postponement_max = std::chrono::seconds{10};
  /// A store is busy if it writes records at least this often.
  static constexpr time_span busy_record_interval = std::chrono::microseconds{200};

  /// Called when the sync timer fires after `delay`. Returns true if the timer should run once more.
  bool postpones(time_span delay, std::uint64_t unsynced_records) noexcept {
    auto written = unsynced_records - std::min(unsynced_records, records_);
    records_ = unsynced_records;
    waited_ += delay;
    auto is_busy = written >= static_cast<std::uint64_t>(delay / busy_record_interval);
    return is_busy && waited_ < postponement_max;
  }

private:
  time_span waited_{};
  std::uint64_t records_ = 0; ///< At the previous call.
};

} // namespace kommander::row_storage
