// The raft actor dispatches each message to its component. Only updates that affect several are handled here.
#include "actors/node/raft_actor.hpp"

#include "actors/caf/guarded_mailbox.hpp"
#include "actors/common/exception_text.hpp"
#include "actors/node/erasure.hpp"
#include "actors/node/feed_router.hpp"
#include "actors/node/field_order_guard.hpp"
#include "actors/node/leader_waits.hpp"
#include "actors/node/load_meter.hpp"
#include "actors/node/node_metadata.hpp"
#include "actors/node/request_router.hpp"
#include "actors/node/restart_advisor.hpp"
#include "actors/node/shutdown_sequence.hpp"
#include "actors/node/status.hpp"
#include "actors/node/store_rebuild.hpp"
#include "actors/node/subscribers.hpp"

namespace kommander {

namespace {

class node_impl final : public cafx::guarded_mailbox<node_actor::base> {
public:
  node_impl(caf::actor_config& cfg, node_parts parts)
    : guarded_mailbox{cfg},
      is_new_node_{!parts.recovered.at(system_partition).state.current_term},
      initial_listeners_{std::move(parts.listeners)},
      node_{parts, this},
      shared_{node_.config, node_.self.id, std::move(parts.clocks)},
      logs_{node_, parts},
      metadata_{node_, logs_, parts.format, parts.used_machine_version},
      members_{node_, std::move(parts.net)},
      replicas_{node_, parts, logs_, shared_, leadership_, [this](const auto& x) { on_partition_failed(x); }},
      helpers_{node_, logs_, shared_, std::move(parts.discovery), std::move(parts.reports)},
      restart_{node_, logs_, leadership_, *shared_.stops, parts.has_tried_restart} {
    shutdown_.set_drain(std::move(parts.drain), parts.drain_timeout);
  }

  const char* name() const override {
    return "kommander.raft";
  }

