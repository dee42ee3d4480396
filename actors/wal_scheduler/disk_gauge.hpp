/// Measures a node's disks and compares their free space with the reserve. Thread-safe. Free of CAF.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <span>
#include <vector>

#include "actors/common/disk_state.hpp"
#include "actors/wal_scheduler/reopening_wal.hpp"

namespace kommander {

/// Each disk keeps `reserve_bytes` free, capped at a tenth of its size. If `before` is `full`, recovering takes a
/// quarter more, so that rejections do not flap. `log_waits`: a write has run out of space.
disk_report evaluate_disks(const wal_space& log, bool log_waits, std::span<const wal_space> machines,
                           std::uint64_t reserve_bytes, disk_level before);

class disk_gauge {
public:
  disk_gauge(std::weak_ptr<reopening_wal> log, std::shared_ptr<disk_state> state, std::uint64_t reserve_bytes)
    : log_{std::move(log)},
      state_{std::move(state)},
      reserve_bytes_{reserve_bytes} {}

  /// Updates the state, and logs when rejections begin and end. May block.
  void measure();

  /// Counts log writes and remeasures after each MiB, because a fast writer could exhaust the reserve between timers.
  void wrote(std::uint64_t bytes);

  /// True if the caller must schedule the next `measure`. False while one is still pending. Never blocks.
  bool claim_measurement(time_point now) noexcept;

private:
  void evaluate();

  std::weak_ptr<reopening_wal> log_; ///< Weak, because the last reader or writer closes the log.
  std::shared_ptr<disk_state> state_;
  std::uint64_t reserve_bytes_;
  std::mutex mutex_;
  std::vector<wal_space> machine_disks_;                  ///< As of the last `measure`. Protected by `mutex_`.
  std::atomic<std::uint64_t> bytes_since_measurement_{0}; ///< Bytes since the last measurement.
  std::atomic<bool> measurement_pending_{false};
  time_point
    next_measurement_at_{}; ///< Earliest time for the next measurement. Only one thread calls `claim_measurement`.
};

} // namespace kommander
