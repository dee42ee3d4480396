/// Plans replica moves. Pure and deterministic.
///
/// Partitions with replicas on non-voters come first, then those with the wrong replica count. Rebalancing happens only
/// when no other move is needed. A partition without a live majority cannot move, and does not hold up others.
#pragma once

#include <cstddef>
#include <vector>

#include "actors/replicated/map_command.hpp"
#include "actors/replicated/replica_selector.hpp"
#include "kommander/partition_map.hpp"

namespace kommander {

struct placement_limits {
  /// Limit on concurrent moves, including those in progress. Partitions without a live majority do not count.
  std::size_t moves_max = 0;
  bool balance = false; ///< Whether to rebalance as well.
};

/// Returns steps into the `adding` phase. `alive` lists the live members, sorted; only its voters receive new replicas.
/// Partitions with an operation in progress do not move.
std::vector<map_place_replicas> plan_placement(const partition_map& map, const std::vector<raft_id>& alive,
                                               const placement_limits& limits, const replica_sizes& sizes = {});

} // namespace kommander
