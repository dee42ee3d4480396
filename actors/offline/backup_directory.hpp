/// Finds the backup that a `backup_source` names: a directory, one of an archive, or a stream.
#pragma once

#include "actors/offline/backup_reader.hpp"

namespace kommander {

class unnamed_files;

struct opened_backup {
  backup_reader reader;
  std::uint64_t milliseconds = 0; ///< Time to restore to.
};

/// Of a stream, it verifies all states, and keeps the state machine's data only of those that `needs_state` selects.
/// With `unnamed`, which must outlive the result, those data and the logs go into files without a name.
failure_or<opened_backup> open_backup(const backup_source& source, const state_filter& needs_state,
                                      unnamed_files* unnamed = nullptr);

/// A `state_filter` that selects nothing.
inline bool no_state(const partition_map&, const partition_info&) {
  return false;
}

} // namespace kommander
