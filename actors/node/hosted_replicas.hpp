/// The replicas running on this node. Starts and stops them as directed by `hosting_core`.
#pragma once

#include <set>

#include "actors/node/hosting_core.hpp"
#include "actors/node/leadership_core.hpp"
#include "actors/node/log_actors.hpp"

namespace kommander {

/// Resources shared by a node's replicas. `partition_parts` describes each field.
struct replica_resources {
  replica_resources(const raft_config& config, raft_id self, clock_source clocks = {});

  std::shared_ptr<node_clock> clock;
  std::shared_ptr<node_budget> queued;  ///< Budget for pending proposals.
  std::shared_ptr<node_budget> writing; ///< Budget for entries waiting to be written.
  std::shared_ptr<snapshot_limiter> snapshots;
  std::shared_ptr<slow_operation_log> slow_commits;
  std::shared_ptr<node_budget> tails = std::make_shared<node_budget>(queue_cost{});
  std::shared_ptr<node_budget> history = std::make_shared<node_budget>(queue_cost{});
  std::shared_ptr<snapshot_work> snapshot_requests = std::make_shared<snapshot_work>();
  std::shared_ptr<active_partitions> active = std::make_shared<active_partitions>();
  std::shared_ptr<election_limiter> elections = std::make_shared<election_limiter>();
  std::shared_ptr<followed_terms> terms = std::make_shared<followed_terms>();
  std::shared_ptr<curable_stops> stops = std::make_shared<curable_stops>();
  std::shared_ptr<throttled_logger> logger = std::make_shared<throttled_logger>(component_logger("partition"));
  std::shared_ptr<const std::vector<raft_id>> maintenance = std::make_shared<const std::vector<raft_id>>();
};

struct running_replica {
  partition_actor actor;
  std::shared_ptr<budget_share> proposals;   ///< Share of the node's budget.
  bool divisible = false;                    ///< True if the state machine can move parts of its state.
  full_state_machine droppable_machine = {}; ///< Set if the state machine deletes the data of dropped partitions.
  std::uint64_t operations = 0; ///< Entries, reads and worker requests. Kept here, so polls wake no replica.
  std::uint64_t operations_at_last_sample = 0;      ///< Value at the last measurement of `load_meter`.
  std::uint64_t rate = 0;                           ///< Operations per second at that measurement.
  std::shared_ptr<detail::store_health> store = {}; ///< Null unless the state machine is a `row_store`.
};

using replica_table = std::map<partition_id, running_replica>;

class hosted_replicas {
public:
  using failure_handler = std::function<void(const partition_failed&)>;

  /// Takes the recovered partitions and their state machines out of `parts`.
  hosted_replicas(const node_context& node, node_parts& parts, const log_actors& logs, const replica_resources& shares,
                  leadership_core& leaders, failure_handler failed);

  /// Replaces what was found in the log. Only before `start_recovered`.
  void adopt(completed_restore log);
  /// Starts the partitions found in the log at startup.
  void start_recovered(log_actor forwarder, term_checker_actor term_checker);
  /// Executes the core's pending actions.
  void reconcile();
  void publish_routes();
  void on_recovered(wal_recovered& recovered);
  /// Persists a change, so that a restart does not end the halt.
  void set_broken_import(partition_id id, bool is_broken);
  /// Restarts a failed replica and forwards the request to it. Unset: the replica has not failed.
  std::optional<caf::result<operation_result>> reseed_failed_replica(const reseed& request);
  /// The writer has completed all writes of a restarting replica.
  void on_writes_drained(const wal_compacted& ended);
  void fail_restarts(const std::string& failure);
  /// Returns true if the terminated actor was a replica.
  bool on_down(const caf::down_msg& down);
  /// Stops the replicas that have lost a WAL actor.
  void on_log_down(const caf::error& reason);
  /// Stops all replicas without waiting, and releases the state machines.
  void release_all();

  /// For feeding in new maps and write results. Call `reconcile` afterwards.
  [[nodiscard]] hosting_core& core() noexcept {
    return hosting_;
  }

  [[nodiscard]] replica_table& running() noexcept {
    return partitions_;
  }

  /// True if no replica is running or leaving.
  [[nodiscard]] bool all_stopped() const noexcept {
    return partition_by_address_.empty();
  }

private:
  /// A pending restart of a failed replica.
  struct restart {
    std::string failure;
    reseed request;
    operation_promise promise;
  };

  void await_writes(partition_id id);
  void finish_restart(partition_id id, const std::string& failure = {});
  void start_partition(partition_id id, recovered_partition found);
  partition_parts parts_of(partition_id id, recovered_partition found, machine_handle machine);
  /// Returns a partition's initial configuration, which applies until its log contains one.
  group_configuration initial_group(partition_id id) const;
  void report_start_failure(partition_id id, const std::string& reason);
  bool require_exited(partition_id id);
  void drop(partition_id id);
  void recover(partition_id id);
  void load_votes(partition_id id);
  void stop_after_feeds(partition_id id);
  void stop_partition(partition_id id);

  const node_context& node_;
  const log_actors& logs_;
  const replica_resources& shared_;
  leadership_core& leadership_;
  failure_handler on_failure_;
  hosting_core hosting_;
  broken_imports broken_imports_;
  std::size_t known_node_count_;
  std::map<partition_id, recovered_partition> recovered_; ///< Partitions that wait for `start_recovered`.
  std::map<partition_id, machine_handle> machines_;       ///< State machines of these partitions.
  state_machine_factory factory_;
  term_checker_actor term_checker_;
  log_actor forwarder_;
  replica_table partitions_;
  std::map<partition_id, partition_actor> leaving_;              ///< Removed partitions that have not exited yet.
  std::map<partition_id, full_state_machine> dropped_machines_;  ///< State machines of partitions with data to delete.
  std::map<caf::actor_addr, partition_id> partition_by_address_; ///< Running and leaving partitions.
  std::size_t pending_recoveries_ = 0;             ///< Number of logs that are being read to start partitions.
  std::set<partition_id> loading_votes_;           ///< Dropping partitions whose log is being read.
  std::vector<partition_actor> unrouted_replicas_; ///< New partitions, which wait for their first message.
  std::map<partition_id, restart> restarts_;
  bool routes_dirty_ = false;
};

} // namespace kommander
