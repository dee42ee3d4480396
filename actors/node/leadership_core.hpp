/// The known leaders of all partitions, and the callers that wait for a leader. Pure.
///
/// Partitions report every change, so the node serves leader lookups without contacting them.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "actors/coordinator/members/join_tracker.hpp"
#include "actors/partition/leadership.hpp"
#include "kommander/status.hpp"
#include "kommander/types.hpp"

namespace kommander {

/// Leader change for listeners. Leader 0: unknown.
struct published_leader {
  partition_id partition;
  raft_id leader;
  raft_term term;

  friend bool operator==(const published_leader&, const published_leader&) = default;
};

using waiter_id = tagged_number<struct waiter_id_tag>;

/// Result of a wait.
struct wait_response {
  waiter_id id;
  status code = status::errored;
  raft_id leader;
  raft_term term;
  std::string reason;    ///< Empty on success.
  partition_id absent{}; ///< With `unknown_partition`: the missing partition.
};

class leadership_core {
public:
  /// Starts without partitions.
  explicit leadership_core(raft_id self) : self_{self} {
    // nop
  }

  /// Adds a partition unless it is known. `must_vote`: the map lists this node as a current voter.
  void add(partition_id partition, bool must_vote = false);

  /// Removes a partition, which ends the waits for it. Like `update` and `fail`, returns the change to publish.
  std::optional<published_leader> remove(partition_id partition);

  /// Declares that all partitions have been added. Until then, a wait for an unknown partition stays pending.
  void mark_all_known() {
    if (!std::exchange(all_partitions_known_, true))
      for (const auto& [partition, id] : by_partition_)
        changed_partitions_.insert(partition);
  }

  std::optional<published_leader> update(partition_id partition, const leadership& report, time_point now);

  /// `partition` has stopped on this node.
  std::optional<published_leader> fail(partition_id partition, std::string reason);

  /// Returns the last report of `partition`; null if the partition is unknown.
  [[nodiscard]] const leadership* find(partition_id partition) const noexcept;

  [[nodiscard]] bool leads(partition_id partition) const noexcept {
    const auto* known = find(partition);
    return known != nullptr && known->leader == self_;
  }

  /// Returns how long this node has led `partition`; unset if it is not the ready leader.
  [[nodiscard]] std::optional<time_span> led_for(partition_id partition, time_point now) const noexcept;

  /// Returns why `partition` stopped on this node; empty if it is running.
  [[nodiscard]] const std::string& failure(partition_id partition) const noexcept;

  /// Returns all stopped partitions with their reasons.
  [[nodiscard]] const std::map<partition_id, std::string>& failures() const noexcept {
    return failures_;
  }

  /// Returns the ids of all added partitions.
  [[nodiscard]] std::vector<partition_id> partitions() const;

  /// Returns all published leaders, for a new listener.
  [[nodiscard]] std::vector<published_leader> published() const;

  /// Waits until `partition` has had the same leader for `stable_for`, and the leader has committed an entry of its
  /// term.
  void wait(waiter_id id, partition_id partition, time_span stable_for, time_point deadline);

  /// Waits until all partitions have restored their state, know a leader, and vote if they must. Those that this node
  /// leads must accept proposals. Any progress extends the deadline to `timeout` from then.
  void wait_for_all(waiter_id id, time_point deadline, time_span timeout = {});

  [[nodiscard]] local_voting_state votes() const noexcept {
    return {all_partitions_known_ && pending_voter_count_ == 0, !failures_.empty()};
  }

  /// Returns `votes` if it has changed since the last call.
  std::optional<local_voting_state> take_vote_update();

  /// Cancels a wait without responding.
  void cancel(waiter_id id);

  /// Completes the waits that have succeeded, failed or timed out (`proposal_timeout`). Evaluates only those that are
  /// new or due, or whose partition has changed.
  std::vector<wait_response> take_responses(time_point now);

  /// Fails all waits with `code`.
  std::vector<wait_response> fail_all(status code, const std::string& reason);

private:
  struct slot {
    leadership known;
    time_point settled_since{};
    raft_id published;
    raft_term published_term;
    bool must_vote = false;
  };

  struct waiter {
    waiter_id id;
    std::optional<partition_id> partition; ///< Unset: all partitions.
    time_span stable_for{0};
    time_point deadline{};
    time_point due{}; ///< When the result changes even without an update.
    time_span timeout{0};
  };

  static bool lacks_vote(const slot& state) noexcept {
    return state.must_vote && !state.known.votes;
  }

  [[nodiscard]] bool is_ready(const slot& state) const noexcept {
    const auto& known = state.known;
    return known.restored && known.leader && (known.leader != self_ || known.ready) && !lacks_vote(state);
  }

  /// Updates a slot and the counters derived from it.
  void update_slot(slot& state, const leadership& known, bool must_vote);
  [[nodiscard]] std::string blocker() const;
  std::optional<published_leader> apply_report(partition_id partition, slot& state, const leadership& report);
  void add_waiter(const waiter& new_waiter);
  [[nodiscard]] std::set<waiter_id> take_affected_waiters(time_point now);
  [[nodiscard]] time_point next_due(const waiter& waiting, time_point now) const;
  std::optional<wait_response> evaluate(const waiter& waiting, time_point now) const;
  std::optional<wait_response> evaluate_one(const waiter& waiting, time_point now) const;
  std::optional<wait_response> evaluate_all(const waiter& waiting) const;

  raft_id self_;
  std::map<partition_id, slot> slots_;
  std::map<partition_id, std::string> failures_;
  std::map<waiter_id, waiter> waiters_;
  std::set<std::pair<time_point, waiter_id>> waiters_by_due_time_; ///< All waiters, by `due`.
  std::set<std::pair<partition_id, waiter_id>> by_partition_;      ///< Waiters for one partition.
  std::set<waiter_id> all_partition_waiters_;                      ///< The other waiters.
  std::set<partition_id> changed_partitions_;                      ///< Partitions updated since `take_responses`.
  std::size_t ready_partition_count_ = 0;                          ///< Number of slots for which `is_ready` holds.
  std::size_t pending_voter_count_ = 0;                            ///< Number of slots for which `lacks_vote` holds.
  std::size_t peak_ready_count_ = 0; ///< Peak `ready_partition_count_` during the current `wait_for_all`.
  time_point last_progress_at_{};    ///< When that peak last rose, or a restore made progress.
  local_voting_state reported_votes_;
  bool all_partitions_known_ = false;
};

} // namespace kommander
