/// The list of partitions in a node's log, persisted in the log's metadata for restarts. Does not depend on CAF.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "kommander/entry.hpp"
#include "kommander/partition_map.hpp"

namespace kommander {

/// Partition in this node's log.
struct hosted_partition {
  partition_info initial;                 ///< The partition as it was created.
  bool dropping = false;                  ///< True if it was removed or moved away, and its log is to be dropped.
  bool moved_away = false;                ///< True if it lives on other nodes and its log is dropped. It may return.
  std::optional<hard_state> saved_vote{}; ///< Term and vote of the dropped log, in case the partition returns.

  friend bool operator==(const hosted_partition&, const hosted_partition&) = default;
};

/// Value of the metadata key `name`.
struct hosted_record {
  static constexpr const char* name = "hosted_partitions";

  map_version last_map;                                ///< Last map applied. Older maps are ignored.
  std::map<partition_id, hosted_partition> partitions; ///< Without partition 0, which is always hosted.

  friend bool operator==(const hosted_record&, const hosted_record&) = default;
};

/// Reconstructs a partition's initial configuration from its entry in any later map.
partition_info initial_info_of(const partition_info& partition);

std::string encode(const hosted_record& record);

/// Parses a record; unset if it is invalid. An empty string, as in a new log, is an empty record.
std::optional<hosted_record> decode_hosted_record(const std::string& data);

} // namespace kommander
