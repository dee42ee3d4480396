/// The step of a group's leader towards a goal for its members. Pure.
#pragma once

#include "actors/common/node_sets.hpp"
#include "actors/peers/node_request.hpp"
#include "actors/raft/raft_core.hpp"

namespace kommander {

/// True if one of these replicas has a working state machine. A replica with a failed store still acknowledges entries.
inline bool has_working_replica(const raft_core& core, const std::vector<raft_id>& nodes) {
  return std::ranges::any_of(nodes, [&](raft_id id) {
    if (id == core.options().self)
      return !core.wants_state();
    return core.reaches(id) && !std::get<leader>(core.role()).peers.at(id).machine_hangs;
  });
}

/// Returns `goal` if a majority of its voters answers the leader `core`. A configuration is in effect when it is
/// appended, so any other one would stop a working group. The voters then stay, and the missing nodes become learners:
/// the leader hears them when the goal is repeated. The same holds for a goal that would drop the last working state of an
/// application's partition.
inline group_request next_members(const raft_core& core, group_request goal) {
  const auto& group = core.configurations().current();
  auto answering = std::ranges::count_if(goal.voters, [&](raft_id id) { return core.reaches(id); });
  auto keeps_state =
    !core.options().partition || has_working_replica(core, goal.voters) || !has_working_replica(core, group.voters);
  if (goal.voters.empty() || goal.voters == group.voters || (keeps_state && 2 * answering > std::ssize(goal.voters)))
    return goal;
  goal.learners = united(goal.voters, goal.learners);
  std::erase_if(goal.learners, [&](raft_id id) { return group.is_voter(id); });
  goal.voters = group.voters;
  return goal;
}

} // namespace kommander
