#include "survey.hpp"

#include "output.hpp"

#include <algorithm>
#include <future>
#include <set>

namespace ctl {

using namespace kommander;

namespace {

struct report {
  result<node_status> status{failure{}};
  membership seen;
};

report ask_member(session& cluster, node_id id) {
  auto node = cluster.node(id);
  if (!node)
    return {node.error(), {}};
  constexpr std::chrono::seconds status_time{15}; // thousands of busy partitions answer one after the other
  auto seen = cluster.ask(*node, get_membership{});
  auto status = seen ? cluster.ask(*node, get_status{}, status_time) : seen.error();
  if (status)
    return {std::move(status), *seen};
  cluster.forget(*node);
  return {status.error(), {}};
}

/// Returns the state of a member without a report, from the reports of the others.
health judge(const member_info& member, const std::set<node_id>& suspects, const std::set<node_id>& dead) {
  if (dead.contains(member.id))
    return health::dead;
  if (suspects.contains(member.id))
    return health::suspect;
  return member.client.port == 0 ? health::hidden : health::silent;
}

bool is_majority(const std::vector<node_id>& voters, const survey& seen) {
  auto is_living = [&](node_id voter) {
    const auto* node = seen.find(voter);
    return node != nullptr && is_alive(node->state);
  };
  return 2 * std::ranges::count_if(voters, is_living) > std::ssize(voters);
}

/// Sets the voters, and whether a majority of them is alive.
void add_voters(const survey& seen, partition_view& to) {
  auto all = seen.map.roster.in_role(member_role::voter);
  if (to.info == nullptr || !to.info->placement.is_placed()) {
    to.voters = all;
    to.has_majority = is_majority(all, seen);
    return;
  }
  const auto& placement = to.info->placement;
  to.voters = placement.phase == placement_phase::adding ? placement.former : placement.replicas;
  to.has_majority = is_majority(to.voters, seen)
                    && (placement.phase != placement_phase::switching || is_majority(placement.former, seen));
}

/// Sets the replicas and the leader. A leader without a client port is known only from its followers.
void add_replicas(const survey& seen, partition_view& to) {
  raft_term term;
  for (const auto& node : seen.nodes) {
    auto found = std::ranges::lower_bound(node.status.partitions, to.id, {}, &partition_status::partition);
    if (found == node.status.partitions.end() || found->partition != to.id)
      continue;
    to.replicas.push_back({node.member.id, &*found});
    const auto* leader = seen.find(found->leader.id);
    auto leads = found->role == raft_role::leader;
    if (found->term >= term
        && (leads || (leader != nullptr && leader->state != health::up && is_alive(leader->state)))) {
      to.leader = leads ? node.member.id : found->leader.id;
      term = found->term;
    }
  }
  if (!to.has_majority)
    to.leader = {}; // a leader that has lost its majority notices this later
  const auto* leader = seen.find(to.leader);
  to.leader_answers = leader != nullptr && leader->state <= health::hidden;
}

} // namespace

// -- views ----------------------------------------------------------------------------------------------------------

std::string_view to_string(health x) noexcept {
  switch (x) {
    case health::up: return "up";
    case health::hidden: return "no client port";
    case health::silent: return "no answer";
    case health::suspect: return "suspect";
    case health::dead: return "dead";
    case health::empty: return "empty disk";
  }
  return "invalid";
}

const partition_status* partition_view::leading() const noexcept {
  auto found = std::ranges::find(replicas, leader, &replica_view::node);
  return leader && found != replicas.end() ? found->status : nullptr;
}

const node_view* survey::find(node_id id) const noexcept {
  auto found = std::ranges::find(nodes, id, [](const node_view& x) { return x.member.id; });
  return found != nodes.end() ? &*found : nullptr;
}

std::string survey::name_of(node_id id) const {
  const auto* node = find(id);
  return node != nullptr && !node->member.name.empty() ? node->member.name : to_string(id);
}

std::vector<std::string> survey::names_of(const std::vector<node_id>& ids) const {
  std::vector<std::string> result;
  for (auto id : ids)
    result.push_back(name_of(id));
  std::ranges::sort(result, comes_before);
  return result;
}

// -- asking -----------------------------------------------------------------------------------------------------------

survey look_at(session& cluster) {
  survey seen;
  auto first = cluster.members();
  std::vector<std::future<report>> reports;
  for (const auto& member : first.roster.members)
    reports.push_back(std::async(std::launch::async, ask_member, std::ref(cluster), member.id));
  std::set<node_id> suspects{first.suspects.begin(), first.suspects.end()};
  std::set<node_id> dead{first.dead.begin(), first.dead.end()};
  for (std::size_t i = 0; i < reports.size(); ++i) {
    auto [status, own] = reports[i].get();
    auto& node = seen.nodes.emplace_back();
    node.member = first.roster.members[i];
    if (!status) {
      node.problem = status.error().message;
      continue;
    }
    if (!own.roster.version && (dead.contains(node.member.id) || suspects.contains(node.member.id))) {
      node.state = health::empty; // the other members miss its former disk
      continue;
    }
    node.state = health::up;
    node.status = *std::move(status);
    seen.cluster_id = node.status.cluster_id;
    suspects.insert(own.suspects.begin(), own.suspects.end());
    dead.insert(own.dead.begin(), own.dead.end());
  }
  for (auto& node : seen.nodes)
    if (node.state == health::dead)
      node.state = judge(node.member, suspects, dead);
  std::ranges::sort(seen.nodes, comes_before, [](const node_view& x) { return x.member.name; });
  seen.map = cluster.read(get_partition_map{});
  seen.partitions.emplace_back(); // partition 0
  for (const auto& partition : seen.map.partitions)
    if (partition.state != partition_state::removed) {
      auto& view = seen.partitions.emplace_back();
      view.id = partition.id;
      view.info = &partition;
    }
  for (auto& partition : seen.partitions) {
    add_voters(seen, partition);
    add_replicas(seen, partition);
  }
  return seen;
}

} // namespace ctl
