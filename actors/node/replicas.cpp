#include "actors/node/replicas.hpp"

#include "actors/node/node_log.hpp"
#include "actors/node/partition_settings.hpp"
#include "actors/node/whereabouts.hpp"
#include "actors/peers/forwarder_actor.hpp"
#include "actors/raft/configuration.hpp"
#include "kommander/call.hpp"

namespace kommander {

replica_shares::replica_shares(const raft_config& config, raft_id self)
  : clock{std::make_shared<node_clock>(self)},
    queued{std::make_shared<node_budget>(queue_cost{config.node_queue_entries_max, config.node_queue_bytes_max})},
    writing{
      std::make_shared<node_budget>(queue_cost{config.wal_node_queue_entries_max, config.wal_node_queue_bytes_max})},
    snapshots{std::make_shared<snapshot_gate>(config.snapshot_sessions_max, config.snapshot_bytes_per_second)},
    slow_commits{std::make_shared<slow_operation_log>("partition", "a proposal", config.slow_operation_log)} {}

hosted_replicas::hosted_replicas(const node_context& node, node_parts& parts, const log_actors& logs,
                                 const replica_shares& shares, leadership_core& leaders, failure_handler failed)
  : node_{node},
    logs_{logs},
    shares_{shares},
    leadership_{leaders},
    failed_{std::move(failed)},
    hosting_{std::move(parts.hosted), node.self.id},
    known_nodes_{known_nodes(parts)},
    recovered_{std::move(parts.recovered)},
    machines_{std::move(parts.machines)},
    factory_{std::move(parts.factory)} {}

// -- start --------------------------------------------------------------------------------------------------------

void hosted_replicas::start_recovered(log_actor forwarder) {
  forwarder_ = std::move(forwarder);
  for (auto& [id, found] : std::exchange(recovered_, {})) {
    if (id)
      leadership_.add(id);
    start_partition(id, std::move(found));
  }
  publish_routes();
  host(); // continues with partitions that were ending before the restart
}

void hosted_replicas::start_partition(partition_id id, recovered_partition found) {
  machine_handle machine;
  try {
    auto made = machines_.extract(id);
    machine = made ? std::move(made.mapped()) : factory_(id);
  } catch (const std::exception& e) {
    return start_failed(id, std::string{"the factory of state machines has failed: "} + e.what());
  }
  if (!machine)
    return start_failed(id, "the factory of state machines has returned none");
  if (auto why = why_other_machine(id, machine, node_); !why.empty())
    return start_failed(id, why);
  if (!found.damage.empty())
    shares_.lines->error("partition {}: {}. The other replicas send the missing entries", id.value(), found.damage);
  auto divisible = static_cast<bool>(machine.divisible);
  auto drops = machine.full;
  auto parts = parts_of(id, std::move(found), std::move(machine));
  running_replica started{{}, parts.proposals, divisible, drops};
  if (started.store = parts.machine.store; started.store)
    node_.disk->watch_store(started.store);
  started.actor = node_.watch(spawn_partition(node_.system(), std::move(parts)));
  addresses_.emplace(started.actor.address(), id);
  unrouted_.push_back(started.actor);
  partitions_.emplace(id, std::move(started));
  routes_are_old_ = true;
}

partition_parts hosted_replicas::parts_of(partition_id id, recovered_partition found, machine_handle machine) {
  const auto& config = node_.config;
  partition_parts parts;
  static_cast<partition_settings&>(parts) = config;
  auto group = first_group(id);
  parts.options = {config, id, node_.self.id, group};
  const auto* hosted = hosting_.find(id);
  if (hosted != nullptr)
    parts.birth = hosted->birth;
  // The partition was on other nodes in between, and this node had taken part in it before.
  auto has_returned = hosted != nullptr && hosted->kept && found.state == hard_state{};
  if (has_returned) {
    found.state = *hosted->kept;
    parts.incomplete = found.state.current_term || found.state.incomplete;
  }
  parts.recovered = std::move(found);
  parts.maintenance = *shares_.maintenance;
  parts.seed = mixed_seed(node_.seed, node_.self.id, id);
  parts.admission = admission_of(&node_.system(), node_.actor->id());
  parts.tails = shares_.tails;
  parts.history = shares_.history;
  parts.snapshots = shares_.snapshots;
  parts.slow_commits = shares_.slow_commits;
  parts.counters = node_.counters;
  parts.disk = node_.disk;
  parts.proposals = std::make_shared<budget_share>(shares_.queued);
  parts.writes = std::make_shared<budget_share>(shares_.writing);
  parts.links = node_.links;
  parts.clock = shares_.clock;
  parts.sleep = shares_.awake;
  parts.pace = shares_.pace;
  parts.options.paced = id != system_partition; // all others need its map
  parts.lines = shares_.lines;
  parts.writer = logs_.writer_of(id);
  parts.reader = logs_.reader_of(id);
  parts.machine = std::move(machine);
  parts.cluster = node_.identity->card().cluster;
  parts.former_clusters = node_.former_clusters;
  parts.forwarder = forwarder_;
  parts.observer = node_.weak();
  if (auto again = restarts_.find(id); again != restarts_.end())
    parts.former_failure = again->second.failure;
  return parts;
}

group_configuration hosted_replicas::first_group(partition_id id) const {
  std::vector<raft_id> voters;
  if (!id)
    for (const auto& member : node_.first_members)
      voters.push_back(member.id);
  else if (const auto* hosted = hosting_.find(id))
    voters = hosted->birth.initial_voters;
  return group_configuration::of(std::move(voters));
}

void hosted_replicas::start_failed(partition_id id, const std::string& reason) {
  failed_({id, "partition " + to_string(id) + " could not be started: " + reason});
  hosting_.ended(id);
}

/// Called once for several changes, because each call copies the table. New partitions begin only now: without a route,
/// they would lose the answers to their first messages, and wait for a timeout.
void hosted_replicas::publish_routes() {
  if (!std::exchange(routes_are_old_, false) || !node_.runs())
    return;
  partition_table table;
  for (const auto& [id, partition] : partitions_)
    table.try_emplace(id, partition.actor);
  node_.routes->set(std::move(table));
  for (const auto& partition : std::exchange(unrouted_, {}))
    node_.send(partition, partition_tick{});
}

// -- orders -------------------------------------------------------------------------------------------------------

void hosted_replicas::host() {
  if (!node_.runs())
    return;
  auto orders = hosting_.take_orders();
  if (orders.record)
    logs_.store(hosted_record::name, encode(*orders.record));
  for (auto id : orders.stop)
    end_after_feeds(id);
  for (auto id : orders.recover)
    recover(id);
  for (auto id : orders.load_votes)
    load_votes(id);
  for (auto id : orders.drop)
    drop(id);
  for (auto id : orders.given_up)
    failed_({id, "partition " + to_string(id) + " could not be started: this node can no longer write its log"});
  if (!orders.stop.empty())
    publish_routes();
}

/// Deletes the data of the state machine, then the log. After a restart, the partition has no state machine yet.
void hosted_replicas::drop(partition_id id) {
  auto machine = dropped_machines_.extract(id);
  try {
    if (auto drops = machine ? std::move(machine.mapped()) : factory_(id).full)
      node_.send(drops, drop_partition{id});
  } catch (const std::exception& e) {
    node_.logger->warn(
      "partition {}: its state machine may keep data, because the factory of state machines has failed: {}", id.value(),
      e.what());
  }
  node_.send(logs_.writer_of(id), wal_drop{id, node_.actor});
}

void hosted_replicas::recover(partition_id id) {
  if (!logs_.reader_of(id))
    return start_failed(id, "the actor that reads its log has ended");
  ++recovering_;
  node_.send(logs_.reader_of(id), wal_recover{id, node_.actor});
}

void hosted_replicas::load_votes(partition_id id) {
  if (!logs_.reader_of(id))
    return; // the drop would need its votes; the next start tries again
  loading_votes_.insert(id);
  node_.send(logs_.reader_of(id), wal_recover{id, node_.actor});
}

/// The survivor of a merge has the data of the source, but not its entries.
void hosted_replicas::end_after_feeds(partition_id id) {
  auto found = partitions_.find(id);
  auto map = node_.links->map();
  auto has_merged = [&](const operation_info& each) { return each.kind == operation_kind::merge && each.source == id; };
  if (found == partitions_.end() || !map || !map->was_removed(id) || std::ranges::none_of(map->operations, has_merged))
    return end_partition(id);
  auto finished = [this, id](cafx::message_content*, const caf::error&) {
    if (!node_.runs() || !partitions_.contains(id))
      return;
    end_partition(id);
    publish_routes();
  };
  detail::send_request(*node_.actor, caf::actor_cast<caf::strong_actor_ptr>(found->second.actor),
                       caf::make_message(finish_feeds{}), finished);
}

/// The message to the partition arrives behind all forwarded requests, and no others follow.
void hosted_replicas::end_partition(partition_id id) {
  auto found = partitions_.extract(id);
  if (!found)
    return hosting_.ended(id);
  shares_.lines->info("partition {} {}", id.value(),
                      placed_elsewhere(node_, id) != nullptr ? "has moved to other nodes" : "was removed");
  routes_are_old_ = true;
  node_.send(found.mapped().actor, partition_stop{true});
  dropped_machines_.insert_or_assign(id, std::move(found.mapped().drops));
  leaving_.emplace(id, std::move(found.mapped().actor));
}

void hosted_replicas::on_recovered(wal_recovered& recovered) {
  if (!node_.runs())
    return;
  auto id = recovered.partition;
  auto& content = recovered.content;
  if (loading_votes_.erase(id) > 0) {
    if (recovered.failure.empty() && !content.vote_lost)
      hosting_.votes_loaded(id, content.state, placement_of(content, node_.self.id));
    else
      node_.logger->error("partition {} stays in the log, because its term and vote cannot be read", id.value());
    return host();
  }
  --recovering_;
  if (!hosting_.wants(id)) {
    hosting_.ended(id);
  } else if (!recovered.failure.empty()) {
    start_failed(id, recovered.failure);
  } else if (auto safe = check_vote(id, content); !safe) {
    start_failed(id, safe.error().message);
  } else if (auto good = check_recovered(id, content, known_nodes_); !good) {
    start_failed(id, good.error().message);
  } else {
    hosting_.started(id);
    start_partition(id, std::move(content));
  }
  if (recovering_ == 0)
    publish_routes();
  end_restart(id);
  host();
}

// -- reseed of a failed replica -------------------------------------------------------------------------------------

std::optional<caf::result<operation_result>> hosted_replicas::reseed_failed(const reseed& request) {
  auto id = request.partition;
  const auto& failure = leadership_.failure(id);
  if (request.timeout.count() < 0)
    return operation_result{status::invalid_argument, negative_timeout(request.timeout).message};
  if (!node_.runs() || failure.empty() || !leadership_.find(id)->halted.empty())
    return std::nullopt;
  if (!id) // all parts of the node depend on it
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

/// The new replica must read a log with all writes of the former one. A compaction of nothing ends behind them, and fails
/// if one of them has failed.
void hosted_replicas::await_writes(partition_id id) {
  if (!logs_.writer_of(id) || !logs_.reader_of(id))
    return end_restart(id, "an actor of the log has ended");
  node_.send(logs_.writer_of(id), wal_compact{id, std::nullopt, {}, {}, node_.actor});
}

void hosted_replicas::on_writes_ended(const wal_compacted& ended) {
  auto id = ended.partition;
  if (!node_.runs() || !restarts_.contains(id))
    return;
  if (!ended.failure.empty())
    return end_restart(id, "a write to its log has failed: " + ended.failure);
  if (!hosting_.start_again(id))
    return end_restart(id, "it leaves this node, or the node cannot write its log");
  host();
}

/// Without a `failure`, the start is over, with or without success.
void hosted_replicas::end_restart(partition_id id, const std::string& failure) {
  auto found = restarts_.extract(id);
  if (!found)
    return;
  auto promise = found.mapped().promise;
  auto running = partitions_.find(id);
  if (!failure.empty() || running == partitions_.end())
    return void(promise.deliver(operation_result{status::errored, "partition " + to_string(id) + " cannot start again: "
                                                                    + (!failure.empty()     ? failure
                                                                       : hosting_.wants(id) ? leadership_.failure(id)
                                                                                            : "it leaves this node")
                                                                    + ". Correct this, and restart the node"}));
  leadership_.update(id, {}, node_.now()); // it has no failure now
  publish_routes();
  detail::send_request(*node_.actor, caf::actor_cast<caf::strong_actor_ptr>(running->second.actor),
                       caf::make_message(found.mapped().request),
                       [promise](cafx::message_content* answer, const caf::error&) mutable {
                         auto told = answer != nullptr ? cafx::take<operation_result>(*answer) : std::nullopt;
                         promise.deliver(told.value_or(operation_result{status::errored, "the replica has ended"}));
                       });
}

void hosted_replicas::end_restarts(const std::string& failure) {
  while (!restarts_.empty())
    end_restart(restarts_.begin()->first, failure);
}

// -- ended actors -------------------------------------------------------------------------------------------------

bool hosted_replicas::on_down(const caf::down_msg& down) {
  auto source = addresses_.extract(down.source);
  if (!source)
    return false;
  auto id = source.mapped();
  if (auto found = partitions_.extract(id)) {
    found.mapped().proposals->close();
    routes_are_old_ = true;
  }
  leaving_.erase(id);
  if (!node_.runs())
    return true;
  publish_routes();
  if (leadership_.failure(id).empty())
    failed_({id, "its actor has ended: " + cafx::describe(node_.system(), down.reason)});
  hosting_.ended(id);
  if (restarts_.contains(id))
    await_writes(id);
  host();
  return true;
}

void hosted_replicas::on_log_down(const caf::error& reason) {
  if (!node_.runs())
    return;
  auto text = "an actor of the log has ended: " + cafx::describe(node_.system(), reason);
  node_.logger->critical("{}", text);
  node_.disk->note_log_failure(text);
  end_restarts(text);
  for (const auto& [id, partition] : partitions_)
    if (!logs_.writer_of(id) || !logs_.reader_of(id))
      node_.actor->send_exit(partition.actor,
                             caf::make_error(caf::sec::runtime_error, "its access to the log has ended"));
  if (!logs_.writer_of(system_partition)) {
    hosting_.recorded(false);
    host();
  }
}

void hosted_replicas::release_all() {
  for (const auto& [id, partition] : std::exchange(partitions_, {}))
    shut_down(partition.actor);
  for (const auto& [id, partition] : std::exchange(leaving_, {}))
    shut_down(partition);
  dropped_machines_.clear();
  unrouted_.clear();
  machines_.clear();
  factory_ = nullptr;
}

} // namespace kommander
