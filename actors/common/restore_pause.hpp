/// How a restore tells durable actors to wait for an operator.
#pragma once

namespace kommander {

/// Key of the durable actors' schema in the cluster metadata. A restore pauses every cluster that has one. Unlike the name
/// of the state machine, it is part of the data, so no backup lacks it.
inline constexpr const char* durable_schema_key = "durable.schema";

/// Key in the cluster metadata. The value is the encoded time of the backup in milliseconds, or empty once it is resumed.
inline constexpr const char* restore_pause_key = "durable.pause";

/// Key in the cluster metadata. The value is the encoded time of the last inconsistent backup that was restored. An ask from
/// before that time may have lost its message or its outcome.
inline constexpr const char* salvage_time_key = "durable.salvage";

} // namespace kommander
