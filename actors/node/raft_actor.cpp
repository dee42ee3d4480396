// The raft actor gives each message to the part that owns its subject. Only news for several parts have functions here.
#include "actors/node/raft_actor.hpp"

#include "actors/node/feed_router.hpp"
#include "actors/node/leader_waits.hpp"
#include "actors/node/load_meter.hpp"
#include "actors/node/own_record.hpp"
#include "actors/node/requests.hpp"
#include "actors/node/status.hpp"
#include "actors/node/stop_order.hpp"
#include "actors/node/store_rebuild.hpp"
#include "actors/node/subscribers.hpp"

namespace kommander {

namespace {

class node_impl final : public node_actor::base {
public:
  node_impl(caf::actor_config& cfg, node_parts parts)
    : node_actor::base{cfg},
      is_new_{!parts.recovered.at(system_partition).state.current_term},
      first_listeners_{std::move(parts.listeners)},
      node_{parts, this},
      logs_{node_, parts},
      record_{node_, logs_, parts.format, parts.used_machine_version},
      members_{node_, std::move(parts.net)},
      replicas_{node_, parts, logs_, shares_, leadership_, [this](const auto& x) { on_partition_failed(x); }},
      helpers_{node_, logs_, shares_, std::move(parts.finder), std::move(parts.report)} {}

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
      [this](const commit_proposal& x) { return router_.append(x, small_request); },
      [this](const rollback_proposal& x) { return router_.append(x, small_request); },
      [this](const checkpoint& x) { return router_.append(x, small_request); },
      [this](query& x) { return router_.on_query(x); },
      [this](worker_request& x) { return router_.on_worker_request(x); },
      [this](const read_barrier& x) { return router_.on_read(x); },
      [this](const transfer_leadership& x) { return router_.on_transfer(x); },
      [this](const get_pending_tickets& x) { return router_.to_replica(x); },
      [this](const step_down& x) { return router_.to_replica(x); },
      [this](const reseed& x) {
        auto taken = replicas_.reseed_failed(x);
        return taken ? *std::move(taken) : router_.to_replica(x);
      },
      [this](const wal_compacted& x) { replicas_.on_writes_ended(x); },
      [this](const retain& x) { return router_.to_replica(x); },
      [this](const release& x) { return router_.to_replica(x); },
      [this](const read_applied& x) { return feeds_.on_read(x); },
      [this](const copy_state& x) { return router_.to_replica(x); },
      [this](const copy_log& x) { return router_.to_replica(x); },
      [this](const retain_for_client& x) { return router_.to_replica(x); },
      [this](const end_copy& x) { router_.tell_replica(x); },
      [this](const batch_tick& x) { router_.tell_replica(x); },
      [this](const delivery_tick&) {
        for (auto partition : shares_.awake->take_gathering())
          router_.tell_replica(batch_tick{partition});
      },
      [this](const change_partitions& x) { return router_.on_change(x); },
      [this](const create_partition& x) { return router_.on_change(x); },
      [this](const remove_partition& x) { return router_.on_change(x); },
      [this](const split_partition& x) { return router_.on_change(x); },
      [this](const merge_partitions& x) { return router_.on_change(x); },
      [this](const change_membership& x) {
        return router_.to_service(helpers_.member, x, membership_result{{}, members_.roster().version, {}});
      },
      [this](const progress_request& x) { return router_.to_service(helpers_.coordinator, x, progress_report{}); },
      [this](const wait_for_leader& x) { return waits_.on_wait_for_leader(x); },
      [this](const wait_for_join&) { return waits_.on_join(); },
      [this](const get_leader& x) { return places_.leader_of(x.partition); },
      [this](const is_leader& x) { return places_.own_leadership(x.partition); },
      [this](const stop&) { return stop_.on_stop(); },
      [this](const get_status& x) { return status_.on_get_status(x); },
      [this](const get_partition_status& x) { return status_.on_get_partition_status(x); },
      [this](const status_request& x) { return status_.on_status_request(x); },
      [this](const get_metrics&) { return status_.on_get_metrics(); },
      [this](const get_settings&) { return shown_settings(node_.config); },
      [this](const get_clock&) {
        return hybrid_clock{shares_.clock, clock()};
      },
      [this](const get_diagnosis& x) { return delegate(helpers_.diagnosis, x); },
      [this](const get_partition_map&) {
        return node_.links->map() ? without_disks(*node_.links->map()) : partition_map{};
      },
      [this](const get_membership&) { return members_.present_membership(); },
      [this](const get_liveness&) { return liveness_changed{members_.view()}; },
      [this](const leader_load_request&) { return present_load(); },
      [this](const replacement_question& x) {
        const auto* lost = members_.roster().find(x.lost);
        return replacement_permission{lost != nullptr && lost->address == x.address
                                      && members_.is_known_as(x.lost, liveness::dead)};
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
        load_.disk_has_stalled(node_.now());
        events_.publish(x);
      },
      [this](const partition_failed& x) { on_partition_failed(x); },
      [this](const leader_moved& x) { on_leader_moved(x); },
      [this](const leader_update& x) { on_leader_update(x); },
      [this](const map_update& x) { on_map_update(x); },
      [this](wal_recovered& x) { replicas_.on_recovered(x); },
      [this](const wal_metadata_set& x) {
        if (x.key != hosted_record::name)
          return record_.on_stored(x);
        replicas_.core().recorded(x.failure.empty());
        replicas_.host();
      },
      [this](const wal_dropped& x) {
        if (x.failure.empty())
          replicas_.core().dropped(x.partition); // after a failure, the next start tries again
        replicas_.host();
      },
      [this](const node_introduced& x) { members_.on_introduced(x.peer); },
      [this](const contacts_found& x) { members_.on_contacts(x, !leadership_.find(system_partition)->leader); },
      [this](const liveness_changed& x) { on_liveness(x); },
      [this](const roster_heard& x) {
        if (members_.on_roster_heard(x))
          alerts_.wake_removed(members_.roster());
      },
      [this](const founding_call& x) { return helpers_.on_founding_call(x); },
      [this](const founding_refused& x) { helpers_.founding_refusals = x.refusals; },
      [this](const cluster_found& x) {
        helpers_.on_cluster_found(x);
        if (node_.runs())
          start_services();
      },
      [this](registration_change& x) { send(helpers_.supervisor, std::move(x)); },
      [this](const node_tick&) { on_tick(); },
    };
  }

