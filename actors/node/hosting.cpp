// Starts and ends partitions while the node runs, as the partition map requires.
#include <algorithm>
#include <utility>

#include "actors/node/node_impl.hpp"
#include "actors/node/node_log.hpp"
#include "actors/node/partition_settings.hpp"
#include "actors/raft/configuration.hpp"
#include "actors/wal_scheduler/disk_gauge.hpp"

namespace kommander {

// -- start --------------------------------------------------------------------------------------------------------

void node_impl::start_recovered() {
  for (auto& [id, found] : std::exchange(parts_.recovered, {})) {
    if (id)
      leadership_.add(id);
    start_partition(id, std::move(found));
  }
  publish_routes();
  host(); // continues with partitions that were ending before the restart
}

void node_impl::start_partition(partition_id id, recovered_partition found) {
  machine_handle machine;
  try {
    auto made = parts_.machines.extract(id);
    machine = made ? std::move(made.mapped()) : parts_.factory(id);
  } catch (const std::exception& e) {
    return start_failed(id, std::string{"the factory of state machines has failed: "} + e.what());
  }
  if (!machine)
    return start_failed(id, "the factory of state machines has returned none");
  if (!found.damage.empty())
    lines_->error("partition {}: {}. The other replicas send the missing entries", id.value(), found.damage);
  auto divisible = static_cast<bool>(machine.divisible);
  auto drops = machine.drops;
  auto parts = parts_of(id, std::move(found), std::move(machine));
  running started{{}, parts.proposals, divisible, drops};
  started.actor = watch(spawn_partition(system(), std::move(parts)));
  addresses_.emplace(started.actor.address(), id);
  unrouted_.push_back(started.actor);
  partitions_.emplace(id, std::move(started));
  routes_are_old_ = true;
}

partition_parts node_impl::parts_of(partition_id id, recovered_partition found, machine_handle machine) {
  const auto& config = parts_.config;
  partition_parts parts;
  auto group = first_group(id);
  parts.options = core_options(config, id, parts_.self.id, group);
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
  parts.maintenance = *maintenance_;
  parts.seed = mixed_seed(parts_.seed, parts_.self.id, id);
  parts.payload_bytes_max = config.payload_bytes_max;
  parts.compaction = {config.compact_every_operations, config.compact_every_bytes, config.max_entries_per_compaction};
  parts.tail = {config.log_tail_bytes_max, config.node_tail_bytes_max, config.compact_every_bytes,
                config.log_tail_grace};
  parts.tails = tails_;
  parts.snapshots = snapshots_;
  parts.undecided_proposals_max = config.undecided_proposals_max;
  parts.undecided_bytes_max = config.undecided_bytes_max;
  parts.disk_stall_timeout = config.disk_stall_timeout;
  parts.machine_stall_timeout = config.machine_stall_timeout;
  parts.slow_commits = slow_commits_;
  parts.counters = counters_;
  parts.disk = parts_.disk;
  parts.proposals = std::make_shared<budget_share>(queued_);
  parts.writes = std::make_shared<budget_share>(writing_);
  parts.links = parts_.links;
  parts.runs = runs_;
  parts.sends = sends_;
  parts.clock = clock_;
  parts.sleep = awake_;
  parts.pace = pace_;
  parts.options.paced = id != system_partition; // all others need its map
  parts.lines = lines_;
  parts.writer = writer_of(id);
  parts.reader = reader_of(id);
  parts.machine = std::move(machine);
  parts.cluster = parts_.identity->card().cluster;
  parts.former_clusters = parts_.former_clusters;
  parts.forwarder = forwarder_;
  parts.observer = caf::weak_actor_ptr{ctrl()};
  return parts;
}

group_configuration node_impl::first_group(partition_id id) const {
  std::vector<node_id> voters;
  if (!id)
    for (const auto& member : parts_.first_members)
      voters.push_back(member.id);
  else if (const auto* hosted = hosting_.find(id))
    voters = hosted->birth.initial_voters;
  return group_configuration::of(std::move(voters));
}

void node_impl::start_failed(partition_id id, const std::string& reason) {
  on_partition_failed({id, "partition " + to_string(id) + " could not be started: " + reason});
  hosting_.ended(id);
}

/// Called once for several changes, because each call copies the table. New partitions begin only now: without a route,
/// they would lose the answers to their first messages, and wait for a timeout.
void node_impl::publish_routes() {
  if (!std::exchange(routes_are_old_, false) || phase_ != node_phase::running)
    return;
  partition_table table;
  for (const auto& [id, partition] : partitions_)
    table.try_emplace(id, partition.actor);
  parts_.routes->set(std::move(table));
  for (const auto& partition : std::exchange(unrouted_, {}))
    send(partition, partition_tick{});
}

/// Quiesced partitions get no ticks, so they must learn that they should compact their logs, or hand over.
void node_impl::watch_disks() {
  if (readers_.back() && parts_.gauge->ask(now()))
    send(readers_.back(), wal_measure{parts_.gauge});
  if (parts_.disk->has_worsened())
    for (const auto& [id, partition] : partitions_)
      send(partition.actor, disk_worsened{});
}

// -- the map ------------------------------------------------------------------------------------------------------

void node_impl::on_map_update(const map_update& update) {
  if (phase_ != node_phase::running || !update.map || !hosting_.follow(update.map))
    return;
  parts_.links->set_map(update.map);
  key_owners_ = routing_table{*update.map};
  learn_cluster(update.map->cluster);
  learn_format(update.map->format);
  if (!listeners_.empty())
    publish(partition_map_changed{std::make_shared<const partition_map>(without_disks(*update.map))});
  send(coordinator_, update);
  follow_roster(update.map->roster);
  follow_maintenance();
  leadership_.add(system_partition, true);
  for (const auto& partition : update.map->partitions) {
    if (partition.state == partition_state::removed || !partition.placement.hosts(parts_.self.id))
      publish(leadership_.remove(partition.id));
    else
      leadership_.add(partition.id, is_present_voter(partition.placement, parts_.self.id));
  }
  for (auto id : leadership_.partitions())
    if (update.map->was_removed(id)) // and forgotten by the map
      publish(leadership_.remove(id));
  leadership_.know_all();
  tell_votes(); // before the map, which may ask for further votes
  send(member_, update);
  host();
  answer_waits();
}

void node_impl::follow_system(const leadership& system) {
  send(coordinator_, system_leadership{system.ready ? std::optional{system.term} : std::nullopt});
}

// -- orders -------------------------------------------------------------------------------------------------------

void node_impl::host() {
  if (phase_ != node_phase::running)
    return;
  auto orders = hosting_.take_orders();
  if (orders.record)
    send(writers_.front(),
         wal_set_metadata{hosted_record::name, encode(*orders.record), caf::actor_cast<wal_metadata_client>(this)});
  for (auto id : orders.stop)
    end_partition(id);
  for (auto id : orders.recover)
    recover(id);
  for (auto id : orders.load_votes)
    load_votes(id);
  for (auto id : orders.drop)
    drop(id);
  for (auto id : orders.given_up)
    on_partition_failed(
      {id, "partition " + to_string(id) + " could not be started: this node can no longer write its log"});
  if (!orders.stop.empty())
    publish_routes();
}

/// Deletes the data of the state machine, then the log. After a restart, the partition has no state machine yet.
void node_impl::drop(partition_id id) {
  auto machine = dropped_machines_.extract(id);
  try {
    if (auto drops = machine ? std::move(machine.mapped()) : parts_.factory(id).drops)
      send(drops, drop_partition{id});
  } catch (const std::exception& e) {
    log_->warn("partition {}: its state machine may keep data, because the factory of state machines has failed: {}",
               id.value(), e.what());
  }
  send(writer_of(id), wal_drop{id, caf::actor_cast<wal_drop_client>(this)});
}

void node_impl::recover(partition_id id) {
  if (!reader_of(id))
    return start_failed(id, "the actor that reads its log has ended");
  ++recovering_;
  send(reader_of(id), wal_recover{id, caf::actor_cast<wal_recover_client>(this)});
}

void node_impl::load_votes(partition_id id) {
  if (!reader_of(id))
    return; // the drop would need its votes; the next start tries again
  loading_votes_.insert(id);
  send(reader_of(id), wal_recover{id, caf::actor_cast<wal_recover_client>(this)});
}

/// The message to the partition arrives behind all forwarded requests, and no others follow.
void node_impl::end_partition(partition_id id) {
  auto found = partitions_.extract(id);
  if (!found)
    return hosting_.ended(id);
  lines_->info("partition {} {}", id.value(),
               placed_elsewhere(id) != nullptr ? "has moved to other nodes" : "was removed");
  routes_are_old_ = true;
  send(found.mapped().actor, partition_stop{true});
  dropped_machines_.insert_or_assign(id, std::move(found.mapped().drops));
  leaving_.emplace(id, std::move(found.mapped().actor));
}

void node_impl::on_recovered(wal_recovered& recovered) {
  if (phase_ != node_phase::running)
    return;
  auto id = recovered.partition;
  auto& content = recovered.content;
  if (loading_votes_.erase(id) > 0) {
    if (recovered.failure.empty() && !content.vote_lost)
      hosting_.votes_loaded(id, content.state, placement_of(content, parts_.self.id));
    else
      log_->error("partition {} stays in the log, because its term and vote cannot be read", id.value());
    return host();
  }
  --recovering_;
  if (!hosting_.wants(id)) {
    hosting_.ended(id);
  } else if (!recovered.failure.empty()) {
    start_failed(id, recovered.failure);
  } else if (auto safe = check_vote(id, content); !safe) {
    start_failed(id, safe.error().message);
  } else if (auto good = check_recovered(id, content, known_nodes(parts_)); !good) {
    start_failed(id, good.error().message);
  } else {
    hosting_.started(id);
    start_partition(id, std::move(content));
  }
  if (recovering_ == 0)
    publish_routes();
  host();
}

} // namespace kommander
