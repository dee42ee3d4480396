/// Reads that wait for linearizability: first for the confirmation of a later attempt, then for the application of all
/// entries up to the confirmed index (thesis, section 6.4). Pure.
///
/// An attempt confirms the leadership: by a leader's round of heartbeats, or by a follower's request to its leader. The
/// caller numbers attempts in ascending order from 1. All waiting reads share the next attempt.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "actors/common/ring_queue.hpp"
#include "actors/raft/proposal_callers.hpp"

namespace kommander {

/// Read with a result.
struct settled_read {
  proposal_id id;
  log_index index; ///< Index that a confirmed read had to wait for. 0: not confirmed.

  friend bool operator==(const settled_read&, const settled_read&) = default;
};

/// Attempts and deadlines both ascend. Confirmed reads come before all others.
class read_queue {
public:
  /// Adds a read with a policy other than `local`. `deadline` must not be before the last one.
  void add(proposal_id id, read_policy policy, time_point deadline);

  /// True if a read waits without an attempt.
  [[nodiscard]] bool wants_attempt() const noexcept {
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
  void forget_attempts();

  /// Removes and returns the confirmed reads with all entries applied.
  std::vector<settled_read> take_applied(log_index applied);

  /// Removes and returns the reads after their deadline.
  std::vector<settled_read> take_expired(time_point now);

  /// Removes and returns the unconfirmed reads with this policy.
  std::vector<settled_read> take_unconfirmed(read_policy policy);

  std::vector<settled_read> take_all();

  [[nodiscard]] std::size_t size() const noexcept {
    return reads_.size();
  }

  /// Returns the deadline of the oldest read; `time_point::max()` if none waits.
  [[nodiscard]] time_point deadline() const noexcept {
    return reads_.empty() ? time_point::max() : reads_.front().deadline;
  }

private:
  struct waiting_read {
    proposal_id id;
    read_policy policy = read_policy::leader;
    time_point deadline{};
    std::uint64_t attempt = 0; ///< 0: none yet.
    log_index index;           ///< Index of a confirmed read.
  };

  /// Returns the first unconfirmed read.
  /// Removes reads from the front while `leaves` returns true.
  template <class Predicate>
  std::vector<settled_read> take_front(Predicate leaves);

  ring_queue<waiting_read> reads_;
  std::size_t confirmed_ = 0; ///< Number of confirmed reads, at the front of the queue.
};

} // namespace kommander
