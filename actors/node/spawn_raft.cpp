// Opens and checks everything that a node needs, so that the caller gets the errors, and then starts its actors.
#include <algorithm>
#include <optional>

#include "actors/caf/http_port.hpp"
#include "actors/common/admission.hpp"
#include "actors/common/descriptors.hpp"
#include "actors/common/disk_space.hpp"
#include "actors/common/entropy.hpp"
#include "actors/common/log.hpp"
#include "actors/common/log_metadata.hpp"
#include "actors/common/real_time.hpp"
#include "actors/common/times.hpp"
#include "actors/coordinator/members/member_actor.hpp"
#include "actors/node/configured_members.hpp"
#include "actors/node/field_orders.hpp"
#include "actors/node/log_guard.hpp"
#include "actors/node/node_log.hpp"
#include "actors/node/partition_settings.hpp"
#include "actors/node/raft_actor.hpp"
#include "actors/raft/configuration.hpp"
#include "actors/replicated/roster_steps.hpp"
#include "actors/wal_scheduler/disk_gauge.hpp"
#include "kommander/detail/formats.hpp"
#include "kommander/detail/network_setup.hpp"
#include "kommander/raft.hpp"

namespace kommander {

namespace {

/// Maximum open files for the log: 256 RocksDB table files, plus the files being written.
constexpr std::size_t log_descriptors_max = 300;

/// Reserve for the application, for example its state machines and sockets.
constexpr std::size_t application_descriptors = 128;

/// Raises the open file limit if necessary and permitted. Partitions need no files of their own.
void ensure_descriptor_limit(const raft_config& config) {
  auto needed =
    count_open_descriptors() + log_descriptors_max + transport_context{}.connections_max + application_descriptors;
  if (config.client_port != 0 || config.http_port != 0)
    needed = std::max<std::size_t>(needed, admission_control::descriptors_for(config.client_connections_max));
  auto limit = raise_descriptor_limit(needed);
  auto log = component_logger("raft");
  if (limit.now > limit.before)
    log->info("raised the limit of open files from {} to {}", limit.before, limit.now);
  if (limit.now < needed)
    log->warn("the limit of open files is {}, but this node may need {}. Near the limit, connections are rejected and "
              "writes are delayed. Raise the hard limit (ulimit -Hn, LimitNOFILE), or lower client_connections_max",
              limit.now, needed);
}

// -- members ------------------------------------------------------------------------------------------------------

/// Parses a member list setting: name@host:port,...
failure_or<std::vector<named_node>> parse_member_list(const std::string& setting, std::string_view text) {
  std::vector<named_node> members;
  while (!text.empty()) {
    auto end = std::min(text.find(','), text.size());
    auto member = parse_member(text.substr(0, end));
    if (!member)
      return invalid_argument(setting + ": " + member.error().message);
    members.push_back(*member);
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  return members;
}

std::string listed_name(raft_id id, const node_names& names) {
  auto named = names.find(id);
  return named != names.end() ? named->second : "node " + to_string(id);
}

/// Two initial members at one address would wait for each other forever. Port 0 is not an address.
failure_or<done> check_addresses(const std::vector<node_info>& nodes, const std::map<raft_id, std::string>& names) {
  std::map<endpoint, raft_id> seen;
  for (const auto& node : nodes)
    if (auto [at, is_new] = seen.emplace(node.address, node.id); !is_new && node.address.port != 0)
      return invalid_argument("the list of members has " + listed_name(at->second, names) + " and "
                              + listed_name(node.id, names) + " at the same address, " + to_string(node.address)
                              + ": use one address per node");
  return done{};
}

/// Returns the members in `bootstrap` plus this node, sorted and without disk numbers.
failure_or<std::vector<node_info>> nodes_of(const node_info& self, const static_discovery& bootstrap) {
  auto nodes = bootstrap.members;
  for (auto& node : nodes)
    node.id = without_disk(node.id);
  if (!std::ranges::contains(nodes, self.id, &node_info::id))
    nodes.push_back(self);
  std::ranges::sort(nodes, {}, &node_info::id);
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    if (!nodes[i].id)
      return invalid_argument("the list of members has a member at " + to_string(nodes[i].address) + " without an id");
    if (i > 0 && nodes[i].id == nodes[i - 1].id)
      return invalid_argument("the list of members has " + listed_name(nodes[i].id, bootstrap.names) + " twice, at "
                              + to_string(nodes[i - 1].address) + " and at " + to_string(nodes[i].address));
  }
  // A joining node may reuse the address of a lost member that is still listed.
  if (auto checked = check_addresses(bootstrap.join ? bootstrap.members : nodes, bootstrap.names); !checked)
    return checked.error();
  return nodes;
}

/// Returns the host at which other nodes reach this one. `named`: the node's own host in `bootstrap`; may be empty.
std::string reachable_host(const raft_config& config, const static_discovery& bootstrap, const std::string& named) {
  if (!config.advertised_host.empty())
    return config.advertised_host;
  if (!is_wildcard_address(config.host))
    return config.host;
  if (!named.empty() && !is_wildcard_address(named))
    return named;
  for (const auto& member : bootstrap.members)
    if (auto found = source_address_for(member.address.host);
        !found.empty() && !is_wildcard_address(member.address.host))
      return found;
  constexpr const char* elsewhere = "192.0.2.1"; // reserved for documentation (RFC 5737): selects the default route
  auto found = source_address_for(elsewhere);
  return found.empty() ? "127.0.0.1" : found;
}

/// Returns the id and address of this node, from the settings and `bootstrap`.
failure_or<node_info> local_node_info(const raft_config& config, const static_discovery& bootstrap) {
  node_info self{config.effective_node_id(), {config.host, config.port}};
  auto named = std::ranges::find(bootstrap.members, self.id, &node_info::id);
  self.address.host =
    reachable_host(config, bootstrap, named != bootstrap.members.end() ? named->address.host : std::string{});
  if (named == bootstrap.members.end() || named->address.port == 0)
    return self;
  if (self.address.port == 0)
    self.address.port = named->address.port;
  if (named->address.port != self.address.port)
    return invalid_argument("port is " + std::to_string(config.port) + ", but the list of members has this node ("
                            + config.effective_node_name() + ") at " + to_string(named->address)
                            + ", where other nodes would not find it: use the same port");
  return self;
}

// -- the log ------------------------------------------------------------------------------------------------------

/// First use binds a log to its cluster name. Votes and entries from another group would break the node's promises.
failure_or<done> check_cluster_name(wal& log, const raft_config& config) {
  auto stored = log.get_metadata(cluster_name_key);
  if (!stored)
    return stored.error();
  if (stored->empty())
    return log.set_metadata(cluster_name_key, config.cluster_id);
  if (*stored != config.cluster_id)
    return invalid_argument("the log belongs to cluster_id " + *stored + ", but this node ("
                            + config.effective_node_name() + ") is configured with " + config.cluster_id
                            + ": give it a log of its own, or its former settings");
  return done{};
}

std::vector<raft_id> initial_member_ids(const node_parts& node) {
  std::vector<raft_id> ids;
  for (const auto& member : node.initial_members)
    ids.push_back(member.id);
  return ids;
}

/// The first start binds a log to `read_only`. A delayed target configuration could otherwise re-promote an ex-voter.
failure_or<done> check_read_only(wal& log, const raft_config& config, bool is_first_start) {
  auto stored = log.get_metadata(read_only_key);
  if (!stored)
    return stored.error();
  if (stored->empty() != config.read_only)
    return done{};
  if (is_first_start)
    return log.set_metadata(read_only_key, config.read_only ? "1" : "");
  return invalid_argument(
    std::string{config.read_only ? "read_only is set, but the log belongs to a node that votes: remove the setting"
                                 : "read_only is not set, but the log belongs to a read-only member: set it"}
    + ". To change the role, let the node leave its cluster, and join with empty directories");
}

/// Returns partition 0's last logged configuration, or else the initial members.
group_configuration stored_members(const node_parts& node) {
  auto first = group_configuration::of(initial_member_ids(node));
  return configuration_history{std::move(first), node.recovered.at(system_partition).configs}.current();
}

/// An initial member may share the settings of nodes that join its cluster. Settings that point elsewhere show a
/// mistake, typically an earlier start without any members, and the node would go on serving a cluster of its own.
bool joins_own_cluster(const node_parts& node) {
  auto members = stored_members(node).members();
  std::ranges::copy(initial_member_ids(node), std::back_inserter(members));
  auto is_contact = [&](raft_id id) {
    return node.contacts.empty() ? !is_same_node(id, node.self.id) // a discovery names nobody
                                 : std::ranges::contains(node.contacts, without_disk(id), &node_info::id);
  };
  auto names_self = [&](const std::string& text) {
    auto list = parse_member_list({}, text);
    return list && std::ranges::any_of(*list, [&](const auto& x) { return is_same_node(x.node.id, node.self.id); });
  };
  if (std::ranges::any_of(members, is_contact))
    return true;
  // A single member that is about to grow cannot be told from that mistake.
  auto is_listed = names_self(node.config.initial_members) && names_self(node.config.join);
  if (is_listed && !node.contacts.empty())
    component_logger("membership")
      ->warn("join names no other member of this node's cluster, which it continues to serve. If the node should join "
             "another cluster, start it with an empty log");
  return is_listed;
}

/// Begins the bootstrap of a new cluster. A single member completes it at once.
failure_or<done> bootstrap_cluster(node_parts& node, const std::vector<node_info>& nodes, bool polls_members) {
  if (polls_members) {
    node.bootstrap_members = nodes;
    node.identity->set_initial_members(nodes);
    node.identity->set_cluster(0); // a crash may have left a cluster id without its members
    return done{};
  }
  node.initial_members = nodes;
  if (nodes.size() == 1)
    node.initial_members.front().id = node.self.id;
  // The test kit's members agree without a poll. They need an id too, so that state machines meet the same rules there.
  auto cluster = nodes.size() == 1 ? random_nonzero() : hash64(node.config.cluster_id) | 1U;
  if (auto written = write_cluster(*node.log, cluster); !written)
    return written;
  node.identity->set_cluster(cluster);
  return node.log->set_metadata(initial_members_key, format_node_list(initial_member_ids(node)));
}

/// Chooses restart, join or bootstrap. Sets `initial_members`, or `bootstrap_members` if they must agree.
failure_or<done> choose_start_mode(node_parts& node, const static_discovery& bootstrap,
                                   const std::vector<node_info>& nodes) {
  auto& log = *node.log;
  auto left = log.get_metadata(left_cluster_key);
  if (!left)
    return left.error();
  if (!left->empty())
    return invalid_argument(
      "the log belongs to a node that has left its cluster: empty its data directory to join again. "
      "After a removal, an administrator must first admit the node");
  auto stored = log.get_metadata(initial_members_key);
  if (!stored)
    return stored.error();
  if (auto same = check_read_only(log, node.config, stored->empty()); !same)
    return same;
  if (node.restore && stored->empty()) {
    node.identity->set_restored();
    return bootstrap_cluster(node, nodes, nodes.size() > 1);
  }
  const auto& system = node.recovered.at(system_partition);
  auto has_joined = system.state.current_term || system.last;
  auto is_new = stored->empty() || (*stored == not_initial_member && node.identity->identity().cluster == 0);
  auto polls_members = nodes.size() > 1 && !node.config.disk_number;
  if (is_new && !has_joined && bootstrap.join) {
    if (nodes.size() == 1 && !node.discovery)
      return invalid_argument("join is set, but the list of members has no other member: name one, or set a discovery");
    component_logger("membership")
      ->info("this node is waiting for a running cluster to admit it. It will never start a new one, because {}",
             node.config.join.empty() ? "it is not among the initial members" : "join is set");
  } else if (is_new && !has_joined && !stored->empty() && polls_members && !node.config.read_only) {
    // The node has waited in vain, and is now an initial member. The others could never bootstrap without it.
    if (auto written = log.set_metadata(initial_members_key, {}); !written)
      return written;
    stored->clear();
  }
  if (!stored->empty()) {
    auto ids = parse_initial_members(*stored);
    if (!ids)
      return ids.error();
    node.initial_members = with_addresses(*ids, nodes);
    if (bootstrap.join && !ids->empty() && !joins_own_cluster(node))
      return invalid_argument("the log belongs to an initial member of cluster "
                              + format_cluster_id(node.identity->identity().cluster)
                              + ", but the settings make this node join nodes outside of it: start it with its former "
                                "settings, or with an empty log to join another cluster");
    return done{};
  }
  if (bootstrap.join || has_joined)
    return log.set_metadata(initial_members_key, std::string{not_initial_member});
  if (node.config.read_only)
    return invalid_argument("read_only is set, but this node is an initial member, and those vote. Start the cluster "
                            "without it, and then start it with join");
  return bootstrap_cluster(node, nodes, polls_members);
}

/// Before any entry is applied. The node's copy may be missing or outdated, so each map is checked too.
failure_or<done> check_field_orders(wal& log, const field_orders& own) {
  auto stored = log.get_metadata(field_orders::name);
  auto complete = stored ? own.add_to(bytes{*stored}) : stored.error();
  return complete ? failure_or<done>{done{}} : complete.error();
}

/// Finds out whether the log is restored and has never started, and checks the settings against it.
failure_or<done> find_pending_restore(node_parts& node, const std::vector<node_info>& nodes) {
  auto plan = load_restore_plan(*node.log);
  if (!plan)
    return plan.error();
  if (!*plan)
    return done{};
  auto system = node.log->recover(system_partition);
  if (!system)
    return system.error();
  if (system->last > (*plan)->last || system->state.current_term > raft_term{1})
    return done{};
  if (node.config.read_only)
    return invalid_argument("read_only is set, but the log was restored for an initial member, and those vote");
  node.restore = std::move(*plan);
  return check_restored_members(*node.restore, node.self.id, nodes);
}

/// Completes a restore whose bootstrap is over: that of a single member, or one that a crash has interrupted.
failure_or<done> complete_bootstrapped_restore(node_parts& node) {
  if (!node.restore || !node.bootstrap_members.empty())
    return done{};
  auto completed = complete_restore(*node.log, *std::exchange(node.restore, std::nullopt));
  if (!completed)
    return completed.error();
  node.hosted = std::move(completed->hosted);
  node.recovered.at(system_partition) = std::move(completed->system);
  return done{};
}

/// Reads partition 0 and all partitions that this node still hosts.
failure_or<done> recover_all(wal& log, node_parts& node) {
  auto hosted = load_hosted_record(log);
  if (!hosted)
    return hosted.error();
  node.hosted = std::move(*hosted);
  std::vector<partition_id> all{partition_id{}};
  for (const auto& [id, partition] : node.hosted.partitions)
    if (!partition.dropping && !partition.moved_away)
      all.push_back(id);
  for (auto id : all) {
    auto found = recover_partition(log, id, known_nodes(node));
    if (!found)
      return found.error();
    if (auto checked = check_vote(id, *found); !checked)
      return checked;
    node.recovered.emplace(id, std::move(*found));
  }
  log_guard_options start{node.self.id, to_string(node.self.address), node.config.trust_moved_log};
  return guard_replicas(log, start, node.hosted, node.recovered);
}

// -- all parts ----------------------------------------------------------------------------------------------------

/// Creates a partition's state machine. Partition 0's comes first and sets the name and version for the node.
failure_or<done> make_machine(node_parts& node, partition_id id) {
  if (!node.factory)
    return invalid_argument("the state machine factory is empty");
  machine_handle created;
  try {
    created = node.factory(id);
  } catch (const std::exception& e) {
    return invalid_argument(std::string{"the state machine factory failed: "} + e.what());
  }
  if (!created)
    return invalid_argument("there is no state machine for partition " + to_string(id));
  if (id == system_partition) {
    node.machine_name = created.name;
    node.machine_version = created.version;
  }
  if (node.machine_version == 0)
    return invalid_argument("the version of the state machine is 0, but must be at least 1");
  if (node.machine_name.size() > machine_name_bytes_max)
    return invalid_argument("the name of the state machine has " + std::to_string(node.machine_name.size())
                            + " bytes, but may have at most " + std::to_string(machine_name_bytes_max));
  if (auto reason = machine_mismatch_error(id, created, node); !reason.empty())
    return invalid_argument(std::move(reason));
  node.machines.emplace(id, std::move(created));
  return done{};
}

/// Creates the remaining state machines and checks their version against the log.
failure_or<done> make_machines(node_parts& node) {
  for (const auto& [id, found] : node.recovered)
    if (id != system_partition)
      if (auto created = make_machine(node, id); !created)
        return created;
  auto used = read_machine_version(*node.log);
  if (!used)
    return used.error();
  node.used_machine_version = *used;
  if (auto reason = outdated_machine_error(node.machine_version, *used); !reason.empty())
    return invalid_argument("this node " + reason);
  node.identity->set_machine(node.machine_name, node.machine_version);
  return done{};
}

failure_or<done> start_network(caf::actor_system& system, node_parts& node) {
  transport_context context;
  context.self = node.self;
  context.listen_host = node.config.host;
  context.node_name = node.config.effective_node_name();
  context.cluster_id = node.config.cluster_id;
  context.security = node.config.security;
  context.deliver = [&system, identity = node.identity, routes = node.routes,
                     links = node.links](raft_id from, std::vector<raft_message>&& messages) {
    if (messages.empty())
      return routes->report_disconnect(from);
    if (!identity->accepts_messages_from(from)) {
      // Raft retransmits its messages, but calls between nodes and their responses are sent only once.
      std::erase_if(
        messages, [is_replaced = identity->is_replaced() || identity->is_superseded(from)](const raft_message& x) {
          return is_replaced
                 || !(std::holds_alternative<node_call>(x.body) || std::holds_alternative<node_response>(x.body));
        });
      if (messages.empty())
        return;
    }
    if (!links->record_contact(from, local_time(system.clock().now())))
      links->introduce({from, {}});
    routes->deliver(std::move(messages));
  };
  context.introduced = [links = node.links](const node_info& peer) { links->introduce(peer); };
  context.identity = [identity = node.identity] { return identity->identity(); };
  context.check_peer = [identity = node.identity, links = node.links](const peer_identity& peer,
                                                                      const endpoint& address) {
    return identity->check_peer(peer, address, links->map().get());
  };
  context.is_member = [identity = node.identity, links = node.links](raft_id id) {
    return identity->is_member(id, links->map().get());
  };
  context.name_of = [links = node.links](raft_id id) { return links->short_name(id); };
  context.rejected = [identity = node.identity](const std::string& reason) { identity->on_rejected(reason); };
  context.is_superseded = [identity = node.identity](raft_id id) { return identity->is_superseded(id); };
  context.link_window_bytes = node.config.link_window_bytes;
  context.renewal_time_max = std::max(context.renewal_time_max, 5 * node.config.start_record_interval / 2);
  auto address = node.net->start(system, std::move(context));
  if (!address)
    return address.error();
  node.self.address = *address;
  node.self.name = node.config.effective_node_name();
  node.links->set_self(node.self);
  for (auto& member : node.initial_members)
    if (member.id == node.self.id)
      member.address = *address;
  return done{};
}

/// Opens and checks the log, and reads its partitions.
failure_or<done> prepare_log(node_parts& node, const raft_parts& parts, const std::vector<node_info>& nodes) {
  auto log = open_log(parts.wal);
  if (!log)
    return log.error();
  auto reopening = std::make_shared<reopening_wal>(std::move(*log), parts.wal, node.disk);
  node.log = reopening;
  node.disk->reserve_bytes = node.config.disk_reserve_bytes;
  node.gauge = std::make_shared<disk_gauge>(reopening, node.disk, node.config.disk_reserve_bytes);
  node.gauge->measure();
  if (auto created = make_machine(node, system_partition); !created)
    return created;
  if (auto same = check_machine_name(*node.log, node.machine_name); !same) // before the log is first modified
    return same;
  if (auto checked = find_pending_restore(node, nodes); !checked)
    return checked;
  if (auto forgotten = reset_unused_log(*node.log, node.self.id, node.config.cluster_id); !forgotten)
    return forgotten;
  if (auto owned = check_cluster_name(*node.log, node.config); !owned)
    return owned;
  auto self = bind_node(*node.log, node.self.id, node.config.disk_number, *node.links);
  if (!self)
    return self.error();
  node.self.id = *self;
  if (auto named = write_machine_name(*node.log, node.machine_name); !named)
    return named;
  if (auto fits = check_field_orders(*node.log, node.own_fields); !fits)
    return fits;
  auto cluster = read_cluster(*node.log);
  if (!cluster)
    return cluster.error();
  auto former = read_former_clusters(*node.log);
  if (!former)
    return former.error();
  node.former_clusters = std::move(*former);
  auto format = read_format(*node.log);
  if (!format)
    return format.error();
  node.format = *format;
  if (auto read = recover_all(*node.log, node); !read)
    return read;
  auto starts = record_start(*node.log);
  if (!starts)
    return starts.error();
  auto restart = node.log->get_metadata(restart_key);
  node.has_tried_restart = !restart || *restart == "1";
  auto broken = node.log->get_metadata(broken_imports::name);
  if (!broken)
    return broken.error();
  node.broken = broken_imports{*broken};
  auto stored = node.log->get_metadata(known_starts_key);
  if (!stored)
    return stored.error();
  auto known = parse_known_starts(*stored);
  if (!known)
    return known.error();
  node.identity =
    std::make_shared<node_identity>(peer_identity{*self, *cluster, starts->number, std::move(starts->values),
                                                  std::move(starts->renewals), format_max()},
                                    std::move(*known));
  if (auto chosen = choose_start_mode(node, parts.bootstrap, nodes); !chosen)
    return chosen;
  if (auto completed = complete_bootstrapped_restore(node); !completed)
    return completed;
  node.identity->set_stored_members(stored_members(node));
  node.links->set_stored_members(stored_members(node).members());
  return done{};
}

/// Prepares everything except the actors.
failure_or<node_parts> prepare(caf::actor_system& system, const raft_config& config, raft_parts parts,
                               const state_machine_factory& machines) {
  if (auto rejected = config_error(system.config()); !rejected.empty())
    return invalid_argument(std::move(rejected));
  if (auto runs = check_scheduler_settings(system.config()); !runs)
    return runs.error();
  if (auto valid = config.validate(); !valid)
    return valid.error();
  set_log_level(config.log_level);
  if (!parts.transport)
    return invalid_argument("raft_parts.transport is empty: give it a transport, for example middleman_transport()");
  if (auto valid = check_http_routes(config, parts.http_routes); !valid)
    return valid.error();
  ensure_descriptor_limit(config);
  node_parts node;
  node.config = config;
  node.http_encrypted = encrypts_http(node.config);
  node.factory = machines;
  node.net = std::move(parts.transport);
  for (const auto& member : parts.bootstrap.members)
    if (!member.name.empty())
      parts.bootstrap.names.emplace(without_disk(member.id), member.name);
  node.links->set_names(parts.bootstrap.names);
  node.seed = config.election_seed != 0 ? config.election_seed : random_nonzero();
  auto self = local_node_info(config, parts.bootstrap);
  if (!self)
    return self.error();
  node.self = *self;
  node.links->add_name(self->id, config.effective_node_name());
  node.discovery = std::move(parts.discovery);
  node.listeners = std::move(parts.listeners);
  node.reports = std::move(parts.component_reports);
  node.reports.push_back(std::move(parts.report));
  std::erase(node.reports, nullptr);
  node.drain = std::move(parts.drain);
  node.drain_timeout = parts.drain_timeout;
  if (parts.checks_field_orders)
    node.own_fields = field_orders::of_program(detail::encoded_struct::first());
  node.clocks = std::move(parts.clocks);
  if (!node.clocks && is_real_time(system.clock()))
    node.clocks = read_system_clocks;
  if (node.discovery && parts.bootstrap.members.empty())
    parts.bootstrap.join = true; // new nodes that only discover each other must not bootstrap a cluster
  auto nodes = nodes_of(node.self, parts.bootstrap);
  if (!nodes)
    return nodes.error();
  // The test kit numbers the disks, and lets each new one join.
  if (!parts.bootstrap.join && !parts.bootstrap.bootstraps_once && !config.disk_number)
    for (const auto& member : *nodes)
      node.bootstraps_with.push_back(member.id);
  node.contacts = *nodes;
  std::erase_if(node.contacts, [&](const node_info& peer) { return peer.id == node.self.id; });
  if (auto checked = prepare_log(node, parts, *nodes); !checked)
    return checked.error();
  if (auto created = make_machines(node); !created)
    return created.error();
  if (auto started = start_network(system, node); !started)
    return started.error();
  return node;
}

/// Starts the discovery, which sends its contacts to the node's actor.
failure_or<done> start_discovery(caf::actor_system& system, const discovery_ptr& finder, discovery_context context,
                                 const raft_actor& node) {
  if (!finder)
    return done{};
  context.found = [weak = caf::actor_cast<caf::weak_actor_ptr>(node)](std::vector<contact> all) {
    if (auto target = caf::actor_cast<caf::strong_actor_ptr>(weak))
      caf::anon_send(caf::actor_cast<contacts_receiver>(target), contacts_found{std::move(all)});
  };
  return finder->start(system, std::move(context));
}

} // namespace

failure_or<raft_actor> spawn_raft(caf::actor_system& system, const raft_config& config, raft_parts parts,
                                  state_machine_factory machines) {
  if (auto allowed = cafx::may_block("spawn_raft"); !allowed)
    return allowed.error();
  auto routes = parts.http_routes;
  auto confine = parts.confine;
  auto audit_worker = parts.audit_worker;
  auto listed = std::ranges::find(parts.bootstrap.members, config.effective_node_id(), &node_info::id);
  auto listed_host = listed != parts.bootstrap.members.end() ? listed->address.host : std::string{};
  auto prepared = prepare(system, config, std::move(parts), machines);
  if (!prepared && is_out_of_space(prepared.error()))
    return failure{status::disk_full, prepared.error().message + ". Free space on this disk, and start the node again"};
  if (!prepared)
    return prepared.error();
  auto log = component_logger("raft");
  log->info("node {} ({}) of cluster \"{}\" is listening at {}; {} nodes known, {} partitions in its log",
            config.effective_node_name(), without_disk(prepared->self.id).value(), prepared->config.cluster_id,
            to_string(prepared->self.address), prepared->contacts.size() + 1, prepared->recovered.size());
#ifndef __OPTIMIZE__
  log->warn("this build of Kommander is not optimized; use CMAKE_BUILD_TYPE=Release for production and benchmarks");
#endif
  auto finder = prepared->discovery;
  discovery_context context{prepared->config.cluster_id, {without_disk(prepared->self.id), prepared->self.address}, {}};
  raft_actor node = spawn_node(system, std::move(prepared).value());
  auto stop_after = [&](const failure& reason) {
    caf::scoped_actor self{system};
    self->request(node, caf::infinite, stop{}).receive([](const operation_result&) {}, [](const caf::error&) {});
    return reason;
  };
  if (auto started = start_discovery(system, finder, std::move(context), node); !started)
    return stop_after(started.error());
  // The node status includes the HTTP port, so open it before any client can connect.
  if (config.http_port != 0) {
    auto opened = open_http_port(system, node, config, std::move(routes), confine.is_exclusive, listed_host);
    if (!opened)
      return stop_after(opened.error());
    log->info("node {} serves its console, metrics and probes at port {}", config.effective_node_name(), opened->port);
  }
  if (config.client_port != 0) {
    auto published = publish_client_port(system, node, {config.host, config.client_port}, {},
                                         {config.security,
                                          config.cluster_id,
                                          config.effective_node_id(),
                                          {},
                                          std::move(confine),
                                          std::move(audit_worker)});
    if (!published)
      return stop_after(published.error());
    log->info("clients reach node {} at {}", config.effective_node_name(), to_string(*published));
  }
  return node;
}

failure_or<raft_actor> spawn_raft(caf::actor_system& system, const raft_config& config, raft_parts parts,
                                  machine_handle machine) {
  return spawn_raft(system, config, std::move(parts), [held = std::move(machine)](partition_id) { return held; });
}

failure_or<raft_parts> default_parts(raft_config& config) {
  raft_parts parts;
  auto directory = log_directory_of(config.data_dir);
  if (!directory)
    return directory.error();
  parts.wal = wal_by_name("auto", *directory);
  parts.transport = middleman_transport();
  auto initial = parse_member_list("initial_members", config.initial_members);
  auto join = parse_member_list("join", config.join);
  if (!initial || !join)
    return initial ? join.error() : initial.error();
  auto members = configured_members(config, *initial, *join);
  if (!members)
    return members.error();
  parts.bootstrap = *members;
  auto own = std::ranges::find(parts.bootstrap.members, config.effective_node_id(), &node_info::id);
  if (own != parts.bootstrap.members.end() && config.port == 0) {
    config.port = own->address.port;
    if (config.host == raft_config{}.host)
      config.host = own->address.host;
  }
  return parts;
}

failure_or<raft_actor> spawn_raft(caf::actor_system& system, raft_config config, machine_handle machine,
                                  std::vector<event_listener> listeners) {
  auto parts = default_parts(config);
  if (!parts)
    return parts.error();
  parts->listeners = std::move(listeners);
  return spawn_raft(system, config, std::move(parts).value(), std::move(machine));
}

} // namespace kommander
