/// Measures the disks of a node, and compares their room with the reserve. Thread-safe. Free of CAF.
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

/// Returns the state of the disks. Each keeps `reserve_bytes` free, but at most a tenth of its size. A `full` level
/// `before` ends only with a quarter more, so that refusals do not come and go. `log_waits`: a write has found no space.
disk_facts judge_room(const wal_space& log, bool log_waits, std::span<const wal_space> machines,
                      std::uint64_t reserve_bytes, disk_level before);

class disk_gauge {
public:
  disk_gauge(std::weak_ptr<reopening_wal> log, std::shared_ptr<disk_state> state, std::uint64_t reserve_bytes)
    : log_{std::move(log)},
      state_{std::move(state)},
      reserve_bytes_{reserve_bytes} {}

  /// Updates the state, and logs when refusals begin and end. May block.
  void measure();

  /// Counts bytes that go to the log, and measures its disk after each MiB. A fast writer could use up the reserve between two timers.
  void wrote(std::uint64_t bytes);

  /// True if the caller must order the next `measure`. False until the last order is carried out. Never blocks.
  bool ask(time_point now) noexcept;

private:
  void judge();

  std::weak_ptr<reopening_wal> log_; ///< Weak, because the last reader or writer closes the log.
  std::shared_ptr<disk_state> state_;
  std::uint64_t reserve_bytes_;
  std::mutex measuring_;
  std::vector<wal_space> machines_;       ///< As of the last `measure`. Protected by `measuring_`.
  std::atomic<std::uint64_t> written_{0}; ///< Bytes since the last measurement.
  std::atomic<bool> is_asked_{false};
  time_point due_{}; ///< Earliest time of the next order. Only one thread calls `ask`.
};

} // namespace kommander
