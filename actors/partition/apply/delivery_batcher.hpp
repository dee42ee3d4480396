/// Decides how long a follower holds back committed entries, so that one state machine message covers several rounds.
/// Every such message wakes a thread just when the leader is waiting for the follower's write. Pure.
///
/// Entries wait only while appends keep arriving. A single per-node timer releases them for all partitions.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "kommander/detail/raft_message.hpp"

namespace kommander {

class delivery_batcher {
public:
  /// Appends trigger no new delivery for this long after the last one. Also the longest that an entry waits.
  static constexpr std::chrono::milliseconds linger_time{10};

  /// This many committed entries are delivered without waiting.
  static constexpr std::uint64_t entries_max = 256;

  /// Entries stop waiting once they fill an apply batch or risk eviction from the log cache.
  delivery_batcher(std::size_t apply_bytes_max, std::size_t cache_bytes_max) noexcept
    : bytes_max_{std::min(apply_bytes_max, cache_bytes_max / 2)} {}

  /// `time_since_delivery`: time since the last batch went to the state machine.
  void on_leader_message(const raft_message& message, time_span time_since_delivery) noexcept {
    const auto* append = std::get_if<append_request>(&message.body);
    lingering_ = append != nullptr && !append->entries.empty() && (timer_armed_ || time_since_delivery < linger_time);
    if (lingering_)
      for (const auto& next : append->entries)
        held_bytes_ += next.weight();
  }

  /// Call while entries are waiting. True if the owner must call `on_timer` within `linger_time`.
  bool arm_timer() noexcept {
    return !std::exchange(timer_armed_, true);
  }

  /// Releases the entries even if the leader has gone silent.
  void on_timer(log_index commit) noexcept {
    released_index_ = commit;
    lingering_ = timer_armed_ = false;
  }

  /// True while the entries after `applied` should wait. `is_awaited`: a caller needs them. A released entry never
  /// waits again, even if it does not fit into the next batch.
  [[nodiscard]] bool should_wait(log_index applied, log_index commit, bool is_awaited) noexcept {
    if (!lingering_ || is_awaited || commit >= applied + entries_max || held_bytes_ >= bytes_max_) {
      released_index_ = commit;
      held_bytes_ = 0;
    }
    return released_index_ <= applied && applied < commit;
  }

private:
  std::size_t bytes_max_;
  std::size_t held_bytes_ = 0; ///< Weight of the entries that have arrived since the last release.
  log_index released_index_;   ///< Commit index at the last release.
  bool lingering_ = false;
  bool timer_armed_ = false;
};

} // namespace kommander
