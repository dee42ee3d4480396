/// Computes a leader's next configuration on the way to a target membership. Pure.
#pragma once

#include "actors/common/node_sets.hpp"
#include "actors/raft/raft_core.hpp"
#include "actors/rpc/node_request.hpp"

namespace kommander {

/// True if one of these replicas has a working state machine. A replica with a failed store still acknowledges entries.
inline bool has_working_replica(const raft_core& core, const std::vector<raft_id>& nodes) {
  return std::ranges::any_of(nodes, [&](raft_id id) {
    if (id == core.options().self)
      return !core.wants_snapshot();
    return core.reaches(id) && !std::get<leader>(core.role()).peers.at(id).machine_hangs;
  });
}

/// Returns `target` if the leader `core` can reach a majority of its voters. A configuration takes effect when
/// appended, so any other target would stall a working group. In that case the voters stay and the new nodes become
/// learners, which puts the leader in contact with them before the request is retried. The same applies to a target
/// that would drop the last healthy state of an application partition.
inline group_request next_members(const raft_core& core, group_request target) {
  const auto& group = core.configurations().current();
  auto reachable = std::ranges::count_if(target.voters, [&](raft_id id) { return core.reaches(id); });
  auto keeps_state =
    !core.options().partition || has_working_replica(core, target.voters) || !has_working_replica(core, group.voters);
  if (target.voters.empty() || target.voters == group.voters
      || (keeps_state && 2 * reachable > std::ssize(target.voters)))
    return target;
  target.learners = union_of(target.voters, target.learners);
  std::erase_if(target.learners, [&](raft_id id) { return group.is_voter(id); });
  target.voters = group.voters;
  return target;
}

} // namespace kommander
