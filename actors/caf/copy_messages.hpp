/// Process-local requests that the HTTP port uses to download a partition's state and log.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "actors/common/admission.hpp"
#include "kommander/detail/caf_compat.hpp"
#include "kommander/entry.hpp"
#include "kommander/messages.hpp"
#include "kommander/status.hpp"

namespace kommander {

/// Identifies a copy; unique in the process.
using copy_number = std::uint64_t;

/// Requests the next chunk of a snapshot stream from this node's replica. The first request pins the state.
struct copy_state {
  partition_id partition;
  copy_number copy = 0;
  std::uint64_t offset = 0;  ///< Bytes received so far; 0 starts the copy.
  std::size_t bytes_max = 0; ///< Maximum chunk size.
  /// In the first request, selects the state right after this entry's proposal. 0 selects the current state.
  log_index at = {};
};

/// `snapshot_required` means that the state machine cannot export. `errored` means that the partition is already past
/// the requested entry, or that the state machine rejected the export.
struct state_part {
  status code = status::errored;
  std::string reason = {};        ///< Error message; empty on success.
  log_index index = {};           ///< Last entry in the state.
  std::uint64_t milliseconds = 0; ///< Log clock time of the latest entry in the state.
  bytes data = {};
  bool last = false;         ///< True if this is the last chunk.
  std::uint64_t library = 0; ///< Digest of the library state that is identical on all replicas.
  std::uint64_t records = 0; ///< In the last chunk, the sum of `state_chunk::digest` over the whole state.
};

/// Releases a state or log copy. Required even after a complete one.
struct end_copy {
  partition_id partition;
  copy_number copy = 0;
};

/// Requests committed entries from `first` on, waiting for the first if necessary. A new request for the same copy
/// replaces the pending one.
struct copy_log {
  partition_id partition;
  copy_number copy = 0;
  log_index first;
  std::size_t bytes_max = 0;         ///< Target size; at least one entry is returned.
  bool waits = true;                 ///< If false, responds with no entries instead of waiting.
  bool includes_uncommitted = false; ///< For a salvage: also the entries that this replica cannot confirm.
};

/// `snapshot_required` means that the log starts later, at `available`.
struct log_part {
  status code = status::errored;
  std::string reason = {};  ///< Error message; empty on success.
  log_index available = {}; ///< First entry in the log of this node.
  std::vector<entry> entries = {};
};

/// Retains entries for a client. Unlike an application's hold, it is dropped when it exceeds the client's quota.
struct retain_for_client {
  partition_id partition;
  log_index index; ///< First entry to keep, or 0 for the whole log.
  any_actor owner;
  consumer client;
};

using copy_source =
  cafx::typed<state_part(copy_state), void(end_copy), log_part(copy_log), operation_result(retain_for_client)>;

// For `call`.
state_part response_to(const copy_state&);
log_part response_to(const copy_log&);
operation_result response_to(const retain_for_client&);

} // namespace kommander

KOMMANDER_LOCAL_MESSAGE(20'210, kommander::copy_state)
KOMMANDER_LOCAL_MESSAGE(20'211, kommander::state_part)
KOMMANDER_LOCAL_MESSAGE(20'212, kommander::end_copy)
KOMMANDER_LOCAL_MESSAGE(20'213, kommander::copy_log)
KOMMANDER_LOCAL_MESSAGE(20'214, kommander::log_part)
KOMMANDER_LOCAL_MESSAGE(20'219, kommander::retain_for_client)
