/// The leader's view of a peer's log, and which entries to send next (thesis, section 10.2.1; design rule 9). Pure.
#pragma once

#include <cstdint>
#include <map>

#include "actors/common/ring_queue.hpp"
#include "actors/raft/latency_sampler.hpp"
#include "kommander/types.hpp"

namespace kommander {

enum class replication_mode : std::uint8_t {
  probe,     ///< The match index is unknown: one append at a time.
  replicate, ///< Appends are pipelined, up to the in-flight limits.
  snapshot,  ///< The peer needs compacted entries.
};

/// A peer that misses more heartbeat rounds than this is considered unreachable.
inline constexpr std::uint64_t missed_heartbeats_max = 3;

/// How much a leader may have sent to a peer without an acknowledgement. The last append may exceed the limits.
struct inflight_limits {
  std::size_t messages_max = 0;
  std::size_t bytes_max = 0;
  /// The capacity of the peer's write queue. It would reject more, and then get nothing until the next heartbeat.
  std::size_t entries_max = 0;
};

/// Replication progress of one peer. Invariant: `match < next`. Entries up to `match` are durable on the peer.
class progress {
public:
  progress(log_index next, const inflight_limits& limits) : next_index_{next}, limits_{limits} {}

  [[nodiscard]] log_index match() const noexcept {
    return match_index_;
  }

  [[nodiscard]] log_index next() const noexcept {
    return next_index_;
  }

  [[nodiscard]] replication_mode mode() const noexcept {
    return mode_;
  }

  /// True if another append may be sent now.
  [[nodiscard]] bool may_send() const noexcept;

  /// Records an append of `bytes` that ends at `last`. In replicate mode, `next` advances to `last + 1`. In probe mode,
  /// the next append waits for a response or a heartbeat reply.
  void sent(log_index last, std::size_t bytes);

  /// Records that the peer has persisted all entries up to `index`, and returns true if that is progress. In probe mode
  /// this completes the probe, and replication resumes after the probe's entries.
  bool accepted(log_index index);

  /// Records that the peer rejected an append after `previous`; the next probe starts after `candidate`. Returns false
  /// and changes nothing if the rejection is stale.
  bool rejected(log_index previous, log_index candidate);

  /// The peer's disk has lost acknowledged entries, which voids its earlier acknowledgements. Its log ends at `last`.
  void on_entries_lost(log_index last);

  /// Returns to probing from the match index, with nothing in flight.
  void restart();

  /// The peer needs compacted entries.
  void needs_snapshot();

  /// The peer has installed a snapshot up to `index`. Unless it has already acknowledged that index, probing resumes
  /// there to find out what its log contains.
  void installed(log_index index);

  /// Allows a lost probe to be retransmitted.
  void on_heartbeat_reply() noexcept {
    probe_sent_ = false;
  }

  /// Stops sending entries until `resume`. In-flight entries are then retransmitted.
  void pause();

  void resume() noexcept {
    paused_ = false;
  }

  [[nodiscard]] bool paused() const noexcept {
    return paused_;
  }

  /// True if the unacknowledged entries would fill the peer's write queue.
  [[nodiscard]] bool fills_write_queue() const noexcept {
    return mode_ == replication_mode::replicate && distance(match_index_ + 1, next_index_) >= limits_.entries_max;
  }

  [[nodiscard]] std::size_t inflight_messages() const noexcept {
    return inflight_.size();
  }

  [[nodiscard]] std::size_t inflight_bytes() const noexcept {
    return inflight_bytes_;
  }

  /// Releases unused queue memory.
  void shrink() {
    inflight_.shrink();
  }

  // The leader sets the following fields itself.

  bool recently_active = false;     ///< True if the peer has responded since the last quorum check.
  time_point last_contact{};        ///< Time of its last response. 0: none yet.
  bool reading = false;             ///< True if entries for the peer are being read from the log.
  bool read_failed = false;         ///< True if that read failed. It is retried with the next heartbeat.
  log_index commit_sent;            ///< Highest commit index sent to the peer.
  std::uint64_t acked_round = 0;    ///< Last heartbeat round that the peer acknowledged.
  bool quarantined = false;         ///< `quarantined` of the last response.
  bool machine_hangs = false;       ///< `machine_hangs` of the last response.
  bool disk_full = false;           ///< `disk_full` of the last response.
  std::uint64_t quiesced_round = 0; ///< Last round in which it reported being quiesced.
  bool wants_snapshot = false;      ///< `wants_snapshot` of the last response.
  bool awaits_commit = false;       ///< `awaits_commit` of the last acknowledgement.
  latency_sampler write_latency;    ///< Includes the round trip.

private:
  struct inflight_append {
    log_index last;
    std::size_t bytes;
  };

  log_index match_index_;
  log_index next_index_;
  replication_mode mode_ = replication_mode::probe;
  bool probe_sent_ = false;
  bool paused_ = false;
  log_index probe_last_index_; ///< Last entry of the outstanding probe.
  std::size_t probe_bytes_ = 0;
  ring_queue<inflight_append> inflight_;
  std::size_t inflight_bytes_ = 0;
  inflight_limits limits_;
};

/// Ordered, so that simulator runs are reproducible.
using progress_map = std::map<raft_id, progress>;

} // namespace kommander
