/// Group membership and quorum calculations. Pure.
#pragma once

#include <algorithm>
#include <functional>
#include <vector>

#include "kommander/types.hpp"

namespace kommander {

/// The members of a group, as determined by its log; see configuration.hpp. All lists are sorted and free of
/// duplicates. An empty voter list means that the node does not know its group yet.
struct group_configuration {
  std::vector<raft_id> voters;     ///< If joint, the incoming voters.
  std::vector<raft_id> learners;   ///< Non-voting members. If joint, may include outgoing voters.
  std::vector<raft_id> old_voters; ///< If joint, the outgoing voters, which need their own majority.
  log_index skipped = {};          ///< Entry that this configuration skips; see `skip_entry_input`. 0: none.
  map_version placed = {};         ///< Placement version that produced this membership. 0: none.

  /// Sorts the lists and removes duplicates.
  static group_configuration of(std::vector<raft_id> voters, std::vector<raft_id> learners = {});

  /// True for voters of the new or the old configuration.
  [[nodiscard]] bool is_voter(raft_id node) const noexcept;

  /// True for voters and learners.
  [[nodiscard]] bool is_member(raft_id node) const noexcept;

  [[nodiscard]] bool is_joint() const noexcept {
    return !old_voters.empty();
  }

  [[nodiscard]] bool is_only_voter(raft_id node) const noexcept {
    return !is_joint() && voters.size() == 1 && voters.front() == node;
  }

  /// Returns all members, ascending.
  [[nodiscard]] std::vector<raft_id> members() const;

  /// Returns the size of a majority of `voters`.
  [[nodiscard]] std::size_t majority() const noexcept {
    return voters.size() / 2 + 1;
  }

  friend bool operator==(const group_configuration&, const group_configuration&) = default;
};

/// Returns the highest index replicated on a majority of voters (Raft paper, section 5.3), or 0 if there are none. A
/// joint configuration needs both the old and the new majority (section 6). `match` returns a node's match index.
log_index majority_index(const group_configuration& group, const std::function<log_index(raft_id)>& match);

enum class vote_result { pending, won, lost };

/// Counts the votes, ignoring non-voters. `granted` and `rejected` must contain each node at most once. A joint
/// configuration needs both the old and the new majority. A group without voters never wins.
vote_result tally(const group_configuration& group, const std::vector<raft_id>& granted,
                  const std::vector<raft_id>& rejected);

} // namespace kommander