  /// Also called if the last handle is released. Must not send messages from this actor. Releases everything of the
  /// application, because any thread may run the destructor.
  void on_exit() override {
    node_.identity->set_recorder(nullptr);
    shares_.lines->sum_up();
    stop_.on_exit();
    end_services("the node has ended");
    node_.links->set({}); // breaks a cycle: links hold the transport's context, which holds this table
    replicas_.release_all();
    logs_.end();
    members_.end();
    helpers_.end_watchers();
    events_.clear();
    logs_.close();
    component_logger("wal")->flush(); // the application may destroy its sinks after the stop
  }

private:
  void start_all() {
    cafx::use_library_handlers(this);
    cafx::clean_up_before_monitors(this);
    set_down_handler([this](const caf::down_msg& x) { on_down(x); });
    set_exit_handler([this](caf::exit_msg& x) {
      if (x.reason) // or a linked actor has ended normally
        stop_.begin_stop(std::move(x.reason));
    });
    logs_.start();
    for (const auto& listener : std::exchange(first_listeners_, {}))
      events_.add(listener);
    record_.start();
    members_.start(is_new_);
    helpers_.start_caller();
    leadership_.add(system_partition);
    if (node_.founding.empty())
      start_services();
    else
      helpers_.start_founding();
    helpers_.start_watchers();
  }

  /// Starts everything that needs the members of the cluster.
  void start_services() {
    helpers_.start_services();
    replicas_.start_recovered(helpers_.forwarder);
    waits_.on_cluster_found();
  }

  void end_services(const std::string& reason) {
    waits_.end_all(reason);
    router_.end_transfers(reason);
    replicas_.end_restarts(reason);
    helpers_.end_services();
  }

  void on_down(const caf::down_msg& down) {
    events_.remove(down.source);
    if (logs_.on_down(down.source))
      replicas_.on_log_down(down.reason);
    else if (!replicas_.on_down(down))
      members_.on_down(down);
    stop_.continue_stop();
  }

  void on_tick() {
    shares_.lines->tick(node_.now());
    stop_.tick();
    if (!node_.runs())
      return;
    replicas_.publish_routes(); // includes partitions that have started while others are still being read
    members_.end_old_links();
    if (members_.cut_off_if_replaced())
      logs_.store(superseded_key, "1");
    alerts_.relieve_leaders();
    record_.renew_start();
    logs_.measure_disks();
    alerts_.watch_disks();
    rebuild_.tick();
    waits_.refuse_late_joins();
    waits_.end_orphaned_waits();
    router_.repeat_transfers();
    if (const auto& why = leadership_.failure(system_partition); !why.empty())
      send(helpers_.member, system_leader_known{false, why});
    status_.publish_metrics();
    helpers_.tick();
    waits_.answer_waits();
  }