  // A long function, because it lists all messages.
  behavior_type make_behavior() override {
    start_all();
    return {
      [this](propose& x) {
        auto cost = cost_of(x);
        return router_.append(std::move(x), cost);
      },
      [this](propose_batch& x) {
        auto cost = cost_of(x);
        return router_.append(std::move(x), cost);
      },
      [this](const commit_proposal& x) { return router_.append(x, small_request_cost); },
      [this](const rollback_proposal& x) { return router_.append(x, small_request_cost); },
      [this](const checkpoint& x) { return router_.append(x, small_request_cost); },
      [this](query& x) { return router_.on_query(x); },
      [this](worker_request& x) { return router_.on_worker_request(x); },
      [this](const read_barrier& x) { return router_.on_read(x); },
      [this](const transfer_leadership& x) { return router_.on_transfer(x); },
      [this](const get_pending_tickets& x) { return router_.route_to_replica(x); },
      [this](const step_down& x) { return router_.route_to_replica(x); },
      [this](const reseed& x) {
        auto result = replicas_.reseed_failed_replica(x);
        return result ? *std::move(result) : router_.route_to_replica(x);
      },
      [this](const erase_deleted& x) { return erasures_.on_request(x); },
      [this](const erasure_request& x) { return eraser_.on_request(x); },
      [this](const wal_compacted& x) { replicas_.on_writes_drained(x); },
      [this](const retain& x) { return router_.route_to_replica(x); },
      [this](const release& x) { return router_.route_to_replica(x); },
      [this](const read_applied& x) { return feeds_.on_read(x); },
      [this](const copy_state& x) { return router_.route_to_replica(x); },
      [this](const copy_log& x) { return router_.route_to_replica(x); },
      [this](const retain_for_client& x) { return router_.route_to_replica(x); },
      [this](const end_copy& x) { router_.notify_replica(x); },
      [this](const batch_tick& x) { router_.notify_replica(x); },
      [this](const delivery_tick&) {
        for (auto partition : shared_.active->take_delayed_deliveries())
          router_.notify_replica(batch_tick{partition});
      },
      [this](const change_partitions& x) { return router_.on_change(x); },
      [this](const create_partition& x) { return router_.on_change(x); },
      [this](const remove_partition& x) { return router_.on_change(x); },
      [this](const split_partition& x) { return router_.on_change(x); },
      [this](const merge_partitions& x) { return router_.on_change(x); },
      [this](const change_membership& x) {
        return router_.route_to_service(helpers_.member, x, membership_result{{}, members_.roster().version, {}});
      },
      [this](const progress_request& x) {
        return router_.route_to_service(helpers_.coordinator, x, progress_report{});
      },
      [this](const wait_for_leader& x) { return waits_.on_wait_for_leader(x); },
      [this](const wait_for_join&) { return waits_.on_join(); },
      [this](const get_leader& x) { return locator_.leader_of(x.partition); },
      [this](const is_leader& x) { return locator_.local_leadership(x.partition); },
      [this](const stop&) { return shutdown_.on_stop(); },
      [this](const get_status& x) { return status_.on_get_status(x); },
      [this](const get_partition_status& x) { return status_.on_get_partition_status(x); },
      [this](const status_request& x) { return status_.on_status_request(x); },
      [this](const get_metrics&) { return status_.on_get_metrics(); },
      [this](const get_settings&) { return redacted_settings(node_.config); },
      [this](const get_clock&) {
        return hybrid_clock{shared_.clock, clock()};
      },
      [this](const get_diagnosis& x) { return delegate(helpers_.diagnosis, x); },
      [this](const get_partition_map&) {
        return node_.links->map() ? without_disks(*node_.links->map()) : partition_map{};
      },
      [this](const get_membership&) { return members_.current_membership(); },
      [this](const get_liveness&) { return liveness_changed{members_.view()}; },
      [this](const leader_load_request&) { return current_load(); },
      [this](const replacement_request& x) {
        const auto* lost = members_.roster().find(x.lost);
        return replacement_permission{lost != nullptr && lost->address == x.address
                                      && members_.has_liveness(x.lost, liveness::dead)};
      },
      [this](const subscribe& x) { events_.add(x.listener); },
      [this](const unsubscribe& x) { events_.remove(x.listener.address()); },
      [this](const subscribe_status& x) { send(helpers_.feed, x); },
      [this](const unsubscribe_status& x) { send(helpers_.feed, x); },
      [this](const restore_started& x) { events_.publish(x); },
      [this](const restore_finished& x) { events_.publish(x); },
      [this](const replication_error& x) { events_.publish(x); },
      [this](const join_progress& x) { events_.publish(x); },
      [this](const disk_stalled& x) {
        load_.on_disk_stalled(node_.now());
        events_.publish(x);
      },
      [this](const partition_failed& x) { on_partition_failed(x); },
      [this](const leader_moved& x) { on_leader_moved(x); },
      [this](const leader_update& x) { on_leader_update(x); },
      [this](const map_update& x) { on_map_update(x); },
      [this](wal_recovered& x) { replicas_.on_recovered(x); },
      [this](const wal_metadata_set& x) {
        if (x.key == restart_key)
          return restart_.on_stored(x);
        if (x.key != hosted_record::name)
          return metadata_.on_stored(x);
        replicas_.core().on_recorded(x.failure.empty());
        replicas_.reconcile();
      },
      [this](const wal_dropped& x) {
        if (x.failure.empty())
          replicas_.core().on_dropped(x.partition); // on failure, the next start retries
        replicas_.reconcile();
      },
      [this](const node_introduced& x) { members_.on_introduced(x.peer); },
      [this](const contacts_found& x) { members_.on_contacts(x, !leadership_.find(system_partition)->leader); },
      [this](const liveness_changed& x) { on_liveness(x); },
      [this](const roster_received& x) {
        if (members_.on_roster_gossip(x))
          notifier_.wake_after_removal(members_.roster());
      },
      [this](const bootstrap_call& x) { return helpers_.on_bootstrap_call(x); },
      [this](const bootstrap_rejected& x) { helpers_.bootstrap_rejections = x.rejections; },
      [this](const cluster_identified& x) {
        helpers_.on_cluster_found(x);
        if (!node_.is_running())
          return;
        if (node_.restore)
          begin_restore_completion();
        else
          start_services();
      },
      [this](registration_change& x) { send(helpers_.worker_manager, std::move(x)); },
      [this](const node_tick&) { on_tick(); },
    };
  }

  /// Also runs when the last handle is released, and must not send from this actor. Releases all application objects
  /// here, because the destructor may run on any thread.
  void on_exit() override {
    node_.identity->set_recorder(nullptr);
    shared_.logger->log_summaries();
    shutdown_.on_exit();
    stop_services("the node has ended");
    node_.links->set({}); // breaks a cycle: links hold the transport's context, which holds this table
    replicas_.release_all();
    logs_.shutdown();
    members_.shutdown();
    helpers_.stop_monitors();
    events_.clear();
    logs_.close();
    component_logger("wal")->flush(); // the application may destroy its sinks after shutdown
  }

private:
  void start_all() {
    cafx::use_library_handlers(this);
    cafx::clean_up_before_monitors(this);
    set_down_handler([this](const caf::down_msg& x) { on_down(x); });
    set_exit_handler([this](caf::exit_msg& x) {
      if (x.reason) // otherwise a linked actor exited normally
        shutdown_.begin_stop(std::move(x.reason));
    });
    logs_.start();
    for (const auto& listener : std::exchange(initial_listeners_, {}))
      events_.add(listener);
    metadata_.start();
    members_.start(is_new_node_);
    helpers_.start_caller();
    leadership_.add(system_partition);
    if (node_.bootstrap_members.empty())
      start_services();
    else
      helpers_.start_bootstrap();
    helpers_.start_monitors();
  }

