/// Measures partition sizes, and starts the splits and merges that growth_planner.hpp selects. Pure.
///
/// A measurement is a cluster diagnosis, which wakes no partition. One follows right after each map change, so that the
/// next split is not delayed. The interval then doubles, up to `busy_measure_interval` while sizes are changing and
/// `idle_measure_interval` otherwise. Nothing is measured unless `split_bytes` is set or a partition is placed.
#pragma once

#include "actors/coordinator/coordinator_task.hpp"
#include "actors/coordinator/split_merge/growth_planner.hpp"
#include "kommander/config.hpp"

namespace kommander {

struct growth_options : coordinator_settings {
  time_span first_measure_interval =
    std::chrono::milliseconds{100}; ///< Each partition adds a millisecond to all intervals.
  time_span busy_measure_interval = std::chrono::seconds{1};
  time_span idle_measure_interval = std::chrono::seconds{10};
  time_span merge_delay = std::chrono::minutes{1};  ///< How long a partition must stay small before a merge.
  time_span backoff_min = std::chrono::seconds{10}; ///< Backoff after a rollback. Doubles with each further one.
  time_span backoff_max = std::chrono::hours{1};
};

/// Sends `control_proposal` with a `map_begin_operation`.
class growth_core : public coordinator_task {
public:
  explicit growth_core(const growth_options& options) : options_{options} {}

  /// Returns a request id if a diagnosis is due, else 0. The owner must pass the response to `on_diagnosis`.
  std::uint64_t start_measurement() noexcept;

  /// `report` is null after an error. Returns the sizes for replica placement, if there are new ones.
  std::optional<replica_sizes> on_diagnosis(std::uint64_t number, const diagnosis* report);

  /// Takes the loads from one round of the leader balancer.
  void on_loads(const std::map<raft_id, load_report>& loads);

  /// Responses to dropped requests are ignored.
  void on_response(std::uint64_t number, const control_result& result);

  std::vector<task_request> take_requests() {
    return requests_.take_unsent();
  }

  /// Returns one log line per operation started since the last call.
  std::vector<std::string> take_log_lines() {
    return std::exchange(log_lines_, {});
  }

  /// Returns when `start_measurement` is next needed. Unset if nothing is due until further input.
  [[nodiscard]] std::optional<time_point> due() const noexcept;

  /// Empty unless this node leads partition 0.
  [[nodiscard]] const std::vector<blocked_resize>& blocked() const noexcept {
    return blocked_resizes_;
  }

private:
  struct rollback_history {
    unsigned count = 0; ///< Consecutive rollbacks.
    time_point until{}; ///< End of the backoff.
    std::string reason;
  };

  void reset_state() override;
  void on_map_changed() override;
  void pump() override {}
  void record_outcome(const operation_info& operation);
  void schedule_measurement(time_span delay);
  void plan(const diagnosis& report);
  [[nodiscard]] bool needs_fresh_sizes() const noexcept;

  growth_options options_;
  bool is_enabled_ = false;
  std::uint64_t last_request_id_ = 0;
  std::optional<map_version> request_version_; ///< Map version when the in-flight request was sent, if any.
  time_span measurement_interval_{0};          ///< Current measurement interval.
  time_point next_measurement_ = time_point::max();
  std::map<partition_id, std::uint64_t> sizes_; ///< From the last measurement.
  std::map<partition_id, time_point> below_merge_size_since_;
  std::set<partition_id> busy_;                        ///< Partitions at `busy_rate_min` or above in the last round.
  std::map<partition_id, unsigned> bottleneck_rounds_; ///< Consecutive rounds in which `find_bottlenecks` had them.
  std::size_t spare_nodes_ = 0;                        ///< Of the last round, less one for each split since.
  std::set<raft_id> overloaded_nodes_;                 ///< From the last measurement.
  std::map<partition_id, rollback_history> rollbacks_; ///< Keyed by source partition.
  operation_id last_ended_operation_;                  ///< Last automatic operation that `rollbacks_` includes.
  std::vector<blocked_resize> blocked_resizes_;
  std::vector<std::string> log_lines_;
  task_requests<std::string> requests_; ///< The in-flight proposal, with its reason.
};

} // namespace kommander
