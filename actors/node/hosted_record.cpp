#include "actors/node/hosted_record.hpp"

#include "actors/replicated/map_fields.hpp"

namespace kommander {

template <class Codec>
void fields(Codec& codec, hosted_partition& partition) {
  auto has_vote = partition.saved_vote.has_value();
  codec(partition.initial.id, partition.initial.created);
  codec.flags(partition.initial.routed, partition.initial.created_by_split, partition.dropping, partition.moved_away,
              has_vote);
  codec(partition.initial.initial_range, partition.initial.initial_machine_version);
  node_ids(codec, partition.initial.initial_voters, members_max);
  if (has_vote) {
    auto& vote = partition.saved_vote ? *partition.saved_vote : partition.saved_vote.emplace();
    codec(vote.current_term, vote.voted_for, vote.incomplete);
  }
  codec.require(partition.initial.id && (!partition.moved_away || (!partition.dropping && has_vote)));
}

template <class Codec>
void fields(Codec& codec, hosted_record& record) {
  codec(record.last_map);
  codec.list(record.partitions);
}

partition_info initial_info_of(const partition_info& x) {
  partition_info initial;
  initial.id = x.id;
  initial.state = x.created_by_split ? partition_state::receiving : partition_state::active;
  initial.routed = x.routed;
  initial.range = x.initial_range;
  initial.created = x.created;
  initial.created_by_split = x.created_by_split;
  initial.initial_range = x.initial_range;
  initial.initial_voters = x.initial_voters;
  initial.initial_machine_version = x.initial_machine_version;
  return initial;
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
    in.require(id == partition.initial.id);
    partition.initial = initial_info_of(partition.initial);
  }
  if (!in.complete())
    return std::nullopt;
  return record;
}

} // namespace kommander
