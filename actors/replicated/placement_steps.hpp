/// State transitions of a partition's placement. They are applied from partition 0's log, so they must be
/// deterministic. Pure.
///
/// Invariants after each step:
///  - The target voters of each partition are members of the cluster. A member leaves the roster only after it has left
///    all partitions.
///  - Every change of the voter set passes through `switching`, which needs both majorities.
#pragma once

#include <string>
#include <vector>

#include "actors/replicated/map_command.hpp"
#include "actors/replicated/replica_selector.hpp"
#include "actors/replicated/roster_steps.hpp"
#include "kommander/partition_map.hpp"
#include "kommander/status.hpp"

namespace kommander {

/// Changes the placement of a live partition. `next` is the resulting map version. Errors:
///  - `stale_membership`: the step is for another version of the placement,
///  - `invalid_argument`: the replicas are invalid,
///  - `errored`: the step is not the next one.
step_outcome change_placement(partition_info& partition, const cluster_roster& roster, const map_place_replicas& step,
                              map_version next);

/// After a roster change, gives each read-only member a replica in map version `next`. A member that has taken over
/// becomes the sole voter in the same step, because an intermediate version without its replica would delete its log.
void sync_read_only_replicas(partition_placement& placement, const cluster_roster& roster, map_version next);

/// Returns the target replica count for this many voters, or 0 if the partition needs no explicit placement.
std::size_t target_replica_count(const partition_map& map, const partition_placement& placement,
                                 std::size_t voters) noexcept;

/// Returns the replicas of a partition in a cluster that is restored on `members`, ascending. Empty: all members. The
/// choice ignores disk numbers, so that each node knows its share before it has met the others.
std::vector<raft_id> restored_replicas(const partition_map& map, const partition_info& partition,
                                       std::vector<raft_id> members);

/// True if a sequence of steps can lead to this placement.
bool is_consistent(const partition_info& partition, const partition_map& map);

} // namespace kommander
