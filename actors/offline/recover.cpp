// Recovery after the permanent loss of a majority of the voters: one survivor becomes the only voter of each group.
//
// The steps are ordered so that after a crash between any two, the node has either no quorum or a quorum only in the
// new cluster:
//  1. Store the old cluster id, which the state machines have stored with their data.
//  2. Store the new id. From then on, this node and all others reject each other.
//  3. Store a record of the intended changes.
//  4. Give each group its new configuration, in one write.
//  5. Mark the record as complete.
#include <algorithm>
#include <chrono>
#include <map>
#include <optional>
#include <set>

#include <spdlog/fmt/chrono.h>
#include <spdlog/fmt/fmt.h>

#include "actors/common/entropy.hpp"
#include "actors/common/log_metadata.hpp"
#include "actors/common/node_sets.hpp"
#include "actors/common/strings.hpp"
#include "actors/coordinator/bootstrap/bootstrap_actor.hpp"
#include "actors/node/node_log.hpp"
#include "actors/node/restore_plan.hpp"
#include "actors/offline/pause.hpp"
#include "actors/raft/configuration.hpp"
#include "actors/replicated/map_command.hpp"
#include "actors/replicated/map_state.hpp"
#include "actors/replicated/replicated_state.hpp"
#include "kommander/raft.hpp"

namespace kommander {

namespace {

constexpr std::size_t reason_bytes_max = 1000;

struct stored_group {
  partition_id partition;
  recovered_partition found;
  group_configuration configuration;

  [[nodiscard]] log_position last() const {
    return {found.last, found.terms.empty() ? found.boundary.term : found.terms.back().term};
  }

  /// Returns all voters, including the old ones of a joint configuration.
  [[nodiscard]] std::vector<raft_id> voters() const {
    return union_of(configuration.voters, configuration.old_voters);
  }

