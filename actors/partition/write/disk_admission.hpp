/// Decides whether a group has enough disk space to accept proposals. Pure.
///
/// A leader rejects proposals if its own disk is full, or if every majority includes a voter with a full disk. A full
/// follower that is not needed for a majority blocks nothing: it uses up its reserve and then falls behind.
#pragma once

#include <vector>

#include "actors/raft/quorum.hpp"
#include "actors/raft/roles.hpp"

namespace kommander {

struct disk_verdict {
  std::vector<raft_id> full; ///< Voters with a full disk, if the leader must reject proposals. Otherwise empty.
  raft_id successor;         ///< Voter to take over if the leader's own disk is full. 0: none.
};

/// A peer counts as alive if it has responded at or after `alive_since`.
inline disk_verdict check_group_disks(const leader& self, const group_configuration& group, raft_id own_id,
                                      bool own_is_full, time_point alive_since) {
  disk_verdict result;
  for (const auto& [id, peer] : self.peers)
    if (peer.disk_full && group.is_voter(id))
      result.full.push_back(id);
  if (own_is_full)
    result.full.push_back(own_id);
  if (result.full.empty())
    return result;
  auto has_space = [&](raft_id id) {
    auto found = self.peers.find(id);
    if (found == self.peers.end())
      return id == own_id && !own_is_full;
    return !found->second.disk_full && found->second.last_contact >= alive_since;
  };
  if (!majority_index(group, [&](raft_id id) { return log_index{has_space(id) ? 1u : 0u}; }))
    return result;
  if (!own_is_full)
    return {};
  log_index best;
  for (const auto& [id, peer] : self.peers)
    if (group.is_voter(id) && has_space(id) && self.is_healthy(peer) && peer.match() > best) {
      best = peer.match();
      result.successor = id;
    }
  return result;
}

} // namespace kommander
