/// Pending linearizable reads. Each waits first for a read-index attempt that started after it, and then for all
/// entries up to the read index to be applied (thesis, section 6.4). Pure.
///
/// An attempt confirms leadership: a heartbeat round on the leader, or a request to the leader on a follower. The
/// caller numbers attempts in ascending order from 1. All pending reads share the next attempt.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "actors/common/ring_queue.hpp"
#include "actors/raft/pending_proposals.hpp"

namespace kommander {

/// A read that has left the queue.
struct completed_read {
  proposal_id id;
  log_index index; ///< The read index, or 0 if the read was not confirmed.

  friend bool operator==(const completed_read&, const completed_read&) = default;
};

/// Sorted by both attempt and deadline. Confirmed reads come first.
class read_queue {
public:
  /// Adds a read with a policy other than `local`. `deadline` must not be before the last one.
  void add(proposal_id id, read_policy policy, time_point deadline);

  /// True if some read is not yet covered by an attempt.
  [[nodiscard]] bool needs_attempt() const noexcept {
    return !reads_.empty() && reads_.back().attempt == 0;
  }

  /// Returns the oldest attempt with waiting reads. 0: none.
  [[nodiscard]] std::uint64_t oldest_attempt() const noexcept;

  /// Starts an attempt, which covers all reads without one.
  void begin(std::uint64_t attempt);

  /// `attempt` has confirmed that no entry above `index` was committed at its start. Confirms the reads of this attempt
  /// and of all earlier ones.
  void confirm(std::uint64_t attempt, log_index index);

  /// Invalidates all attempts. All unconfirmed reads need a new one.
  void reset_attempts();

  /// Removes and returns the confirmed reads whose read index has been applied.
  std::vector<completed_read> take_applied(log_index applied);

  /// Removes and returns the reads whose deadline has passed.
  std::vector<completed_read> take_expired(time_point now);

  /// Removes and returns the unconfirmed reads with this policy.
  std::vector<completed_read> take_unconfirmed(read_policy policy);

  std::vector<completed_read> take_all();

  [[nodiscard]] std::size_t size() const noexcept {
    return reads_.size();
  }

  /// Returns the deadline of the oldest read; `time_point::max()` if none waits.
  [[nodiscard]] time_point deadline() const noexcept {
    return reads_.empty() ? time_point::max() : reads_.front().deadline;
  }

private:
  struct pending_read {
    proposal_id id;
    read_policy policy = read_policy::leader;
    time_point deadline{};
    std::uint64_t attempt = 0; ///< 0: none yet.
    log_index index;           ///< The read index, once confirmed.
  };

  /// Removes reads from the front while `should_remove` returns true.
  template <class Predicate>
  std::vector<completed_read> take_front(Predicate should_remove);

  ring_queue<pending_read> reads_;
  std::size_t confirmed_count_ = 0; ///< Number of confirmed reads, at the front of the queue.
};

} // namespace kommander
