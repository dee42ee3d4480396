#include "kommander/partition_map.hpp"

#include <algorithm>

namespace kommander {

std::string to_string(const hash_range& range) {
  return "[" + std::to_string(range.first) + ", " + std::to_string(range.last) + "]";
}

std::string_view to_string(partition_state state) noexcept {
  switch (state) {
    case partition_state::active: return "active";
    case partition_state::splitting: return "splitting";
    case partition_state::draining: return "draining";
    case partition_state::receiving: return "receiving";
    case partition_state::removed: return "removed";
  }
  return "invalid";
}

std::string_view to_string(operation_kind kind) noexcept {
  switch (kind) {
    case operation_kind::create: return "create";
    case operation_kind::remove: return "remove";
    case operation_kind::split: return "split";
    case operation_kind::merge: return "merge";
  }
  return "invalid";
}

std::string_view to_string(operation_phase phase) noexcept {
  switch (phase) {
    case operation_phase::copying: return "copying";
    case operation_phase::fencing: return "fencing";
    case operation_phase::committed: return "committed";
    case operation_phase::rolling_back: return "rolling_back";
    case operation_phase::done: return "done";
    case operation_phase::cancelled: return "cancelled";
    case operation_phase::failed: return "failed";
  }
  return "invalid";
}

std::string_view to_string(placement_phase phase) noexcept {
  switch (phase) {
    case placement_phase::settled: return "settled";
    case placement_phase::adding: return "adding";
    case placement_phase::switching: return "switching";
  }
  return "invalid";
}

bool partition_placement::votes(raft_id id) const noexcept {
  return !is_placed() || std::ranges::binary_search(replicas, id);
}

bool partition_placement::hosts(raft_id id) const noexcept {
  return !is_placed() || std::ranges::binary_search(replicas, id) || std::ranges::binary_search(former, id)
         || std::ranges::binary_search(read_only, id);
}

std::string_view to_string(member_role role) noexcept {
  switch (role) {
    case member_role::learner: return "learner";
    case member_role::voter: return "voter";
    case member_role::leaving: return "leaving";
    case member_role::read_only: return "read_only";
  }
  return "invalid";
}

std::string_view to_string(work_kind kind) noexcept {
  switch (kind) {
    case work_kind::operation: return "operation";
    case work_kind::replica_move: return "replica_move";
    case work_kind::join: return "join";
    case work_kind::leave: return "leave";
  }
  return "invalid";
}

std::string_view to_string(join_phase phase) noexcept {
  switch (phase) {
    case join_phase::requesting: return "requesting";
    case join_phase::catching_up: return "catching up";
    case join_phase::joined: return "joined";
  }
  return "invalid";
}

const member_info* cluster_roster::find(raft_id id) const noexcept {
  auto found = std::ranges::lower_bound(members, id, {}, &member_info::id);
  return found != members.end() && found->id == id ? &*found : nullptr;
}

const member_info* cluster_roster::find(std::string_view name) const noexcept {
  auto found = std::ranges::find(members, name, &member_info::name);
  return found != members.end() && !name.empty() ? &*found : nullptr;
}

const former_member* partition_map::find_former(std::string_view name) const {
  auto matches = [name](const former_member& former) { return former.name == name || to_string(former.id) == name; };
  auto found = std::find_if(former_members.rbegin(), former_members.rend(), matches);
  return found != former_members.rend() && !name.empty() && roster.find(name) == nullptr ? &*found : nullptr;
}

std::vector<raft_id> cluster_roster::in_maintenance() const {
  std::vector<raft_id> result;
  for (const auto& member : members)
    if (member.maintenance)
      result.push_back(member.id);
  return result;
}

std::vector<raft_id> cluster_roster::read_only_members() const {
  std::vector<raft_id> result;
  for (const auto& member : members)
    if (member.read_only && member.role != member_role::leaving)
      result.push_back(member.id);
  return result;
}

bool cluster_roster::is_read_only(raft_id id) const noexcept {
  const auto* member = find(id);
  return member != nullptr && member->read_only;
}

std::vector<raft_id> cluster_roster::in_role(member_role role) const {
  std::vector<raft_id> result;
  for (const auto& member : members)
    if (member.role == role)
      result.push_back(member.id);
  return result;
}

const partition_info* partition_map::find(partition_id id) const noexcept {
  auto found = std::ranges::lower_bound(partitions, id, {}, &partition_info::id);
  return found != partitions.end() && found->id == id ? &*found : nullptr;
}

bool partition_map::was_removed(partition_id id) const noexcept {
  const auto* found = find(id);
  return found != nullptr ? found->state == partition_state::removed : id && id < next_id;
}

const partition_info* partition_map::route(std::uint32_t key_hash) const noexcept {
  for (const auto& partition : partitions)
    if (partition.routed && partition.state != partition_state::removed && partition.state != partition_state::receiving
        && partition.range.contains(key_hash))
      return &partition;
  return nullptr;
}

const operation_info* partition_map::find(operation_id id) const noexcept {
  auto found = std::ranges::lower_bound(operations, id, {}, &operation_info::id);
  return found != operations.end() && found->id == id ? &*found : nullptr;
}

const operation_info* partition_map::running_at(partition_id id) const noexcept {
  for (const auto& operation : operations)
    if (!is_over(operation.phase) && (operation.source == id || operation.target == id))
      return &operation;
  return nullptr;
}

const leader_preference& partition_map::preference_of(const partition_info& partition) const noexcept {
  return partition.preferred.is_set() ? partition.preferred : preferred;
}

std::vector<raft_id> without_disks(std::vector<raft_id> ids) {
  std::ranges::transform(ids, ids.begin(), without_disk);
  std::ranges::sort(ids);
  ids.erase(std::unique(ids.begin(), ids.end()), ids.end());
  return ids;
}

partition_map without_disks(partition_map map) {
  for (auto& partition : map.partitions)
    for (auto* ids : {&partition.placement.replicas, &partition.placement.former, &partition.placement.read_only,
                      &partition.initial_voters})
      *ids = without_disks(std::move(*ids));
  auto& members = map.roster.members;
  for (auto& member : members)
    member.id = without_disk(member.id);
  // If a node has several disks, the newest sorts first and is kept.
  std::ranges::sort(members, [](const member_info& one, const member_info& other) {
    return std::pair{one.id, other.joined} < std::pair{other.id, one.joined};
  });
  auto is_same = [](const member_info& one, const member_info& other) { return one.id == other.id; };
  auto rest = std::unique(members.begin(), members.end(), is_same);
  members.erase(rest, members.end());
  return map;
}

} // namespace kommander
