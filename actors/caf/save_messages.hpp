/// What a replica asks of a state machine that saves only on request, which is a `class_machine`.
#pragma once

#include "kommander/state_machine.hpp"

namespace kommander {

/// Requests a snapshot file with all entries that were delivered before. Nothing is written if the file is up to date.
struct save_snapshot {
  partition_id partition;
  log_index results_kept; ///< The file must have no results up to this index.
  log_index removed;      ///< The last entry, if a rollback has removed it. The file then covers it too.
};

/// The response, once the file is durable.
struct snapshot_saved {
  log_index durable_index;
  std::uint64_t state_bytes = 1; ///< Size of the state in the file, without the results; at least 1.
};

using saving_machine = cafx::typed<snapshot_saved(save_snapshot)>;

} // namespace kommander

KOMMANDER_LOCAL_MESSAGE(20'670, kommander::save_snapshot)
KOMMANDER_LOCAL_MESSAGE(20'671, kommander::snapshot_saved)