  void begin_restore_completion() {
    completed_restore_ = std::make_shared<failure_or<completed_restore>>(failure{status::errored, "it has not run"});
    logs_.start_job(
      [result = completed_restore_, plan = *node_.restore](wal& log) { *result = complete_restore(log, plan); });
  }

  void on_restore_completed(failure_or<completed_restore>& result) {
    if (!result) {
      node_.logger->critical("this node is stopping, because it cannot complete its restore: {}",
                             result.error().message);
      return shutdown_.begin_stop();
    }
    node_.restore.reset();
    replicas_.adopt(std::move(*result));
    start_services();
  }

  /// Starts everything that depends on the cluster membership.
  void start_services() {
    helpers_.start_services();
    replicas_.start_recovered(helpers_.forwarder, helpers_.term_checker);
    waits_.on_cluster_found();
  }

  void stop_services(const std::string& reason) {
    waits_.fail_all(reason);
    erasures_.fail_all(reason);
    eraser_.cancel();
    router_.fail_transfers(reason);
    replicas_.fail_restarts(reason);
    helpers_.stop_services();
  }

  void on_down(const caf::down_msg& down) {
    events_.remove(down.source);
    if (logs_.on_down(down.source))
      replicas_.on_log_down(down.reason);
    else if (!replicas_.on_down(down))
      members_.on_down(down);
    if (completed_restore_ && !logs_.has_job() && node_.is_running())
      on_restore_completed(*std::exchange(completed_restore_, nullptr));
    shutdown_.continue_stop();
  }

  void on_tick() {
    shared_.logger->tick(node_.now());
    shutdown_.tick();
    if (!node_.is_running())
      return;
    replicas_.publish_routes(); // includes partitions that have started while others are still being read
    members_.close_expired_links();
    if (members_.disconnect_if_replaced())
      logs_.store(superseded_key, "1");
    notifier_.drain_leaders();
    metadata_.renew_start_record();
    field_orders_.tick();
    logs_.measure_disks();
    notifier_.watch_disks();
    rebuild_.tick();
    restart_.tick();
    erasures_.tick();
    waits_.expire_joins();
    waits_.cancel_orphaned_waits();
    router_.retry_transfers();
    if (const auto& reason = leadership_.failure(system_partition); !reason.empty())
      send(helpers_.member, system_leader_known{false, hide_exceptions(reason)});
    status_.publish_metrics();
    helpers_.tick();
    waits_.complete_waits();
  }

  void on_map_update(const map_update& update) {
    if (!node_.is_running() || !update.map || !replicas_.core().apply_map(update.map))
      return;
    if (auto fits = field_orders_.on_map(*update.map); !fits) {
      node_.logger->critical("this node is stopping, because {}", fits.error().message);
      return shutdown_.begin_stop(error_of(fits.error()));
    }
    node_.links->set_map(update.map);
    router_.apply_map(*update.map);
    metadata_.learn_cluster(update.map->cluster);
    if (!metadata_.learn_format(update.map->format) || !metadata_.learn_machine_version(update.map->machine_version))
      shutdown_.begin_stop();
    events_.publish(*update.map);
    send(helpers_.coordinator, update);
    if (members_.apply_roster(update.map->roster))
      helpers_.apply_roster(update.map->roster);
    notifier_.update_maintenance(members_.roster());
    notifier_.update_machine_version(update.map->machine_version);
    auto may_vote = !node_.config.read_only;
    leadership_.add(system_partition, may_vote);
    for (const auto& partition : update.map->partitions) {
      if (partition.state == partition_state::removed || !partition.placement.hosts(node_.self.id))
        events_.publish(leadership_.remove(partition.id));
      else
        leadership_.add(partition.id, may_vote && is_current_voter(partition.placement, node_.self.id));
    }
    for (auto id : leadership_.partitions())
      if (update.map->was_removed(id)) // and forgotten by the map
        events_.publish(leadership_.remove(id));
    leadership_.mark_all_known();
    helpers_.update_worker_scopes(leadership_);
    waits_.report_votes(); // before the map, which may ask for further votes
    send(helpers_.member, update);
    replicas_.reconcile();
    waits_.complete_waits();
  }

