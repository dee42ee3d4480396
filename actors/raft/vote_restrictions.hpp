/// Restricts the votes of a replica that may have promised more than its log contains. There are two cases. Pure.
///
/// *The state machine is ahead of the log.* Its entries are committed, so every legitimate leader has them (Raft paper,
/// section 5.4.3). The replica votes only for logs of that length, its own included. That never blocks a legitimate
/// election, so it also suits ordinary crashes: a replica applies entries before it syncs them, and imports a snapshot
/// before its boundary.
///
/// *The log was moved or has lost its tail* (`hard_state::unconfirmed`). A previous process of this member may have
/// sent votes and acknowledgements that the log lacks, and may still be running. The replica stays passive until so
/// many voters have responded that the rest cannot form a majority, even with this member. The responders reject the
/// previous process from then on. Between them, they know every term that had a leader and hold every committed entry.
/// The replica adopts the highest term, grants no vote in it, and votes only for logs that are at least as up to date
/// as all of theirs.
#pragma once

#include <algorithm>
#include <map>
#include <vector>

#include "actors/raft/quorum.hpp"
#include "kommander/entry.hpp"

namespace kommander {

/// State of the catch-up request that a quarantined or newly started replica sends to the leader.
struct quarantine_state {
  std::uint64_t nonce = 0;
  bool settled = true;       ///< True if no request is necessary.
  time_point requested_at{}; ///< Time of the last request.
  raft_term leader_term;     ///< Term of the leader that has reported `target`.
  log_index target;          ///< That leader's last index.
};

class vote_restrictions {
public:
  vote_restrictions() = default;
  explicit vote_restrictions(bool is_unconfirmed) : polling_voters_{is_unconfirmed} {}

  /// Blocks all votes until `set_machine_index`.
  void await_machine() noexcept {
    awaits_machine_ = true;
  }

  /// Records that the state machine has applied up to `index`; 0 if it is empty or unresponsive.
  void set_machine_index(log_index index) noexcept {
    awaits_machine_ = false;
    machine_index_ = std::max(machine_index_, index);
  }

  [[nodiscard]] bool awaits_machine() const noexcept {
    return awaits_machine_;
  }

  [[nodiscard]] log_index machine_index() const noexcept {
    return machine_index_;
  }

  /// True while the replica stays passive, waiting for responses.
  [[nodiscard]] bool is_polling_voters() const noexcept {
    return polling_voters_;
  }

  /// Records a voter's last log position. Every response accounts for the previous process, so the lowest one is kept.
  void record_response(raft_id voter, log_position last) {
    auto& known = voter_positions_.try_emplace(voter, last).first->second;
    if (is_up_to_date(known, last))
      known = last;
  }

  /// Returns the other voters that have not responded yet.
  [[nodiscard]] std::vector<raft_id> pending_voters(const group_configuration& group, raft_id self) const {
    auto voters = group.members();
    std::erase_if(voters, [&](raft_id x) { return x == self || !group.is_voter(x) || voter_positions_.contains(x); });
    return voters;
  }

  /// Ends the poll if enough voters have responded. Returns true if this call ended it.
  bool try_finish_poll(const group_configuration& group, raft_id self) {
    if (!polling_voters_)
      return false;
    auto rest = pending_voters(group, self);
    rest.push_back(self);
    polling_voters_ = rest.size() > 1 && tally(group, rest, {}) == vote_result::won;
    return !polling_voters_;
  }

  /// True if enough voters have responded, and a log that ends at `last` is at least as up to date as each of theirs.
  [[nodiscard]] bool is_up_to_date_with_voters(log_position last) const noexcept {
    return !polling_voters_
           && std::ranges::all_of(voter_positions_, [&](const auto& each) { return is_up_to_date(last, each.second); });
  }

  void clear_responses() noexcept {
    voter_positions_.clear();
  }

  /// True if the replica may vote for a log that ends at `last`.
  [[nodiscard]] bool may_vote_for(log_position last) const noexcept {
    return !awaits_machine_ && last.index >= machine_index_ && is_up_to_date_with_voters(last);
  }

private:
  static bool is_up_to_date(log_position x, log_position y) noexcept {
    return x.term != y.term ? x.term > y.term : x.index >= y.index;
  }

  bool awaits_machine_ = false;
  bool polling_voters_ = false;
  log_index machine_index_;
  std::map<raft_id, log_position> voter_positions_;
};

} // namespace kommander
