/// Requests of the HTTP port for copies of a partition's state and log. Only within the process of the node.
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

/// Number of a copy, unique in the process.
using copy_number = std::uint64_t;

/// Requests the next part of a partition's state on this node: the bytes of a snapshot (partition/snapshot_stream.hpp).
/// The first request fixes the state.
struct copy_state {
  partition_id partition;
  copy_number copy = 0;
  std::uint64_t offset = 0;  ///< Bytes received before. 0 begins the copy.
  std::size_t bytes_max = 0; ///< Maximum size of the part.
  /// First part: the state after exactly this entry, or after the last entry of its proposal. 0: the present state.
  log_index at = {};
};

/// `snapshot_required`: the state machine does not export its state. `errored`: the partition has passed the wanted entry,
/// or the state machine has refused.
struct state_part {
  status code = status::errored;
  std::string reason = {};        ///< Explanation for the user; empty on success.
  log_index index = {};           ///< Last entry in the state.
  std::uint64_t milliseconds = 0; ///< Time of the latest entry in the state, by the clock of the log.
  bytes data = {};
  bool last = false;         ///< True if this is the last part.
  std::uint64_t library = 0; ///< Digest of that part of the library's state that is equal on all replicas.
  std::uint64_t records = 0; ///< Last part: sum of `state_chunk::digest` over the whole state.
};

/// Ends a copy of the state or the log. Necessary after each copy, also after a complete one.
struct end_copy {
  partition_id partition;
  copy_number copy = 0;
};

/// Requests committed entries from `first` on. Waits for the first of them. A copy has one request at a time; a new one
/// replaces the previous one.
struct copy_log {
  partition_id partition;
  copy_number copy = 0;
  log_index first;
  std::size_t bytes_max = 0; ///< Wanted size of the entries; at least one is returned.
  bool waits = true;         ///< False: the answer is empty if there is no entry yet.
};

/// `snapshot_required`: the log begins later, at `available`.
struct log_part {
  status code = status::errored;
  std::string reason = {};  ///< Explanation for the user; empty on success.
  log_index available = {}; ///< First entry in the log of this node.
  std::vector<entry> entries = {};
};

/// Retains entries on behalf of a client. Unlike a hold of the application, it ends when it exceeds the client's share.
struct retain_for_client {
  partition_id partition;
  log_index index; ///< First entry to keep. 0: the first entry of the log.
  any_actor owner;
  consumer client;
};

using copy_source =
  cafx::typed<state_part(copy_state), void(end_copy), log_part(copy_log), operation_result(retain_for_client)>;

// For `call`.
state_part answer_to(const copy_state&);
log_part answer_to(const copy_log&);
operation_result answer_to(const retain_for_client&);

} // namespace kommander

KOMMANDER_LOCAL_MESSAGE(20'210, kommander::copy_state)
KOMMANDER_LOCAL_MESSAGE(20'211, kommander::state_part)
KOMMANDER_LOCAL_MESSAGE(20'212, kommander::end_copy)
KOMMANDER_LOCAL_MESSAGE(20'213, kommander::copy_log)
KOMMANDER_LOCAL_MESSAGE(20'214, kommander::log_part)
KOMMANDER_LOCAL_MESSAGE(20'219, kommander::retain_for_client)
