#include "actors/replicated/placement_steps.hpp"

#include <algorithm>
#include <utility>

#include "actors/common/node_sets.hpp"

namespace kommander {

namespace {

std::string partition_name(partition_id id) {
  return "partition " + to_string(id);
}

/// Returns the voters before the switch. A group that follows the roster may lag behind it, so any member that is not
/// read-only may be a voter.
std::vector<raft_id> current_voters(const partition_placement& placement, const cluster_roster& roster) {
  if (placement.phase == placement_phase::adding)
    return placement.former;
  if (placement.is_placed())
    return placement.replicas;
  std::vector<raft_id> all;
  for (const auto& member : roster.members)
    if (!member.read_only)
      all.push_back(member.id);
  return all;
}

std::string validate_replicas(const std::vector<raft_id>& replicas, const cluster_roster& roster) {
  if (replicas.empty() || replicas.size() > members_max || !is_node_set(replicas))
    return "must have 1 to " + std::to_string(members_max) + " replicas, in ascending order of node ids";
  for (auto id : replicas)
    if (const auto* member = roster.find(id); member == nullptr || member->role != member_role::voter)
      return "cannot be on " + member_name(roster, id) + ", which is not a voter of roster version "
             + to_string(roster.version);
  return {};
}

step_outcome add(partition_info& partition, const cluster_roster& roster, const map_place_replicas& step) {
  auto& placement = partition.placement;
  if (placement.phase == placement_phase::switching && step.replicas == placement.former) {
    // Reverse the switch. It may already have happened, so all nodes keep their replicas until the group settles.
    std::swap(placement.former, placement.replicas);
    return {status::success, {}, true};
  }
  if (placement.phase == placement_phase::switching)
    return {status::errored, partition_name(partition.id) + " is switching its replicas"};
  if (auto error = validate_replicas(step.replicas, roster); !error.empty())
    return {status::invalid_argument, partition_name(partition.id) + " " + error};
  if (step.replicas == placement.replicas)
    return {};
  placement.former = current_voters(placement, roster);
  placement.replicas = step.replicas;
  placement.read_only = roster.read_only_members();
  auto adds = !std::ranges::includes(placement.former, step.replicas);
  placement.phase = adds ? placement_phase::adding : placement_phase::switching;
  return {status::success, {}, true};
}

} // namespace

step_outcome change_placement(partition_info& partition, const cluster_roster& roster, const map_place_replicas& step,
                              map_version next) {
  auto& placement = partition.placement;
  if (step.expected != placement.version)
    return {status::stale_membership, "the step is for the replicas of map version " + to_string(step.expected)
                                        + ", but those of " + partition_name(partition.id) + " have version "
                                        + to_string(placement.version)};
  step_outcome result{status::success, {}, true};
  if (step.to == placement_phase::adding) {
    result = add(partition, roster, step);
  } else if (step.to == placement_phase::switching && placement.phase == placement_phase::adding) {
    placement.phase = placement_phase::switching;
  } else if (step.to == placement_phase::settled && placement.phase == placement_phase::switching) {
    placement.phase = placement_phase::settled;
    placement.former.clear();
  } else {
    return {status::errored, "the replicas of " + partition_name(partition.id) + " cannot go from "
                               + std::string{to_string(placement.phase)} + " to " + std::string{to_string(step.to)}};
  }
  if (result.changed)
    placement.version = next;
  return result;
}

void sync_read_only_replicas(partition_placement& placement, const cluster_roster& roster, map_version next) {
  auto read_only_ids = roster.read_only_members();
  if (!placement.is_placed() || placement.read_only == read_only_ids)
    return;
  auto has_taken_over = [&](raft_id id) {
    const auto* member = roster.find(id);
    return member != nullptr && member->role == member_role::voter;
  };
  if (auto survivor = std::ranges::find_if(placement.read_only, has_taken_over); survivor != placement.read_only.end())
    placement = {placement.factor, {*survivor}, {}, placement_phase::settled, next};
  placement.read_only = std::move(read_only_ids);
  placement.version = next;
}

std::size_t target_replica_count(const partition_map& map, const partition_placement& placement,
                                 std::size_t voters) noexcept {
  auto factor = placement.factor != 0 ? placement.factor : map.replication_factor;
  if (factor == 0)
    return placement.is_placed() ? voters : 0; // a partition with its own placement keeps it
  return std::min<std::size_t>(factor, voters);
}

std::vector<raft_id> restored_replicas(const partition_map& map, const partition_info& partition,
                                       std::vector<raft_id> members) {
  partition_placement unplaced;
  unplaced.factor = partition.placement.factor;
  auto count = target_replica_count(map, unplaced, members.size());
  std::ranges::sort(members, {}, [](raft_id id) { return without_disk(id); });
  auto first = (partition.id.value() - 1) % members.size() * count;
  std::vector<raft_id> replicas;
  for (std::size_t i = 0; i < count; ++i)
    replicas.push_back(members[(first + i) % members.size()]);
  std::ranges::sort(replicas);
  return replicas;
}

bool is_consistent(const partition_info& partition, const partition_map& map) {
  const auto& placement = partition.placement;
  if (placement.factor > members_max || placement.version < partition.created || placement.version > map.version)
    return false;
  for (const auto* ids : {&placement.replicas, &placement.former})
    if (ids->size() > members_max || !is_node_set(*ids))
      return false;
  if (placement.former.empty() != (placement.phase == placement_phase::settled)
      || (!placement.is_placed() && !placement.former.empty()))
    return false;
  if (placement.phase == placement_phase::adding && std::ranges::includes(placement.former, placement.replicas))
    return false;
  if (partition.state == partition_state::removed)
    return true;
  auto may_vote = [&](raft_id id) { return map.roster.find(id) != nullptr && !map.roster.is_read_only(id); };
  return std::ranges::all_of(placement.replicas, may_vote) && std::ranges::all_of(placement.former, may_vote)
         && placement.read_only == (placement.is_placed() ? map.roster.read_only_members() : std::vector<raft_id>{});
}

} // namespace kommander
