/// Keeps the elections of many partitions within what their node can handle. Pure.
///
/// Without this, a node that starts thousands of partitions collapses under its own load. Votes queue at the disk,
/// which then looks stalled. Messages queue at the scheduler, so timers expire while the responses sit in mailboxes.
/// Every expiry triggers another election, and with it more work. Two rules break the cycle:
///  - Only `concurrent_elections_max` elections run at a time. Pre-votes are free: they write nothing, and a partition without a
///    majority must not occupy another one's slot.
///  - Time in which a partition waits for its node does not count against its peers, its disk or its state machine.
#pragma once

#include <algorithm>
#include <atomic>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <utility>

#include "actors/raft/raft_core.hpp"

namespace kommander {

/// Shared by all partitions on a node. Thread-safe.
class election_limiter {
public:
  /// Limit on concurrent elections, each lasting from the new term to its first commit. Two default group commits.
  static constexpr std::size_t concurrent_elections_max = 128;

  /// Requests an election slot. Slots are granted in FIFO order.
  void acquire(partition_id partition) {
    std::lock_guard guard{mutex_};
    if (slot_holders_.size() < concurrent_elections_max)
      slot_holders_.insert(partition);
    else
      slot_queue_.push_back(partition);
  }

  [[nodiscard]] bool may_elect(partition_id partition) const {
    std::lock_guard guard{mutex_};
    return slot_holders_.contains(partition);
  }

  /// Releases the slot or cancels the request. Returns the partition that inherits the slot.
  std::optional<partition_id> release(partition_id partition) {
    std::lock_guard guard{mutex_};
    auto had_slot = slot_holders_.erase(partition) > 0;
    if (!had_slot)
      std::erase(slot_queue_, partition);
    if (!had_slot || slot_queue_.empty())
      return std::nullopt;
    auto next = slot_queue_.front();
    slot_queue_.pop_front();
    slot_holders_.insert(next);
    return next;
  }

  /// Records that a partition is running. Returns the end of the last gap longer than `pause_min` in which none ran.
  time_point record_activity(time_point now, time_span pause_min) {
    auto gap = now - last_activity_at_.load();
    if (gap > pause_min)
      pause_end_ = now;
    if (gap > pause_min / 16) // called on every commit, so avoid most writes
      last_activity_at_ = now;
    return pause_end_;
  }

private:
  std::atomic<time_point> last_activity_at_{};
  std::atomic<time_point> pause_end_{};
  mutable std::mutex mutex_; ///< Guards the following fields.
  std::set<partition_id> slot_holders_;
  std::deque<partition_id> slot_queue_;
};

enum class election_stage : std::uint8_t {
  none,
  requested, ///< The replica has won its pre-vote.
  running,   ///< It is a candidate, or a leader without a commit.
};

inline election_stage election_stage_of(const raft_core& core) noexcept {
  const auto* self = std::get_if<leader>(&core.role());
  auto runs =
    self != nullptr ? core.commit_index() < self->term_start_index : std::holds_alternative<candidate>(core.role());
  return core.awaits_permit() ? election_stage::requested : runs ? election_stage::running : election_stage::none;
}

/// One partition's handle on the `election_limiter`.
class election_pacer {
public:
  struct actions {
    bool elect = false;                    ///< True if the election may begin.
    std::optional<partition_id> next = {}; ///< Partition that was granted a slot and needs a tick.
  };

  /// `tick_max`: the longest normal tick interval. `timeout`: the minimum election timeout.
  election_pacer(partition_id partition, std::shared_ptr<election_limiter> node, time_span tick_max, time_span timeout)
    : partition_{partition},
      limiter_{node ? std::move(node) : std::make_shared<election_limiter>()},
      tick_interval_max_{tick_max},
      election_timeout_{timeout} {}

  /// Call when ticks start, or resume after quiescence.
  void wake(time_point now) {
    limiter_->record_activity(now, election_timeout_);
    ticked_at_ = now;
  }

  /// Returns how long other work on the node has starved the partition since the last tick. Returns 0 after a pause of
  /// the whole process, because other nodes may have elected new leaders meanwhile.
  time_span tick(time_point now) {
    auto was_paused = limiter_->record_activity(now, election_timeout_) > ticked_at_;
    auto late = lateness(now);
    total_lateness_ += late;
    ticked_at_ = now;
    return was_paused ? time_span{0} : late;
  }

  /// Returns the time on a clock that stands still while a tick is overdue.
  [[nodiscard]] time_point running_time(time_point now) const noexcept {
    return now - total_lateness_ - lateness(now);
  }

  /// Tracks the current stage. An election that outlasts the timeout gives up its slot, as its voters may be gone.
  actions update(election_stage stage, time_point now) {
    limiter_->record_activity(now, election_timeout_);
    if (stage == election_stage::requested && !std::exchange(slot_requested_, true))
      limiter_->acquire(partition_);
    if (stage == election_stage::requested && limiter_->may_elect(partition_)) {
      election_started_at_ = running_time(now);
      return {true};
    }
    auto has_ended =
      stage == election_stage::none
      || (stage == election_stage::running && running_time(now) - election_started_at_ >= election_timeout_);
    return {false, has_ended && std::exchange(slot_requested_, false) ? limiter_->release(partition_) : std::nullopt};
  }

private:
  [[nodiscard]] time_span lateness(time_point now) const noexcept {
    return std::max(now - ticked_at_ - tick_interval_max_, time_span{0});
  }

  partition_id partition_;
  std::shared_ptr<election_limiter> limiter_;
  time_span tick_interval_max_;
  time_span election_timeout_;
  time_point ticked_at_{};
  time_span total_lateness_{0};      ///< Summed over all ticks.
  bool slot_requested_ = false;      ///< The partition holds a slot or is waiting for one.
  time_point election_started_at_{}; ///< Start of the election, in `running_time`.
};

} // namespace kommander
