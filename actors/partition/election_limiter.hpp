/// Keeps the elections of many partitions within what their node can handle. Pure.
///
/// Without this, a node that starts thousands of partitions collapses under its own load. Votes queue at the disk,
/// which then looks stalled. Messages queue at the scheduler, so timers expire while the responses sit in mailboxes.
/// Every expiry triggers another election, and with it more work. Two rules break the cycle:
///  - Only `elections_max` elections run at a time. Pre-votes are free: they write nothing, and a partition without a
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
  static constexpr std::size_t elections_max = 128;

  /// Requests an election slot. Slots are granted in FIFO order.
  void acquire(partition_id partition) {
    std::lock_guard guard{mutex_};
    if (electing_.size() < elections_max)
      electing_.insert(partition);
    else
      waiting_.push_back(partition);
  }

  [[nodiscard]] bool may_elect(partition_id partition) const {
    std::lock_guard guard{mutex_};
    return electing_.contains(partition);
  }

  /// Releases the slot or cancels the request. Returns the partition that inherits the slot.
  std::optional<partition_id> release(partition_id partition) {
    std::lock_guard guard{mutex_};
    auto had_slot = electing_.erase(partition) > 0;
    if (!had_slot)
      std::erase(waiting_, partition);
    if (!had_slot || waiting_.empty())
      return std::nullopt;
    auto next = waiting_.front();
    waiting_.pop_front();
    electing_.insert(next);
    return next;
  }

  /// Records that a partition is running. Returns the end of the last gap longer than `pause_min` in which none ran.
  time_point record_activity(time_point now, time_span pause_min) {
    auto gap = now - last_run_.load();
    if (gap > pause_min)
      pause_end_ = now;
    if (gap > pause_min / 16) // called on every commit, so avoid most writes
      last_run_ = now;
    return pause_end_;
  }

private:
  std::atomic<time_point> last_run_{};
  std::atomic<time_point> pause_end_{};
  mutable std::mutex mutex_; ///< Guards the following fields.
  std::set<partition_id> electing_;
  std::deque<partition_id> waiting_;
};

enum class election_stage : std::uint8_t {
  none,
  requested, ///< The replica has won its pre-vote.
  running,   ///< It is a candidate, or a leader without a commit.
};

inline election_stage stage_of(const raft_core& core) noexcept {
  const auto* self = std::get_if<leader>(&core.role());
  auto runs =
    self != nullptr ? core.commit_index() < self->first_of_term : std::holds_alternative<candidate>(core.role());
  return core.awaits_permit() ? election_stage::requested : runs ? election_stage::running : election_stage::none;
}

/// One partition's handle on the `election_limiter`.
class partition_pacer {
public:
  struct actions {
    bool elect = false;                    ///< True if the election may begin.
    std::optional<partition_id> next = {}; ///< Partition that was granted a slot and needs a tick.
  };

  /// `tick_max`: the longest normal tick interval. `timeout`: the minimum election timeout.
  partition_pacer(partition_id partition, std::shared_ptr<election_limiter> node, time_span tick_max, time_span timeout)
    : partition_{partition},
      node_{node ? std::move(node) : std::make_shared<election_limiter>()},
      tick_max_{tick_max},
      timeout_{timeout} {}

  /// Call when ticks start, or resume after quiescence.
  void wake(time_point now) {
    node_->record_activity(now, timeout_);
    ticked_at_ = now;
  }

  /// Returns how long other work on the node has starved the partition since the last tick. Returns 0 after a pause of
  /// the whole process, because other nodes may have elected new leaders meanwhile.
  time_span tick(time_point now) {
    auto was_paused = node_->record_activity(now, timeout_) > ticked_at_;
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
    node_->record_activity(now, timeout_);
    if (stage == election_stage::requested && !std::exchange(has_entered_, true))
      node_->acquire(partition_);
    if (stage == election_stage::requested && node_->may_elect(partition_)) {
      begun_at_ = running_time(now);
      return {true};
    }
    auto has_ended =
      stage == election_stage::none || (stage == election_stage::running && running_time(now) - begun_at_ >= timeout_);
    return {false, has_ended && std::exchange(has_entered_, false) ? node_->release(partition_) : std::nullopt};
  }

private:
  [[nodiscard]] time_span lateness(time_point now) const noexcept {
    return std::max(now - ticked_at_ - tick_max_, time_span{0});
  }

  partition_id partition_;
  std::shared_ptr<election_limiter> node_;
  time_span tick_max_;
  time_span timeout_;
  time_point ticked_at_{};
  time_span total_lateness_{0}; ///< Summed over all ticks.
  bool has_entered_ = false;    ///< The partition holds a slot or is waiting for one.
  time_point begun_at_{};       ///< Start of the election, in `running_time`.
};

} // namespace kommander
