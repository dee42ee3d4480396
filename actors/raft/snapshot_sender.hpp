/// Sending side of snapshots on a leader: the peers with a transfer, and their progress. Pure.
///
/// Each peer has at most one session. The leader repeats a part until the peer requests the next one, so a session
/// keeps only one part in memory. A session without progress for `snapshot_step_timeout` ends. The next message from
/// its peer opens a new one.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "actors/raft/snapshots.hpp"
#include "kommander/config.hpp"

namespace kommander {

class snapshot_sender {
public:
  explicit snapshot_sender(const snapshot_settings& limits) : limits_{limits} {}

  /// Description of the snapshot, the same in all parts of a session.
  struct head {
    log_position position;
    log_index configuration_index;
    bytes configuration;
  };

  /// Opens a session for `peer` and returns the first part to read. Unset: the peer has a session, too many sessions
  /// run, or its last session has failed recently.
  std::optional<snapshot_read> open(node_id peer, time_point now);

  void close(node_id peer);

  /// Ends the session after a failure. The peer gets no new session before `snapshot_step_timeout` has passed.
  void fail(node_id peer, time_point now);

  void close_all();

  /// Ends sessions without progress for `snapshot_step_timeout`.
  void expire(time_point now);

  /// Returns the sessions that have ended since the last call.
  std::vector<snapshot_close> take_closed();

  /// True if `part` answers the open read of its session.
  [[nodiscard]] bool expects(const snapshot_chunk_input& part) const;

  /// True if the expected `part` has the requested position and size.
  [[nodiscard]] bool fits(const snapshot_chunk_input& part) const;

  /// Stores the part that was read; `about` is the same for a whole session. Returns the message to send.
  /// `round`: the leader's last heartbeat round.
  const snapshot_chunk& take(snapshot_chunk_input part, const head& about, time_point now, std::uint64_t round = 0);

  /// The peer requests the part at `offset`. Returns the next part to read, if any.
  std::optional<snapshot_read> wanted(node_id peer, snapshot_session session, std::uint64_t offset, time_point now);

  /// Returns the part without an answer, to send it again, or null.
  [[nodiscard]] const snapshot_chunk* unanswered(node_id peer) const;

  /// True if the unanswered part must be sent again now. On a slow link, a needless repetition delays the answer
  /// further. So the peer must have answered a later heartbeat (`round_heard`), and the pauses grow.
  bool repeats(node_id peer, std::uint64_t round_heard, std::uint64_t round, time_point now);

  /// Returns the session of `peer`. 0: none.
  [[nodiscard]] snapshot_session session_of(node_id peer) const;

  [[nodiscard]] std::vector<node_id> peers() const;

  /// Returns the lowest position of a sent snapshot, at most `limit`. Its peer needs all later entries next.
  [[nodiscard]] log_index lowest_position(log_index limit) const;

  [[nodiscard]] std::size_t size() const noexcept {
    return sessions_.size();
  }

private:
  struct session {
    snapshot_session number = 0;
    std::optional<snapshot_chunk> chunk; ///< Part without an answer. Unset while the next part is being read.
    log_position position;
    std::uint64_t offset = 0; ///< Position of the part.
    std::uint64_t digest = 0; ///< Digest of all earlier parts.
    time_point progress{};
    time_point sent{};       ///< Time when the part has last left …
    std::uint64_t round = 0; ///< … and the last heartbeat round before that.
    duration pause{0};       ///< Minimum time until its repetition.
  };

  snapshot_settings limits_;
  snapshot_session last_ = 0;
  std::map<node_id, session> sessions_;
  std::map<node_id, time_point> not_before_; ///< Peers with a failed last session.
  std::vector<snapshot_close> closed_;
};

} // namespace kommander
