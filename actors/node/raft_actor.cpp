// Start and stop of the node, and actors that end in between.
#include "actors/node/raft_actor.hpp"

#include <algorithm>
#include <utility>

#include "actors/common/log.hpp"
#include "actors/common/log_metadata.hpp"
#include "actors/node/node_impl.hpp"
#include "actors/node/partition_settings.hpp"
#include "actors/wal_scheduler/wal_collector_actor.hpp"

namespace kommander {

namespace {

/// Maximum duration of a stop. After it, the node logs the parts that still run, and ends without them.
constexpr std::chrono::milliseconds stop_time_max{4000};

/// Part of that time in which the node transfers its leaderships.
constexpr std::chrono::milliseconds hand_over_time_max{2500};

/// Part of that time for the last writes, and to close the log and the links. State machines have the rest, and at least as much.
constexpr std::chrono::milliseconds closing_time{1000};

/// Heartbeat intervals without a completed transfer after which the node stops waiting. A voter that has just started
/// needs two before it can take over.
constexpr int hand_over_silence_max = 3;

/// Time for the way to another node and back, in addition to its partition's `proposal_timeout`.
constexpr std::chrono::milliseconds call_slack{1000};

} // namespace

node_impl::node_impl(caf::actor_config& cfg, node_parts parts)
  : busy_actor{cfg},
    parts_{std::move(parts)},
    log_{component_logger("raft")},
    leadership_{parts_.self.id},
    hosting_{std::move(parts_.hosted), parts_.self.id},
    clock_{std::make_shared<node_clock>(parts_.self.id)},
    awake_{std::make_shared<awake_partitions>()},
    runs_{caf::make_counted<run_queue>(system())},
    sends_{caf::make_counted<send_queue>(system(), parts_.links)},
    queued_{std::make_shared<node_budget>(
      queue_cost{parts_.config.node_queue_entries_max, parts_.config.node_queue_bytes_max})},
    writing_{std::make_shared<node_budget>(
      queue_cost{parts_.config.wal_node_queue_entries_max, parts_.config.wal_node_queue_bytes_max})} {
  // nop
}

// A long function, because it lists all messages.
node_impl::behavior_type node_impl::make_behavior() {
  start_all();
  return {
    [this](propose& x) { return on_propose(x); },
    [this](propose_batch& x) { return on_batch(x); },
    [this](const commit_proposal& x) { return propose_small(x); },
    [this](const rollback_proposal& x) { return propose_small(x); },
    [this](const checkpoint& x) { return propose_small(x); },
    [this](query& x) { return on_query(x); },
    [this](const get_pending_tickets& x) { return on_get_pending_tickets(x); },
    [this](const batch_tick& x) { on_batch_tick(x); },
    [this](const delivery_tick&) { on_delivery_tick(); },
    [this](const wait_for_leader& x) { return on_wait_for_leader(x); },
    [this](const get_leader& x) { return on_get_leader(x); },
    [this](const is_leader& x) { return on_is_leader(x); },
    [this](const transfer_leadership& x) { return on_transfer(x); },
    [this](const step_down& x) { return pass_on(x); },
    [this](const retain& x) { return pass_on(x); },
    [this](const release& x) { return pass_on(x); },
    [this](const join&) { return on_join(); },
    [this](const stop&) { return on_stop(); },
    [this](const read_barrier& x) { return on_read(x); },
    [this](const get_status& x) { return on_get_status(x); },
    [this](const get_partition_status& x) { return on_get_partition_status(x); },
    [this](const get_diagnosis& x) { return delegate(diagnosis_, x); },
    [this](const get_settings&) { return present_settings(); },
    [this](const get_metrics&) { return on_get_metrics(); },
    [this](const get_partition_map&) { return hosting_.map() ? without_disks(*hosting_.map()) : partition_map{}; },
    [this](const change_partitions& x) { return on_change(x); },
    [this](const create_partition& x) { return on_change(x); },
    [this](const remove_partition& x) { return on_change(x); },
    [this](const split_partition& x) { return on_change(x); },
    [this](const merge_partitions& x) { return on_change(x); },
    [this](const get_membership&) { return present_membership(); },
    [this](const change_membership& x) { return on_change_membership(x); },
    [this](const node_introduced& x) { on_introduced(x); },
    [this](const subscribe& x) { on_subscribe(x); },
    [this](const unsubscribe& x) {
      if (std::erase(listeners_, x.listener) > 0)
        demonitor(x.listener.address());
    },
    [this](const subscribe_status& x) { send(status_feed_, x); },
    [this](const unsubscribe_status& x) { send(status_feed_, x); },
    [this](const leader_moved& x) { on_leader_moved(x); },
    [this](const leader_update& x) { on_leader_update(x); },
    [this](const restore_started& x) { publish(x); },
    [this](const restore_finished& x) { publish(x); },
    [this](const replication_error& x) { publish(x); },
    [this](const partition_failed& x) { on_partition_failed(x); },
    [this](const disk_stalled& x) {
      stalled_at_ = now();
      publish(x);
    },
    [this](const map_update& x) { on_map_update(x); },
    [this](wal_recovered& x) { on_recovered(x); },
    [this](const wal_metadata_set& x) { on_stored(x); },
    [this](const wal_dropped& x) {
      if (x.failure.empty())
        hosting_.dropped(x.partition); // after a failure, the next start tries again
      host();
    },
    [this](const liveness_changed& x) { on_liveness(x); },
    [this](const roster_heard& x) { on_roster_heard(x); },
    [this](const get_liveness&) { return liveness_changed{liveness_}; },
    [this](const leader_load_request&) { return present_load(); },
    [this](const progress_request& x) { return on_progress_request(x); },
    [this](const status_request& x) { return on_status_request(x); },
    [this](const join_progress& x) {
      joining_ = x.phase == join_phase::voter ? std::nullopt : std::optional{x};
      publish(x);
    },
    [this](const founding_call& x) { return on_founding_call(x); },
    [this](const replacement_question& x) {
      const auto* lost = roster_.find(x.lost);
      const auto* seen = liveness_->find(x.lost);
      auto is_dead = seen != nullptr && seen->state == liveness::dead;
      return replacement_permission{lost != nullptr && lost->address == x.address && is_dead};
    },
    [this](const cluster_found& x) { on_cluster_found(x); },
    [this](const founding_refused& x) { founding_refusals_ = x.refusals; },
    [this](const contacts_found& x) { on_contacts(x); },
    [this](const copy_state& x) { return copy<state_part>(x); },
    [this](const end_copy& x) {
      if (auto found = partitions_.find(x.partition); found != partitions_.end())
        send(found->second.actor, x);
    },
    [this](const copy_log& x) { return copy<log_part>(x); },
    [this](const node_tick&) { on_tick(); },
  };
}

void node_impl::on_exit() {
  parts_.identity->set_recorder(nullptr);
  if (phase_ != node_phase::ended && stop_failure_.empty())
    stop_failure_ = "the node was ended before it had stopped";
  for (auto& promise : stopping_)
    promise.deliver(operation_result{stop_failure_.empty() ? status::success : status::errored, stop_failure_});
  stopping_.clear();
  end_services("the node has ended");
  parts_.links->set({}); // breaks a cycle: links hold the transport's context, which holds this table
  for (const auto& [id, partition] : partitions_)
    caf::anon_send_exit(partition.actor, caf::exit_reason::user_shutdown);
  for (const auto& [id, partition] : leaving_)
    caf::anon_send_exit(partition, caf::exit_reason::user_shutdown);
  end_logs();
  end_links();
  caf::anon_send_exit(ticker_, caf::exit_reason::user_shutdown);
  caf::anon_send_exit(diagnosis_, caf::exit_reason::user_shutdown);
  caf::anon_send_exit(status_feed_, caf::exit_reason::user_shutdown);
  partitions_.clear();
  dropped_machines_.clear();
  leaving_.clear();
  unrouted_.clear();
  listeners_.clear();
  parts_.machines.clear();
  parts_.factory = nullptr;
  parts_.log.reset();
  own_handle_.reset();
}

// -- start --------------------------------------------------------------------------------------------------------

void node_impl::start_all() {
  cafx::use_library_handlers(this);
  cafx::clean_up_before_monitors(this);
  set_down_handler([this](const caf::down_msg& x) { on_down(x); });
  set_exit_handler([this](caf::exit_msg& x) {
    if (!x.reason)
      return; // a linked actor has ended normally
    exit_reason_ = std::move(x.reason);
    begin_stop();
  });
  const auto& config = parts_.config;
  writer_counters_ = std::make_shared<wal_writer_counters>();
  slow_commits_ = std::make_shared<slow_operation_log>("partition", "a proposal", config.slow_operation_log);
  wal_writer_options options;
  options.detached = config.detached_wal_actors;
  options.group_partitions_max = config.wal_group_partitions_max;
  options.linger = config.wal_group_linger;
  options.poll_time = std::chrono::microseconds{config.wal_poll_microseconds};
  options.slow_write_log = config.slow_wal_log;
  options.counters = writer_counters_;
  options.gauge = parts_.gauge;
  for (std::uint32_t i = 0; i < config.wal_writers; ++i)
    writers_.push_back(watch(spawn_wal_collector(system(), spawn_wal_writer(system(), parts_.log, options))));
  for (std::uint32_t i = 0; i < config.wal_readers; ++i)
    readers_.push_back(
      watch(spawn_wal_reader(system(), parts_.log, {config.detached_wal_actors, config.slow_wal_log})));
  for (auto& listener : std::exchange(parts_.listeners, {}))
    on_subscribe({std::move(listener)});
  start_record();
  open_first_links();
  start_caller();
  leadership_.add(system_partition);
  if (parts_.founding.empty())
    start_services();
  else
    start_founding();
  diagnosis_ = spawn_diagnosis(system(), caf::weak_actor_ptr{ctrl()}, findings_);
  status_feed_ = spawn_status_feed(system(), caf::weak_actor_ptr{ctrl()});
  ticker_ = system().spawn(ticker, tick_interval(config), std::shared_ptr<const awake_partitions>{awake_},
                           caf::weak_actor_ptr{ctrl()});
}

void node_impl::start_services() {
  start_coordinator();
  start_member();
  start_swim();
  start_recovered();
  for (auto& [deadline, promise] : std::exchange(joining_callers_, {}))
    await_voter_role(std::move(promise));
}

void node_impl::start_founding() {
  founding_parts parts;
  parts.options.self = parts_.self.id;
  std::set<std::string> names; // the order of the ids would look random
  for (const auto& member : parts_.founding) {
    parts.options.first_members.push_back(member.id);
    parts.options.addresses.push_back(to_string(member.address));
    names.insert(parts_.links->short_name(member.id) + " at " + to_string(member.address));
  }
  parts.options.first_member_names = fmt::to_string(fmt::join(names, ", "));
  parts.options.random = parts_.identity->card().start_values.front();
  parts.caller = caller_;
  parts.links = parts_.links;
  parts.writer = writers_.front();
  parts.observer = caf::weak_actor_ptr{ctrl()};
  founding_ = spawn_founding(system(), std::move(parts));
}

caf::result<founding_reply> node_impl::on_founding_call(const founding_call& call) {
  if (founding_)
    return delegate(founding_, call);
  founding_reply reply{status::restore_in_progress, parts_.self.id, "this node joins a cluster", {}, 0};
  if (auto cluster = parts_.identity->card().cluster) {
    reply = {status::success, parts_.self.id, {}, {cluster, {}}, 0};
    for (const auto& member : parts_.first_members)
      reply.found.members.push_back(member.id);
  }
  return reply;
}

void node_impl::on_cluster_found(const cluster_found& found) {
  founding_ = nullptr;
  founding_refusals_.clear();
  if (phase_ != node_phase::running)
    return;
  if (!found.record.members.empty()) {
    parts_.identity->set_cluster(found.record.cluster);
    auto known = parts_.contacts;
    known.push_back(parts_.self);
    parts_.first_members = with_addresses(found.record.members, known);
  }
  start_services();
}

void node_impl::start_caller() {
  const auto& config = parts_.config;
  node_caller_parts calls;
  calls.self = parts_.self.id;
  calls.node = caf::weak_actor_ptr{ctrl()};
  calls.links = parts_.links;
  calls.routes = parts_.routes;
  calls.timeout = config.proposal_timeout + call_slack;
  caller_ = spawn_node_caller(system(), std::move(calls));
  parts_.routes->set_calls_receiver(caller_);
  forwarder_parts forwards;
  forwards.caller = caller_;
  forwards.node = caf::weak_actor_ptr{ctrl()};
  forwards.links = parts_.links;
  forwards.routes = parts_.routes;
  forwards.budget = queued_;
  forwards.clock = clock_;
  forwards.counters = counters_;
  forwards.timeout = config.proposal_timeout + call_slack / 2;
  forwards.attempt_timeout = config.start_election_timeout;
  forwards.seed = parts_.identity->card().start_values.front() ^ parts_.self.id.value();
  forwarder_ = spawn_forwarder(system(), std::move(forwards));
}

void node_impl::start_coordinator() {
  const auto& config = parts_.config;
  coordinator_parts parts;
  parts.options.cluster = parts_.identity->card().cluster;
  parts.options.initial_partitions = config.initial_partitions;
  parts.options.replication_factor = config.replication_factor;
  parts.options.operation_timeout = config.operation_timeout;
  parts.options.part_bytes = std::min<std::uint64_t>(
    {parts.options.part_bytes, config.snapshot_chunk_bytes, (config.proposal_queue_bytes_max + 1) / 2});
  for (const auto& member : parts_.first_members) {
    auto& initial = parts.options.initial_members.emplace_back();
    initial.id = member.id;
    initial.address = member.address;
    initial.role = member_role::voter;
    initial.name = parts_.links->known_name(member.id).substr(0, name_bytes_max);
    if (member.id == parts_.self.id)
      initial.zone = config.zone;
  }
  parts.members.self = parts_.self.id;
  parts.members.promotion_lag = config.learner_promotion_lag;
  parts.members.stable_window = config.learner_promotion_stable_window;
  parts.members.eviction_grace = config.dead_member_eviction_grace;
  parts.members.voters_min = config.eviction_voters_min;
  parts.balancer.self = parts_.self.id;
  parts.balancer.enabled = config.enable_leader_balancer;
  parts.balancer.interval = config.leader_balancer_interval;
  parts.balancer.cooldown = config.leader_balancer_cooldown;
  parts.balancer.plan.moves_max = config.leader_balancer_moves_max;
  parts.placement.self = parts_.self.id;
  parts.placement.promotion_lag = config.learner_promotion_lag;
  parts.placement.balance = config.enable_replica_balancer;
  parts.placement.interval = config.replica_balancer_interval;
  parts.placement.moves_max = config.replica_moves_max;
  parts.caller = caller_;
  parts.counters = counters_;
  coordinator_ = spawn_coordinator(system(), std::move(parts));
}

void node_impl::start_swim() {
  const auto& config = parts_.config;
  swim_parts parts;
  parts.options.ping_interval = config.ping_interval;
  parts.options.ping_timeout = config.ping_timeout;
  parts.options.indirect_ping_fanout = config.indirect_ping_fanout;
  parts.options.suspicion_timeout = config.suspicion_timeout;
  parts.options.gossip_interval = config.gossip_interval;
  parts.options.gossip_fanout = config.gossip_fanout;
  parts.options.self = parts_.self.id;
  parts.options.seed = parts_.seed ^ parts_.self.id.value();
  for (const auto& member : parts_.first_members)
    if (member.id != parts_.self.id)
      parts.members.push_back(member.id);
  if (config.disk_number && parts.members.empty()) // in tests, the ids of contacts are complete
    for (const auto& peer : parts_.contacts)
      parts.members.push_back(peer.id);
  parts.link = [links = parts_.links](node_id id) { return links->find(id); };
  parts.name_of = [links = parts_.links](node_id id) { return links->short_name(id); };
  parts.observer = caf::weak_actor_ptr{ctrl()};
  parts.counters = counters_;
  swim_ = spawn_swim(system(), std::move(parts));
  parts_.routes->set_gossip_receiver(swim_);
}

void node_impl::end_services(const std::string& reason) {
  deliver(leadership_.end_all(status::stopping, reason));
  parts_.routes->set({});
  if (auto finder = std::exchange(parts_.finder, nullptr))
    finder->stop();
  parts_.routes->set_calls_receiver({});
  for (auto& [deadline, promise] : std::exchange(joining_callers_, {}))
    promise.deliver(operation_result{status::stopping, reason});
  for (auto& open : std::exchange(refused_transfers_, {}))
    open.promise.deliver(operation_result{status::stopping, reason});
  caf::anon_send_exit(founding_, caf::exit_reason::user_shutdown);
  caf::anon_send_exit(member_, caf::exit_reason::user_shutdown);
  caf::anon_send_exit(coordinator_, caf::exit_reason::user_shutdown);
  caf::anon_send_exit(forwarder_, caf::exit_reason::user_shutdown);
  caf::anon_send_exit(caller_, caf::exit_reason::user_shutdown);
  parts_.routes->set_gossip_receiver({});
  caf::anon_send_exit(swim_, caf::exit_reason::user_shutdown);
}

// -- ended actors -------------------------------------------------------------------------------------------------

void node_impl::on_down(const caf::down_msg& down) {
  auto is_source = [&](const auto& actor) { return actor && actor.address() == down.source; };
  std::erase_if(listeners_, is_source);
  if (auto id = addresses_.extract(down.source))
    on_partition_down(id.mapped(), down.reason);
  else if (auto writer = std::ranges::find_if(writers_, is_source); writer != writers_.end())
    on_log_down(writers_, static_cast<std::size_t>(writer - writers_.begin()), down.reason);
  else if (auto reader = std::ranges::find_if(readers_, is_source); reader != readers_.end())
    on_log_down(readers_, static_cast<std::size_t>(reader - readers_.begin()), down.reason);
  else
    on_link_down(down);
  continue_stop();
}

void node_impl::on_partition_down(partition_id id, const caf::error& reason) {
  if (auto found = partitions_.extract(id)) {
    found.mapped().proposals->close();
    routes_are_old_ = true;
  }
  leaving_.erase(id);
  if (phase_ != node_phase::running)
    return;
  publish_routes();
  if (leadership_.failure(id).empty())
    on_partition_failed({id, "its actor has ended: " + cafx::describe(system(), reason)});
  hosting_.ended(id);
  host();
}

/// The partitions that use this actor of the log end, too.
template <class Handle>
void node_impl::on_log_down(std::vector<Handle>& all, std::size_t index, const caf::error& reason) {
  all[index] = Handle{};
  if (phase_ != node_phase::running)
    return;
  log_->critical("an actor of the log has ended: {}", cafx::describe(system(), reason));
  parts_.disk->note_log_failure("an actor of the log has ended: " + cafx::describe(system(), reason));
  for (const auto& [id, partition] : partitions_)
    if (id.value() % all.size() == index)
      send_exit(partition.actor, caf::make_error(caf::sec::runtime_error, "its access to the log has ended"));
  if (!writers_.front()) {
    hosting_.recorded(false);
    host();
  }
}

void node_impl::on_link_down(const caf::down_msg& down) {
  auto found =
    std::ranges::find_if(links_, [&](const auto& each) { return each.second.link.address() == down.source; });
  if (found == links_.end())
    return;
  if (phase_ == node_phase::running)
    log_->critical("the link to {} has ended: {}", parts_.links->short_name(found->first),
                   cafx::describe(system(), down.reason));
  links_.erase(found);
  publish_links();
}

// -- stop ---------------------------------------------------------------------------------------------------------

caf::result<operation_result> node_impl::on_stop() {
  auto promise = make_response_promise<operation_promise>();
  stopping_.push_back(promise);
  begin_stop();
  return promise;
}

/// The node first transfers its leaderships while everything runs. Then it stops the partitions, which answer their
/// callers and wait for their writes, then the log, and then the links.
void node_impl::begin_stop() {
  if (phase_ != node_phase::running || stop_deadline_ != time_point{})
    return;
  log_->info("the node stops");
  own_handle_ = ctrl(); // the sender of an exit message may release the last handle at once
  stop_deadline_ = now() + stop_time_max;
  last_handed_over_ = now();
  for (const auto& [id, partition] : partitions_)
    if (const auto* known = leadership_.find(id); known != nullptr && known->leader == parts_.self.id)
      to_hand_over_.push_back(id);
  hand_over_next();
}

/// Partition 0 is the last one, because the others need its map.
void node_impl::hand_over_next() {
  while (handing_over_ < hand_overs_max && !to_hand_over_.empty()) {
    auto id = to_hand_over_.back();
    to_hand_over_.pop_back();
    auto found = partitions_.find(id);
    if (found == partitions_.end())
      continue;
    ++handing_over_;
    auto ended = [this] {
      --handing_over_;
      last_handed_over_ = now();
      hand_over_next();
    };
    request(found->second.actor, caf::infinite, transfer_leadership{id, {}})
      .then([=](const operation_result&) { ended(); }, [=](const caf::error&) { ended(); });
  }
  if (handing_over_ == 0)
    end_partitions();
}

/// Ends the transfers if the other nodes do not answer.
void node_impl::bound_hand_over() {
  auto t = now();
  auto is_silent = t - last_handed_over_ >= hand_over_silence_max * parts_.config.heartbeat_interval;
  if (!is_silent && t < stop_deadline_ - stop_time_max + hand_over_time_max)
    return;
  log_->warn("{} partitions have no new leader yet and must elect one", handing_over_ + to_hand_over_.size());
  end_partitions();
}

void node_impl::end_partitions() {
  if (phase_ != node_phase::running)
    return;
  phase_ = node_phase::ending_partitions;
  to_hand_over_.clear();
  end_services("this node is stopping");
  auto rest = std::chrono::duration_cast<std::chrono::milliseconds>(stop_deadline_ - now());
  for (const auto& [id, partition] : partitions_)
    send(partition.actor, partition_stop{false, std::max(rest - closing_time, closing_time)});
  continue_stop();
}

void node_impl::continue_stop() {
  auto gone = [](const auto& actor) { return !actor; };
  if (phase_ == node_phase::ending_partitions && addresses_.empty()) {
    phase_ = node_phase::ending_logs;
    end_logs();
  }
  if (phase_ == node_phase::ending_logs && std::ranges::all_of(writers_, gone) && std::ranges::all_of(readers_, gone)) {
    parts_.log.reset(); // closes it
    phase_ = node_phase::ending_links;
    end_links();
  }
  if (phase_ == node_phase::ending_links && links_.empty())
    end();
}

/// Callers may still wait for answers that this actor awaits from its ended parts.
void node_impl::end() {
  lines_->sum_up();
  phase_ = node_phase::ended;
  cafx::fail_open_requests(*this);
  quit(exit_reason_);
}

void node_impl::end_logs() {
  for (const auto& writer : writers_)
    caf::anon_send_exit(writer, caf::exit_reason::user_shutdown);
  for (const auto& reader : readers_)
    caf::anon_send_exit(reader, caf::exit_reason::user_shutdown);
}

void node_impl::end_links() {
  for (const auto& [peer, link] : links_)
    caf::anon_send_exit(link.link, caf::exit_reason::user_shutdown);
  if (std::exchange(net_running_, false))
    parts_.net->stop();
}

void node_impl::refuse_late_joins() {
  std::erase_if(joining_callers_, [t = now()](auto& caller) {
    if (t < caller.first)
      return false;
    caller.second.deliver(operation_result{status::proposal_timeout,
                                           "the cluster does not exist yet. It begins when all its first members run: "
                                           "start the missing ones, which the log of this node names"});
    return true;
  });
}

void node_impl::on_tick() {
  lines_->tick(now());
  if (phase_ == node_phase::running && stop_deadline_ != time_point{})
    bound_hand_over();
  if (phase_ == node_phase::running) {
    publish_routes(); // includes partitions that have started while others are still being read
    end_old_links();
    cut_off_if_replaced();
    relieve_leaders();
    renew_start();
    watch_disks();
    refuse_late_joins();
    end_orphaned_waits();
    for (auto& open : std::exchange(refused_transfers_, {}))
      forward_transfer(std::move(open));
    publish_metrics();
    if (now() - diagnosed_at_ >= diagnosis_interval) {
      diagnosed_at_ = now();
      send(diagnosis_, diagnosis_tick{});
    }
    return answer_waits();
  }
  if (phase_ == node_phase::ended || now() < stop_deadline_)
    return;
  constexpr const char* parts[] = {"", "partitions", "the log", "links", ""};
  stop_failure_ = "these parts did not stop in time: " + std::string{parts[static_cast<int>(phase_)]};
  log_->error("stop: {}", stop_failure_);
  end();
}

node_actor spawn_node(caf::actor_system& system, node_parts parts) {
  return system.spawn<node_impl>(std::move(parts));
}

} // namespace kommander
