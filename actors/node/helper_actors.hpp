/// A node's helper actors (all but replicas and WAL actors): their dependencies and their shutdown order.
#pragma once

#include "actors/coordinator/coordinator_actor.hpp"
#include "actors/diagnosis/diagnosis_actor.hpp"
#include "actors/node/hosted_replicas.hpp"
#include "actors/node/reporter_actor.hpp"
#include "actors/node/status_feed_actor.hpp"
#include "actors/routing/forwarder_actor.hpp"

namespace kommander {

/// The handles that the node's other components send to.
struct helper_handles {
  node_caller_actor caller;
  forwarder_actor forwarder;
  term_checker_actor term_checker;
  coordinator_actor coordinator; ///< This and the next two are null until the cluster exists.
  member_actor member;
  swim_actor swim;
  diagnosis_actor diagnosis;
  status_feed feed;
  worker_manager_actor worker_manager;
  reporter_actor reporter; ///< Null without a report function, and during shutdown.
  std::shared_ptr<finding_counts> findings = std::make_shared<finding_counts>(); ///< Written by `diagnosis`.
  std::map<raft_id, std::string> bootstrap_rejections;                           ///< See `bootstrap_rejected`.
};

class helper_actors : public helper_handles {
public:
  helper_actors(node_context& node, const log_actors& logs, const replica_resources& shares, discovery_ptr finder,
                std::vector<report_function> reports = {})
    : node_{node},
      logs_{logs},
      shared_{shares},
      discovery_{std::move(finder)},
      reports_{std::move(reports)} {}

  /// Starts the node caller, the forwarder and the term checker.
  void start_caller();
  void start_bootstrap();
  /// Starts the actors that depend on the cluster membership.
  void start_services();
  /// Starts the diagnosis, the status feed, the worker manager, the reporter and the ticker.
  void start_monitors();
  /// Responds to another initial member. The cluster may not exist yet.
  caf::result<bootstrap_reply> on_bootstrap_call(const bootstrap_call& call);
  /// Records the cluster id and the initial members in the context.
  void on_cluster_found(const cluster_identified& found);
  /// Notifies the failure detector.
  void apply_roster(const cluster_roster& roster);
  /// Notifies the worker manager if a partition's worker scope changed. `known` null: the partition has left this node.
  void update_worker_scope(partition_id partition, const leadership* known);
  /// Does the same for all partitions with workers.
  void update_worker_scopes(const leadership_core& leaders);
  void tick();
  /// Stops the actors that serve other nodes, and clears the routes to them and to the replicas.
  void stop_services();
  void stop_monitors();

private:
  void start_coordinator();
  void start_member();
  void start_swim();

  node_context& node_;
  const log_actors& logs_;
  const replica_resources& shared_;
  discovery_ptr discovery_;
  std::vector<report_function> reports_; ///< Held until the reporter starts.
  bootstrap_actor bootstrap_;            ///< Null if the cluster exists.
  ticker_actor ticker_;
  std::map<partition_id, worker_scope> scopes_; ///< Scopes last sent to the worker manager.
  time_point diagnosed_at_ = node_.now();       ///< Time of the last `diagnosis_tick`.
};

} // namespace kommander
