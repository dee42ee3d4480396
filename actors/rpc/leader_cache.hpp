/// Chooses which node to contact for a partition that is led remotely. Pure.
#pragma once

#include <algorithm>
#include <map>
#include <vector>

#include "kommander/partition_map.hpp"
#include "kommander/status.hpp"

namespace kommander {

/// Caches each partition's leader. If none is known, it tries the replicas round-robin.
class leader_cache {
public:
  static constexpr std::size_t known_max = 100'000; ///< Cache capacity; more partitions than a cluster has.

  /// Returns the placement of a partition. If the partition follows the roster, `replicas` has all members that may lead.
  static partition_placement candidates_for(const partition_map* map, partition_id partition) {
    const auto* known = map != nullptr ? map->find(partition) : nullptr;
    auto result = known != nullptr ? known->placement : partition_placement{};
    if (known != nullptr && !result.is_placed())
      for (const auto& member : map->roster.members)
        if (!member.read_only)
          result.replicas.push_back(member.id);
    return result;
  }

  /// Returns the next node to contact. 0: no other node votes in the partition. Wrong leader hints do not disturb the
  /// rotation, so every replica is tried eventually.
  raft_id target(partition_id partition, const partition_placement& placement, raft_id self) {
    auto nodes = placement.phase == placement_phase::adding ? placement.former : placement.replicas;
    if (placement.phase == placement_phase::switching)
      nodes.insert(nodes.end(), placement.former.begin(), placement.former.end());
    std::ranges::sort(nodes);
    std::erase(nodes, self);
    if (nodes.empty())
      return {};
    auto& known = slot_of(partition);
    if (known.leader && known.leader != self && placement.hosts(known.leader))
      return known.leader;
    auto next = std::ranges::upper_bound(nodes, known.last);
    known.last = next != nodes.end() ? *next : nodes.front();
    return known.last;
  }

  /// True if `node` last responded that it does not lead the partition. It may still appear as the leader locally,
  /// because a replica that was removed from its group never learns the new one. A higher `term` on the local replica
  /// means that it has seen an election, and invalidates the cached responses.
  [[nodiscard]] bool has_denied_leadership(partition_id partition, raft_id node, raft_term term = {}) {
    auto& known = slot_of(partition);
    if (term > known.term)
      known = {{}, known.last, {}, term};
    return known.denied == node;
  }

  /// Records a response (or timeout) from `from`, and its leader hint.
  void record_response(partition_id partition, raft_id from, status code, raft_id leader) {
    auto& known = slot_of(partition);
    // A new leader names itself while it still applies earlier entries.
    auto denies =
      leader != from
      && (code == status::node_is_not_leader || code == status::unknown_partition || code == status::not_hosted);
    if (denies)
      known.denied = from;
    else if (known.denied == from)
      known.denied = {};
    // A node with a stale roster rejects this node and may never catch up. Its response says nothing about the leader.
    auto cannot_tell = leader != from && code == status::restore_in_progress;
    if (leader && leader != from && code == status::node_is_not_leader)
      known.leader = leader;
    else if (denies || cannot_tell || code == status::errored || code == status::proposal_timeout
             || code == status::stopping)
      known.leader = {};
    else
      known.leader = from;
  }

private:
  struct cache_entry {
    raft_id leader;
    raft_id last;   ///< Round-robin position.
    raft_id denied; ///< Last node that denied being the leader.
    raft_term term; ///< The local replica's term.
  };

  /// Entries for removed partitions would stay forever. This is only a cache, so it is simply cleared when full.
  cache_entry& slot_of(partition_id partition) {
    if (entries_.size() >= known_max && !entries_.contains(partition))
      entries_.clear();
    return entries_[partition];
  }

  std::map<partition_id, cache_entry> entries_;
};

} // namespace kommander
