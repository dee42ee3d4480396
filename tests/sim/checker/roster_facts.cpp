#include "tests/sim/checker/roster_facts.hpp"

#include <algorithm>

#include "tests/sim/checker/violation.hpp"

namespace kommander::sim {

namespace {

std::string name(raft_id x) {
  return "node " + to_string(x);
}

} // namespace

roster_facts::roster_facts(const plan& settings, checker& groups, dose& counts)
  : plan_{settings},
    groups_{groups},
    dose_{counts} {
  for (std::uint64_t i = 1; i <= settings.first_voters; ++i)
    ever_members_.emplace(i);
}

void roster_facts::follow(const partition_map& before, const partition_map& next) {
  for (const auto& x : next.partitions) {
    const auto* was = before.find(x.id);
    if (was == nullptr) {
      births_.emplace(x.id, group_configuration::of(x.initial_voters));
      check_voters(x.id, births_.at(x.id));
      groups_.born(x.id, births_.at(x.id));
    } else if (x.state != partition_state::removed) {
      follow_placement(*was, x);
    }
    if (x.state == partition_state::removed)
      removed_.insert(x.id);
    note_hosts(x);
  }
  follow_roster(before.roster, next);
}

void roster_facts::note_hosts(const partition_info& x) {
  if (!x.placement.is_placed()) {
    everywhere_.insert(x.id);
    return;
  }
  for (std::uint64_t i = 1; i <= plan_.nodes; ++i)
    (x.placement.hosts(raft_id{i}) ? hosts_ : elsewhere_).emplace(x.id, raft_id{i});
}

// -- members --------------------------------------------------------------------------------------------------------

void roster_facts::follow_roster(const cluster_roster& before, const partition_map& next) {
  for (const auto& x : next.roster.members) {
    const auto* was = before.find(x.id);
    auto is_new = ever_members_.insert(x.id).second;
    if (!before.version)
      continue;
    if (was == nullptr || (was->role == member_role::leaving && x.role == member_role::learner))
      joins(x.id, next);
    else if (was->role == member_role::learner && (x.role == member_role::voter || x.role == member_role::read_only))
      check_promotion(x.id, next);
    dose_.returns += was == nullptr && !is_new ? 1 : 0;
    if (was != nullptr && was->role != member_role::leaving && x.role == member_role::leaving)
      ++(x.evicted ? dose_.evictions : dose_.leaves);
    if (x.role == member_role::leaving)
      check_leaving(x.id, next);
  }
  for (const auto& x : before.members)
    dose_.removals += next.roster.find(x.id) == nullptr ? 1 : 0;
}

void roster_facts::joins(raft_id node, const partition_map& map) {
  ++dose_.joins;
  mark({partition_id{0}, node});
  for (const auto& x : map.partitions)
    mark({x.id, node});
}

void roster_facts::check_promotion(raft_id node, const partition_map& map) const {
  auto is_read_only = plan_.is_read_only(node);
  ++(is_read_only ? dose_.read_only_joins : dose_.promotions);
  for (const auto& x : map.partitions)
    if (x.state != partition_state::removed && (is_read_only || !x.placement.is_placed()) && !is_near({x.id, node}))
      throw violation{name(node) + " is promoted, and has not caught up in " + name(x.id)};
  if (!is_near({partition_id{0}, node}))
    throw violation{name(node) + " is promoted, and has not caught up in partition 0"};
}

void roster_facts::check_leaving(raft_id node, const partition_map& map) const {
  if (std::ranges::binary_search(groups_.committed_group(partition_id{0}).members(), node))
    return;
  for (const auto& x : map.partitions)
    if (x.state != partition_state::removed && x.placement.is_placed() && x.placement.hosts(node)
        && groups_.committed_group(x.id).is_voter(node))
      throw violation{name(node) + " has left partition 0, and still votes in " + name(x.id)};
}

void roster_facts::mark(replica_key x) {
  marks_[x] = groups_.history(x.first).committed();
}

/// Returns true for replicas that existed from the beginning, without a request.
bool roster_facts::is_near(replica_key x) const {
  auto found = marks_.find(x);
  return found == marks_.end()
         || groups_.reached(x.second, x.first) + plan_.members.learner_promotion_lag >= found->second;
}

// -- replicas -------------------------------------------------------------------------------------------------------

void roster_facts::follow_placement(const partition_info& before, const partition_info& next) {
  const auto& was = before.placement;
  const auto& now = next.placement;
  if (was.phase == now.phase && was.replicas == now.replicas) // at most the read-only members have changed
    return;
  if (was.phase == placement_phase::settled)
    ++dose_.moves_begun;
  if (now.phase == placement_phase::adding) {
    for (auto id : now.replicas)
      if (was.phase != placement_phase::adding || !std::ranges::binary_search(was.replicas, id))
        mark({next.id, id});
  } else if (now.phase == placement_phase::switching) {
    check_switch(before, next);
  } else {
    ++dose_.moves_done;
    check_settled(next);
  }
}

void roster_facts::check_switch(const partition_info& before, const partition_info& next) const {
  if (before.placement.phase != placement_phase::adding)
    return; // the operation adds no replica
  for (auto id : next.placement.replicas)
    if (!std::ranges::binary_search(next.placement.former, id) && !is_near({next.id, id}))
      throw violation{name(next.id) + " switches to " + name(id) + ", which has not caught up"};
}

void roster_facts::check_settled(const partition_info& x) const {
  const auto& group = groups_.committed_group(x.id);
  if (group.is_joint() || group.voters != x.placement.replicas)
    throw violation{name(x.id) + " is settled, and its group has other voters"};
}

// -- groups and nodes -----------------------------------------------------------------------------------------------

void roster_facts::configured(partition_id partition, const group_configuration& made) const {
  for (auto id : made.members())
    if (!ever_members_.contains(id))
      throw violation{name(id) + " is in the group of " + name(partition) + ", and never was a member"};
  check_voters(partition, made);
}

void roster_facts::check_voters(partition_id partition, const group_configuration& group) const {
  for (auto id : plan_.read_only)
    if (group.is_voter(id))
      throw violation{name(id) + " is read-only, and votes in " + name(partition)};
}

void roster_facts::starts(raft_id node, partition_id partition, const group_configuration& first) const {
  auto birth = births_.find(partition);
  if (birth == births_.end() || first != birth->second)
    throw violation{name(node) + " runs " + name(partition) + " with first voters that the map does not say"};
  if (!everywhere_.contains(partition) && !hosts_.contains({partition, node}))
    throw violation{name(node) + " runs " + name(partition) + ", which was never placed there"};
}

void roster_facts::lets_go(raft_id node, partition_id partition) const {
  if (!elsewhere_.contains({partition, node}) && !removed_.contains(partition))
    throw violation{name(node) + " lets " + name(partition) + " go, which was never placed elsewhere"};
}

} // namespace kommander::sim