  /// True if `self` has a quorum alone and a complete log, so there is nothing to recover.
  [[nodiscard]] bool is_intact_sole_voter(raft_id self) const {
    return configuration.is_only_voter(self) && found.damage.empty() && !found.state.incomplete
           && check_vote(partition, found);
  }
};

/// Log of a stopped node.
struct stopped_node {
  std::unique_ptr<wal> log;
  std::string cluster_id;
  raft_id self;
  std::uint64_t cluster = 0;
  std::uint32_t recoveries = 0;     ///< Number of earlier recoveries of this log.
  std::vector<stored_group> groups; ///< The first one is partition 0.
  std::vector<node_info> members;   ///< Nodes with known names.
  map_state map;
  bool read_only = false;        ///< True if the node is a read-only member.
  bool awaits_bootstrap = false; ///< True if the log was restored, and its cluster has not begun.
};

/// Returns the name of a member, or `prefix` and its number.
std::string member_display_name(const stopped_node& node, raft_id id, const std::string& prefix = "node ") {
  auto is_named = [id](const node_info& member) { return is_same_node(member.id, id) && !member.name.empty(); };
  auto found = std::ranges::find_if(node.members, is_named);
  return found != node.members.end() ? found->name : prefix + to_string(without_disk(id));
}

std::string voters_text(const stopped_node& node, const std::vector<raft_id>& voters) {
  auto names = join_with(without_disks(voters), ",", [&](raft_id id) { return member_display_name(node, id, ""); });
  return names.empty() ? "none" : names;
}

// -- reading ------------------------------------------------------------------------------------------------------

failure_or<done> read_groups(stopped_node& node, const std::string& initial_members) {
  auto hosted = load_hosted_record(*node.log);
  if (!hosted)
    return hosted.error();
  auto first = parse_initial_members(initial_members);
  if (!first)
    return first.error();
  std::map<partition_id, std::vector<raft_id>> initial_voters{{partition_id{}, std::move(*first)}};
  for (const auto& [id, partition] : hosted->partitions)
    if (!partition.dropping && !partition.moved_away)
      initial_voters.emplace(id, partition.initial.initial_voters);
  for (const auto& [id, voters] : initial_voters) {
    auto found = recover_partition(*node.log, id, 2); // `recovery_blocker` reports damage
    if (!found)
      return found.error();
    if (found->damage.empty())
      found->damage = node.log->loss().evidence;
    configuration_history history{group_configuration::of(voters), found->configs};
    if (!history.ok())
      return unreadable_value("partition " + to_string(id) + ": a configuration in its log");
    node.groups.push_back({id, std::move(*found), history.current()});
  }
  return done{};
}

/// Returns the newest partition map in the log, up to known damage. Other read errors fail, to avoid a stale map.
failure_or<map_state> newest_map(const stopped_node& node) {
  constexpr std::size_t read_bytes_max = std::size_t{4} << 20;
  const auto& system = node.groups.front().found;
  map_state state;
  auto next = system.boundary.index + 1;
  if (system.kept)
    if (auto kept = replicated_state::decode(system.kept->data)) {
      state = kept->map();
      next = std::max(next, system.kept->index + 1);
    }
  while (next <= system.last) {
    auto entries = node.log->read(partition_id{}, next, system.last, read_bytes_max);
    if (!entries && system.damage.empty())
      return entries.error();
    if (!entries || entries->empty())
      break;
    for (const auto& entry : *entries)
      if (auto command = entry.kind == entry_kind::control ? decode_map_command(entry.payload) : std::nullopt)
        state.apply(entry.index, *command);
    next = entries->back().index + 1;
  }
  return state;
}

failure_or<stopped_node> read_node(const wal_factory& factory) {
  stopped_node node;
  auto log = open_log(factory);
  if (!log)
    return log.error();
  node.log = std::move(*log);
  std::string id;
  std::string initial_members;
  std::string recoveries;
  std::string read_only;
  for (auto [key, value] : {std::pair{cluster_name_key, &node.cluster_id}, std::pair{recoveries_key, &recoveries},
                            std::pair{node_id_key, &id}, std::pair{initial_members_key, &initial_members},
                            std::pair{read_only_key, &read_only}}) {
    auto stored = node.log->get_metadata(key);
    if (!stored)
      return stored.error();
    *value = *stored;
  }
  auto restore = load_restore_plan(*node.log);
  if (!restore)
    return restore.error();
  if (*restore && initial_members.empty() && id != incomplete_log_marker) {
    node.awaits_bootstrap = true;
    id = to_string((*restore)->self);
    std::vector<raft_id> voters;
    std::ranges::transform((*restore)->members, std::back_inserter(voters), &node_info::id);
    initial_members = format_node_list(voters);
    node.members = (*restore)->members;
  }
  auto ids = parse_node_list(id);
  if (!ids || ids->size() != 1)
    return invalid_argument("the log has never been used by a node, so there is nothing to recover");
  node.self = ids->front();
  node.read_only = !read_only.empty();
  std::from_chars(recoveries.data(), recoveries.data() + recoveries.size(), node.recoveries);
  auto cluster = read_cluster(*node.log);
  if (!cluster)
    return cluster.error();
  node.cluster = *cluster;
  if (auto read = read_groups(node, initial_members); !read)
    return read.error();
  auto map = newest_map(node);
  if (!map)
    return map.error();
  node.map = *std::move(map);
  if (node.awaits_bootstrap) // the map still has the old members
    return node;
  for (const auto& member : node.map.map().roster.members)
    node.members.push_back({without_disk(member.id), member.address, member.name});
  return node;
}

failure_or<recovery_report> describe(stopped_node& node) {
  recovery_report report;
  report.cluster_id = node.cluster_id;
  auto machine = read_machine_name(*node.log);
  if (!machine)
    return machine.error();
  report.machine_name = *machine;
  report.members = node.members;
  report.node = without_disk(node.self);
  report.cluster = node.cluster != 0 ? format_cluster_id(node.cluster) : std::string{};
  for (const auto& group : node.groups)
    report.groups.push_back({group.partition, group.found.state.current_term, group.last(), group.found.commit,
                             without_disks(group.voters()), group.found.state.incomplete || group.found.vote_lost,
                             group.found.damage});
  for (std::uint32_t i = 1; i <= node.recoveries; ++i) {
    auto audit = node.log->get_metadata(recovery_report_key(i));
    if (!audit)
      return audit.error();
    if (!audit->empty()) // empty if this node joined after that recovery
      report.audit.push_back(std::move(*audit));
  }
  return report;
}

// -- checks -------------------------------------------------------------------------------------------------------

failure_or<done> check_request(const stopped_node& node, const recovery_request& request) {
  if (node.awaits_bootstrap)
    return invalid_argument("the log was restored, and its cluster has not begun: restore the backup again, with a "
                            "list of the nodes that you still have");
  if (!is_same_node(request.survivor, node.self))
    return invalid_argument("the log belongs to " + member_display_name(node, node.self) + ", but the request names "
                            + member_display_name(node, request.survivor)
                            + " as the survivor: use the survivor's own log");
  if (request.reason.empty() || request.reason.size() > reason_bytes_max)
    return invalid_argument("the reason has " + std::to_string(request.reason.size())
                            + " bytes, but must have 1 to 1000: the log records it");
  // The loss may be known only to the state machine, so a forced recovery needs no evidence in the log.
  auto is_complete = [&](const stored_group& group) { return group.is_intact_sole_voter(node.self); };
  if (!request.force && std::ranges::all_of(node.groups, is_complete))
    return invalid_argument(member_display_name(node, node.self)
                            + " is already the only voter of all its partitions: start it without a recovery");
  return done{};
}

/// Returns why a group should not be recovered, or an empty string. `maybe_alive` includes this node.
std::string recovery_blocker(const stored_group& group, const stopped_node& node,
                             const std::vector<raft_id>& maybe_alive) {
  auto prefix = "partition " + to_string(group.partition) + ": ";
  if (!group.found.damage.empty())
    return prefix + "the log is damaged (" + group.found.damage + "); another survivor may have a more complete log";
  if (group.found.state.incomplete)
    return prefix + "this node has lost entries before, and has not received them again";
  if (group.found.state == hard_state{} && !group.found.last)
    return prefix + "the log is empty";
  if (group.configuration.is_only_voter(node.self))
    return {};
  if (!group.configuration.is_voter(node.self) && !node.read_only)
    return prefix + "this node is not one of its voters (" + voters_text(node, group.voters()) + ")";
  if (tally(group.configuration, maybe_alive, {}) == vote_result::won)
    return prefix + "a majority of its voters (" + voters_text(node, group.voters())
           + ") may be alive: this node, voters that accept connections, and voters without an address in the request "
             "(--members)";
  return {};
}

/// Checks whether the other voters are down and adds the results to the report. Returns what blocks recovery.
std::vector<std::string> find_recovery_blockers(const stopped_node& node, const recovery_request& request,
                                                recovery_report& report) {
  std::set<raft_id> others;
  for (const auto& group : node.groups)
    for (auto id : group.voters())
      others.insert(id);
  others.erase(node.self);
  std::vector<node_info> probed;
  for (const auto& member : request.members)
    if (std::ranges::any_of(others, [&](raft_id id) { return is_same_node(id, member.id); }))
      probed.push_back(member);
  report.reachable = find_listening(probed, request.timeout);
  std::vector<raft_id> maybe_alive{node.self};
  for (auto id : others) {
    auto matches = [id](const node_info& member) { return is_same_node(member.id, id); };
    auto reached = std::ranges::find_if(report.reachable, matches);
    if (reached == report.reachable.end() && std::ranges::any_of(probed, matches))
      continue;
    maybe_alive.push_back(id);
    auto name = member_display_name(node, id);
    report.warnings.push_back(reached != report.reachable.end()
                                ? name + " accepts connections at " + to_string(reached->address)
                                    + ": stop it, and delete its log"
                                : name + " is a voter, but the request has no address for it, so it was not checked");
  }
  std::vector<std::string> blockers;
  if (node.read_only)
    blockers.push_back("this node is read-only, so it may lack any number of acknowledged entries: prefer the log of "
                       "a voter. After a recovery it votes, and starts only without read_only");
  for (const auto& partition : node.map.map().partitions)
    if (partition.state != partition_state::removed && partition.placement.is_placed()
        && !partition.placement.hosts(node.self))
      blockers.push_back("partition " + to_string(partition.id) + ": it was on nodes "
                         + voters_text(node, partition.placement.replicas)
                         + ", and this log has none of its entries; its data would be lost");
  for (const auto& group : node.groups)
    if (auto text = recovery_blocker(group, node, maybe_alive); !text.empty())
      blockers.push_back(std::move(text));
  report.warnings.insert(report.warnings.end(), blockers.begin(), blockers.end());
  return blockers;
}

failure blocked_recovery_error(const std::vector<std::string>& blockers, const stopped_node& node,
                               const recovery_report& report) {
  std::string text = "the cluster was not recovered, and nothing was changed";
  for (const auto& blocker : blockers)
    text += "; " + blocker;
  for (const auto& peer : report.reachable)
    text += "; " + member_display_name(node, peer.id) + " accepts connections at " + to_string(peer.address);
  return {status::insufficient_voters, text + ". To recover anyway, force it (--force)"};
}

// -- changes ------------------------------------------------------------------------------------------------------

/// Makes this node the only voter, in a new term above all terms in the log. Removes damaged entries.
partition_write rewrite(const stored_group& group, raft_id self) {
  auto last = group.last();
  auto term = std::max(group.found.state.current_term, last.term) + 1;
  partition_write write;
  write.partition = group.partition;
  write.state = hard_state{term, self};
  write.truncate_from = group.found.damaged_at ? group.found.last + 1 : log_index{};
  write.commit = group.found.commit;
  write.entries.push_back(
    {last.index + 1, term, {}, entry_kind::config, recovery_entry_type, encode(group_configuration::of({self}))});
  return write;
}

/// Returns all members in the log, without this node.
std::set<raft_id> lost_members(const stopped_node& node) {
  std::set<raft_id> all;
  for (const auto& group : node.groups) {
    auto members = configuration_history{group.configuration, group.found.configs}.members_from(log_index{});
    all.insert(members.begin(), members.end());
  }
  if (const auto& kept = node.groups.front().found.kept)
    if (auto state = replicated_state::decode(kept->data))
      for (const auto& member : state->map().map().roster.members)
        all.insert(member.id);
  all.erase(node.self);
  return all;
}

/// Returns the next step of a placement towards `self` alone. The node hosts the partition after each step.
std::optional<map_place_replicas> next_placement_step(const partition_info& partition, raft_id self) {
  const auto& now = partition.placement;
  auto is_at_target = now.replicas == std::vector{self};
  auto step = [&](placement_phase to, std::vector<raft_id> replicas = {}) {
    return map_place_replicas{partition.id, now.version, to, std::move(replicas)};
  };
  if (partition.state == partition_state::removed || !now.is_placed() || !now.hosts(self)
      || (is_at_target && now.phase == placement_phase::settled))
    return std::nullopt;
  if (now.phase != placement_phase::switching)
    return is_at_target ? step(placement_phase::switching) : step(placement_phase::adding, {self});
  return std::ranges::binary_search(now.replicas, self) ? step(placement_phase::settled)
                                                        : step(placement_phase::adding, now.former);
}

/// Returns the change with which a member reports a newer format, and nothing else.
member_change report_format(const member_info& member, std::uint8_t format) {
  return {.node = member.id,
          .address = member.address,
          .zone = member.zone,
          .expected = {},
          .name = member.name,
          .client = member.client,
          .format = format,
          .machine_version = member.machine_version};
}

/// In milliseconds since 1970. It must follow all stored work, and the log clock may be ahead of this machine's.
std::uint64_t recovery_time(const stopped_node& node) {
  auto now = std::chrono::floor<std::chrono::milliseconds>(std::chrono::system_clock::now().time_since_epoch());
  auto latest = static_cast<std::uint64_t>(now.count());
  for (const auto& group : node.groups) {
    auto last = group.found.last;
    if (last == group.found.boundary.index)
      continue;
    if (auto entries = node.log->read(group.partition, last, last, /*bytes_max=*/1); entries && !entries->empty())
      latest = std::max<std::uint64_t>(latest, entries->back().time.milliseconds());
  }
  return latest;
}

/// Removes the lost members from the roster. Otherwise, the leader of partition 0 would place replicas on them again. A
/// change that does not apply to a member has no effect. Also pauses durable actors, whose work may have ended on the lost disks.
void rewrite_map(const stopped_node& node, std::uint64_t cluster, partition_write& system, recovery_report& report) {
  auto state = node.map;
  auto last = system.entries.back();
  auto append = [&](const map_command& command) {
    system.entries.push_back({++last.index, last.term, {}, entry_kind::control, {}, encode(command), {}});
    return state.apply(last.index, command).changed;
  };
  append(member_change{member_step::stay, node.self, {}, {}, false, {}});
  append(member_change{node.read_only ? member_step::take_over : member_step::promote, node.self, {}, {}, false, {}});
  for (const auto& partition : node.map.map().partitions) // a member with replicas cannot leave
    for (auto step = next_placement_step(*state.map().find(partition.id), node.self); step && append(*step);)
      step = next_placement_step(*state.map().find(partition.id), node.self);
  for (auto id : lost_members(node)) {
    append(member_change{member_step::leave, id, {}, {}, true, {}});
    append(member_change{member_step::remove, id, {}, {}, false, {}});
  }
  append(map_set_cluster_id{cluster});
  if (!has_durable_actors(state.map(), report.machine_name.value_or("")))
    return;
  if (const auto* self = state.map().roster.find(node.self); self != nullptr && state.map().format < pausable_format)
    append(report_format(*self, pausable_format));
  // Each partition may lag by another amount, so asks and claims need the same repairs as after an inconsistent salvage.
  auto is_paused = append(pause_command(state.map(), recovery_time(node), /*is_inconsistent=*/true));
  report.warnings.emplace_back(is_paused ? paused_actors_warning
                                         : "this log has lost the partition map, so the durable actors are not paused");
}

failure_or<done> perform_recovery(stopped_node& node, const recovery_request& request, recovery_report& report) {
  auto cluster = random_nonzero();
  report.cluster = format_cluster_id(cluster);
  auto now = std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now());
  auto audit = fmt::format("cluster {} ({}), recovered from {} alone on {:%Y-%m-%d %H:%M:%S} UTC{}\nreason: {}\n",
                           report.cluster, node.cluster_id, member_display_name(node, node.self),
                           fmt::gmtime(std::chrono::system_clock::to_time_t(now)), request.force ? ", forced" : "",
                           request.reason);
  for (const auto& warning : report.warnings)
    audit += "warning: " + warning + "\n";
  std::vector<partition_write> writes;
  for (const auto& group : node.groups) {
    // Partition 0 must record the new cluster id. A placement may be newer than the map in this log.
    if (group.partition && group.is_intact_sole_voter(node.self) && !group.configuration.placed && !request.force)
      continue;
    auto& write = writes.emplace_back(rewrite(group, node.self));
    const auto& entry = write.entries.front();
    audit +=
      fmt::format("partition {}: voters {} became {}, with entry {} of term {} after entry {} of term {}\n",
                  group.partition.value(), voters_text(node, group.voters()), member_display_name(node, node.self, ""),
                  entry.index.value(), entry.term.value(), group.last().index.value(), group.last().term.value());
    if (!group.partition)
      rewrite_map(node, cluster, write, report);
  }
  auto key = recovery_report_key(node.recoveries + 1);
  if (auto written = add_former_cluster(*node.log, node.cluster); !written)
    return written;
  auto begun = write_metadata(*node.log, {{cluster_key, report.cluster},
                                          {recoveries_key, std::to_string(node.recoveries + 1)},
                                          {key, audit + "not complete\n"}});
  if (!begun)
    return begun;
  if (auto written = node.log->write(writes); !written)
    return written;
  if (auto forgotten = node.log->clear_loss(); !forgotten)
    return forgotten;
  if (auto written = node.log->set_metadata(superseded_key, {}); !written)
    return written;
  if (auto written = node.read_only ? node.log->set_metadata(read_only_key, {}) : done{}; !written)
    return written;
  audit += "complete\n";
  if (auto written = node.log->set_metadata(key, audit); !written)
    return written;
  report.audit.push_back(std::move(audit));
  return done{};
}

} // namespace

failure_or<recovery_report> inspect_offline(const wal_factory& log) {
  auto node = read_node(log);
  if (!node)
    return node.error();
  return describe(*node);
}

failure_or<recovery_report> recover_offline(const wal_factory& log, const recovery_request& request) {
  auto node = read_node(log);
  if (!node)
    return node.error();
  node->members.insert(node->members.end(), request.members.begin(), request.members.end());
  if (auto checked = check_request(*node, request); !checked)
    return checked.error();
  auto report = describe(*node);
  if (!report)
    return report.error();
  auto blockers = find_recovery_blockers(*node, request, *report);
  if (!blockers.empty() && !request.force)
    return blocked_recovery_error(blockers, *node, *report);
  if (auto written = perform_recovery(*node, request, *report); !written)
    return written.error();
  return report;
}

} // namespace kommander
