/// How a restore tells durable actors to wait for an operator.
#pragma once

#include <cstdint>

#include "kommander/encoding.hpp"

namespace kommander {

/// Key of the durable actors' schema in the cluster metadata.
inline constexpr const char* durable_schema_key = "durable.schema";

/// Key of the `restore_status` in the cluster metadata. With the schema, the suspensions and the indexes, it takes the
/// last of the `metadata_values_max` keys.
inline constexpr const char* restore_status_key = "durable.restore";

/// Both times are in milliseconds since 1970.
struct restore_status {
  std::uint64_t paused_backup_ms = 0; ///< Time of the restored backup. 0 once an operator has resumed the cluster.
  /// Time of the last inconsistent backup that was restored, or of the last recovery, or 0. An earlier ask may have lost its
  /// message or its outcome.
  std::uint64_t salvage_ms = 0;
};
KOMMANDER_FIELDS(restore_status, paused_backup_ms, salvage_ms)

/// An unreadable value counts as a pause, because nothing shows that an operator has resumed the cluster.
inline restore_status parse_restore_status(const bytes& value) {
  if (value.empty())
    return {};
  auto parsed = decode<restore_status>(value);
  return parsed ? *parsed : restore_status{.paused_backup_ms = 1};
}

} // namespace kommander
