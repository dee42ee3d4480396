/// The replicas that run on this node. Starts and ends them as `hosting_core` orders.
#pragma once

#include <set>

#include "actors/node/hosting_core.hpp"
#include "actors/node/leadership_core.hpp"
#include "actors/node/log_actors.hpp"

namespace kommander {

/// What the replicas of a node share. `partition_parts` describes each field.
struct replica_shares {
  replica_shares(const raft_config& config, raft_id self);

  std::shared_ptr<node_clock> clock;
  std::shared_ptr<node_budget> queued;  ///< Budget for unanswered proposals.
  std::shared_ptr<node_budget> writing; ///< Budget for entries on their way to the disk.
  std::shared_ptr<snapshot_gate> snapshots;
  std::shared_ptr<slow_operation_log> slow_commits;
  std::shared_ptr<node_budget> tails = std::make_shared<node_budget>(queue_cost{});
  std::shared_ptr<node_budget> history = std::make_shared<node_budget>(queue_cost{});
  std::shared_ptr<awake_partitions> awake = std::make_shared<awake_partitions>();
  std::shared_ptr<node_pace> pace = std::make_shared<node_pace>();
  std::shared_ptr<crowd_log> lines = std::make_shared<crowd_log>(component_logger("partition"));
  std::shared_ptr<const std::vector<raft_id>> maintenance = std::make_shared<const std::vector<raft_id>>();
};

struct running_replica {
  partition_actor actor;
  std::shared_ptr<budget_share> proposals; ///< Share of the node's budget.
  bool divisible = false;                  ///< True if the state machine can move parts of its state.
  full_state_machine drops = {};           ///< The state machine, if it deletes the data of partitions that leave.
  std::uint64_t proposed = 0;              ///< Number of entries, counted here to leave quiesced partitions alone.
  std::uint64_t proposed_before = 0;       ///< Value at the last measurement of `load_meter`.
  std::uint64_t rate = 0;                  ///< Entries per second at that measurement.
  std::shared_ptr<detail::store_health> store = {}; ///< Null unless the state machine is a `row_store`.
};

using replica_table = std::map<partition_id, running_replica>;

class hosted_replicas {
public:
  using failure_handler = std::function<void(const partition_failed&)>;

  /// Takes the recovered partitions and their state machines out of `parts`.
  hosted_replicas(const node_context& node, node_parts& parts, const log_actors& logs, const replica_shares& shares,
                  leadership_core& leaders, failure_handler failed);

  /// Starts the partitions that the log had at the start of the node.
  void start_recovered(log_actor forwarder);
  /// Carries out the orders of the core.
  void host();
  void publish_routes();
  void on_recovered(wal_recovered& recovered);
  /// Starts a replica that has failed again, and passes the request on to it. Unset: the replica has not failed.
  std::optional<caf::result<operation_result>> reseed_failed(const reseed& request);
  /// The writer has ended all writes of a replica that starts again.
  void on_writes_ended(const wal_compacted& ended);
  void end_restarts(const std::string& failure);
  /// True if the actor that has ended is a replica.
  bool on_down(const caf::down_msg& down);
  /// Ends the replicas that have lost their actor of the log.
  void on_log_down(const caf::error& reason);
  /// Ends all replicas without waiting, and releases the state machines.
  void release_all();

  /// Takes new maps and the results of writes. `host` must follow.
  [[nodiscard]] hosting_core& core() noexcept {
    return hosting_;
  }

  [[nodiscard]] replica_table& running() noexcept {
    return partitions_;
  }

  /// True if no replica runs or leaves.
  [[nodiscard]] bool have_ended() const noexcept {
    return addresses_.empty();
  }

private:
  /// A failed replica on its way to a new start.
  struct restart {
    std::string failure;
    reseed request;
    operation_promise promise;
  };

  void await_writes(partition_id id);
  void end_restart(partition_id id, const std::string& failure = {});
  void start_partition(partition_id id, recovered_partition found);
  partition_parts parts_of(partition_id id, recovered_partition found, machine_handle machine);
  /// Returns the initial group of a partition, which holds until its log contains a configuration.
  group_configuration first_group(partition_id id) const;
  void start_failed(partition_id id, const std::string& reason);
  void drop(partition_id id);
  void recover(partition_id id);
  void load_votes(partition_id id);
  void end_after_feeds(partition_id id);
  void end_partition(partition_id id);

  const node_context& node_;
  const log_actors& logs_;
  const replica_shares& shares_;
  leadership_core& leadership_;
  failure_handler failed_;
  hosting_core hosting_;
  std::size_t known_nodes_;
  std::map<partition_id, recovered_partition> recovered_; ///< Partitions that wait for `start_recovered`.
  std::map<partition_id, machine_handle> machines_;       ///< State machines of these partitions.
  state_machine_factory factory_;
  log_actor forwarder_;
  replica_table partitions_;
  std::map<partition_id, partition_actor> leaving_;             ///< Removed partitions that have not ended yet.
  std::map<partition_id, full_state_machine> dropped_machines_; ///< State machines of partitions with data to delete.
  std::map<caf::actor_addr, partition_id> addresses_;           ///< Running and leaving partitions.
  std::size_t recovering_ = 0;            ///< Number of logs that are being read to start partitions.
  std::set<partition_id> loading_votes_;  ///< Ending partitions with a log that is being read.
  std::vector<partition_actor> unrouted_; ///< New partitions, which wait for their first message.
  std::map<partition_id, restart> restarts_;
  bool routes_are_old_ = false;
};

} // namespace kommander
