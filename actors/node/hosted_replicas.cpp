#include "actors/node/hosted_replicas.hpp"

#include "actors/common/exception_text.hpp"
#include "actors/node/leader_locator.hpp"
#include "actors/node/node_log.hpp"
#include "actors/node/partition_settings.hpp"
#include "actors/raft/configuration.hpp"
#include "actors/routing/forwarder_actor.hpp"
#include "kommander/call.hpp"

namespace kommander {

replica_resources::replica_resources(const raft_config& config, raft_id self, clock_source clocks)
  : clock{std::make_shared<node_clock>(self, std::move(clocks), std::chrono::seconds{5} + 2 * tick_interval(config))},
    queued{std::make_shared<node_budget>(queue_cost{config.node_queue_entries_max, config.node_queue_bytes_max})},
    writing{
      std::make_shared<node_budget>(queue_cost{config.wal_node_queue_entries_max, config.wal_node_queue_bytes_max})},
    snapshots{std::make_shared<snapshot_limiter>(config.snapshot_sessions_max, config.snapshot_bytes_per_second)},
    slow_commits{std::make_shared<slow_operation_log>("partition", "a proposal", config.slow_operation_log)} {}

hosted_replicas::hosted_replicas(const node_context& node, node_parts& parts, const log_actors& logs,
                                 const replica_resources& shares, leadership_core& leaders, failure_handler failed)
  : node_{node},
    logs_{logs},
    shared_{shares},
    leadership_{leaders},
    on_failure_{std::move(failed)},
    hosting_{std::move(parts.hosted), node.self.id},
    broken_imports_{std::move(parts.broken)},
    known_node_count_{known_nodes(parts)},
    recovered_{std::move(parts.recovered)},
    machines_{std::move(parts.machines)},
    factory_{std::move(parts.factory)} {}

// -- start --------------------------------------------------------------------------------------------------------

void hosted_replicas::adopt(completed_restore log) {
  hosting_ = hosting_core{std::move(log.hosted), node_.self.id};
  recovered_.at(system_partition) = std::move(log.system);
}

void hosted_replicas::start_recovered(log_actor forwarder, term_checker_actor term_checker) {
  term_checker_ = std::move(term_checker);
  forwarder_ = std::move(forwarder);
  for (auto& [id, found] : std::exchange(recovered_, {})) {
    if (id)
      leadership_.add(id);
    start_partition(id, std::move(found));
  }
  publish_routes();
  reconcile(); // resumes drops that the restart interrupted
}

void hosted_replicas::start_partition(partition_id id, recovered_partition found) {
  machine_handle machine;
  try {
    auto prepared = machines_.extract(id);
    machine = prepared ? std::move(prepared.mapped()) : factory_(id);
  } catch (const std::exception& e) {
    return report_start_failure(id, "the state machine factory failed: " + quote_exception(e.what()));
  }
  if (!machine)
    return report_start_failure(id, "the state machine factory returned no actor");
  if (auto reason = machine_mismatch_error(id, machine, node_); !reason.empty())
    return report_start_failure(id, reason);
  if (!found.damage.empty())
    shared_.logger->error("partition {}: {}. The other replicas send the missing entries", id.value(), found.damage);
  auto divisible = static_cast<bool>(machine.divisible);
  auto droppable_machine = machine.full;
  auto parts = parts_of(id, std::move(found), std::move(machine));
  running_replica started{{}, parts.proposals, divisible, droppable_machine};
  if (started.store = parts.machine.store; started.store)
    node_.disk->watch_store(started.store);
  started.actor = node_.monitored(spawn_partition(node_.system(), std::move(parts)));
  partition_by_address_.emplace(started.actor.address(), id);
  unrouted_replicas_.push_back(started.actor);
  partitions_.emplace(id, std::move(started));
  routes_dirty_ = true;
}

partition_parts hosted_replicas::parts_of(partition_id id, recovered_partition found, machine_handle machine) {
  const auto& config = node_.config;
  partition_parts parts;
  static_cast<partition_settings&>(parts) = config;
  auto group = initial_group(id);
  parts.options = {config, id, node_.self.id, group};
  const auto* hosted = hosting_.find(id);
  if (hosted != nullptr)
    parts.initial_config = hosted->initial;
  // This node hosted the partition before it moved away, and now gets it back.
  auto has_returned = hosted != nullptr && hosted->saved_vote && found.state == hard_state{};
  if (has_returned) {
    found.state = *hosted->saved_vote;
    parts.incomplete = found.state.current_term || found.state.incomplete;
  }
  parts.recovered = std::move(found);
  parts.maintenance = *shared_.maintenance;
  parts.seed = mixed_seed(node_.seed, node_.self.id, id);
  parts.admission = admission_of(&node_.system(), node_.actor->id());
  parts.tails = shared_.tails;
  parts.history = shared_.history;
  parts.snapshots = shared_.snapshots;
  parts.snapshot_requests = shared_.snapshot_requests;
  parts.slow_commits = shared_.slow_commits;
  parts.counters = node_.counters;
  parts.disk = node_.disk;
  parts.stops = shared_.stops;
  parts.proposals = std::make_shared<budget_share>(shared_.queued);
  parts.writes = std::make_shared<budget_share>(shared_.writing);
  parts.links = node_.links;
  parts.clock = shared_.clock;
  parts.active = shared_.active;
  parts.elections = shared_.elections;
  parts.options.paced = id != system_partition; // all others need its map
  parts.logger = shared_.logger;
  parts.writer = logs_.writer_of(id);
  parts.reader = logs_.reader_of(id);
  parts.machine = std::move(machine);
  parts.cluster = node_.identity->identity().cluster;
  parts.former_clusters = node_.former_clusters;
  parts.forwarder = forwarder_;
  parts.terms = shared_.terms;
  parts.term_checker = term_checker_;
  parts.observer = node_.weak();
  parts.had_broken_import = broken_imports_.contains(id);
  if (auto pending = restarts_.find(id); pending != restarts_.end())
    parts.previous_failure = pending->second.failure;
  return parts;
}

group_configuration hosted_replicas::initial_group(partition_id id) const {
  std::vector<raft_id> voters;
  if (!id)
    for (const auto& member : node_.initial_members)
      voters.push_back(member.id);
  else if (const auto* hosted = hosting_.find(id))
    voters = hosted->initial.initial_voters;
  return group_configuration::of(std::move(voters));
}

void hosted_replicas::report_start_failure(partition_id id, const std::string& reason) {
  on_failure_({id, "partition " + to_string(id) + " could not be started: " + reason});
  hosting_.on_stopped(id);
}

/// Changes are batched, because each call copies the table. New partitions get their first tick only now: without a
/// route, they would miss the responses to their first messages and wait for a timeout.
void hosted_replicas::publish_routes() {
  if (!std::exchange(routes_dirty_, false) || !node_.is_running())
    return;
  partition_table table;
  for (const auto& [id, partition] : partitions_)
    table.try_emplace(id, partition.actor);
  node_.routes->set(std::move(table));
  for (const auto& partition : std::exchange(unrouted_replicas_, {}))
    node_.send(partition, partition_tick{});
}

// -- actions ------------------------------------------------------------------------------------------------------

void hosted_replicas::reconcile() {
  if (!node_.is_running())
    return;
  auto actions = hosting_.take_actions();
  if (actions.record)
    logs_.store(hosted_record::name, encode(*actions.record));
  for (auto id : actions.stop)
    stop_after_feeds(id);
  for (auto id : actions.recover)
    if (require_exited(id))
      recover(id);
  for (auto id : actions.load_votes)
    if (require_exited(id))
      load_votes(id);
  for (auto id : actions.drop)
    if (require_exited(id))
      drop(id);
  for (auto id : actions.failed_starts)
    on_failure_({id, "partition " + to_string(id) + " could not be started: this node can no longer write its log"});
  if (!actions.stop.empty())
    publish_routes();
}

/// A replica that outlived the reading or deletion of its log could cast a vote that its successor does not know of.
/// This does not throw like `require_invariant`, because an exception here would end the whole node.
bool hosted_replicas::require_exited(partition_id id) {
  auto found = partitions_.find(id);
  if (found == partitions_.end() && !leaving_.contains(id))
    return true;
  if (found != partitions_.end())
    node_.send(found->second.actor, partition_stop{});
  std::string reason = "broken invariant: expected that a replica has exited before its log is recovered or dropped";
  node_.logger->critical("partition {}: {}", id.value(), reason); // a removed partition reports no failures
  on_failure_({id, reason});
  return false;
}

/// Deletes the state machine's data, then the log. After a restart, the state machine must be created first.
void hosted_replicas::drop(partition_id id) {
  auto machine = dropped_machines_.extract(id);
  try {
    if (auto droppable_machine = machine ? std::move(machine.mapped()) : factory_(id).full)
      node_.send(droppable_machine, drop_partition{id});
  } catch (const std::exception& e) {
    node_.logger->warn("partition {}: its state machine may keep data, because the state machine factory failed: {}",
                       id.value(), e.what());
  }
  node_.send(logs_.writer_of(id), wal_drop{id, node_.actor});
  set_broken_import(id, /*is_broken=*/false);
}

void hosted_replicas::set_broken_import(partition_id id, bool is_broken) {
  if (broken_imports_.set(id, is_broken))
    logs_.store(broken_imports::name, broken_imports_.encode());
}

void hosted_replicas::recover(partition_id id) {
  shared_.stops->remove(id);
  if (!logs_.reader_of(id))
    return report_start_failure(id, "the actor that reads its log has ended");
  ++pending_recoveries_;
  node_.send(logs_.reader_of(id), wal_recover{id, node_.actor});
}

void hosted_replicas::load_votes(partition_id id) {
  if (!logs_.reader_of(id))
    return; // the drop needs its votes; the next start retries
  loading_votes_.insert(id);
  node_.send(logs_.reader_of(id), wal_recover{id, node_.actor});
}

/// A merge survivor has the source's data but not its entries, so feeds must finish reading first. An archive also
/// needs the last entries before a removal.
void hosted_replicas::stop_after_feeds(partition_id id) {
  auto found = partitions_.find(id);
  auto map = node_.links->map();
  auto has_ended_it = [&](const operation_info& each) {
    return each.source == id && (each.kind == operation_kind::merge || each.kind == operation_kind::remove);
  };
  if (found == partitions_.end() || !map || !map->was_removed(id)
      || std::ranges::none_of(map->operations, has_ended_it))
    return stop_partition(id);
  auto finished = [this, id](cafx::message_content*, const caf::error&) {
    if (!node_.is_running() || !partitions_.contains(id))
      return;
    stop_partition(id);
    publish_routes();
  };
  detail::send_request(*node_.actor, caf::actor_cast<caf::strong_actor_ptr>(found->second.actor),
                       caf::make_message(drain_feeds{}), finished);
}

/// The stop message arrives after all forwarded requests, and no others follow.
void hosted_replicas::stop_partition(partition_id id) {
  auto found = partitions_.extract(id);
  if (!found)
    return hosting_.on_stopped(id);
  shared_.logger->info("partition {} {}", id.value(),
                       placed_elsewhere(node_, id) != nullptr ? "has moved to other nodes" : "was removed");
  routes_dirty_ = true;
  node_.send(found.mapped().actor, partition_stop{true});
  dropped_machines_.insert_or_assign(id, std::move(found.mapped().droppable_machine));
  leaving_.emplace(id, std::move(found.mapped().actor));
}

void hosted_replicas::on_recovered(wal_recovered& recovered) {
  if (!node_.is_running())
    return;
  auto id = recovered.partition;
  auto& content = recovered.content;
  if (loading_votes_.erase(id) > 0) {
    if (recovered.failure.empty() && !content.vote_lost)
      hosting_.votes_loaded(id, content.state, member_placement_version(content, node_.self.id));
    else
      node_.logger->error("partition {} stays in the log, because its term and vote cannot be read", id.value());
    return reconcile();
  }
  --pending_recoveries_;
  if (!hosting_.should_host(id)) {
    hosting_.on_stopped(id);
  } else if (!recovered.failure.empty()) {
    report_start_failure(id, recovered.failure);
  } else if (auto safe = check_vote(id, content); !safe) {
    report_start_failure(id, safe.error().message);
  } else if (auto good = check_recovered(id, content, known_node_count_); !good) {
    report_start_failure(id, good.error().message);
  } else {
    hosting_.on_started(id);
    start_partition(id, std::move(content));
  }
  if (pending_recoveries_ == 0)
    publish_routes();
  finish_restart(id);
  reconcile();
}

// -- reseed of a failed replica -------------------------------------------------------------------------------------

std::optional<caf::result<operation_result>> hosted_replicas::reseed_failed_replica(const reseed& request) {
  auto id = request.partition;
  const auto& failure = leadership_.failure(id);
  if (request.timeout.count() < 0)
    return operation_result{status::invalid_argument, negative_timeout(request.timeout).message};
  if (!node_.is_running() || failure.empty() || !leadership_.find(id)->halted.empty())
    return std::nullopt;
  if (!id) // the whole node depends on it
    return operation_result{status::errored, "partition 0 starts only with its node: restart the node. " + failure};
  if (restarts_.contains(id))
    return operation_result{status::pending, "partition " + to_string(id) + " is starting again for its reseed"};
  auto promise = node_.promise<operation_result>();
  restarts_.emplace(id, restart{failure, request, promise});
  if (auto running = partitions_.find(id); running != partitions_.end())
    node_.send(running->second.actor, partition_stop{});
  else
    await_writes(id);
  return promise;
}

/// The new replica must see all writes of the old one. An empty compaction acts as a barrier: it completes after them,
/// and fails if any of them failed.
void hosted_replicas::await_writes(partition_id id) {
  if (!logs_.writer_of(id) || !logs_.reader_of(id))
    return finish_restart(id, "a WAL actor has ended");
  node_.send(logs_.writer_of(id), wal_compact{id, std::nullopt, {}, {}, node_.actor});
}

void hosted_replicas::on_writes_drained(const wal_compacted& ended) {
  auto id = ended.partition;
  if (!node_.is_running() || !restarts_.contains(id))
    return;
  if (!ended.failure.empty())
    return finish_restart(id, "a write to its log failed: " + ended.failure);
  if (!hosting_.restart_partition(id))
    return finish_restart(id, "it is leaving this node, or the node cannot write its log");
  reconcile();
}

/// An empty `failure` means that the start was attempted, whether or not it succeeded.
void hosted_replicas::finish_restart(partition_id id, const std::string& failure) {
  auto found = restarts_.extract(id);
  if (!found)
    return;
  auto promise = found.mapped().promise;
  auto running = partitions_.find(id);
  if (!failure.empty() || running == partitions_.end()) {
    promise.deliver(operation_result{status::errored, "partition " + to_string(id) + " cannot start again: "
                                                        + (!failure.empty()           ? failure
                                                           : hosting_.should_host(id) ? leadership_.failure(id)
                                                                                      : "it leaves this node")
                                                        + ". Fix this, and restart the node"});
    return;
  }
  leadership_.update(id, {}, node_.now()); // clears the failure
  publish_routes();
  detail::send_request(*node_.actor, caf::actor_cast<caf::strong_actor_ptr>(running->second.actor),
                       caf::make_message(found.mapped().request),
                       [promise](cafx::message_content* response, const caf::error&) mutable {
                         auto result = response != nullptr ? cafx::take<operation_result>(*response) : std::nullopt;
                         promise.deliver(result.value_or(operation_result{status::errored, "the replica has ended"}));
                       });
}

void hosted_replicas::fail_restarts(const std::string& failure) {
  while (!restarts_.empty())
    finish_restart(restarts_.begin()->first, failure);
}

// -- terminated actors --------------------------------------------------------------------------------------------

bool hosted_replicas::on_down(const caf::down_msg& down) {
  auto source = partition_by_address_.extract(down.source);
  if (!source)
    return false;
  auto id = source.mapped();
  if (auto found = partitions_.extract(id)) {
    found.mapped().proposals->close();
    routes_dirty_ = true;
  }
  leaving_.erase(id);
  if (!node_.is_running())
    return true;
  publish_routes();
  shared_.stops->remove(id);
  if (leadership_.failure(id).empty()) {
    auto reason = cafx::describe(node_.system(), down.reason);
    if (hosting_.should_host(id)) // a broken invariant fails a replica without ending its actor
      shared_.stops->add(id, curable_stops::cause::process);
    on_failure_({id, "its actor has ended: " + reason});
  }
  hosting_.on_stopped(id);
  if (restarts_.contains(id))
    await_writes(id);
  reconcile();
  return true;
}

void hosted_replicas::on_log_down(const caf::error& reason) {
  if (!node_.is_running())
    return;
  auto text = "a WAL actor has ended: " + cafx::describe(node_.system(), reason);
  node_.logger->critical("{}", text);
  node_.disk->record_log_failure(text);
  fail_restarts(text);
  for (const auto& [id, partition] : partitions_)
    if (!logs_.writer_of(id) || !logs_.reader_of(id))
      node_.actor->send_exit(partition.actor,
                             caf::make_error(caf::sec::runtime_error, "its access to the log has ended"));
  if (!logs_.writer_of(system_partition)) {
    hosting_.on_recorded(false);
    reconcile();
  }
}

void hosted_replicas::release_all() {
  for (const auto& [id, partition] : std::exchange(partitions_, {}))
    shut_down(partition.actor);
  for (const auto& [id, partition] : std::exchange(leaving_, {}))
    shut_down(partition);
  dropped_machines_.clear();
  unrouted_replicas_.clear();
  machines_.clear();
  factory_ = nullptr;
}

} // namespace kommander
