/// Validates writes, reads and compactions against a partition's log bounds. Shared by all adapters.
#pragma once

#include <functional>

#include "kommander/status.hpp"
#include "kommander/types.hpp"
#include "kommander/wal.hpp"

namespace kommander {

/// Beginning and end of a partition's log.
struct log_bounds {
  log_index boundary;      ///< Last compacted entry, or 0.
  log_index last;          ///< Last entry. Equals `boundary` if the log is empty.
  raft_term boundary_term; ///< Term of the entry at `boundary`, or 0.

  friend bool operator==(const log_bounds&, const log_bounds&) = default;
};

/// Returns the `config` entry that a log stores for the configuration of a snapshot.
entry configuration_entry(const snapshot_boundary& snapshot);

/// Returns the bounds after `part`. Fails with `invalid_argument` for a gap, a decreasing term or a truncation of
/// compacted entries, and with `payload_too_large` if an entry does not fit into a record.
failure_or<log_bounds> bounds_after_write(const log_bounds& before, const partition_write& part);

/// Checks that the log can be compacted up to `boundary`. `read_term` returns the term of that entry.
failure_or<done> check_boundary(partition_id partition, log_position boundary, const log_bounds& bounds,
                                const std::function<failure_or<raft_term>()>& read_term);

/// Checks that `first` … `last` is a valid range for a read.
failure_or<done> check_range(partition_id partition, log_index first, log_index last);

} // namespace kommander
