/// Moves the replicas of partitions with their own placement. The others belong to roster_manager. Pure.
///
/// A move has three phases, each recorded by an entry in partition 0. In each phase, the group's leader is asked to
/// adopt that phase's configuration:
///  - `adding`: the new nodes are learners until all of them have nearly caught up. Lost nodes are
///    replaced.
///  - `switching`: the group changes its voters through joint consensus.
///  - `settled`: the change is committed. Only now may the former nodes drop the partition.
///
/// Read-only members are learners in each phase, and no phase waits for them.
///
/// Without size data, every map change postpones rebalancing. With size data, a growing cluster changes its map
/// constantly, so only a roster change or an unstable cluster postpones it, and rounds run back to back.
#pragma once

#include <set>

#include "actors/coordinator/coordinator_task.hpp"
#include "actors/replicated/map_command.hpp"
#include "actors/replicated/replica_selector.hpp"
#include "kommander/config.hpp"

namespace kommander {

struct placement_options : coordinator_settings {
  raft_id self = {};             ///< This node, which always counts as alive.
  std::size_t requests_max = 32; ///< Limit on in-flight requests. A partition has at most one.
  time_span poll_interval = std::chrono::milliseconds{250}; ///< How often learner lag is polled.
  time_span backoff_min = std::chrono::milliseconds{50};
  time_span backoff_max = std::chrono::seconds{1};
};

/// Sends `group_request`, and `control_proposal` with a `map_place_replicas`.
class placement_core : public coordinator_task {
public:
  explicit placement_core(const placement_options& options) : coordinator_task{options.self}, options_{options} {}

  /// Responses to dropped requests are ignored.
  void on_response(std::uint64_t request_id, const group_report& report);
  void on_response(std::uint64_t request_id, const control_result& result);

  /// Sets the latest size measurement.
  void set_sizes(replica_sizes sizes);

  std::vector<task_request> take_requests() {
    return requests_.take_unsent();
  }

  /// Returns when `tick` is next needed. Unset if nothing is due until further input.
  [[nodiscard]] std::optional<time_point> due() const noexcept;

private:
  /// A partition whose replicas are moving, or whose group has not been checked yet.
  struct move_state {
    map_version version;           ///< Placement version.
    std::uint64_t request_id = 0;  ///< In-flight request, or 0.
    unsigned failures = 0;         ///< Consecutive failures.
    std::optional<time_point> due; ///< When to send the next request. Unset while one is in flight.
    bool phase_complete = false;   ///< True once the group has this phase's members, so the next phase can start.
  };

  void reset_state() override;
  void on_map_changed() override;
  void on_liveness_changed() override;
  void pump() override;
  void drive(partition_id id, move_state& progress);
  void track_partition(const partition_info& partition);
  void drop(partition_id id);
  void set_due(partition_id id, move_state& progress, std::optional<time_point> when);
  [[nodiscard]] std::optional<time_point> next_rebalance_time() const noexcept;
  void plan();
  [[nodiscard]] static group_request target_of(const partition_info& partition);
  void on_group_report(const partition_info& partition, move_state& progress, const group_report& report);
  void propose(move_state& progress, map_place_replicas step);
  void send(partition_id id, move_state& progress, node_request what);
  std::optional<partition_id> take(std::uint64_t request_id);
  void schedule_retry(partition_id id, move_state& progress);

  placement_options options_;
  std::map<partition_id, move_state> moves_;
  std::set<std::pair<time_point, partition_id>> moves_by_due_time_; ///< Moves ordered by `due`.
  /// For each placed partition, the last settled placement version that its group has confirmed, or 0.
  std::map<partition_id, map_version> confirmed_;
  std::map<partition_id, map_version> proposed_moves_; ///< Proposed moves that the map does not show yet.
  bool plan_is_stale_ = false;
  time_point plan_not_before_{};
  std::optional<time_point> stable_since_; ///< Unset while something is changing.
  roster_version last_roster_version_;     ///< Roster version of the last map.
  replica_sizes sizes_;
  task_requests<partition_id> requests_;
};

} // namespace kommander