  void on_leader_update(const leader_update& update) {
    if (!node_.is_running())
      return;
    const auto& report = update.what;
    replicas_.set_broken_import(update.partition, report.has_broken_import);
    const auto* known = leadership_.find(update.partition);
    if (known != nullptr && !report.halted.empty() && known->halted != report.halted)
      events_.publish(partition_failed{update.partition, report.halted});
    if (known != nullptr && known->leader != report.leader && report.leader) {
      on_leader_moved({update.partition});
      node_.counters->leader_changes.add();
    }
    if (known != nullptr && known->snapshot_required != report.snapshot_required)
      send(helpers_.member, join_blocked{update.partition, report.snapshot_required});
    events_.publish(leadership_.update(update.partition, report, node_.now()));
    helpers_.update_worker_scope(update.partition, leadership_.find(update.partition));
    notifier_.wake_if_suspected(update.partition, report, *members_.view());
    if (!update.partition) {
      send(helpers_.coordinator, system_leadership{report.ready ? std::optional{report.term} : std::nullopt,
                                                   node_.identity->lowest_machine_version(node_.initial_members),
                                                   node_.identity->lowest_format(node_.initial_members)});
      send(helpers_.member, system_leader_known{static_cast<bool>(report.leader),
                                                hide_exceptions(leadership_.failure(system_partition))});
    }
    waits_.complete_waits();
  }

  void on_leader_moved(const leader_moved& moved) {
    if (!node_.is_running())
      return;
    send(helpers_.caller, moved);
    send(helpers_.forwarder, moved);
  }

  void on_partition_failed(const partition_failed& event) {
    if (leadership_.find(event.partition) == nullptr)
      return; // it was removed
    shared_.logger->error("partition {} has stopped on this node: {}", event.partition.value(), event.reason);
    events_.publish(leadership_.fail(event.partition, event.reason));
    helpers_.update_worker_scope(event.partition, nullptr);
    events_.publish(event);
    waits_.complete_waits();
  }

  void on_liveness(const liveness_changed& change) {
    if (!node_.is_running() || !change.view)
      return;
    members_.update_liveness(change.view);
    send(helpers_.coordinator, change);
    send(helpers_.member, change);
    notifier_.update_liveness(change.view);
  }

  load_report current_load() {
    auto result =
      node_.is_running() ? load_.report(replicas_.running(), leadership_, node_.now()) : stopping<load_report>();
    result.leader = node_.self.id;
    if (node_.is_running()) {
      result.maintenance = notifier_.is_drained();
      result.joined = leadership_.votes().are_complete && has_assigned_replicas(*node_.links->map(), node_.self.id);
    }
    return result;
  }

  bool is_new_node_; ///< True if this node had not taken part in any term before it started.
  std::vector<event_listener> initial_listeners_;
  /// Result of the log's job that completes a restore. Null unless that job runs.
  std::shared_ptr<failure_or<completed_restore>> completed_restore_;
  node_context node_;
  leadership_core leadership_{node_.self.id};
  replica_resources shared_;
  log_actors logs_;
  node_metadata metadata_;
  field_order_guard field_orders_{node_, logs_};
  member_links members_;
  hosted_replicas replicas_;
  helper_actors helpers_;
  restart_advisor restart_;
  subscribers events_{node_, leadership_};
  leader_locator locator_{node_, leadership_, members_};
  replica_notifier notifier_{node_, replicas_.running(), shared_, leadership_};
  store_rebuild rebuild_{node_, replicas_.running(), leadership_};
  erasure_driver erasures_{node_, helpers_};
  local_eraser eraser_{node_, logs_, replicas_};
  load_meter load_{cpu_source_of(node_)};
  leader_waits waits_{node_, leadership_, locator_, helpers_.member};
  request_router router_{node_, replicas_.running(), leadership_, locator_, helpers_};
  feed_router feeds_{node_, replicas_.running(), locator_, helpers_};
  status_collector status_{node_, {logs_, members_, replicas_.running(), shared_, leadership_, locator_, helpers_}};
  shutdown_sequence shutdown_{node_, replicas_, leadership_,
                              logs_, members_,  [this] { stop_services("this node is stopping"); }};
};

} // namespace

node_actor spawn_node(caf::actor_system& system, node_parts parts) {
  return system.spawn<node_impl>(std::move(parts));
}

} // namespace kommander
