/// Plans leadership transfers that even out leader counts and load across nodes. Pure.
///
/// A wrong plan costs only a rejected transfer.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "kommander/types.hpp"

namespace kommander {

/// A partition as reported by its leader.
struct led_partition {
  partition_id partition;
  double operations_per_second = 0;
  time_span led_for{0};            ///< Time under this leader.
  std::vector<raft_id> successors; ///< Nodes that could take over, sorted.
  bool misplaced = false;          ///< True if one of them should lead it, regardless of balance.

  friend bool operator==(const led_partition&, const led_partition&) = default;
};

/// The partitions led by each voter that has reported.
using leaders_view = std::map<raft_id, std::vector<led_partition>>;

struct balance_options {
  std::uint64_t count_deadband = 1;                      ///< Tolerated difference in the number of leaders.
  double load_imbalance_max = 0.25;                      ///< Tolerated difference in load, as a fraction of the mean.
  double load_difference_min = 100;                      ///< Tolerated difference in load, in operations per second.
  time_span leader_tenure_min = std::chrono::seconds{5}; ///< Minimum tenure before a leader is moved again.
  std::size_t moves_max = 0;                             ///< Maximum number of transfers in one plan.
};

struct leader_move {
  partition_id partition;
  raft_id from;
  raft_id to;

  friend bool operator==(const leader_move&, const leader_move&) = default;
};

/// Returns transfers between `nodes` in priority order: misplaced partitions, then leader count, then load. Partitions
/// in `cooling_down` do not move. The plan is deterministic, and empty unless the view covers all `nodes`.
std::vector<leader_move> plan_balance(const std::vector<raft_id>& nodes, const leaders_view& view,
                                      const std::set<partition_id>& cooling_down, const balance_options& options);

} // namespace kommander
