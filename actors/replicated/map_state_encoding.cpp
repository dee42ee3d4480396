/// The map's encoding in snapshots of partition 0, and the consistency checks that the commands rely on.
#include "actors/replicated/map_state.hpp"

#include <algorithm>
#include <map>

#include "actors/replicated/map_fields.hpp"
#include "actors/replicated/operation_steps.hpp"
#include "actors/replicated/placement_steps.hpp"
#include "actors/replicated/roster_steps.hpp"

namespace kommander {

template <class Codec>
void fields(Codec& codec, partition_placement& placement) {
  codec.number(placement.factor, members_max);
  node_ids(codec, placement.replicas, members_max);
  node_ids(codec, placement.former, members_max);
  codec.choice(placement.phase, placement_phase::switching);
  codec(placement.version);
  node_ids(codec, placement.read_only, members_max);
}

template <class Codec>
void fields(Codec& codec, partition_info& partition) {
  codec(partition.id);
  codec.choice(partition.state, partition_state::removed);
  codec.flags(partition.routed, partition.created_by_split, partition.automatic_boundary);
  codec(partition.range, partition.current, partition.created, partition.initial_range);
  node_ids(codec, partition.initial_voters, members_max);
  codec(partition.placement, partition.preferred, partition.initial_machine_version);
}

template <class Codec>
void fields(Codec& codec, operation_info& operation) {
  codec(operation.id);
  codec.choice(operation.kind, operation_kind::merge);
  codec.choice(operation.phase, operation_phase::failed);
  codec(operation.source, operation.target);
  codec.flags(operation.routed, operation.application_moves_data, operation.automatic);
  codec(operation.moving, operation.source_generation, operation.target_generation);
  codec.text(operation.reason, reason_bytes_max);
}

namespace {

/// Returns the state of the source during an operation that can still be rolled back.
partition_state state_of_source(operation_kind x) {
  return x == operation_kind::split ? partition_state::splitting : partition_state::draining;
}

template <class T>
bool is_sorted_by_id(const std::vector<T>& x) {
  auto not_below = [](const T& first, const T& second) { return first.id >= second.id; };
  return (x.empty() || x.front().id) && std::ranges::adjacent_find(x, not_below) == x.end();
}

} // namespace

bool are_disjoint(const std::vector<partition_info>& partitions) {
  std::vector<hash_range> owned;
  for (const auto& x : partitions)
    if (x.routed && x.state != partition_state::removed && x.state != partition_state::receiving)
      owned.push_back(x.range);
  std::ranges::sort(owned);
  auto overlap = [](const hash_range& x, const hash_range& y) { return y.first <= x.last; };
  return std::ranges::adjacent_find(owned, overlap) == owned.end();
}

template <class Codec>
void map_state::serialize(Codec& codec) {
  codec(map_.version, map_.next_id, last_operation_);
  codec.list(map_.partitions);
  codec.list(map_.operations);
  codec.list(cancelled_operations_);
  codec.list(ended_operations_);
  codec.number(map_.replication_factor, members_max);
  codec.fixed(map_.cluster);
  codec(map_.preferred, map_.format, map_.machine_version, map_.paused);
  if (map_.version)
    codec.list(map_.former_members, former_members_max);
  codec(map_.roster);
  codec.since(2, map_.metadata);
}

void map_state::encode(byte_writer& out) const {
  const_cast<map_state*>(this)->serialize(out); // encoding does not mutate
}

map_state map_state::decode(byte_reader& in) {
  map_state found;
  found.serialize(in);
  auto exists = [](const partition_info& partition) { return partition.state != partition_state::removed; };
  found.live_partition_count_ = static_cast<std::size_t>(std::ranges::count_if(found.map_.partitions, exists));
  in.require(found.is_consistent());
  return in.ok() ? found : map_state{};
}

bool map_state::is_consistent() const {
  if (!is_sorted_by_id(map_.partitions) || !is_sorted_by_id(map_.operations) || !are_disjoint(map_.partitions)
      || live_partition_count_ > partitions_max)
    return false;
  if (!map_.next_id || map_.next_id > id_max + 1 || map_.find(map_.next_id) != nullptr)
    return false;
  if (!map_.version)
    return *this == map_state{};
  if (!kommander::is_consistent(map_.roster) || map_.roster.version.value() > map_.version.value()
      || map_.format < std::min(min_supported_version(map_.roster, &member_info::format), manual_upgrade_format)
      || map_.machine_version == 0
      || map_.machine_version > min_supported_version(map_.roster, &member_info::machine_version))
    return false;
  auto is_valid_partition = [&](const partition_info& x) {
    return x.id <= id_max && x.current && x.created <= map_.version && !x.initial_voters.empty()
           && kommander::is_consistent(x, map_);
  };
  if (!std::ranges::all_of(map_.partitions, is_valid_partition))
    return false;
  std::size_t ended_count = 0;
  std::map<partition_id, const operation_info*> busy;
  for (const auto& x : map_.operations) {
    if (x.id > last_operation_ || !is_consistent(x))
      return false;
    ended_count += is_over(x.phase) ? 1 : 0;
    for (auto y : {x.source, x.target})
      if (y && !is_over(x.phase) && !busy.emplace(y, &x).second)
        return false; // one operation per partition
  }
  for (const auto& x : map_.partitions) {
    auto is_stable = x.state == partition_state::active || x.state == partition_state::removed;
    auto by = busy.find(x.id);
    if (!is_stable && (by == busy.end() || !can_roll_back(by->second->phase)))
      return false; // no step would ever complete it
  }
  auto ended = ended_operations_;
  std::ranges::sort(ended);
  auto has_ended = [&](operation_id x) { return map_.find(x) != nullptr && is_over(map_.find(x)->phase); };
  auto is_rolling_back = [&](operation_id x) {
    return map_.find(x) != nullptr && map_.find(x)->phase == operation_phase::rolling_back;
  };
  return ended_count == ended_operations_.size() && ended_count <= ended_operations_max
         && std::ranges::adjacent_find(ended) == ended.end() && std::ranges::all_of(ended, has_ended)
         && std::ranges::all_of(cancelled_operations_, is_rolling_back);
}

/// True if the remaining steps of the operation are possible.
bool map_state::is_consistent(const operation_info& x) const {
  const auto* source = map_.find(x.source);
  const auto* target = map_.find(x.target);
  auto has_target = x.kind == operation_kind::split || x.kind == operation_kind::merge;
  if (source == nullptr || has_target != (target != nullptr) || has_target != static_cast<bool>(x.target)
      || source == target || (x.kind == operation_kind::create && x.phase != operation_phase::done))
    return false;
  if (!can_roll_back(x.phase))
    return true;
  if (source->state != state_of_source(x.kind))
    return false;
  if (x.kind == operation_kind::split)
    return target->state == partition_state::receiving && x.routed == target->routed && (!x.routed || source->routed)
           && (!x.routed
               || (target->range == x.moving && x.moving.last == source->range.last
                   && x.moving.first > source->range.first));
  if (x.routed != source->routed || (x.routed && x.moving != source->range))
    return false;
  return x.kind == operation_kind::remove
         || (target->state == partition_state::active && target->routed == x.routed
             && (!x.routed || x.moving.first == target->range.last + 1 || target->range.first == x.moving.last + 1));
}

} // namespace kommander
