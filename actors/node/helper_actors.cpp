#include "actors/node/helper_actors.hpp"

#include "actors/common/log_metadata.hpp"
#include "actors/common/strings.hpp"
#include "actors/node/partition_settings.hpp"
#include "actors/replicated/map_fields.hpp"

namespace kommander {

/// Round-trip allowance on top of the remote partition's `proposal_timeout`.
constexpr std::chrono::milliseconds round_trip_slack{1000};

void helper_actors::start_caller() {
  const auto& config = node_.config;
  node_caller_parts calls;
  calls.self = node_.self.id;
  calls.node = node_.weak();
  calls.links = node_.links;
  calls.find_replica = [routes = node_.routes](partition_id id) { return routes->find(id); };
  calls.timeout = config.proposal_timeout + round_trip_slack;
  calls.bootstraps_alone = node_.bootstraps_with.size() == 1;
  caller = spawn_node_caller(node_.system(), std::move(calls));
  node_.routes->set_calls_receiver(caller);
  node_.counters->client_overload = detail::client_overload_counter(&node_.system());
  forwarder_parts forwards;
  forwards.caller = caller;
  forwards.node = node_.weak();
  forwards.links = node_.links;
  forwards.routes = node_.routes;
  forwards.budget = shared_.queued;
  forwards.clock = shared_.clock;
  forwards.counters = node_.counters;
  forwards.timeout = config.proposal_timeout + round_trip_slack / 2;
  forwards.attempt_timeout = config.start_election_timeout;
  forwards.seed = node_.identity->identity().start_values.front() ^ node_.self.id.value();
  forwarder = spawn_forwarder(node_.system(), std::move(forwards));
  term_checker = spawn_term_checker(node_.system(), {node_.self.id, shared_.terms, node_.links, node_.routes});
  node_.routes->set_term_checker(term_checker);
}

void helper_actors::start_bootstrap() {
  bootstrap_parts parts;
  parts.options.self = node_.self.id;
  std::set<std::string> names; // sorting by id would look random
  for (const auto& first : node_.bootstrap_members) {
    parts.options.initial_members.push_back(first.id);
    parts.options.addresses.push_back(to_string(first.address));
    names.insert(node_.links->short_name(first.id) + " at " + to_string(first.address));
  }
  parts.options.initial_member_names = join_with(names, ", ");
  if (node_.restore)
    parts.options.restored_backup = node_.restore->backup;
  parts.options.random = node_.identity->identity().start_values.front();
  parts.caller = caller;
  parts.links = node_.links;
  parts.writer = logs_.writer_of(system_partition);
  parts.observer = node_.weak();
  bootstrap_ = spawn_bootstrap(node_.system(), std::move(parts));
}

caf::result<bootstrap_reply> helper_actors::on_bootstrap_call(const bootstrap_call& call) {
  if (bootstrap_)
    return node_.actor->delegate(bootstrap_, call);
  bootstrap_reply reply{status::restore_in_progress, node_.self.id, "this node joins a cluster", {}, 0};
  if (auto cluster = node_.identity->identity().cluster) {
    reply = {status::success, node_.self.id, {}, {cluster, {}}, 0};
    for (const auto& first : node_.initial_members)
      reply.found.members.push_back(first.id);
  }
  return reply;
}

void helper_actors::on_cluster_found(const cluster_identified& found) {
  bootstrap_ = nullptr;
  node_.bootstrap_members.clear();
  bootstrap_rejections.clear();
  if (!node_.is_running())
    return;
  if (!found.record.members.empty()) {
    node_.identity->set_cluster(found.record.cluster);
    auto known = node_.contacts;
    known.push_back(node_.self);
    node_.initial_members = with_addresses(found.record.members, known);
  }
}

void helper_actors::start_services() {
  start_coordinator();
  start_member();
  start_swim();
}

void helper_actors::start_coordinator() {
  const auto& config = node_.config;
  coordinator_parts parts;
  parts.options = {config};
  parts.options.cluster = node_.identity->identity().cluster;
  parts.options.part_bytes =
    std::min<std::uint64_t>({parts.options.part_bytes, 4 * config.snapshot_chunk_bytes, config.link_window_bytes,
                             (config.proposal_queue_bytes_max + 1) / 2});
  for (const auto& first : node_.initial_members) {
    auto& initial = parts.options.initial_members.emplace_back();
    initial.id = first.id;
    initial.address = first.address;
    initial.role = member_role::voter;
    initial.name = node_.links->known_name(first.id).substr(0, name_bytes_max);
    if (first.id == node_.self.id)
      initial.zone = config.zone;
  }
  parts.members = {config, node_.self.id};
  parts.balancer = {config, node_.self.id};
  parts.placement = {config, node_.self.id};
  parts.growth = {config};
  parts.node = node_.weak();
  parts.caller = caller;
  parts.counters = node_.counters;
  coordinator = spawn_coordinator(node_.system(), std::move(parts));
}

void helper_actors::start_member() {
  member_parts parts;
  parts.options.self = node_.self;
  parts.options.zone = node_.config.zone;
  parts.options.name = node_.config.effective_node_name();
  parts.options.format = format_max();
  parts.options.machine_version = node_.machine_version;
  if (node_.config.client_port != 0)
    parts.options.client = {node_.self.address.host, node_.config.client_port};
  parts.options.read_only = node_.config.read_only;
  parts.options.joins = node_.initial_members.empty();
  parts.options.leaderless_timeout = 2 * std::chrono::duration_cast<time_span>(node_.config.end_election_timeout);
  parts.caller = caller;
  parts.links = node_.links;
  parts.writer = logs_.writer_of(system_partition);
  parts.observer = node_.weak();
  member = spawn_member(node_.system(), std::move(parts));
}

void helper_actors::start_swim() {
  const auto& config = node_.config;
  swim_parts parts;
  parts.options = {config, node_.self.id};
  parts.options.seed = node_.seed ^ node_.self.id.value();
  for (const auto& first : node_.initial_members)
    if (first.id != node_.self.id)
      parts.members.push_back(first.id);
  if (config.disk_number && parts.members.empty()) // in tests, contacts have complete ids
    for (const auto& peer : node_.contacts)
      parts.members.push_back(peer.id);
  parts.link = [links = node_.links](raft_id id) { return links->find(id); };
  parts.name_of = [links = node_.links](raft_id id) { return links->short_name(id); };
  parts.observer = node_.weak();
  parts.counters = node_.counters;
  swim = spawn_swim(node_.system(), std::move(parts));
  node_.routes->set_gossip_receiver(swim);
}

void helper_actors::start_monitors() {
  diagnosis = spawn_diagnosis(node_.system(), node_.weak(), findings, shared_.clock);
  feed = spawn_status_feed(node_.system(), node_.weak());
  worker_manager =
    spawn_worker_manager(node_.system(), {node_.weak(), forwarder, node_.links->describe(node_.self.id), shared_.logger,
                                          node_.config.proposal_timeout, node_.config.detached_wal_actors});
  if (!reports_.empty())
    reporter = spawn_reporter(node_.system(), std::exchange(reports_, {}), node_.config.detached_wal_actors);
  ticker_ = node_.system().spawn(ticker, tick_interval(node_.config),
                                 std::shared_ptr<const active_partitions>{shared_.active}, node_.weak());
}

void helper_actors::apply_roster(const cluster_roster& roster) {
  swim_members all;
  for (const auto& each : roster.members)
    all.members.push_back(each.id);
  node_.send(swim, std::move(all));
  std::string content;
  byte_writer{content}.formatted(roster);
  node_.send(swim, swim_roster{roster.version.value(), bytes{std::move(content)}});
}

void helper_actors::update_worker_scope(partition_id partition, const leadership* known) {
  if (known != nullptr && known->serves) {
    worker_scope scope{known->term, *known->serves};
    if (!scopes_.contains(partition))
      node_.send(forwarder, local_leadership_changed{partition, true});
    if (std::exchange(scopes_[partition], scope) != scope)
      node_.send(worker_manager, scope_change{partition, scope});
  } else if (scopes_.erase(partition) > 0) {
    node_.send(forwarder, local_leadership_changed{partition, false});
    node_.send(worker_manager, scope_change{partition, {}});
  }
}

void helper_actors::update_worker_scopes(const leadership_core& leaders) {
  for (auto next = scopes_.begin(); next != scopes_.end();) {
    auto partition = next++->first;
    update_worker_scope(partition, leaders.find(partition));
  }
}

void helper_actors::tick() {
  shared_.clock->tick(node_.now());
  if (node_.now() - diagnosed_at_ < diagnosis_interval && shared_.clock->uncertainty().count() == 0)
    return;
  diagnosed_at_ = node_.now();
  node_.send(diagnosis, diagnosis_tick{});
}

void helper_actors::stop_services() {
  node_.routes->set({});
  if (!std::exchange(scopes_, {}).empty())
    caf::anon_send(worker_manager, stop_workers{});
  if (auto finder = std::exchange(discovery_, nullptr))
    finder->stop();
  node_.routes->set_calls_receiver({});
  node_.routes->set_gossip_receiver({});
  node_.routes->set_term_checker({});
  shut_down(bootstrap_, member, coordinator, forwarder, term_checker, caller, swim, std::exchange(reporter, nullptr));
}

void helper_actors::stop_monitors() {
  shut_down(ticker_, worker_manager, diagnosis, feed);
}

} // namespace kommander
