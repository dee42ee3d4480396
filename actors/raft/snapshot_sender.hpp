/// The leader's side of snapshot transfers: the sessions and their progress. Pure.
///
/// Each peer has at most one session. A session that makes no progress for `snapshot_step_timeout` is closed, and the
/// peer's next message opens a new one.
///
/// A session keeps a window of chunks buffered and in flight until the peer has stored them. Without it, 20 ms of
/// latency would cap a snapshot at 13 MB/s. The window starts at one chunk and doubles every round trip. A late
/// acknowledgement halves it, because it means that chunks are queuing ahead of other partitions' entries.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "actors/common/ring_queue.hpp"
#include "actors/raft/snapshots.hpp"
#include "kommander/config.hpp"

namespace kommander {

class snapshot_sender {
public:
  /// An acknowledgement is late if it exceeds the session's minimum round-trip time by this much.
  static constexpr time_span queueing_delay_max = std::chrono::milliseconds{50};

  /// It is also late after this long in total, so a slow link carries one chunk at a time.
  static constexpr time_span response_time_max = std::chrono::milliseconds{500};

  /// Bounds of the exponential backoff after a failed session. It never exceeds `snapshot_step_timeout` either.
  static constexpr time_span backoff_min = std::chrono::milliseconds{500}, backoff_max = std::chrono::seconds{30};

  /// The window stays within `inflight_messages_max` and `inflight_bytes_max`, but is at least one chunk.
  explicit snapshot_sender(const protocol_settings& limits);

  /// Snapshot metadata, identical in all chunks of a session.
  struct header {
    log_position position;
    log_index configuration_index;
    bytes configuration;
  };

  /// Opens a session for `peer` and returns the first read. Returns nothing if the peer already has a session, too many
  /// sessions are open, or its last session failed recently.
  std::optional<snapshot_read> open(raft_id peer, time_point now);

  void close(raft_id peer);

  /// Ends the session after a failure. The peer gets no new session until a backoff has passed.
  void fail(raft_id peer, time_point now);

  /// The peer has installed a snapshot. Ends its session, and resets its backoff.
  void succeed(raft_id peer);

  void close_all();

  /// Closes sessions that have made no progress for `snapshot_step_timeout`.
  void expire(time_point now);

  /// Returns the sessions that have ended since the last call.
  std::vector<snapshot_close> take_closed();

  /// True if `input` is the response to its session's outstanding read.
  [[nodiscard]] bool expects(const snapshot_chunk_input& input) const;

  /// True if the expected `input` has the requested position and size.
  [[nodiscard]] bool fits(const snapshot_chunk_input& input) const;

  /// Buffers a chunk that was read. `metadata` is the same throughout a session.
  void on_chunk(snapshot_chunk_input input, const header& metadata, time_point now);

  /// The peer has stored all data before `offset`. `round`: the leader's last heartbeat round.
  void on_ack(raft_id peer, snapshot_session session, std::uint64_t offset, time_point now, std::uint64_t round = 0);

  /// Called when the peer acknowledges heartbeat `acked_round`. Returns true if the in-flight chunks are presumed lost
  /// and must be resent from the first one. On a slow link, a spurious retransmission delays the response even more, so
  /// the heartbeat must have been sent after the last progress, and retransmissions back off.
  bool maybe_retransmit(raft_id peer, std::uint64_t acked_round, time_point now);

  /// Returns the next chunk that may be sent now, or null. The last chunk waits until all others are stored, because
  /// the peer stops accepting entries when it arrives.
  const snapshot_chunk* next_chunk(raft_id peer, time_point now, std::uint64_t round = 0);

  /// Returns the next read, if the window is not full. A session has at most one outstanding read.
  std::optional<snapshot_read> next_read(raft_id peer);

  /// Returns the number of chunks in memory for `peer`.
  [[nodiscard]] std::size_t buffered_chunks(raft_id peer) const;

  /// Returns the session of `peer`. 0: none.
  [[nodiscard]] snapshot_session session_of(raft_id peer) const;

  [[nodiscard]] std::vector<raft_id> peers() const;

  /// Returns the lowest index of any snapshot being sent, at most `limit`. Its peer will need all later entries.
  [[nodiscard]] log_index lowest_snapshot_index(log_index limit) const;

  [[nodiscard]] std::size_t size() const noexcept {
    return sessions_.size();
  }

private:
  struct buffered_chunk {
    snapshot_chunk chunk;
    time_point sent_at{};   ///< Time of the last transmission.
    std::size_t window = 0; ///< Window size at that time.
    unsigned transmissions = 0;
  };

  struct session {
    snapshot_session number = 0;
    ring_queue<buffered_chunk> chunks; ///< Unacknowledged chunks, in order.
    std::size_t in_flight = 0;         ///< How many of the leading chunks are in flight.
    std::size_t window = 1;            ///< Limit on `in_flight`.
    std::size_t peak_in_flight = 1;    ///< Highest `in_flight` so far.
    bool is_reading = true;            ///< True while the chunk at `offset` is being read.
    bool has_last_chunk = false;       ///< True if the last chunk was read.
    log_position position;
    std::uint64_t offset = 0; ///< Bytes read so far.
    std::uint64_t stored = 0; ///< Bytes that the peer has stored.
    std::uint64_t digest = 0; ///< Digest of the chunks read so far.
    time_point last_progress{};
    time_point waiting_since{};            ///< Start of the wait for the next acknowledgement.
    std::uint64_t round = 0;               ///< Last heartbeat round before that.
    time_span retransmit_delay{0};         ///< Minimum wait before a retransmission.
    time_span min_rtt = response_time_max; ///< Shortest round-trip time seen.
  };

  struct backoff {
    unsigned failures = 0; ///< Since the last success.
    time_point until{};
  };

  void adapt_window(session& transfer, const buffered_chunk& acked, time_span rtt) const;

  snapshot_settings limits_;
  std::size_t window_max_; ///< In chunks.
  snapshot_session last_session_id_ = 0;
  std::map<raft_id, session> sessions_;
  std::map<raft_id, backoff> backoffs_;
  std::vector<snapshot_close> closed_sessions_;
};

} // namespace kommander
