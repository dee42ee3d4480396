/// Pauses the durable actors of a cluster whose data an offline operation has set back.
#pragma once

#include "actors/common/restore_pause.hpp"
#include "actors/replicated/map_command.hpp"

namespace kommander {

/// The lowest format whose map has metadata. Release 0.9 has none, and so can hold no pause.
inline constexpr std::uint8_t pausable_format = 2;

inline constexpr const char* paused_actors_warning =
  "The durable actors stay paused until you run: kommanderctl backup resume";

/// A backup may lack the name of its state machine, and the data of release 0.9 lack the schema.
inline bool has_durable_actors(const partition_map& map, const std::string& machine_name) {
  return map.metadata.contains(durable_schema_key) || machine_name == "durable";
}

/// `milliseconds` is the time of the data.
inline map_command pause_command(const partition_map& map, std::uint64_t milliseconds, bool is_inconsistent) {
  auto found = map.metadata.find(restore_status_key);
  auto earlier = found != map.metadata.end() ? found->second : detail::metadata_value{};
  auto restored = parse_restore_status(earlier.content);
  restored.paused_backup_ms = milliseconds;
  if (is_inconsistent)
    restored.salvage_ms = milliseconds;
  return map_set_metadata{restore_status_key, {earlier.version, kommander::encode(restored)}};
}

} // namespace kommander
