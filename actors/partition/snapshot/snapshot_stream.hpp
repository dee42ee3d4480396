/// The snapshot byte stream: the length of the replicated state (4 bytes, little-endian), that state, and the state
/// machine's exported data. Both are as of the same index. The Raft core selects the receivers. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "actors/raft/snapshots.hpp"

namespace kommander {

/// The leader's side. It reads from the state machine and slices the stream into the parts that the core requests.
///
/// An export starts between two apply batches. The replicated state is captured when the first request is sent, and the
/// state machine captures its own state on receiving that request. Each session buffers part of the stream.
class snapshot_export {
public:
  /// Asks the state machine for data. An empty cursor starts an export.
  struct machine_request {
    raft_id peer;
    snapshot_session session = 0;
    log_index index;
    bytes cursor;
    std::size_t bytes_max = 0;
  };

  /// The response to a `machine_request`.
  struct response {
    bytes data;
    bytes cursor; ///< Position of the next part; not empty, except in the last response.
    bool last = false;
  };

  /// Queues a read from the core, which requests a session's parts in order, one at a time.
  void read(const snapshot_read& request);

  /// True if an export waits for `begin`.
  [[nodiscard]] bool has_unstarted_export() const noexcept;

  /// Starts all waiting exports. `state` is the replicated state as of `index`, and everything up to it is handled.
  /// `skips_copies` leaves those waiting that are not for a peer.
  void begin(log_index index, const bytes& state, bool skips_copies = false);

  void on_response(raft_id peer, snapshot_session session, const response& reply);

  /// The state machine failed a request in this session.
  void failed(raft_id peer, snapshot_session session);

  /// Closes a session. True if the state machine has an export for it, which it may now drop.
  bool close(raft_id peer, snapshot_session session);

  /// Ends all sessions, and returns those for which the state machine has an export.
  std::vector<snapshot_session> close_all();

  std::vector<machine_request> take_requests() {
    return std::exchange(requests_, {});
  }

  std::vector<snapshot_chunk_input> take_chunks() {
    return std::exchange(chunks_, {});
  }

  std::vector<snapshot_unavailable_input> take_failures() {
    return std::exchange(failures_, {});
  }

  /// Bytes handed to the core for `peer`. Empty: no session.
  [[nodiscard]] std::optional<std::uint64_t> sent_to(raft_id peer) const;

  /// The index of the snapshot for `peer`. Empty: no export has started.
  [[nodiscard]] std::optional<log_index> index_for(raft_id peer) const;

  /// Returns the number of bytes in memory.
  [[nodiscard]] std::size_t buffered() const noexcept;

private:
  struct session {
    std::optional<snapshot_read> pending_read; ///< The core's outstanding request.
    log_index index;
    std::string buffer; ///< The stream from `offset` on …
    std::uint64_t offset = 0;
    bytes cursor; ///< … and the state machine's cursor for the data after it.
    bool begun = false;
    bool awaits_machine = false; ///< A request to the state machine is outstanding.
    bool last = false;           ///< True if the state machine has sent all data.
  };

  using key = std::pair<raft_id, snapshot_session>;

  void serve(const key& id, session& stream);
  void request_data(const key& id, session& stream);

  std::map<key, session> sessions_;
  std::vector<machine_request> requests_;
  std::vector<snapshot_chunk_input> chunks_;
  std::vector<snapshot_unavailable_input> failures_;
};

/// The follower's side. It splits the replicated state from the state machine's data. Only the latest session counts.
class snapshot_import {
public:
  /// A part for the state machine.
  struct part {
    std::uint64_t offset = 0; ///< In the state machine's data.
    bytes data;
    bool last = false;
  };

  enum class outcome {
    stored,    ///< The part has no data for the state machine.
    forwarded, ///< `to_machine` must go to the state machine.
    rejected,  ///< The stream is invalid.
  };

  struct decision {
    outcome what = outcome::rejected;
    part to_machine;
  };

  /// Consumes a session's next part. Offset 0 starts a new session.
  decision take(const snapshot_write& received);

  void close() noexcept {
    *this = snapshot_import{};
  }

  /// Current session; 0: none.
  [[nodiscard]] snapshot_session session() const noexcept {
    return session_;
  }

  [[nodiscard]] log_index index() const noexcept {
    return index_;
  }

  /// The encoded replicated state, complete after the last part.
  [[nodiscard]] bytes state() const {
    return bytes::copy(state_);
  }

  /// True if the state machine got a part of this session.
  [[nodiscard]] bool reached_machine() const noexcept {
    return reached_machine_;
  }

private:
  snapshot_session session_ = 0;
  log_index index_;
  std::string length_prefix_;
  std::string state_;
  std::uint64_t offset_ = 0;
  bool reached_machine_ = false;
};

} // namespace kommander