  void on_map_update(const map_update& update) {
    if (!node_.runs() || !update.map || !replicas_.core().follow(update.map))
      return;
    node_.links->set_map(update.map);
    router_.follow(*update.map);
    record_.learn_cluster(update.map->cluster);
    if (!record_.learn_format(update.map->format) || !record_.learn_machine_version(update.map->machine_version))
      stop_.begin_stop();
    events_.publish(*update.map);
    send(helpers_.coordinator, update);
    if (members_.follow(update.map->roster))
      helpers_.follow(update.map->roster);
    alerts_.follow_maintenance(members_.roster());
    alerts_.follow_machine_version(update.map->machine_version);
    auto may_vote = !node_.config.read_only;
    leadership_.add(system_partition, may_vote);
    for (const auto& partition : update.map->partitions) {
      if (partition.state == partition_state::removed || !partition.placement.hosts(node_.self.id))
        events_.publish(leadership_.remove(partition.id));
      else
        leadership_.add(partition.id, may_vote && is_present_voter(partition.placement, node_.self.id));
    }
    for (auto id : leadership_.partitions())
      if (update.map->was_removed(id)) // and forgotten by the map
        events_.publish(leadership_.remove(id));
    leadership_.know_all();
    helpers_.follow(leadership_);
    waits_.tell_votes(); // before the map, which may ask for further votes
    send(helpers_.member, update);
    replicas_.host();
    waits_.answer_waits();
  }

  void on_leader_update(const leader_update& update) {
    if (!node_.runs())
      return;
    const auto& report = update.what;
    const auto* known = leadership_.find(update.partition);
    if (known != nullptr && !report.halted.empty() && known->halted != report.halted)
      events_.publish(partition_failed{update.partition, report.halted});
    if (known != nullptr && known->leader != report.leader && report.leader) {
      on_leader_moved({update.partition});
      node_.counters->leader_changes.add();
    }
    if (known != nullptr && known->snapshot_required != report.snapshot_required)
      send(helpers_.member, join_hindered{update.partition, report.snapshot_required});
    events_.publish(leadership_.update(update.partition, report, node_.now()));
    helpers_.follow(update.partition, leadership_.find(update.partition));
    alerts_.wake_under_suspicion(update.partition, report, *members_.view());
    if (!update.partition) {
      send(helpers_.coordinator, system_leadership{report.ready ? std::optional{report.term} : std::nullopt,
                                                   node_.identity->lowest_machine_version(node_.first_members),
                                                   node_.identity->lowest_format(node_.first_members)});
      send(helpers_.member,
           system_leader_known{static_cast<bool>(report.leader), leadership_.failure(system_partition)});
    }
    waits_.answer_waits();
  }

  void on_leader_moved(const leader_moved& moved) {
    if (!node_.runs())
      return;
    send(helpers_.caller, moved);
    send(helpers_.forwarder, moved);
  }

  void on_partition_failed(const partition_failed& event) {
    if (leadership_.find(event.partition) == nullptr)
      return; // it was removed
    shares_.lines->error("partition {} has stopped on this node: {}", event.partition.value(), event.reason);
    events_.publish(leadership_.fail(event.partition, event.reason));
    helpers_.follow(event.partition, nullptr);
    events_.publish(event);
    waits_.answer_waits();
  }

  void on_liveness(const liveness_changed& change) {
    if (!node_.runs() || !change.view)
      return;
    members_.believe(change.view);
    send(helpers_.coordinator, change);
    send(helpers_.member, change);
    alerts_.believe(change.view);
  }

  load_report present_load() {
    auto result = node_.runs() ? load_.report(replicas_.running(), leadership_, node_.now()) : stopping<load_report>();
    result.leader = node_.self.id;
    if (node_.runs()) {
      result.maintenance = alerts_.is_relieved();
      result.joined = leadership_.votes().are_complete && has_its_replicas(*node_.links->map(), node_.self.id);
    }
    return result;
  }

  bool is_new_; ///< True if this node had not taken part in a term at its start.
  std::vector<event_listener> first_listeners_;
  node_context node_;
  leadership_core leadership_{node_.self.id};
  replica_shares shares_{node_.config, node_.self.id};
  log_actors logs_;
  own_record record_;
  member_links members_;
  hosted_replicas replicas_;
  helper_actors helpers_;
  subscribers events_{node_, leadership_};
  whereabouts places_{node_, leadership_, members_};
  replica_alerts alerts_{node_, replicas_.running(), shares_, leadership_};
  store_rebuild rebuild_{node_, replicas_.running(), leadership_};
  load_meter load_;
  leader_waits waits_{node_, leadership_, places_, helpers_.member};
  request_router router_{node_, replicas_.running(), leadership_, places_, helpers_};
  feed_router feeds_{node_, replicas_.running(), places_, helpers_};
  status_collector status_{node_, {logs_, members_, replicas_.running(), shares_, leadership_, places_, helpers_}};
  stop_order stop_{node_, replicas_, leadership_, logs_, members_, [this] { end_services("this node is stopping"); }};
};

} // namespace

node_actor spawn_node(caf::actor_system& system, node_parts parts) {
  return system.spawn<node_impl>(std::move(parts));
}

} // namespace kommander
