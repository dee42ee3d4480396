/// Decides which partition is split or merged next, and why others are not (docs/reference/partitions.md). Pure.
///
/// Partitions split above `split_bytes` and merge below a quarter of it. This hysteresis keeps a merged partition far
/// from splitting, and the halves of a split far from merging.
///
/// More partitions make smaller batches, so load splits only a *bottleneck*, and only while it is *wide*: while it owns
/// more than half of a voter's share of the key hashes. Hashing spreads the load of many keys evenly, and a hot key stops
/// causing splits there. No merge creates a wide partition, so load that comes and goes cannot cause flapping.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "actors/replicated/map_command.hpp"
#include "actors/replicated/replica_selector.hpp"
#include "actors/rpc/node_request.hpp"
#include "kommander/diagnosis.hpp"

namespace kommander {

/// Automatic splits stop at this many partitions.
inline constexpr std::size_t automatic_partitions_max = 10'000;

/// Operations per second that make a partition busy. Below this rate, something else is keeping its leader's CPUs busy.
inline constexpr std::uint64_t busy_rate_min = 1000;

/// Maximum length of `growth_plan::blocked`.
inline constexpr std::size_t blocked_resizes_max = 64;

/// A rollback of the latest automatic operation on a source partition.
struct failed_resize {
  std::string reason;
  bool may_retry = false; ///< True once the backoff has expired.
};

/// Planner input that is in neither the map nor the diagnosis.
struct growth_history {
  bool is_paused = false; ///< True during a `pause_resizing`.
  std::set<partition_id> merge_candidates =
    {}; ///< Partitions for which `is_below_merge_size` has held for long enough.
  std::map<partition_id, failed_resize> failures = {};
  bool splits_by_load = false;             ///< True if the leader balancer runs, which measures the load.
  std::set<partition_id> busy = {};        ///< Partitions at `busy_rate_min` or above, which are not merged.
  std::set<partition_id> bottlenecks = {}; ///< Partitions that `find_bottlenecks` keeps returning.
};

struct growth_plan {
  std::optional<map_begin_operation> next; ///< Unset if no operation may start now.
  std::string reason;                      ///< Why `next` was chosen, for logging.
  std::vector<blocked_resize> blocked;     ///< Sorted by partition.
};

constexpr bool is_below_merge_size(std::uint64_t size, std::uint64_t split_bytes) noexcept {
  return size < split_bytes / 4;
}

/// Extracts the sizes for replica placement from a diagnosis, keyed by the map's ids. `split_bytes` may be 0.
replica_sizes replica_sizes_from(const diagnosis& report, const partition_map& map, std::uint64_t split_bytes);

/// Returns the number of nodes with enough idle CPUs to lead half of a bottleneck.
std::size_t count_spare_nodes(const std::map<raft_id, load_report>& loads);

/// Returns the busy partitions with a saturated leader, provided that a split can put idle CPUs to work. Nodes that
/// share a machine report the same idle time, so none of them has spare capacity when that machine is saturated.
std::set<partition_id> find_bottlenecks(const std::map<raft_id, load_report>& loads,
                                        const std::set<raft_id>& overloaded_nodes);

/// The diagnosis may be older or newer than the map, so a size counts only if its generation matches the map's.
/// `split_bytes` must not be 0.
growth_plan plan_growth(const partition_map& map, const diagnosis& report, std::uint64_t split_bytes,
                        const growth_history& history);

} // namespace kommander
