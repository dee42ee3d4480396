/// Snapshot and compaction messages between a core and its owner. The owner exports, imports and stores the data; the
/// core decides who gets a snapshot and when. See raft_core_snapshots.cpp.
#pragma once

#include <cstdint>

#include "kommander/detail/raft_message.hpp"
#include "kommander/types.hpp"
#include "kommander/wal.hpp"

namespace kommander {

/// Session number. Outgoing and incoming sessions are numbered separately, and a core never reuses a number.
using snapshot_session = std::uint64_t;

/// Returns the XXH3-64 digest of a chunk's data and snapshot metadata, because a wrong position or membership is as
/// harmful as wrong data. It is seeded with the `previous` chunk's digest (0 for the first chunk), so missing or
/// reordered chunks change it.
std::uint64_t chain_digest(std::uint64_t previous, const snapshot_chunk& chunk);

// -- outputs ------------------------------------------------------------------------------------------------------

/// Requests a chunk of the state machine's exported state. The owner responds with `snapshot_chunk_input` or
/// `snapshot_unavailable_input`. Offset 0 starts an export, which must remain until the session ends.
struct snapshot_read {
  raft_id peer;
  snapshot_session session = 0;
  std::uint64_t offset = 0;
  std::size_t bytes_max = 0;

  friend bool operator==(const snapshot_read&, const snapshot_read&) = default;
};

/// Appends `data` to the session's stored chunks; the owner responds with `snapshot_stored_input`. Further chunks,
/// except the last one, may follow before that response. Offset 0 discards all previously received chunks. After the
/// last chunk, the owner imports the snapshot atomically and durably, as soon as the state machine has finished its
/// earlier work, and responds with `snapshot_imported_input`.
struct snapshot_write {
  snapshot_session session = 0;
  log_position position; ///< Last entry that the snapshot includes.
  std::uint64_t offset = 0;
  bytes data;
  bool last = false;

  friend bool operator==(const snapshot_write&, const snapshot_write&) = default;
};

/// A session has ended. The owner releases its data.
struct snapshot_close {
  raft_id peer; ///< The receiving peer, or 0 for an incoming session.
  snapshot_session session = 0;

  friend bool operator==(const snapshot_close&, const snapshot_close&) = default;
};

// -- inputs -------------------------------------------------------------------------------------------------------

/// Response to a `snapshot_read`: at most `bytes_max` bytes, and empty only at the end. `index` is the last entry in the
/// exported state, the same for a whole session. The state machine has applied everything up to it, and it was the last
/// entry of an `apply`.
struct snapshot_chunk_input {
  raft_id peer;
  snapshot_session session = 0;
  log_index index;
  std::uint64_t offset = 0;
  bytes data;
  bool last = false;
};

/// The export is missing or unreadable. The core retries after a backoff.
struct snapshot_unavailable_input {
  raft_id peer;
  snapshot_session session = 0;
};

/// Gives a leader the exact time before a `snapshot_chunk_input` or `snapshot_reply`, because ticks are too coarse to
/// reveal queuing on the link. Optional, and triggers no timer.
struct snapshot_time_input {
  time_point now{};
};

/// The session's data is stored up to offset `end`.
struct snapshot_stored_input {
  snapshot_session session = 0;
  std::uint64_t end = 0;
};

/// The snapshot was imported durably, or the import failed and left the state machine unchanged. The owner may also
/// fail an incomplete session in order to reject it.
struct snapshot_imported_input {
  snapshot_session session = 0;
  bool ok = false;
};

/// The state machine already holds everything up to `index` from a previous run, although this core has applied less.
/// Those entries must therefore be committed.
struct machine_index_input {
  log_index index;
};

/// Lets a sole voter's log continue after the index of the last `machine_index_input`, although it lacks the entries up
/// to there. The first such input commits the log. The second, once everything is applied, installs the new boundary.
struct fast_forward_input {};

/// Asks to replace a follower's state with a snapshot from the leader, regardless of its log; see
/// raft_core_snapshots.cpp. The request ends with the next import, and cannot be withdrawn after the last chunk.
struct reseed_input {
  bool wanted = true; ///< False withdraws the request, and the replica keeps its own state.
};

/// Allows compaction up to `index`, which the state machine has persisted. `index` must be the last entry of an `apply`
/// batch. The core retains any entries that it still needs.
struct compact_input {
  log_index index;
};

} // namespace kommander
