#include "actors/replicated/map_command.hpp"

#include <type_traits>

#include "actors/common/formatted.hpp"
#include "actors/replicated/map_fields.hpp"

namespace kommander {

// A command's position in the variant is its tag in the log format.
static_assert(
  std::is_same_v<map_command, std::variant<map_initialize, map_create, map_begin_operation, map_advance, map_cancel,
                                           member_change, map_replication, map_place_replicas, map_set_cluster_id,
                                           map_prefer_leader, map_restore, map_pause, map_set_metadata, map_finalize>>);

template <class Codec>
void fields(Codec& codec, map_initialize& command) {
  codec(command.partitions);
  codec.list(command.members, members_max, [&](member_info& member) {
    codec(member.id);
    address_fields(codec, member.address, member.zone);
    name_fields(codec, member.name, member.client);
    // Otherwise a new cluster would lack newer features for as long as one initial member is down.
    auto formats_above_first = static_cast<std::uint8_t>(member.format - 1);
    codec.since(2, formats_above_first);
    if constexpr (Codec::reads)
      member.format = static_cast<std::uint8_t>(formats_above_first + 1);
  });
  codec.number(command.replication_factor, members_max);
  codec.fixed(command.cluster);
  codec(command.machine_version);
  codec.require(command.machine_version != 0);
}

template <class Codec>
void fields(Codec& codec, map_create& command) {
  codec(command.id, command.routed, command.range);
  codec.number(command.replication_factor, members_max);
}

template <class Codec>
void fields(Codec& codec, map_begin_operation& command) {
  codec.choice(command.kind, operation_kind::merge);
  codec.require(command.kind != operation_kind::create);
  codec(command.source, command.target);
  codec.flags(command.routed, command.application_moves_data, command.allow_unowned_range, command.force);
  key_hash_field(codec, command.boundary, /*may_be_any=*/true);
  codec(command.planned_map_version);
  node_ids(codec, command.replicas, members_max);
}

template <class Codec>
void fields(Codec& codec, map_advance& command) {
  codec(command.operation);
  codec.choice(command.from, operation_phase::failed);
  codec.choice(command.to, operation_phase::failed);
  codec.text(command.reason, reason_bytes_max);
}

template <class Codec>
void fields(Codec& codec, map_cancel& command) {
  codec(command.operation);
}

/// Contains only the fields that the step uses.
template <class Codec>
void fields(Codec& codec, member_change& command) {
  codec.choice(command.what, member_step::admit);
  codec(command.node, command.expected);
  if (command.what == member_step::join) {
    address_fields(codec, command.address, command.zone);
    codec(command.replaces, command.format, command.machine_version);
    name_fields(codec, command.name, command.client);
    codec(command.read_only);
  }
  if (command.what == member_step::leave)
    codec.flags(command.evicted, command.removes);
}

template <class Codec>
void fields(Codec& codec, map_replication& command) {
  codec(command.partition);
  codec.number(command.factor, members_max);
}

template <class Codec>
void fields(Codec& codec, map_place_replicas& command) {
  codec(command.partition, command.expected);
  codec.choice(command.to, placement_phase::switching);
  if (command.to == placement_phase::adding)
    node_ids(codec, command.replicas, members_max);
}

template <class Codec>
void fields(Codec& codec, map_set_cluster_id& command) {
  codec.fixed(command.cluster);
  codec.require(command.cluster != 0);
}

template <class Codec>
void fields(Codec& codec, map_prefer_leader& command) {
  codec(command.partition, command.preferred);
}

template <class Codec>
void fields(Codec& codec, map_restore& command) {
  codec(command.bootstrap_node.id);
  address_fields(codec, command.bootstrap_node.address, command.bootstrap_node.zone);
  name_fields(codec, command.bootstrap_node.name, command.bootstrap_node.client);
  codec.fixed(command.cluster);
  codec.since(3, command.format);
  if (command.format != 0)
    codec.list(command.other_members, members_max);
  codec.require(command.format != 0 || command.other_members.empty());
  codec.require(without_disk(command.bootstrap_node.id) && command.cluster != 0);
}

template <class Codec>
void fields(Codec&, map_pause&) {}

template <class Codec>
void fields(Codec& codec, map_finalize&) {
  auto is_present = !Codec::reads; // gives the entry its format
  codec.since(manual_upgrade_format, is_present);
  codec.require(is_present);
}

template <class Codec>
void fields(Codec& codec, map_set_metadata& command) {
  codec.since(2, command.key, command.value);
  codec.require(!command.key.empty());
}

template <class Codec>
void fields(Codec& codec, map_command& command) {
  codec.any_of(command);
}

std::optional<failure> check_metadata(const map_set_metadata& command, const partition_map& map) {
  if (command.key.empty() || command.key.size() > name_bytes_max
      || (map.metadata.size() >= metadata_values_max && !map.metadata.contains(command.key)))
    return failure{status::invalid_argument, "the cluster metadata have at most " + std::to_string(metadata_values_max)
                                               + " values, with names of 1 to " + std::to_string(name_bytes_max)
                                               + " bytes"};
  if (command.value.content.size() > metadata_bytes_max)
    return failure{status::payload_too_large, command.key + " would have "
                                                + std::to_string(command.value.content.size())
                                                + " bytes, but the maximum is " + std::to_string(metadata_bytes_max)};
  if (map.format < 2)
    return failure{status::errored, "not all members are known to read format 2: start and upgrade all of them"};
  return std::nullopt;
}

bytes encode(const map_command& command) {
  return to_formatted(command);
}

std::optional<map_command> decode_map_command(const bytes& data) {
  auto command = from_formatted<map_command>(data);
  if (auto* first = command ? std::get_if<map_initialize>(&*command) : nullptr)
    for (auto& member : first->members) {
      member.role = member_role::voter;
      member.joined = roster_version{1};
    }
  return command;
}

} // namespace kommander
