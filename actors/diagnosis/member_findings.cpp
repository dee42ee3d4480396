// Findings about members, their hosts and the links between them.
#include <set>

#include <spdlog/fmt/fmt.h>

#include "actors/common/member_list.hpp"
#include "actors/common/strings.hpp"
#include "actors/diagnosis/finding_list.hpp"
#include "actors/replicated/map_state.hpp"

namespace kommander {

namespace {

using enum finding_code;

std::string mebibytes(std::uint64_t size) {
  return std::to_string(size >> 20) + " MiB";
}

/// Ensures that a member's message ends with a full stop.
std::string sentence(std::string text) {
  return text.ends_with('.') ? text : text + ".";
}

void check_liveness(const cluster_view& view, const member_info& member, finding_list& out) {
  auto name = view.name_of(member.id);
  auto health = view.health_of(member.id);
  if (member.maintenance)
    out.add(member_in_maintenance, member.id,
            name + " is in maintenance, so it does not take on leadership. It "
              + (view.is_alive(member.id) ? "runs." : "is down."),
            "When the work is done: kommanderctl member maintenance off " + name);
  if (member.read_only
      && (health == member_health::empty || (health == member_health::up && member.role == member_role::learner)))
    return out.add(member_joining, member.id, name + " is catching up as a read-only member.",
                   "Wait. No other node depends on it.");
  if (health == member_health::empty)
    return out.add(member_empty, member.id, name + " is running with an empty disk, and does not vote yet.",
                   "Keep it running. It rejoins automatically once a majority of the voters is running with intact "
                   "disks. If most disks are lost, stop it, and see: kommanderctl backup salvage --help. If you have "
                   "restored a backup there, stop the nodes of this old cluster");
  if (health == member_health::up && member.role == member_role::learner)
    return out.add(member_joining, member.id, name + " is catching up, and does not vote yet.",
                   "Wait. Before you stop another node: kommanderctl member can-stop NODE");
  if (health == member_health::up || member.maintenance)
    return;
  if (health == member_health::silent)
    return out.add(member_silent, member.id, name + " does not respond to " + view.name_of(view.self()) + " in time.",
                   "Check its load and the network. It counts as down once no member gets a response from it.");
  if (!view.are_disconnected(view.self(), member.id))
    return out.add(member_down, member.id, name + " is down or hung: its connection is open, but it does not respond.",
                   "Check its process, its load and the network to " + to_string(member.address) + ".");
  // Do not suggest wiping the node while a partition without a majority may need its data.
  auto may_replace = std::ranges::all_of(view.partitions, &partition_view::has_majority);
  out.add(member_down, member.id, name + " is down or unreachable.",
          "If it is running, read its log, and check the network and the firewalls to " + to_string(member.address)
            + ". Otherwise start it again."
            + (may_replace ? " If its disk is lost, start it with empty directories." : ""));
}

/// Two nodes can be disconnected from each other although both are up.
void check_links(const cluster_view& view, raft_id node, const node_status& status, finding_list& out) {
  for (const auto& rejection : status.rejections)
    out.add(connection_refused, node, sentence(rejection),
            "Fix this cause first. For TLS, check the certificates of both nodes, their dates and their CAs.");
  for (auto peer : status.disconnected) {
    const auto* other = view.status_of(peer);
    if (!view.is_alive(peer) || view.facts.map.roster.find(node) == nullptr)
      continue;
    if (other != nullptr && !other->members.empty() && !std::ranges::contains(other->members, node, &node_info::id)) {
      out.add(member_unknown, node, view.name_of(node) + " is not a member for " + view.name_of(peer) + ".",
              "If the cluster was recovered without it, start it with an empty directory. Otherwise check the network "
              "between them.");
      continue;
    }
    auto address = [&](raft_id x) { return to_string(view.facts.map.roster.find(x)->address); };
    auto one = std::min(node, peer), second = std::max(node, peer);
    out.add(link_down, {}, "There is no connection between " + view.names_of({one, second}) + ", although both run.",
            "Check the network and the firewalls between " + address(one) + " and " + address(second)
              + ". The logs of both nodes may name the cause.");
  }
}

std::string store_remedy(const cluster_view& view, raft_id node) {
  auto has_failed = [&](raft_id voter) {
    const auto* status = view.status_of(voter);
    return status != nullptr && (!status->store_failure.empty() || status->store_rebuilding);
  };
  auto stranded = std::ranges::find_if(view.partitions, [&](const partition_view& partition) {
    return partition.votes(node) && std::ranges::all_of(partition.voters, has_failed);
  });
  if (stranded == view.partitions.end())
    return "Check its disk, and keep the other nodes running. The node rebuilds the store automatically as soon as it "
           "can";
  if (stranded->voters.size() == 1)
    return "It has the only copy of a partition. Copy its data directory, and restart it. If the error returns, "
           "restore a backup";
  return "No node has an intact store to rebuild it from. Delete nothing, stop the clients, and copy all data "
         "directories. If no store is incomplete yet, restart one node. Otherwise stop all nodes, start the failed "
         "ones, transfer each damaged partition to a node that has not named it, and start the incomplete one. If all "
         "copies of a partition are damaged, restore a backup";
}

void check_store(const cluster_view& view, raft_id node, const node_status& status, finding_list& out) {
  if (status.store_failure.empty() && !status.store_rebuilding)
    return;
  auto name = view.name_of(node);
  auto text = status.store_failure.empty()
                ? fmt::format("The store of {} is incomplete, and needs the other replicas for its rebuild.", name)
                : sentence(fmt::format("The store of {} has failed: {}", name, status.store_failure));
  out.add(store_failed, node, text, store_remedy(view, node) + "; see docs/operations/failed-store.md.");
}

void check_disk_health(const std::string& name, raft_id node, const node_status& status, finding_list& out) {
  if (!status.log_failure.empty())
    out.add(log_failed, node, sentence("The log of " + name + " rejects all writes: " + status.log_failure),
            "Repair or replace the disk, and start " + name + " again.");
  auto used = status.disk_bytes - std::min(status.disk_bytes, status.disk_free_bytes);
  if (status.disk_full)
    out.add(disk_full, node,
            sentence("The disk of " + name
                     + " is full, so partitions that need it reject proposals: " + status.disk_shortage),
            "Delete keys, actors or other files there, or enlarge the disk. Never delete the node's own files. It "
            "recovers automatically.");
  else if (is_near_limit(used, status.disk_bytes))
    out.add(disk_near_limit, node,
            fmt::format("The disk of {} has only {} of {} left.", name, mebibytes(status.disk_free_bytes),
                        mebibytes(status.disk_bytes)),
            "Delete other files there, or enlarge the disk. The metrics show the size of each log and state.");
}

void check_process(const std::string& name, raft_id node, const node_status& status, finding_list& out) {
  if (status.superseded)
    out.add(member_superseded, node,
            "This process of " + name + " is running on an old copy of its disk, and does not participate.",
            "Stop it. If it is the only process of " + name + ", delete its log and its state, and start it again.");
  if (is_near_limit(status.descriptors, status.descriptors_max))
    out.add(descriptors_near_limit, node,
            fmt::format("{} uses {} of {} file descriptors.", name, status.descriptors, status.descriptors_max),
            "Raise the limit (ulimit -n, LimitNOFILE), or close connections. At the limit, the node rejects them.");
  for (const auto& each : status.client_limits)
    out.add(client_limit, node, name + " is short of " + each.subject + ": " + each.text + ".", each.remedy);
  if (status.overloaded_for >= std::chrono::seconds{10})
    out.add(overloaded, node,
            fmt::format("{} gets more requests than it can serve, and has been rejecting the rest for {} s.", name,
                        status.overloaded_for / std::chrono::seconds{1}),
            "Send fewer requests at a time, or add nodes. The metrics show whether the disk or the "
            "state machine is slow.");
  auto left = status.certificate_seconds_left;
  if (status.certificate_seconds > 0 && left <= status.certificate_seconds / 5) {
    constexpr std::int64_t hour = 3600, day = 24 * hour;
    auto rest = left >= 2 * day ? fmt::format("{} days", left / day) : fmt::format("less than {} h", left / hour + 1);
    out.add(certificate_expiring, node,
            "The certificate of " + name + (left < 0 ? " has expired." : " expires in " + rest + "."),
            "Replace its files, and send SIGHUP to the server. Once it expires, new connections fail.");
  }
  if (!status.certificate_problem.empty())
    out.add(certificate_not_loaded, node,
            name + " still uses its previous certificate: " + sentence(status.certificate_problem),
            "Correct the files, and send SIGHUP to the server. Do this before a restart, which would use these files.");
  for (const auto& problem : status.worker_problems)
    out.add(worker_failing, node, problem.partition, "{has|have} a problem on " + name + ": " + sentence(problem.text),
            "Fix the cause in the application. The node restarts a crashed worker with exponential backoff.");
  for (const auto& resize : status.blocked_resizes)
    out.add(resize_blocked, {}, resize.partition, sentence(resize.text), resize.remedy);
  for (const auto& work : status.stalled)
    if (work.stalled_for >= stall_threshold)
      out.add(operation_stalled, work.node,
              fmt::format("No progress for {} s: {}", work.stalled_for / std::chrono::seconds{1}, sentence(work.cause)),
              work.operation
                ? "Fix the cause, or cancel the operation: kommanderctl partition cancel " + to_string(work.operation)
                : "Fix the cause. The work then resumes automatically.");
}

/// Each node reads its own file, so a revocation that misses a node would otherwise go unnoticed.
void check_credential_files(const cluster_view& view, finding_list& out) {
  std::map<std::string_view, std::vector<raft_id>> groups;
  for (const auto& [node, status] : view.facts.statuses) {
    if (!status.credentials_problem.empty())
      out.add(credentials_rejected, node,
              sentence(view.name_of(node) + " still uses its previous credentials: " + status.credentials_problem),
              "Correct the credentials file there. Until then, a revoked credential still works at this node.");
    if (!status.credentials_digest.empty())
      groups[status.credentials_digest].push_back(node);
  }
  if (groups.size() < 2)
    return;
  std::set<std::string> names;
  for (const auto& [digest, nodes] : groups)
    names.insert(view.names_of(nodes));
  out.add(
    credentials_differ, {},
    fmt::format("The members have {} different lists of credentials: on {}.", groups.size(), join_with(names, "; on ")),
    "Copy the right credentials file to all nodes. Until then, a revoked credential may still work.");
}

/// Reports the members whose version field is below the newest one. `describe_outdated` is called with that version.
template <class Number>
void check_upgrade(const cluster_view& view, Number member_info::*version_field, finding_list& out,
                   auto describe_outdated, const char* remedy) {
  const auto& members = view.facts.map.roster.members;
  Number newest = 0;
  for (const auto& member : members)
    newest = std::max(newest, member.*version_field);
  std::vector<raft_id> outdated;
  for (const auto& member : members)
    if (member.*version_field < newest)
      outdated.push_back(member.id);
  if (!outdated.empty())
    out.add(upgrade_in_progress, {},
            "An upgrade is in progress: " + view.names_of(outdated)
              + (outdated.size() == 1 ? " still has " : " still have ") + describe_outdated(newest) + ".",
            remedy);
}

void check_finalized(const partition_map& map, finding_list& out) {
  const auto& first = map.roster.members.front();
  auto has_same_release = [&](const member_info& member) {
    return member.format == first.format && member.machine_version == first.machine_version;
  };
  if (std::ranges::all_of(map.roster.members, has_same_release)
      && (first.format > map.format || first.machine_version > map.machine_version))
    out.add(upgrade_not_finalized, {},
            "All members run the new release, but its new features stay disabled, so that you can still roll back.",
            "When you want to keep this release: kommanderctl upgrade finalize");
}

/// One lost disk is enough for a node that lists only itself.
void report_lone_initial_member(const cluster_view& view, raft_id node, finding_list& out) {
  std::vector<node_info> members;
  for (const auto& member : view.facts.map.roster.members)
    if (member.role != member_role::leaving)
      members.push_back({member.id, member.address, member.name});
  if (std::ranges::all_of(members, [node](const node_info& x) { return is_same_node(x.id, node); }))
    return;
  out.add_critical(unsafe_member_list, node,
                   fmt::format("With an empty disk, {} would start a second cluster at once, and serve clients without "
                               "their data, because its settings name no other node.",
                               view.name_of(node)),
                   fmt::format("Restart {} with this setting: {}", view.name_of(node), initial_members_line(members)));
}

/// A bootstrap needs every listed member, so a list is safe if it names all voters, or a node that is gone.
void check_member_lists(const cluster_view& view, finding_list& out) {
  const auto& roster = view.facts.map.roster;
  auto voters = without_disks(roster.in_role(member_role::voter));
  auto is_member = [&](raft_id id) {
    return std::ranges::any_of(roster.members, [id](const member_info& x) { return is_same_node(x.id, id); });
  };
  std::vector<raft_id> unsafe;
  std::set<raft_id> unlisted;
  for (const auto& [node, status] : view.facts.statuses) {
    const auto& listed = status.bootstraps_with;
    auto is_unlisted = [&](raft_id voter) { return !std::ranges::contains(listed, voter); };
    if (listed.size() == 1)
      report_lone_initial_member(view, node, out);
    if (listed.size() <= 1 || !std::ranges::all_of(listed, is_member) || std::ranges::none_of(voters, is_unlisted))
      continue;
    unsafe.push_back(node);
    std::ranges::copy_if(voters, std::inserter(unlisted, unlisted.end()), is_unlisted);
  }
  if (!unsafe.empty())
    out.add(unsafe_member_list, unsafe.size() == 1 ? unsafe.front() : raft_id{},
            fmt::format("With {}, {} could start a second cluster, because initial-members lacks {}.",
                        unsafe.size() == 1 ? "an empty disk" : "empty disks", view.names_of(unsafe),
                        view.names_of({unlisted.begin(), unlisted.end()})),
            "List all voters in the setting initial-members there, and restart those nodes one at a time.");
}

/// Returns for example "3 hours ahead of".
std::string skew_text(std::int64_t skew_ms) {
  auto seconds = (std::abs(skew_ms) + 500) / 1000;
  auto [size, unit] = seconds >= 72 * 3600 ? std::pair{86'400, "days"}
                      : seconds >= 7200    ? std::pair{3600, "hours"}
                      : seconds >= 120     ? std::pair{60, "minutes"}
                                           : std::pair{1, "seconds"};
  return fmt::format("{} {} {}", (seconds + size / 2) / size, unit, skew_ms > 0 ? "ahead of" : "behind");
}

/// Takes the maximum log clock over all members: a member's clock omits its downtime until the next election.
void check_clock_skew(const cluster_view& view, finding_list& out) {
  constexpr std::int64_t skew_max = 60'000; // far longer than a status round takes
  std::uint64_t log_clock = 0;
  std::vector<std::pair<std::int64_t, raft_id>> wall_clocks;
  for (const auto& [node, status] : view.facts.statuses) {
    log_clock = std::max(log_clock, status.clock.milliseconds());
    if (status.wall_clock != 0)
      wall_clocks.emplace_back(static_cast<std::int64_t>(std::min(status.wall_clock, hlc_timestamp::milliseconds_max)),
                               node);
  }
  if (wall_clocks.empty()
      || std::ranges::none_of(view.partitions, [](const auto& x) { return static_cast<bool>(x.leader); }))
    return;
  std::ranges::sort(wall_clocks);
  auto logged = static_cast<std::int64_t>(log_clock);
  auto median =
    std::clamp(logged, wall_clocks[(wall_clocks.size() - 1) / 2].first, wall_clocks[wall_clocks.size() / 2].first);
  if (std::abs(logged - median) > skew_max)
    out.add(clock_skew, {}, "The log clock is " + skew_text(logged - median) + " the wall clocks of most members.",
            logged > median ? "Check the wall clocks. If they are right, read \"Wrong clocks\" in the handbook: the "
                              "log clock never goes back, but runs 5 % slower until they catch up."
                            : "If the wall clocks are wrong, correct them before the next election: it moves the log "
                              "clock to their time for good. If they are right, transfer a leadership.");
  for (auto [wall, node] : wall_clocks)
    if (std::abs(wall - median) > skew_max)
      out.add(clock_skew, node,
              "The wall clock of " + view.name_of(node) + " is " + skew_text(wall - median)
                + " those of the other members.",
              "Check the time service on all nodes. A majority of wrong wall clocks would move the log clock.");
}

void check_roster_limits(const cluster_view& view, finding_list& out) {
  const auto& map = view.facts.map;
  auto voters = map.roster.in_role(member_role::voter).size();
  // A single node is deliberate, and has a replication factor only for when it grows.
  if (voters == 2 || (voters > 2 && voters < map.replication_factor))
    out.add(
      few_voters, {},
      fmt::format("The cluster has only {} voters{}", voters,
                  voters == 2 ? ", so the next failure stops all writes." : ", fewer than its replication factor."),
      "Add a node. If the cluster has removed a dead member, start that one again.");
  if (is_near_limit(map.roster.members.size(), members_max))
    out.add(cluster_near_limit, {},
            fmt::format("The cluster has {} of at most {} members.", map.roster.members.size(), members_max),
            "Remove members that are not needed. At the limit, no node can join or replace its disk.");
  if (is_near_limit(view.partitions.size(), map_state::partitions_max))
    out.add(
      cluster_near_limit, {},
      fmt::format("The cluster has {} of at most {} partitions.", view.partitions.size(), map_state::partitions_max),
      "Merge or remove partitions. At the limit, none can be created or split.");
  check_upgrade(
    view, &member_info::format, out, [](auto) { return std::string{"the older release"}; },
    "Install the new release there. Its new features stay disabled until then.");
  check_upgrade(
    view, &member_info::machine_version, out,
    [&](auto newest) {
      return fmt::format("a state machine below version {}, so the cluster stays at version {}", newest,
                         map.machine_version);
    },
    "Start the new release of the application there. If such a member is lost, remove it.");
  check_finalized(map, out);
  check_member_lists(view, out);
}

} // namespace

void diagnose_members(const cluster_view& view, finding_list& out) {
  const auto& roster = view.facts.map.roster;
  if (const auto* own = view.status_of(view.self()); own != nullptr && !roster.version)
    out.add(
      no_cluster, view.self(),
      view.name_of(view.self()) + " is not part of a running cluster yet"
        + (own->disconnected.empty() ? "." : ": it has no connection to " + view.names_of(own->disconnected) + "."),
      "A new cluster needs all its initial members, and an existing one a majority. The log of the node names the "
      "missing ones.");
  for (const auto& member : roster.members)
    check_liveness(view, member, out);
  for (const auto& [node, status] : view.facts.statuses) {
    check_links(view, node, status, out);
    check_store(view, node, status, out);
    check_disk_health(view.name_of(node), node, status, out);
    check_process(view.name_of(node), node, status, out);
  }
  check_credential_files(view, out);
  check_clock_skew(view, out);
  if (roster.version)
    check_roster_limits(view, out);
}

} // namespace kommander
