#include "actors/node/helpers.hpp"

#include "actors/common/log_metadata.hpp"
#include "actors/node/partition_settings.hpp"
#include "actors/replicated/map_fields.hpp"

namespace kommander {

/// Time for the way to another node and back, in addition to its partition's `proposal_timeout`.
constexpr std::chrono::milliseconds call_slack{1000};

void helper_actors::start_caller() {
  const auto& config = node_.config;
  node_caller_parts calls;
  calls.self = node_.self.id;
  calls.node = node_.weak();
  calls.links = node_.links;
  calls.routes = node_.routes;
  calls.timeout = config.proposal_timeout + call_slack;
  caller = spawn_node_caller(node_.system(), std::move(calls));
  node_.routes->set_calls_receiver(caller);
  node_.counters->of_clients = detail::overload_of_clients(&node_.system());
  forwarder_parts forwards;
  forwards.caller = caller;
  forwards.node = node_.weak();
  forwards.links = node_.links;
  forwards.routes = node_.routes;
  forwards.budget = shares_.queued;
  forwards.clock = shares_.clock;
  forwards.counters = node_.counters;
  forwards.timeout = config.proposal_timeout + call_slack / 2;
  forwards.attempt_timeout = config.start_election_timeout;
  forwards.seed = node_.identity->card().start_values.front() ^ node_.self.id.value();
  forwarder = spawn_forwarder(node_.system(), std::move(forwards));
}

void helper_actors::start_founding() {
  founding_parts parts;
  parts.options.self = node_.self.id;
  std::set<std::string> names; // the order of the ids would look random
  for (const auto& first : node_.founding) {
    parts.options.first_members.push_back(first.id);
    parts.options.addresses.push_back(to_string(first.address));
    names.insert(node_.links->short_name(first.id) + " at " + to_string(first.address));
  }
  parts.options.first_member_names = fmt::to_string(fmt::join(names, ", "));
  parts.options.random = node_.identity->card().start_values.front();
  parts.caller = caller;
  parts.links = node_.links;
  parts.writer = logs_.writer_of(system_partition);
  parts.observer = node_.weak();
  founding_ = spawn_founding(node_.system(), std::move(parts));
}

caf::result<founding_reply> helper_actors::on_founding_call(const founding_call& call) {
  if (founding_)
    return node_.actor->delegate(founding_, call);
  founding_reply reply{status::restore_in_progress, node_.self.id, "this node joins a cluster", {}, 0};
  if (auto cluster = node_.identity->card().cluster) {
    reply = {status::success, node_.self.id, {}, {cluster, {}}, 0};
    for (const auto& first : node_.first_members)
      reply.found.members.push_back(first.id);
  }
  return reply;
}

void helper_actors::on_cluster_found(const cluster_found& found) {
  founding_ = nullptr;
  node_.founding.clear();
  founding_refusals.clear();
  if (!node_.runs())
    return;
  if (!found.record.members.empty()) {
    node_.identity->set_cluster(found.record.cluster);
    auto known = node_.contacts;
    known.push_back(node_.self);
    node_.first_members = with_addresses(found.record.members, known);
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
  parts.options.cluster = node_.identity->card().cluster;
  parts.options.part_bytes =
    std::min<std::uint64_t>({parts.options.part_bytes, 4 * config.snapshot_chunk_bytes, config.link_window_bytes,
                             (config.proposal_queue_bytes_max + 1) / 2});
  for (const auto& first : node_.first_members) {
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
  parts.options.joins = node_.first_members.empty();
  parts.options.unheard_max = 2 * std::chrono::duration_cast<time_span>(node_.config.end_election_timeout);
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
  for (const auto& first : node_.first_members)
    if (first.id != node_.self.id)
      parts.members.push_back(first.id);
  if (config.disk_number && parts.members.empty()) // in tests, the ids of contacts are complete
    for (const auto& peer : node_.contacts)
      parts.members.push_back(peer.id);
  parts.link = [links = node_.links](raft_id id) { return links->find(id); };
  parts.name_of = [links = node_.links](raft_id id) { return links->short_name(id); };
  parts.observer = node_.weak();
  parts.counters = node_.counters;
  swim = spawn_swim(node_.system(), std::move(parts));
  node_.routes->set_gossip_receiver(swim);
}

void helper_actors::start_watchers() {
  diagnosis = spawn_diagnosis(node_.system(), node_.weak(), findings, shares_.clock);
  feed = spawn_status_feed(node_.system(), node_.weak());
  supervisor = spawn_supervisor(node_.system(), {node_.weak(), node_.links->describe(node_.self.id), shares_.lines,
                                                 node_.config.proposal_timeout, node_.config.detached_wal_actors});
  if (report_)
    reporter = spawn_reporter(node_.system(), std::exchange(report_, nullptr), node_.config.detached_wal_actors);
  ticker_ = node_.system().spawn(ticker, tick_interval(node_.config),
                                 std::shared_ptr<const awake_partitions>{shares_.awake}, node_.weak());
}

void helper_actors::follow(const cluster_roster& roster) {
  swim_members all;
  for (const auto& each : roster.members)
    all.members.push_back(each.id);
  node_.send(swim, std::move(all));
  std::string content;
  byte_writer{content}.formatted(roster);
  node_.send(swim, swim_roster{roster.version.value(), bytes{std::move(content)}});
}

void helper_actors::follow(partition_id partition, const leadership* known) {
  if (known != nullptr && known->serves) {
    worker_scope scope{known->term, *known->serves};
    if (std::exchange(scopes_[partition], scope) != scope)
      node_.send(supervisor, scope_change{partition, scope});
  } else if (scopes_.erase(partition) > 0) {
    node_.send(supervisor, scope_change{partition, {}});
  }
}

void helper_actors::follow(const leadership_core& leaders) {
  for (auto next = scopes_.begin(); next != scopes_.end();) {
    auto partition = next++->first;
    follow(partition, leaders.find(partition));
  }
}

void helper_actors::tick() {
  if (node_.now() - diagnosed_at_ < diagnosis_interval && shares_.clock->uncertainty().count() == 0)
    return;
  diagnosed_at_ = node_.now();
  node_.send(diagnosis, diagnosis_tick{});
}

void helper_actors::end_services() {
  node_.routes->set({});
  if (!std::exchange(scopes_, {}).empty())
    caf::anon_send(supervisor, end_workers{});
  if (auto finder = std::exchange(finder_, nullptr))
    finder->stop();
  node_.routes->set_calls_receiver({});
  node_.routes->set_gossip_receiver({});
  shut_down(founding_, member, coordinator, forwarder, caller, swim, std::exchange(reporter, nullptr));
}

void helper_actors::end_watchers() {
  shut_down(ticker_, supervisor, diagnosis, feed);
}

} // namespace kommander
