#include "actors/node/hosted_record.hpp"

#include "actors/replicated/map_fields.hpp"

namespace kommander {

template <class Codec>
void fields(Codec& codec, hosted_partition& partition) {
  auto has_promised = partition.kept.has_value();
  codec(partition.birth.id, partition.birth.created);
  codec.flags(partition.birth.routed, partition.birth.created_by_split, partition.ending, partition.away, has_promised);
  codec(partition.birth.initial_range, partition.birth.initial_machine_version);
  node_ids(codec, partition.birth.initial_voters, members_max);
  if (has_promised) {
    auto& promised = partition.kept ? *partition.kept : partition.kept.emplace();
    codec(promised.current_term, promised.voted_for, promised.incomplete);
  }
  codec.require(partition.birth.id && (!partition.away || (!partition.ending && has_promised)));
}

template <class Codec>
void fields(Codec& codec, hosted_record& record) {
  codec(record.seen);
  codec.list(record.partitions);
}

partition_info birth_of(const partition_info& x) {
  partition_info birth;
  birth.id = x.id;
  birth.state = x.created_by_split ? partition_state::receiving : partition_state::active;
  birth.routed = x.routed;
  birth.range = x.initial_range;
  birth.created = x.created;
  birth.created_by_split = x.created_by_split;
  birth.initial_range = x.initial_range;
  birth.initial_voters = x.initial_voters;
  birth.initial_machine_version = x.initial_machine_version;
  return birth;
}

std::string encode(const hosted_record& record) {
  std::string result;
  byte_writer{result}.formatted(record);
  return result;
}

std::optional<hosted_record> decode_hosted_record(const std::string& data) {
  hosted_record record;
  if (data.empty())
    return record;
  byte_reader in{bytes::copy(data)};
  in.formatted(record);
  for (auto& [id, partition] : record.partitions) {
    in.require(id == partition.birth.id);
    partition.birth = birth_of(partition.birth);
  }
  if (!in.complete())
    return std::nullopt;
  return record;
}

} // namespace kommander
