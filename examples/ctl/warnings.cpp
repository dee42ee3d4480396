// The warnings of a survey. Each one names its remedy.
#include "survey.hpp"

#include "output.hpp"

#include <algorithm>
#include <cctype>
#include <functional>
#include <map>
#include <set>

namespace ctl {

using namespace kommander;

namespace {

/// Entries that a follower may lack before the lag is worth a warning.
constexpr std::uint64_t lag_max = 100'000;

using ids = std::vector<partition_id>;

bool is_one(const std::vector<std::string>& names) {
  return names.size() == 1;
}

/// Returns the text with a capital letter.
std::string capital(std::string text) {
  text.front() = static_cast<char>(std::toupper(static_cast<unsigned char>(text.front())));
  return text;
}

/// Only partition 0 needs the recovery of the whole cluster.
std::string remedy_for_lost(partition_id id) {
  return id ? "If the disks are lost for good and the data are expendable: kommanderctl remove " + to_string(id)
                + " --force"
            : "If the disks are lost for good, see: kommanderctl recover --help";
}

/// Adds the partitions without a majority, grouped by the missing voters. Returns those that are down.
std::set<node_id> add_lost_majorities(const survey& seen, std::vector<warning>& out) {
  std::map<std::vector<node_id>, ids> lost;
  for (const auto& partition : seen.partitions) {
    if (partition.has_majority)
      continue;
    std::vector<node_id> missing;
    for (auto voter : partition.voters)
      if (const auto* node = seen.find(voter); node == nullptr || !is_alive(node->state))
        missing.push_back(voter);
    lost[missing].push_back(partition.id);
  }
  std::set<node_id> all;
  for (const auto& [missing, partitions] : lost) {
    std::vector<node_id> down;
    std::ranges::copy_if(missing, std::back_inserter(down), [&](node_id voter) {
      const auto* node = seen.find(voter);
      return node == nullptr || node->state != health::empty;
    });
    all.insert(down.begin(), down.end());
    auto names = seen.names_of(down);
    auto text = capital(partitions_text(partitions))
                + (partitions.size() == 1 ? " has no majority and accepts" : " have no majority and accept")
                + " no writes: ";
    auto remedy = remedy_for_lost(partitions.front());
    if (down.empty())
      out.push_back({true, text + "too many disks are empty.", remedy, partitions});
    else
      out.push_back({true, text + listed(names) + (is_one(names) ? " does" : " do") + " not answer.",
                     (is_one(names) ? "Start it again. " : "Start them again. ") + remedy, partitions});
  }
  return all;
}

/// Returns the voters that cannot elect a leader, because they are down, or their replica has stopped or lacks entries.
std::vector<node_id> unable_voters(const survey& seen, const partition_view& partition) {
  std::vector<node_id> unable;
  for (auto voter : partition.voters) {
    auto found = std::ranges::find(partition.replicas, voter, &replica_view::node);
    const auto* node = seen.find(voter);
    auto lacks = found == partition.replicas.end()
                   ? node != nullptr && (node->state == health::up || !is_alive(node->state))
                   : !found->status->failure.empty() || found->status->quarantined;
    if (lacks)
      unable.push_back(voter);
  }
  return unable;
}

void add_missing_leaders(const survey& seen, std::vector<warning>& out) {
  auto has_reports = std::ranges::count(seen.nodes, health::up, &node_view::state) > 0;
  if (!has_reports)
    out.push_back({true,
                   "No member has sent its state in time, so the leaders are not known.",
                   "Repeat the command. If this continues, look for overloaded machines.",
                   {}});
  ids leaderless;
  std::map<std::vector<node_id>, ids> blocked;
  for (const auto& partition : seen.partitions) {
    if (!partition.has_majority || partition.leader || !has_reports)
      continue;
    auto unable = unable_voters(seen, partition);
    auto can_elect = 2 * (partition.voters.size() - unable.size()) > partition.voters.size();
    (can_elect ? leaderless : blocked[unable]).push_back(partition.id);
  }
  for (const auto& [unable, partitions] : blocked)
    out.push_back(
      {true,
       capital(partitions_text(partitions)) + (partitions.size() == 1 ? " has" : " have")
         + " no leader: the replicas on " + listed(seen.names_of(unable)) + " are down, have stopped, or lack entries.",
       "Correct what the logs of these nodes name, and start them again. " + remedy_for_lost(partitions.front()),
       partitions});
  if (!leaderless.empty())
    out.push_back({true,
                   capital(partitions_text(leaderless)) + (leaderless.size() == 1 ? " has" : " have")
                     + " no leader, although a majority of the voters runs.",
                   "Wait: an election takes some seconds. If it fails, the logs of the nodes give the reason.",
                   leaderless});
}

/// New features wait until all members read their format.
void add_upgrade(const survey& seen, std::vector<warning>& out) {
  auto format = [](const node_view& node) { return node.member.format; };
  if (seen.nodes.empty())
    return;
  auto newest = format(*std::ranges::max_element(seen.nodes, {}, format));
  std::string old_ones;
  for (const auto& node : seen.nodes)
    if (format(node) < newest)
      old_ones += (old_ones.empty() ? "" : ", ") + seen.name_of(node.member.id);
  if (!old_ones.empty())
    out.push_back({false,
                   "An upgrade is in progress: " + old_ones + " still has the older release.",
                   "Install the new release there. Its new features wait for that.",
                   {}});
}

/// After the eviction of a dead member, all remaining ones are healthy.
void add_few_voters(const survey& seen, std::vector<warning>& out) {
  auto voters = seen.map.roster.in_role(member_role::voter).size();
  if (voters != 2 && voters >= seen.map.replication_factor)
    return;
  out.push_back({false,
                 "The cluster has only " + counted(voters, "voter")
                   + (voters <= 2 ? ", so the next failure stops all writes." : ", fewer than its replication factor."),
                 "Add a node. If the cluster has removed a dead member, start that one again.",
                 {}});
}

bool leads(const node_view& node) {
  return std::ranges::find(node.status.partitions, raft_role::leader, &partition_status::role)
         != node.status.partitions.end();
}

/// `named`: members in another warning. An empty folder, the remedy here, would be wrong without a majority.
void add_members(const survey& seen, const std::set<node_id>& named, std::vector<warning>& out) {
  for (const auto& node : seen.nodes) {
    if (named.contains(node.member.id))
      continue;
    auto name = seen.name_of(node.member.id);
    if (node.member.maintenance) {
      out.push_back({false,
                     name + " is in maintenance and " + (leads(node) ? "still leads partitions" : "leads no partition")
                       + ". It " + (is_alive(node.state) ? "runs." : "is down."),
                     "When the work is done: kommanderctl maintenance off " + name,
                     {}});
      continue;
    }
    switch (node.state) {
      case health::up: break;
      case health::hidden:
        out.push_back({false,
                       "The client port of " + name + " is not known, so its state is missing here.",
                       "Start it with --client-port, or wait some seconds if it is new.",
                       {}});
        break;
      case health::silent:
        out.push_back({false,
                       name + " does not answer: " + node.problem + ".",
                       "If it runs, check its client port and the network. Otherwise start it.",
                       {}});
        break;
      case health::empty:
        out.push_back({false,
                       name + " runs with an empty disk, and does not vote yet.",
                       "Keep it running. It returns by itself when a majority of the voters runs with their disks.",
                       {}});
        break;
      case health::suspect:
      case health::dead:
        out.push_back({false,
                       name + " is down, or the network to it is.",
                       "Start it again. If its disk is lost, start it with an empty folder.",
                       {}});
        break;
    }
  }
}

/// A pair of nodes may lose its connection although both answer here.
void add_links(const survey& seen, std::vector<warning>& out) {
  std::set<std::pair<node_id, node_id>> pairs;
  for (const auto& node : seen.nodes)
    for (auto peer : node.status.disconnected)
      if (const auto* other = seen.find(peer); other != nullptr && other->state == health::up) {
        const auto& known = other->status.members;
        if (known.empty() || std::ranges::count(known, node.member.id, &node_info::id) > 0)
          pairs.emplace(std::min(node.member.id, peer), std::max(node.member.id, peer));
        else
          out.push_back({true,
                         seen.name_of(node.member.id) + " is not a member for " + seen.name_of(peer) + ".",
                         "If the cluster was recovered without it, start it with an empty folder. Otherwise check the "
                         "network between them.",
                         {}});
      }
  for (auto [one, other] : pairs)
    out.push_back(
      {true,
       "There is no connection between " + seen.name_of(one) + " and " + seen.name_of(other) + ", although both run.",
       "Check the network and the firewalls between " + to_string(seen.find(one)->member.address) + " and "
         + to_string(seen.find(other)->member.address) + ". The logs of both nodes may name the cause.",
       {}});
}

/// Trouble of replicas that a flag shows. One warning names all partitions of a node.
struct replica_trouble {
  std::function<bool(const partition_status&)> has;
  bool is_severe;
  std::string text; ///< After the node and the partitions.
  std::string remedy;
};

void add_replicas(const survey& seen, std::vector<warning>& out) {
  static const replica_trouble troubles[] = {
    {[](const auto& x) { return x.load.disk_stalled; }, true, "the disk is too slow, so the node avoids leadership.",
     "Free the disk of other work, or replace it."},
    {[](const auto& x) { return x.load.machine_stalled; }, true, "the state machine does not answer.",
     "Look for a blocked or overloaded state machine, and start the node again."},
    {[](const auto& x) { return x.snapshot_required; }, true,
     "the replica needs compacted entries, and the leader's state machine exports no state.",
     "Use a state machine that exports its state, as full_state_machine does."},
    {[](const auto& x) { return x.quarantined; }, false,
     "the log may lack acknowledged entries, so the replica does not vote.",
     "Keep the other nodes running: it votes again when it has all entries."},
  };
  for (const auto& node : seen.nodes)
    for (const auto& trouble : troubles) {
      ids found;
      for (const auto& partition : node.status.partitions)
        if (trouble.has(partition))
          found.push_back(partition.partition);
      if (!found.empty())
        out.push_back({trouble.is_severe,
                       capital(partitions_text(found)) + " on " + seen.name_of(node.member.id) + ": " + trouble.text,
                       trouble.remedy, found});
    }
}

/// Stopped partitions, grouped by node and reason.
void add_failures(const survey& seen, std::vector<warning>& out) {
  for (const auto& node : seen.nodes) {
    std::map<std::string, ids> failed;
    for (const auto& partition : node.status.partitions)
      if (auto own = "partition " + to_string(partition.partition) + ": "; !partition.failure.empty())
        failed[partition.failure.substr(partition.failure.starts_with(own) ? own.size() : 0)].push_back(
          partition.partition);
    for (const auto& [reason, partitions] : failed)
      out.push_back({true,
                     capital(partitions_text(partitions)) + (partitions.size() == 1 ? " has" : " have") + " stopped on "
                       + seen.name_of(node.member.id) + ": " + reason,
                     "If this names no other remedy: correct the cause, and start the node again.", partitions});
  }
}

void add_lag(const survey& seen, std::vector<warning>& out) {
  std::map<node_id, ids> behind;
  for (const auto& partition : seen.partitions)
    if (const auto* leading = partition.leading())
      for (const auto& peer : leading->peers)
        if (const auto* node = seen.find(peer.peer); peer.lag > lag_max && node != nullptr && is_alive(node->state))
          behind[peer.peer].push_back(partition.id);
  for (const auto& [node, partitions] : behind)
    out.push_back({false,
                   seen.name_of(node) + " lacks more than " + std::to_string(lag_max) + " entries of "
                     + partitions_text(partitions) + ".",
                   "Wait until it has caught up. If the lag grows, its disk or network is too slow.", partitions});
}

} // namespace

std::vector<warning> warnings_of(const survey& seen) {
  std::vector<warning> result;
  for (const auto& node : seen.nodes)
    for (const auto& refusal : node.status.refusals)
      result.push_back(
        {true,
         refusal,
         "Correct this cause first. For TLS, check the certificates of both nodes, their dates and their authorities.",
         {}});
  auto named = add_lost_majorities(seen, result);
  add_failures(seen, result);
  add_missing_leaders(seen, result);
  add_replicas(seen, result);
  add_members(seen, named, result);
  add_links(seen, result);
  add_few_voters(seen, result);
  add_upgrade(seen, result);
  add_lag(seen, result);
  std::ranges::stable_partition(result, &warning::is_severe);
  return result;
}

ids partitions_that_need(const survey& seen, node_id node) {
  ids result;
  for (const auto& partition : seen.partitions) {
    auto unable = unable_voters(seen, partition);
    auto remains = [&](node_id voter) {
      const auto* found = seen.find(voter);
      return voter != node && found != nullptr && found->state <= health::hidden
             && std::ranges::count(unable, voter) == 0;
    };
    if (std::ranges::count(partition.voters, node) > 0
        && 2 * std::ranges::count_if(partition.voters, remains) <= std::ssize(partition.voters))
      result.push_back(partition.id);
  }
  return result;
}

std::string partitions_text(const ids& all) {
  std::vector<std::string> ranges;
  for (std::size_t i = 0; i < all.size();) {
    auto last = i;
    while (last + 1 < all.size() && all[last + 1] == all[last] + 1)
      ++last;
    auto first = to_string(all[i]);
    if (last > i + 1)
      ranges.push_back(first + " to " + to_string(all[last]));
    else
      for (auto each = i; each <= last; ++each)
        ranges.push_back(to_string(all[each]));
    i = last + 1;
  }
  return (all.size() == 1 ? "partition " : "partitions ") + listed(ranges);
}

} // namespace ctl
