/// Steps of a partition's placement. They are part of partition 0's log, so every replica must get the same result.
/// Pure.
///
/// Invariants after each step:
///  - The wanted voters of each partition are members of the cluster. A member leaves the roster only after it has left
///    all partitions.
///  - Two groups of voters are always separated by `switching`, which needs the majorities of both.
#pragma once

#include <string>
#include <vector>

#include "actors/replicated/map_command.hpp"
#include "actors/replicated/replica_choice.hpp"
#include "kommander/partition_map.hpp"
#include "kommander/status.hpp"

namespace kommander {

/// Result of a step. Without `success`, nothing has changed:
///  - `stale_membership`: the step is for another version of the placement,
///  - `invalid_argument`: the replicas are invalid,
///  - `errored`: the step is not the next one.
struct placement_outcome {
  status code = status::success;
  std::string reason;   ///< Explanation for the user; empty on success.
  bool changed = false; ///< True if the placement has a new version.
};

/// Changes the placement of a partition that is not removed. `next`: the resulting version of the map.
placement_outcome change_placement(partition_info& partition, const cluster_roster& roster, const map_place& step,
                                   map_version next);

/// Gives each read-only member of a changed roster a replica, in map version `next`. A member that has taken over becomes
/// the only voter in the same step: a version without its replica would delete its log.
void follow_read_only(partition_placement& placement, const cluster_roster& roster, map_version next);

/// Returns the wanted number of replicas with this number of voters. 0: no placement of its own.
std::size_t replicas_wanted(const partition_map& map, const partition_placement& placement,
                            std::size_t voters) noexcept;

/// True if a sequence of steps can lead to this placement.
bool is_consistent(const partition_info& partition, const partition_map& map);

} // namespace kommander
