/// Spreads partition leaders over the voters while the cluster is stable. Pure.
///
/// Each round polls all voters for the partitions they lead, makes a plan (see balance_planner.hpp) and requests
/// leadership transfers, which the leaders may reject. The round is abandoned unless all voters respond.
///
/// A partition with a preferred leader moves there and stays. If no preferred node can lead, it is balanced like any
/// other. Nodes in maintenance are excluded.
///
/// A round starts once the cluster has been stable for `leader_balancer_interval`: an unchanged roster of live voters
/// and no requested operation. After a transfer starts, its partition is left alone for `leader_balancer_cooldown`. A
/// node that failed to take over is avoided for the same time, with exponential backoff.
#pragma once

#include <set>

#include "actors/coordinator/coordinator_task.hpp"
#include "actors/coordinator/placement/balance_planner.hpp"
#include "kommander/config.hpp"

namespace kommander {

struct balancer_options : coordinator_settings {
  raft_id self = {};             ///< This node, which always counts as alive.
  std::size_t transfers_max = 2; ///< Limit on concurrent transfers.
};

/// Counters for logs and tests.
struct balance_counters {
  std::uint64_t planned = 0;  ///< Planned transfers.
  std::uint64_t moved = 0;    ///< Completed transfers.
  std::uint64_t rejected = 0; ///< Rejected or failed transfers.
};

/// Sends load requests and leadership transfer requests.
class balance_core : public coordinator_task {
public:
  explicit balance_core(const balancer_options& options) : coordinator_task{options.self}, options_{options} {}

  /// Responses to dropped requests are ignored.
  void on_response(std::uint64_t number, const load_report& report);
  void on_response(std::uint64_t number, const control_result& result);

  std::vector<task_request> take_requests() {
    return requests_.take_unsent();
  }

  /// Returns the reports of all nodes that may lead, once after each complete poll.
  std::optional<std::map<raft_id, load_report>> take_loads() {
    return std::exchange(loads_, std::nullopt);
  }

  /// Returns when `tick` is next needed. Unset if nothing is due until further input.
  [[nodiscard]] std::optional<time_point> due() const noexcept;

  [[nodiscard]] const balance_counters& counters() const noexcept {
    return counters_;
  }

private:
  /// A node that failed to take over a partition.
  struct avoided_node {
    unsigned failures = 0; ///< Consecutive failures.
    time_point until{};
  };

  void reset_state() override;
  void pump() override;
  void end_round();
  void plan();
  void apply_preference(led_partition& led, raft_id leader, const leader_preference& preferred) const;
  void start_transfers();
  [[nodiscard]] bool is_avoided(raft_id id) const;

  balancer_options options_;
  roster_version version_;                 ///< Version of the stable roster.
  std::optional<time_point> stable_since_; ///< Unset while the cluster is unstable.
  time_point next_round_at_{};
  bool is_polling_load_ = false; ///< True if the in-flight requests are load polls rather than transfers.
  std::map<raft_id, load_report> reports_;
  std::optional<std::map<raft_id, load_report>> loads_;
  std::vector<leader_move> moves_;               ///< Planned transfers in reverse order.
  std::map<partition_id, time_point> cooldowns_; ///< When each partition's cooldown ends.
  std::map<raft_id, avoided_node> avoided_nodes_;
  task_requests<leader_move> requests_; ///< A load poll sets only `from`, to the polled node.
  balance_counters counters_;
};

} // namespace kommander
