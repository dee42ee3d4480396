/// Gets a node's release accepted by the cluster, and keeps its gate and its type suspensions up to date (docs/internals/durable-actors.md).
#pragma once

#include "actors/common/restore_pause.hpp"
#include "actors/durable/runtime.hpp"
#include "actors/durable/schema/schema.hpp"

namespace kommander::durable {

/// Name of the metadata value with the `catalog`.
inline constexpr const char* catalog_key = durable_schema_key;

/// The metadata as of one map. A node keeps them in a file, because after a crash its log may not show them as committed.
struct metadata_copy {
  std::uint64_t cluster = 0;
  std::map<std::string, detail::metadata_value> values = {};

  friend bool operator==(const metadata_copy&, const metadata_copy&) = default;
};
KOMMANDER_FIELDS(metadata_copy, cluster, values)

struct local_release {
  schema own;
  std::uint64_t replaces = 0; ///< `durable_options::replace_schema`.
  metadata_copy saved = {};   ///< Empty if the file is missing or damaged.
};

/// Reads the copy in `directory`, and fails with `schema_conflict` if the release conflicts with it. Blocks.
failure_or<local_release> prepare_release(const std::vector<detail::durable_type>& types,
                                          const durable_options& options, const std::string& directory);

/// The watcher ends with `node`, and stops it if the cluster rejects the release.
void watch_release(const raft_actor& node, std::shared_ptr<const application> app, local_release release,
                   const detail::durable_setup& setup, std::shared_ptr<detail::store_health> store);

} // namespace kommander::durable
