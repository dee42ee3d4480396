#include "actors/diagnosis/cluster_view.hpp"

#include "actors/common/node_sets.hpp"
#include "actors/common/strings.hpp"

namespace kommander {

namespace {

/// Measurement window of `operations_per_second`, in seconds.
constexpr double rate_window_seconds = 10;

/// Allowance for internal entries, which that rate excludes.
constexpr double internal_entry_allowance = 64;

} // namespace

// -- partitions -------------------------------------------------------------------------------------------------------

const replica_view* partition_view::find(raft_id node) const noexcept {
  auto found = std::ranges::find(replicas, node, &replica_view::node);
  return found != replicas.end() ? &*found : nullptr;
}

bool partition_view::votes(raft_id node) const noexcept {
  return std::ranges::contains(voters, node) || std::ranges::contains(former_voters, node);
}

std::vector<raft_id> partition_view::all_voters() const {
  return union_of(voters, former_voters);
}

std::uint64_t partition_view::lag_of(raft_id node) const noexcept {
  if (leader_status == nullptr)
    return 0;
  if (const auto* own = find(node))
    return own->status != nullptr ? distance(own->status->applied, leader_status->commit) : 0;
  auto peer = std::ranges::find(leader_status->peers, node, &peer_status::peer);
  return peer != leader_status->peers.end() ? peer->lag : 0;
}

bool partition_view::is_behind(raft_id node) const noexcept {
  return leader_status != nullptr
         && static_cast<double>(lag_of(node))
              > leader_status->load.operations_per_second * rate_window_seconds + internal_entry_allowance;
}

// -- the cluster ------------------------------------------------------------------------------------------------------

cluster_view::cluster_view(const cluster_facts& from) : facts{from} {
  if (!facts.map.roster.version)
    return;
  for (const auto& member : facts.map.roster.members)
    health_[member.id] = evaluate_health(member.id);
  for (const auto& [node, status] : facts.statuses)
    for (auto peer : status.disconnected)
      if (is_alive(peer))
        broken_links.emplace_back(std::min(node, peer), std::max(node, peer));
  partitions.emplace_back();
  for (const auto& partition : facts.map.partitions)
    if (partition.state != partition_state::removed) {
      partitions.emplace_back().id = partition.id;
      partitions.back().info = &partition;
    }
  add_replicas();
  for (auto& partition : partitions) {
    add_leader(partition);
    add_voters(partition);
    partition.has_majority = partition.majority_satisfies([this](raft_id voter) { return is_alive(voter); });
    if (!partition.has_majority) { // its leader notices this later
      partition.leader = {};
      partition.leader_status = nullptr;
    }
  }
}

member_health cluster_view::evaluate_health(raft_id member) const {
  if (status_of(member) != nullptr)
    return member_health::up;
  const auto& seen = facts.members;
  auto peer = std::ranges::find(seen.peers, member, [](const peer_contact& x) { return x.node.id; });
  if (peer != seen.peers.end() && peer->other_disk && !are_disconnected(self(), member))
    return member_health::empty;
  auto lacks_link = [member](const auto& each) { return std::ranges::contains(each.second.disconnected, member); };
  if (std::ranges::contains(seen.dead, member) || std::ranges::contains(seen.suspects, member)
      || std::ranges::all_of(facts.statuses, lacks_link))
    return member_health::down;
  return facts.queried_all_members ? member_health::silent : member_health::up;
}

void cluster_view::add_replicas() {
  auto add = [this](partition_id id, const replica_view& replica) {
    auto found = std::ranges::lower_bound(partitions, id, {}, &partition_view::id);
    if (found != partitions.end() && found->id == id)
      found->replicas.push_back(replica);
  };
  for (const auto& [node, status] : facts.statuses) {
    for (const auto& replica : status.partitions)
      add(replica.partition, {node, replica.role == raft_role::leader ? node : replica.leader.id, &replica,
                              replica.state_bytes, replica.basis});
    for (const auto& replica : status.quiesced)
      add(replica.partition, {node, replica.leader, nullptr, replica.state_bytes, replica.basis});
  }
}

/// A leader that did not respond is inferred from its followers.
void cluster_view::add_leader(partition_view& to) const {
  raft_term term;
  for (const auto& replica : to.replicas) {
    auto leads = replica.leader == replica.node;
    auto is_inferred = !leads && status_of(replica.leader) == nullptr && is_alive(replica.leader);
    auto own_term = replica.status != nullptr ? replica.status->term : raft_term{};
    if ((leads || is_inferred) && (!to.leader || own_term > term)) {
      to.leader = replica.leader;
      to.leader_status = leads ? replica.status : nullptr;
      term = own_term;
    }
  }
}

/// The map has only the desired configuration. The actual one comes from the leader, or else from the longest log.
void cluster_view::add_voters(partition_view& to) const {
  const auto* best = to.leader_status;
  if (!to.leader)
    for (const auto& replica : to.replicas)
      if (const auto* x = replica.status; x != nullptr && x->votes && (best == nullptr || x->last > best->last))
        best = x;
  if (best != nullptr && !best->voters.empty()) {
    to.voters = without_disks(best->voters);
    to.former_voters = without_disks(best->former_voters);
  } else if (to.info == nullptr || !to.info->placement.is_placed()) {
    to.voters = facts.map.roster.in_role(member_role::voter);
  } else {
    const auto& placement = to.info->placement;
    to.voters = placement.phase == placement_phase::adding ? placement.former : placement.replicas;
    if (placement.phase == placement_phase::switching)
      to.former_voters = placement.former;
  }
}

member_health cluster_view::health_of(raft_id node) const noexcept {
  auto found = health_.find(node);
  return found != health_.end() ? found->second : member_health::down;
}

const node_status* cluster_view::status_of(raft_id node) const noexcept {
  auto found = facts.statuses.find(node);
  return found != facts.statuses.end() ? &found->second : nullptr;
}

bool cluster_view::are_disconnected(raft_id one, raft_id other) const noexcept {
  auto misses = [this](raft_id x, raft_id y) {
    return status_of(x) != nullptr && std::ranges::contains(status_of(x)->disconnected, y);
  };
  return misses(one, other) || misses(other, one);
}

std::string cluster_view::name_of(raft_id node) const {
  if (const auto* member = facts.map.roster.find(node); member != nullptr && !member->name.empty())
    return member->name;
  if (node == self() && !facts.members.self.name.empty())
    return facts.members.self.name;
  auto peer = std::ranges::find(facts.members.peers, node, [](const peer_contact& x) { return x.node.id; });
  return peer != facts.members.peers.end() && !peer->node.name.empty() ? peer->node.name : "node " + to_string(node);
}

std::string cluster_view::names_of(const std::vector<raft_id>& nodes) const {
  std::vector<std::string> names;
  for (auto node : nodes)
    names.push_back(name_of(node));
  std::ranges::sort(names);
  return join_as_prose(names, " and ");
}

std::string cluster_view::unavailable_reason(const partition_view& partition, raft_id node) const {
  if (!is_alive(node))
    return health_of(node) == member_health::empty ? "has an empty disk" : "is down";
  const auto* status = status_of(node);
  if (status == nullptr)
    return {};
  if (!status->log_failure.empty())
    return "cannot write its log";
  if (status->disk_full)
    return "has a full disk";
  const auto* replica = partition.find(node);
  if (replica == nullptr)
    return "has no replica yet";
  if (replica->status != nullptr && replica->status->role == raft_role::failed)
    return "has a stopped replica";
  return {};
}

std::string cluster_view::describe_unavailable_voters(const partition_view& partition) const {
  std::string text;
  for (auto voter : partition.all_voters()) {
    auto reason = unavailable_reason(partition, voter);
    const auto* replica = partition.find(voter);
    if (reason.empty() && !partition.leader && replica != nullptr && replica->status != nullptr) {
      if (replica->status->quarantined)
        reason = "may lack entries and does not vote";
      else if (!replica->status->votes)
        reason = "does not vote yet";
    }
    if (reason.empty() && partition.leader && are_disconnected(partition.leader, voter))
      reason = "has no connection to the leader";
    if (!reason.empty())
      text += (text.empty() ? "" : ", ") + name_of(voter) + " " + reason;
  }
  return text;
}

} // namespace kommander
