// Parts of a cluster with changing members and moving replicas.
#include <algorithm>

#include "actors/coordinator/members/join_tracker.hpp"
#include "actors/replicated/placement_steps.hpp"
#include "tests/sim/cluster.hpp"

namespace kommander::sim {

void sim_cluster::watch_rosters() {
  if (!settings_.elastic)
    return;
  elastic_facts_.watch([this](const partition_map& before, const partition_map& next) {
    roster_facts_.follow(before, next);
    auto begun = next.roster.in_maintenance().size() > before.roster.in_maintenance().size();
    dose_.maintenances += begun ? 1 : 0;
  });
  checker_.watch([this](partition_id partition, const group_configuration&, const group_configuration& made) {
    roster_facts_.configured(partition, made);
  });
}

// -- faults ---------------------------------------------------------------------------------------------------------

/// Lets a node join, leave, or be away until it may be evicted.
void sim_cluster::change_rosters() {
  if (!settings_.rosters)
    return;
  for (const auto& x : nodes_)
    if (x->elastic()->has_left()) {
      x->crash(tick_);
      x->hold(); // the node may not return with this disk
    }
  if (!random_.chance(settings_.roster_changes))
    return;
  dose_.hit(fault::membership);
  auto& node = *nodes_[random_.below(nodes_.size())];
  auto what = random_.below(4);
  if (what < 2)
    node.call(tick_);
  else if (what == 2 && random_.chance(0.5))
    node.elastic()->leave();
  else if (random_.chance(0.5))
    node.crash(tick_ + random_.between(settings_.away_max / 2, settings_.away_max));
}

/// Upgrades a node, or downgrades it. An operator corrects a node that is too old after a while, and at once in the second phase.
void sim_cluster::change_versions() {
  if (settings_.upgrades == 0)
    return;
  auto& random = upgrade_random_;
  auto used = elastic_facts_.map()->machine_version;
  auto install = [&](sim_node& node, std::uint32_t version) {
    if (node.elastic()->has_left())
      return;
    if (node.elastic()->is_up())
      node.crash(tick_ + (healed_ ? 1 : random.log_between(1, 100)));
    node.elastic()->machine_version = version;
  };
  for (const auto& x : nodes_)
    if (x->elastic()->machine_version < used && (healed_ ? survives(x->id()) : random.chance(0.01)))
      install(*x, used);
  if (healed_ || !random.chance(settings_.upgrades))
    return;
  dose_.hit(fault::upgrade);
  auto* node = nodes_[random.below(nodes_.size())].get();
  if (random.chance(0.2))
    return install(*node, std::max(node->elastic()->machine_version, 2u) - 1);
  for (const auto& x : nodes_)
    if (x->elastic()->machine_version < node->elastic()->machine_version)
      node = x.get();
  install(*node, node->elastic()->machine_version + 1);
}

// -- the second phase -----------------------------------------------------------------------------------------------

/// Keeps all started nodes if a group may need them. Otherwise one may be missing, and must be evicted.
void sim_cluster::choose_survivors() {
  std::vector<std::uint64_t> spare;
  for (const auto& x : nodes_)
    survives_[x->id().value()] = !x->is_held();
  for (const auto& x : nodes_)
    if (!x->is_held() && can_do_without(x->id()))
      spare.push_back(x->id().value());
  if (!spare.empty() && random_.chance(0.7))
    survives_[spare[random_.below(spare.size())]] = false;
  outsiders_talk_ = false;
  begin_peace();
}

/// Returns true if each group has at least three voters and can elect a leader without the node, even after all pending
/// changes.
bool sim_cluster::can_do_without(raft_id id) {
  const auto& map = *elastic_facts_.map();
  auto voters_min = settings_.is_read_only(id) ? 3u : 4u;
  auto leader = ready_leader(partition_id{0});
  if (settings_.faults.none() || map.roster.in_role(member_role::voter).size() < voters_min || leader == nullptr
      || !std::ranges::all_of(map.roster.members, has_joined, &member_info::role)
      || leader->log().last() > checker_.history(partition_id{0}).committed())
    return false;
  for (std::uint64_t p = 0; p <= settings_.partitions; ++p)
    for (const auto& group : losses_.configurations(partition_id{p}))
      if (group.voters.size() < 3 || (group.is_joint() && group.old_voters.size() < 3))
        return false;
  auto wants_few = [&](const partition_info& x) {
    return x.state != partition_state::removed && x.placement.factor != 0 && x.placement.factor < 3;
  };
  survives_[id.value()] = false;
  auto can_proceed = all_can_proceed();
  survives_[id.value()] = true;
  return can_proceed && (map.replication_factor == 0 || map.replication_factor >= 3)
         && std::ranges::none_of(map.partitions, wants_few) && map.roster.find(id) != nullptr;
}

/// Returns the sum of the highest progress of each replica. Unlike `work_done`, it tolerates replicas that leave and
/// return.
std::uint64_t sim_cluster::progress() {
  auto count = settings_.partitions + 1;
  reached_.resize(count * (settings_.nodes + 1));
  std::uint64_t sum = 0;
  for (std::uint64_t p = 0; p < count; ++p)
    for (const auto& node : nodes_) {
      auto& x = reached_[node->id().value() * count + p];
      if (const auto* core = node->core(partition_id{p}); survives(node->id()) && core != nullptr)
        x = std::max(x, core->commit_index().value() + core->applied_index().value()
                          + std::min(core->durable_index(), checker_.history(partition_id{p}).committed()).value());
      sum += x;
    }
  return sum;
}

/// Returns the roster, and the placement and group of each partition, as text.
std::string sim_cluster::describe_rosters() const {
  const auto& map = *elastic_facts_.map();
  auto ids = [](const std::vector<raft_id>& all) {
    std::string text;
    for (auto id : all)
      text += " " + to_string(id);
    return text;
  };
  auto text = "; replicas " + std::to_string(map.replication_factor) + ", roster:";
  for (const auto& x : map.roster.members)
    text += " " + to_string(x.id) + " " + std::string{to_string(x.role)} + (survives(x.id) ? "" : " gone");
  for (auto p = std::uint64_t{0}; p <= settings_.partitions; ++p) {
    partition_id id{p};
    const auto* known = map.find(id);
    if (p != 0 && (known == nullptr || known->state == partition_state::removed))
      continue;
    const auto& group = checker_.committed_group(id);
    const auto* leads = ready_leader(id);
    text += "; partition " + std::to_string(p);
    if (known != nullptr && known->placement.is_placed())
      text += " " + std::string{to_string(known->placement.phase)} + ids(known->placement.replicas) + " (was"
              + ids(known->placement.former) + ", wants " + std::to_string(known->placement.factor) + ")";
    text += ": votes" + ids(group.voters) + (group.is_joint() ? " and" + ids(group.old_voters) : "") + ", learns"
            + ids(group.learners) + ", leads " + (leads != nullptr ? to_string(leads->options().self) : "no node");
  }
  return text;
}

/// Returns an empty string if all members have joined, and each group has its intended voters and all read-only members.
std::string sim_cluster::unrest() const {
  const auto& map = *elastic_facts_.map();
  for (const auto& x : map.roster.members)
    if (x.role != (settings_.is_read_only(x.id) ? member_role::read_only : member_role::voter) || !survives(x.id))
      return "node " + to_string(x.id) + " is a " + std::string{to_string(x.role)} + " of the roster"
             + (survives(x.id) ? "" : ", and gone");
  partition_info system;
  for (auto text = unrest_of(system); !text.empty();)
    return text;
  for (const auto& x : map.partitions)
    if (auto text = unrest_of(x); x.state != partition_state::removed && !text.empty())
      return text;
  return unrest_of_versions();
}

/// Returns an empty string if the map and all replicas have the lowest version of the members.
std::string sim_cluster::unrest_of_versions() const {
  const auto& map = *elastic_facts_.map();
  auto lowest = ~std::uint32_t{0};
  for (const auto& member : map.roster.members) {
    const auto& host = *nodes_[member.id.value() - 1]->elastic();
    lowest = std::min(lowest, host.machine_version);
    for (const auto& x : map.partitions)
      if (const auto& replica = host.replica(x.id);
          settings_.upgrades > 0 && replica.is_running() && replica.state().machine_version() != map.machine_version)
        return "partition " + to_string(x.id) + " does not reach version " + std::to_string(map.machine_version)
               + " on node " + to_string(member.id);
  }
  if (map.version && map.machine_version != lowest)
    return "the cluster has version " + std::to_string(map.machine_version) + ", and its oldest member "
           + std::to_string(lowest);
  return {};
}

std::string sim_cluster::unrest_of(const partition_info& x) const {
  const auto& map = *elastic_facts_.map();
  auto name = "partition " + to_string(x.id);
  auto voters = map.roster.in_role(member_role::voter);
  auto wanted = x.id ? target_replica_count(map, x.placement, voters.size()) : 0;
  if (x.placement.phase != placement_phase::settled)
    return name + " is " + std::string{to_string(x.placement.phase)};
  if (wanted != (x.placement.is_placed() ? x.placement.replicas.size() : 0))
    return name + " has " + std::to_string(x.placement.replicas.size()) + " replicas, and should have "
           + std::to_string(wanted);
  const auto& group = checker_.committed_group(x.id);
  if (group.is_joint() || group.voters != (x.placement.is_placed() ? x.placement.replicas : voters)
      || group.learners != map.roster.in_role(member_role::read_only))
    return name + " has other members than it should have";
  return {};
}

} // namespace kommander::sim
