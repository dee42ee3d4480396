#include "actors/replicated/map_state.hpp"

#include <algorithm>
#include <utility>

#include "actors/common/node_sets.hpp"
#include "actors/replicated/operation_steps.hpp"
#include "actors/replicated/placement_steps.hpp"
#include "actors/replicated/roster_steps.hpp"

namespace kommander {

namespace {

map_outcome rejected(status code, std::string reason, operation_id operation = {}) {
  return {code, operation, {}, std::move(reason), false};
}

map_outcome already_applied(operation_id operation, partition_id partition) {
  return {status::success, operation, partition, {}, false};
}

std::string name(partition_id id) {
  return "partition " + to_string(id);
}

std::string name(operation_id id) {
  return "operation " + to_string(id);
}

map_outcome partition_busy(const operation_info& by, partition_id where) {
  return rejected(status::active_proposal, name(by.id) + " is in progress in " + name(where), by.id);
}

bool exists(const partition_info* found) {
  return found != nullptr && found->state != partition_state::removed;
}

/// Rejects a command for a partition that does not exist.
map_outcome missing(partition_id id, const partition_map& map) {
  return rejected(status::unknown_partition,
                  map.was_removed(id) ? name(id) + " was removed" : "there is no " + name(id));
}

map_outcome missing(operation_id id) {
  return rejected(status::proposal_not_found, "there is no " + name(id) + ", or it ended long ago");
}

std::string too_many_replicas(std::uint32_t factor) {
  return "the replication factor is " + std::to_string(factor) + ", but must be at most " + std::to_string(members_max)
         + ", or 0 for a replica on every member";
}

bool are_adjacent(const hash_range& one, const hash_range& other) {
  return (one.last < other.first && one.last + 1 == other.first)
         || (other.last < one.first && other.last + 1 == one.first);
}

/// True if an operation may move from one phase to the other.
bool is_valid_transition(operation_phase from, operation_phase to) {
  using phase = operation_phase;
  switch (from) {
    case phase::copying: return to == phase::fencing || to == phase::rolling_back;
    case phase::fencing: return to == phase::committed || to == phase::rolling_back;
    case phase::committed: return to == phase::done;
    case phase::rolling_back: return to == phase::failed || to == phase::cancelled;
    default: return false;
  }
}

/// True if an operation in phase `now` has passed phase `passed`.
bool has_passed(operation_phase now, operation_phase passed) {
  using phase = operation_phase;
  auto rolls_back = [](phase x) { return x == phase::rolling_back || x == phase::cancelled || x == phase::failed; };
  if (passed == phase::cancelled || passed == phase::failed)
    return now == phase::cancelled || now == phase::failed;
  if (passed == phase::rolling_back)
    return rolls_back(now);
  return !rolls_back(now) && now >= passed; // the phases up to `done` ascend
}

/// Returns the completed split or merge that an identical request started, or null. Ids are never reused, so a split's
/// target or a merge's source identifies the operation.
const operation_info* find_done(const partition_map& map, const map_begin_operation& request) {
  if (request.kind == operation_kind::remove || !request.target)
    return nullptr;
  auto matches = [&](const operation_info& x) {
    return x.phase == operation_phase::done && x.kind == request.kind && x.source == request.source
           && x.target == request.target
           && (request.kind == operation_kind::merge
               || (x.routed == request.routed && (request.boundary == any_key || request.boundary == x.moving.first)));
  };
  auto found = std::ranges::find_if(map.operations, matches);
  return found != map.operations.end() ? &*found : nullptr;
}

} // namespace

// -- commands -------------------------------------------------------------------------------------------------------

map_outcome map_state::apply(log_index index, const map_command& command) {
  if (!map_.version && !std::holds_alternative<map_initialize>(command))
    return rejected(status::restore_in_progress, "the partition map does not exist yet");
  operation_id id{index.value()};
  auto begins = std::holds_alternative<map_create>(command) || std::holds_alternative<map_begin_operation>(command);
  if (begins && id <= last_operation_) // log indexes only increase
    return rejected(status::errored, "entry " + to_string(index) + " is out of order");
  return std::visit([&](const auto& content) { return apply(id, content); }, command);
}

map_outcome map_state::apply(operation_id, const map_initialize& command) {
  if (command.partitions == 0 || command.partitions > partitions_max)
    return rejected(status::invalid_argument,
                    "a map begins with 1 to " + std::to_string(partitions_max) + " partitions");
  if (command.replication_factor > members_max)
    return rejected(status::invalid_argument, too_many_replicas(command.replication_factor));
  if (auto error = validate_initial_members(command.members); !error.empty())
    return rejected(status::invalid_argument, std::move(error));
  if (map_.version)
    return already_applied({}, {}); // every new leader may propose it again
  map_.roster = initial_roster(command.members);
  if (!map_.roster.members.empty())
    map_.format = min_supported_version(map_.roster, &member_info::format);
  map_.machine_version = command.machine_version;
  for (auto& member : map_.roster.members)
    member.machine_version = command.machine_version;
  map_.replication_factor = command.replication_factor;
  map_.cluster = command.cluster;
  auto nodes = make_replica_selector();
  auto hashes = std::uint64_t{key_hash_max} + 1;
  std::uint64_t next = 0;
  for (std::uint64_t i = 0; i < command.partitions; ++i) {
    auto length = hashes / command.partitions + (i < hashes % command.partitions ? 1 : 0);
    add_partition(partition_id{i + 1}, /*routed=*/true,
                  {static_cast<std::uint32_t>(next), static_cast<std::uint32_t>(next + length - 1)},
                  /*receiving=*/false, 0, nodes);
    next += length;
  }
  return changed({}, {});
}

map_outcome map_state::apply(operation_id, const map_set_cluster_id& command) {
  if (map_.cluster == command.cluster)
    return already_applied({}, {});
  map_.cluster = command.cluster;
  return changed({}, {});
}

map_outcome map_state::apply(operation_id, const map_restore& command) {
  // A copy belongs to a term of the old cluster, so it cannot continue. The later phases can.
  for (const auto& operation : map_.operations)
    if (can_roll_back(operation.phase))
      return partition_busy(operation, operation.source);
  auto members = command.other_members;
  members.insert(members.begin(), command.bootstrap_node);
  if (auto error = validate_initial_members(members); !error.empty())
    return rejected(status::invalid_argument, std::move(error));
  map_.roster = {map_.roster.version + 1, initial_roster(members).members};
  for (auto& member : map_.roster.members) {
    member.format = map_.format;
    member.machine_version = map_.machine_version;
    member.joined = map_.roster.version;
    std::erase_if(map_.former_members, [&](const former_member& x) { return is_same_node(x.id, member.id); });
  }
  // The members keep the backup's format until they report theirs, so that one of 0.10 is upgraded automatically.
  map_.format = std::max(map_.format, command.format);
  map_.cluster = command.cluster;
  map_.preferred = {};
  map_.paused = {};
  auto voters = map_.roster.in_role(member_role::voter);
  for (auto& partition : map_.partitions) {
    partition.preferred = {};
    partition.placement = {partition.placement.factor,
                           restored_replicas(map_, partition, voters),
                           {},
                           placement_phase::settled,
                           map_.version + 1};
    partition.initial_voters = partition.placement.is_placed() ? partition.placement.replicas : voters;
  }
  return changed({}, {});
}

map_outcome map_state::apply(operation_id, const map_pause&) {
  map_.paused = map_.version + 1;
  return changed({}, {});
}

map_outcome map_state::apply(operation_id, const map_set_metadata& command) {
  if (auto error = check_metadata(command, map_))
    return rejected(error->code, std::move(error->message));
  auto found = map_.metadata.find(command.key);
  if (command.value.version != (found != map_.metadata.end() ? found->second.version : 0))
    return rejected(status::version_conflict, command.key + " has changed since it was read");
  map_.metadata[command.key] = {map_.version.value() + 1, command.value.content.compacted()};
  return changed({}, {});
}

map_outcome map_state::apply(operation_id id, const map_create& command) {
  if (command.id > id_max || (command.routed && !command.range.is_valid()))
    return rejected(status::invalid_argument, "the partition id or the range of key hashes is invalid");
  if (command.replication_factor > members_max)
    return rejected(status::invalid_argument, too_many_replicas(command.replication_factor));
  if (const auto* same = find(command.id); same != nullptr && same->state == partition_state::active
                                           && same->routed == command.routed
                                           && (!command.routed || same->range == command.range))
    return already_applied({}, command.id);
  if (auto rejection = check_new_partition(command.id))
    return *rejection;
  for (const auto& other : map_.partitions)
    if (command.routed && other.routed && exists(&other) && other.range.overlaps(command.range))
      return rejected(status::errored,
                      name(other.id) + " owns key hashes " + to_string(other.range) + ", or will own them");
  auto nodes = make_replica_selector();
  auto created =
    add_partition(command.id, command.routed, command.range, /*receiving=*/false, command.replication_factor, nodes);
  add_operation(id, operation_kind::create, *find(created));
  end(id, operation_phase::done);
  return changed(id, created);
}

map_outcome map_state::apply(operation_id id, const map_begin_operation& command) {
  if (command.kind == operation_kind::create || (command.boundary > key_hash_max && command.boundary != any_key))
    return rejected(status::invalid_argument, "the kind of the operation or the boundary is invalid");
  if (command.planned_map_version && command.planned_map_version != map_.version)
    return rejected(status::errored, "the operation was planned in version " + to_string(command.planned_map_version)
                                       + " of the map, but the current one is " + to_string(map_.version));
  if (const auto* same = find_done(map_, command))
    return already_applied(same->id, same->target);
  auto* source = find(command.source);
  if (map_.was_removed(command.source) && command.kind == operation_kind::remove)
    return already_applied({}, command.source);
  if (!exists(source))
    return missing(command.source, map_);
  if (const auto* other = map_.running_at(command.source);
      other != nullptr && !(command.kind == operation_kind::remove && command.force))
    return partition_busy(*other, command.source);
  switch (command.kind) {
    case operation_kind::remove: return begin_remove(id, command, *source);
    case operation_kind::split: return begin_split(id, command, *source);
    default: return begin_merge(id, command, *source);
  }
}

map_outcome map_state::begin_remove(operation_id id, const map_begin_operation& command, partition_info& source) {
  if (source.routed && !command.allow_unowned_range)
    return rejected(status::errored, name(source.id) + " owns key hashes " + to_string(source.range)
                                       + ", which would have no owner: merge it, or set allow_unowned_range");
  if (command.force)
    return remove_lost(id, source);
  source.state = partition_state::draining;
  ++source.current;
  add_operation(id, operation_kind::remove, source).phase = operation_phase::fencing; // it has nothing to copy
  return changed(id, source.id);
}

/// Removes a partition in a single step, because it cannot confirm any. An operation in progress there continues,
/// skipping its steps in this partition.
map_outcome map_state::remove_lost(operation_id id, partition_info& lost) {
  if (const auto* other = map_.running_at(lost.id); other != nullptr && other->phase < operation_phase::committed)
    roll_back(*find(other->id), name(lost.id) + " was removed by force");
  ++lost.current;
  add_operation(id, operation_kind::remove, lost);
  if (exists(&lost)) // the rollback of a split removes its target
    remove(lost);
  auto removed = lost.id; // before `lost` is invalidated
  end(id, operation_phase::done);
  return changed(id, removed);
}

map_outcome map_state::begin_split(operation_id id, const map_begin_operation& command, partition_info& source) {
  if (!command.routed && command.boundary != any_key)
    return rejected(status::invalid_argument, "an unrouted split has no boundary");
  if (command.routed && !source.routed)
    return rejected(status::errored, name(source.id) + " owns no keys, so it cannot be split at a key hash");
  auto boundary = command.boundary;
  if (command.routed && boundary == any_key) // the range has at least two key hashes
    boundary = source.range.first + (source.range.last - source.range.first) / 2 + 1;
  if (command.routed && (boundary <= source.range.first || boundary > source.range.last))
    return rejected(status::errored, "the boundary must leave key hashes on both sides, and " + name(source.id)
                                       + " owns " + to_string(source.range));
  if (command.target > id_max)
    return rejected(status::invalid_argument, "the target's partition id is invalid");
  if (auto rejection = check_new_partition(command.target))
    return *rejection;
  hash_range moving = command.routed ? hash_range{boundary, source.range.last} : hash_range{};
  source.state = partition_state::splitting;
  auto factor = source.placement.factor;
  auto preferred = source.preferred;
  auto& operation = add_operation(id, operation_kind::split, source); // before `source` is invalidated
  operation.routed = command.routed;
  operation.moving = moving;
  operation.application_moves_data = command.application_moves_data;
  auto nodes = make_replica_selector();
  operation.target =
    add_partition(command.target, command.routed, moving, /*receiving=*/true, factor, nodes, command.replicas);
  find(operation.target)->automatic_boundary = static_cast<bool>(command.planned_map_version);
  find(operation.target)->preferred = std::move(preferred);
  operation.target_generation = generation{1};
  return on_started(operation, command);
}

map_outcome map_state::begin_merge(operation_id id, const map_begin_operation& command, partition_info& source) {
  if (command.source == command.target)
    return rejected(status::invalid_argument, "a partition cannot be merged with itself");
  auto* target = find(command.target);
  if (!exists(target))
    return missing(command.target, map_);
  if (const auto* other = map_.running_at(command.target))
    return partition_busy(*other, command.target);
  if (source.routed != target->routed)
    return rejected(status::errored, "only one of the two partitions owns keys: merge partitions of the same kind");
  if (source.routed && !are_adjacent(source.range, target->range))
    return rejected(status::errored, "the key hashes " + to_string(source.range) + " and " + to_string(target->range)
                                       + " are not neighbours");
  source.state = partition_state::draining;
  auto& operation = add_operation(id, operation_kind::merge, source);
  operation.application_moves_data = command.application_moves_data;
  operation.target = command.target;
  operation.target_generation = target->current;
  return on_started(operation, command);
}

map_outcome map_state::apply(operation_id, const map_advance& step) {
  if (!is_valid_transition(step.from, step.to))
    return rejected(status::invalid_argument, "an operation cannot go from " + std::string{to_string(step.from)}
                                                + " to " + std::string{to_string(step.to)});
  auto* operation = find(step.operation);
  if (operation == nullptr)
    return missing(step.operation);
  if (operation->phase != step.from) {
    if (has_passed(operation->phase, step.to))
      return already_applied(operation->id, operation->target);
    return rejected(status::errored, name(step.operation) + " is " + std::string{to_string(operation->phase)},
                    step.operation);
  }
  auto target = operation->target;
  switch (step.to) {
    // not earlier: the map and the source's log must agree on the generation during the copy
    case operation_phase::fencing:
      operation->source_generation = ++find(operation->source)->current;
      operation->phase = step.to;
      break;
    case operation_phase::committed: commit(*operation); break;
    case operation_phase::rolling_back: roll_back(*operation, step.reason); break;
    case operation_phase::done: end(step.operation, operation_phase::done); break;
    default:
      end(step.operation,
          cancelled_operations_.contains(step.operation) ? operation_phase::cancelled : operation_phase::failed);
  }
  return changed(step.operation, target);
}

map_outcome map_state::apply(operation_id, const map_cancel& command) {
  auto* operation = find(command.operation);
  if (operation == nullptr)
    return missing(command.operation);
  if (has_passed(operation->phase, operation_phase::rolling_back)) // the result is as requested, whatever its cause
    return already_applied(operation->id, operation->target);
  if (operation->phase >= operation_phase::committed)
    return rejected(status::errored, name(command.operation) + " is committed, and cannot be cancelled",
                    command.operation);
  cancelled_operations_.insert(command.operation);
  roll_back(*operation, "it was cancelled");
  return changed(command.operation, operation->target);
}

map_outcome map_state::apply(operation_id, const member_change& change) {
  if (change.what == member_step::remove)
    for (const auto& partition : map_.partitions)
      if (exists(&partition) && partition.placement.is_placed() && partition.placement.hosts(change.node))
        return rejected(status::errored, member_name(map_.roster, change.node)
                                           + " cannot be removed: it still has a replica of " + name(partition.id));
  if (change.what == member_step::begin_maintenance)
    if (const auto* partition = find_sole_leadership(change.node))
      return rejected(status::insufficient_voters,
                      member_name(map_.roster, change.node) + " cannot begin maintenance: " + name(partition->id)
                        + " has no replica on another voter outside maintenance. Raise its replication factor, or end "
                          "the maintenance of another node");
  if (change.what == member_step::join)
    if (auto reason = outdated_node_error(change.format, change.machine_version, map_); !reason.empty())
      return rejected(status::invalid_argument,
                      (change.name.empty() ? member_name(map_.roster, change.node) : change.name) + " " + reason);
  auto upgrades_automatically = min_supported_version(map_.roster, &member_info::format) < manual_upgrade_format;
  auto found = change_members(map_, change);
  if (found.code != status::success)
    return rejected(found.code, std::move(found.reason));
  if (!found.changed)
    return already_applied({}, {});
  for (auto& partition : map_.partitions)
    if (exists(&partition))
      sync_read_only_replicas(partition.placement, map_.roster, map_.version + 1);
  if (upgrades_automatically)
    adopt_versions_of_members();
  return changed({}, {});
}

void map_state::adopt_versions_of_members() {
  map_.format = std::max(map_.format, min_supported_version(map_.roster, &member_info::format));
  map_.machine_version = min_supported_version(map_.roster, &member_info::machine_version); // no member has a lower one
}

map_outcome map_state::apply(operation_id, const map_finalize&) {
  for (const auto& member : map_.roster.members) {
    auto is_newer = [&](const member_info& other) {
      return other.format > member.format || other.machine_version > member.machine_version;
    };
    if (std::ranges::any_of(map_.roster.members, is_newer))
      return rejected(status::errored, member_name(map_.roster, member.id)
                                         + " still has an older release: start it on the new one, or remove it");
  }
  auto before = std::pair{map_.format, map_.machine_version};
  adopt_versions_of_members();
  return before == std::pair{map_.format, map_.machine_version} ? already_applied({}, {}) : changed({}, {});
}

map_outcome map_state::apply(operation_id, const map_replication& change) {
  if (change.factor > members_max)
    return rejected(status::invalid_argument, too_many_replicas(change.factor));
  auto* found = change.partition ? find(change.partition) : nullptr;
  if (change.partition && !exists(found))
    return missing(change.partition, map_);
  auto& factor = found != nullptr ? found->placement.factor : map_.replication_factor;
  if (factor == change.factor)
    return already_applied({}, change.partition);
  factor = change.factor;
  return changed({}, change.partition);
}

map_outcome map_state::apply(operation_id, const map_prefer_leader& change) {
  const auto& [node, zone] = change.preferred;
  const auto& members = map_.roster.members;
  if (node && !zone.empty())
    return rejected(status::invalid_argument, "a preferred leader is a node or a zone, but not both");
  if (node && std::ranges::none_of(members, [&](const auto& member) { return is_same_node(member.id, node); }))
    return rejected(status::member_not_found, member_name(map_.roster, node) + " is not a member, so it cannot lead");
  if (!zone.empty() && !std::ranges::contains(members, zone, &member_info::zone))
    return rejected(status::invalid_argument,
                    "no member is in zone \"" + zone + "\": use the zone setting of an existing member");
  auto may_lead = [&](const member_info& member) {
    return !member.read_only
           && (change.preferred.node ? is_same_node(member.id, change.preferred.node)
                                     : member.zone == change.preferred.zone);
  };
  if (change.preferred.is_set() && std::ranges::none_of(members, may_lead))
    return rejected(status::invalid_argument, (node ? member_name(map_.roster, node) + " is read-only"
                                                    : "all members in zone \"" + zone + "\" are read-only")
                                                + ", and a read-only member never leads: prefer a voter");
  auto* found = change.partition ? find(change.partition) : nullptr;
  if (change.partition && !exists(found))
    return missing(change.partition, map_);
  leader_preference next{without_disk(node), zone};
  auto& current = found != nullptr ? found->preferred : map_.preferred;
  if (current == next)
    return already_applied({}, change.partition);
  current = std::move(next);
  return changed({}, change.partition);
}

map_outcome map_state::apply(operation_id, const map_place_replicas& step) {
  auto* found = find(step.partition);
  if (!exists(found))
    return missing(step.partition, map_);
  auto result = change_placement(*found, map_.roster, step, map_.version + 1);
  if (result.code != status::success)
    return rejected(result.code, std::move(result.reason));
  return result.changed ? changed({}, step.partition) : already_applied({}, step.partition);
}

// -- steps ----------------------------------------------------------------------------------------------------------

map_outcome map_state::on_started(operation_info& operation, const map_begin_operation& command) {
  operation.automatic = static_cast<bool>(command.planned_map_version);
  if (operation.automatic)
    map_.paused = {};
  return changed(operation.id, operation.target);
}

/// Changes the ranges. From here on, the operation cannot be rolled back.
void map_state::commit(operation_info& operation) {
  auto& source = *find(operation.source);
  auto* target = find(operation.target);
  ++source.current;
  if (target != nullptr)
    ++target->current;
  if (operation.kind == operation_kind::split) {
    source.state = partition_state::active;
    if (operation.routed)
      source.range.last = operation.moving.first - 1;
    target->state = partition_state::active;
  } else {
    remove(source);
    if (operation.kind == operation_kind::merge && operation.routed && source.range < target->range)
      target->automatic_boundary = source.automatic_boundary;
    if (operation.kind == operation_kind::merge && operation.routed)
      target->range = {std::min(target->range.first, operation.moving.first),
                       std::max(target->range.last, operation.moving.last)};
  }
  operation.phase = operation_phase::committed;
  operation.source_generation = source.current;
  operation.target_generation = target != nullptr ? target->current : generation{};
}

void map_state::roll_back(operation_info& operation, const std::string& reason) {
  auto& source = *find(operation.source);
  source.state = partition_state::active;
  ++source.current;
  if (operation.kind == operation_kind::split) {
    auto& target = *find(operation.target);
    ++target.current;
    remove(target);
    operation.target_generation = target.current;
  }
  operation.phase = operation_phase::rolling_back;
  operation.source_generation = source.current;
  operation.reason = reason.substr(0, reason_bytes_max);
}

/// Finishes an operation. Only the most recent finished operations stay in the map.
void map_state::end(operation_id id, operation_phase final_phase) {
  find(id)->phase = final_phase;
  cancelled_operations_.erase(id);
  ended_operations_.push_back(id);
  if (ended_operations_.size() > ended_operations_max) {
    std::erase_if(map_.operations, [&](const auto& x) { return x.id == ended_operations_.front(); });
    ended_operations_.erase(ended_operations_.begin());
    prune_tombstones();
  }
}

/// A removed partition is retained while an operation refers to it, or while nothing else marks its id as used.
void map_state::prune_tombstones() {
  std::erase_if(map_.partitions, [this](const partition_info& partition) {
    auto references_it = [&](const operation_info& x) { return x.source == partition.id || x.target == partition.id; };
    return !exists(&partition) && partition.id < map_.next_id && std::ranges::none_of(map_.operations, references_it);
  });
}

// -- records --------------------------------------------------------------------------------------------------------

/// Returns an explicitly placed partition that only this node can lead, because its other voters are in maintenance.
/// Returns null if there is none, or if the node is already in maintenance.
const partition_info* map_state::find_sole_leadership(raft_id id) const {
  const auto* member = map_.roster.find(id);
  if (member == nullptr || member->maintenance)
    return nullptr;
  auto may_lead = [&](raft_id other) {
    const auto* found = map_.roster.find(other);
    return other != id && found != nullptr && found->role == member_role::voter && !found->maintenance;
  };
  auto depends = [&](const std::vector<raft_id>& voters) {
    return std::ranges::binary_search(voters, id) && std::ranges::none_of(voters, may_lead);
  };
  auto found = std::ranges::find_if(map_.partitions, [&](const partition_info& partition) {
    return exists(&partition) && (depends(partition.placement.replicas) || depends(partition.placement.former));
  });
  return found != map_.partitions.end() ? &*found : nullptr;
}

map_outcome map_state::changed(operation_id operation, partition_id partition) {
  ++map_.version;
  return {status::success, operation, partition, {}, true};
}

/// Returns a rejection if a partition with this id cannot be created. Id 0 stands for the next free id.
std::optional<map_outcome> map_state::check_new_partition(partition_id id) const {
  if (live_partition_count_ >= partitions_max)
    return rejected(status::errored, "there are already " + std::to_string(live_partition_count_)
                                       + " partitions, the maximum: merge or remove some of them");
  if (map_.was_removed(id))
    return rejected(status::errored, name(id) + " was removed, and its id cannot be used again");
  if (map_.find(id) != nullptr)
    return rejected(status::errored, name(id) + " already exists");
  if (auto removed = map_.partitions.size() - live_partition_count_; id > map_.next_id && removed >= tombstones_max)
    return rejected(status::errored, name(id) + " has an explicit id, but the map remembers " + std::to_string(removed)
                                       + " removed partitions, and the maximum is " + std::to_string(tombstones_max)
                                       + ": omit the id, so that the cluster selects it");
  if (!id && map_.next_id > id_max)
    return rejected(status::errored, "no partition id is left");
  return std::nullopt;
}

/// Returns the new partition's id, which is the next free one if `id` is 0. Prefers `requested` voters for its
/// replicas.
partition_id map_state::add_partition(partition_id id, bool routed, const hash_range& range, bool receiving,
                                      std::uint32_t factor, replica_selector& nodes,
                                      const std::vector<raft_id>& requested) {
  partition_info added;
  added.id = id ? id : map_.next_id;
  added.state = receiving ? partition_state::receiving : partition_state::active;
  added.routed = routed;
  added.range = routed ? range : hash_range{};
  added.created = map_.version + 1;
  added.created_by_split = receiving;
  added.initial_range = added.range;
  added.initial_machine_version = map_.machine_version;
  added.initial_voters = map_.roster.in_role(member_role::voter);
  added.placement.factor = factor;
  added.placement.version = added.created;
  if (auto count = target_replica_count(map_, added.placement, added.initial_voters.size()); count > 0) {
    added.placement.replicas = added.initial_voters =
      nodes.choose(count, intersection_of(requested, added.initial_voters));
    added.placement.read_only = map_.roster.read_only_members();
    nodes.place({}, added.placement.replicas);
  }
  map_.partitions.insert(std::ranges::lower_bound(map_.partitions, added.id, {}, &partition_info::id), added);
  ++live_partition_count_;
  while (map_.find(map_.next_id) != nullptr)
    ++map_.next_id;
  return added.id;
}

replica_selector map_state::make_replica_selector() const {
  return {map_, map_.roster.in_role(member_role::voter)};
}

void map_state::remove(partition_info& partition) {
  partition.state = partition_state::removed;
  --live_partition_count_;
}

/// Adds the operation at the end, because it has the highest id.
operation_info& map_state::add_operation(operation_id id, operation_kind kind, const partition_info& source) {
  auto& added = map_.operations.emplace_back();
  added.id = last_operation_ = id;
  added.kind = kind;
  added.source = source.id;
  added.routed = source.routed;
  if (source.routed)
    added.moving = source.range;
  added.source_generation = source.current;
  return added;
}

partition_info* map_state::find(partition_id id) noexcept {
  return const_cast<partition_info*>(map_.find(id)); // NOLINT: the map is not const
}

operation_info* map_state::find(operation_id id) noexcept {
  return const_cast<operation_info*>(map_.find(id)); // NOLINT: the map is not const
}

} // namespace kommander
