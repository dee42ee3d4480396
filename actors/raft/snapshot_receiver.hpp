/// The follower's side of a snapshot transfer: tracks the expected chunk and produces the replies. Pure.
///
/// There is one session at a time. Chunks must arrive in order; any other chunk gets a reply with the expected offset.
/// A chunk is acknowledged once stored, so the leader's window bounds the chunks queued at the owner. After the last
/// chunk the import cannot be cancelled, and continues even without its leader, because the content is committed.
#pragma once

#include <optional>

#include "actors/raft/snapshots.hpp"
#include "kommander/config.hpp"

namespace kommander {

class snapshot_receiver {
public:
  explicit snapshot_receiver(const snapshot_settings& limits) : limits_{limits} {}

  /// What to do with a chunk; at most one member is set.
  struct decision {
    std::optional<snapshot_write> write;
    std::optional<snapshot_reply> reply;
  };

  /// Handles a chunk of a needed snapshot from the current leader `from`. Must not be called during an import.
  decision on_chunk(raft_id from, const snapshot_chunk& chunk, time_point now);

  /// True if `chunk` is the intact first chunk of a session, so that its snapshot metadata can be trusted. Later chunks
  /// can be verified only together with all earlier ones.
  [[nodiscard]] static bool is_valid_first_chunk(const snapshot_chunk& chunk);

  /// Records that the data up to `end` is stored. Returns the reply for the leader, if any.
  std::optional<snapshot_reply> stored(const snapshot_stored_input& input, time_point now);

  void close();

  /// Closes a session that has made no progress for `snapshot_step_timeout`, unless it is importing.
  void expire(time_point now);

  /// Returns the session that has ended since the last call. A replaced session is not reported.
  std::optional<snapshot_close> take_closed();

  /// True from the delivery of the last chunk until the import finishes.
  [[nodiscard]] bool is_importing() const noexcept {
    return session_ && session_->complete;
  }

  /// Returns the snapshot metadata, or null if there is no session.
  [[nodiscard]] const snapshot_boundary* boundary() const noexcept {
    return session_ ? &session_->boundary : nullptr;
  }

  /// Returns the local session number, or 0 if there is no session.
  [[nodiscard]] snapshot_session number() const noexcept {
    return session_ ? session_->number : 0;
  }

  /// The import has succeeded or failed, which ends the session. Returns the response to its leader.
  snapshot_reply finish(bool ok);

  /// Returns the time at which `expire` ends the session; `time_point::max()` without one that can expire.
  [[nodiscard]] time_point deadline() const noexcept;

private:
  struct session {
    raft_id leader;
    snapshot_session leader_session = 0; ///< Assigned by the leader.
    snapshot_session number = 0;         ///< Local number, used with the owner.
    snapshot_boundary boundary;
    std::uint64_t received = 0; ///< Bytes passed to the owner.
    std::uint64_t stored = 0;   ///< Bytes stored by the owner.
    std::uint64_t digest = 0;   ///< Digest of the received chunks.
    bool complete = false;      ///< True if the last chunk was received.
    time_point last_progress{};
  };

  snapshot_settings limits_;
  snapshot_session last_session_id_ = 0;
  std::optional<session> session_;
  std::optional<snapshot_close> closed_session_;
};

} // namespace kommander
