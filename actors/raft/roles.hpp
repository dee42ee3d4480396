/// The Raft roles and their per-role state. Pure.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <string>
#include <variant>
#include <vector>

#include "actors/raft/progress.hpp"
#include "kommander/types.hpp"

namespace kommander {

/// Follows the leader of the term, or waits for one.
struct follower {
  raft_id leader;            ///< 0: unknown.
  time_point last_contact{}; ///< Time of the leader's last message.
  time_span election_timeout{0};
  bool quiesced = false;        ///< True if the leader has quiesced this follower, which stops its election timer.
  unsigned duplicate_votes = 0; ///< Retransmitted vote requests granted since the last leader.
  /// Until when a `timeout_now` may wait for a stalled disk to recover. 0: none is pending.
  time_point timeout_now_deadline{};
  bool disconnected = false; ///< True from a `peer_disconnected_input` about the leader until its next message.
  time_point early_campaign_at = time_point::max(); ///< This follower's turn to campaign, while `disconnected`.
};

/// The votes received in a campaign.
struct ballot {
  std::vector<raft_id> granted, rejected;
  time_point started{};
  time_span election_timeout{0};
};

/// Checks whether it would win an election, without incrementing the term (thesis, section 9.6).
struct pre_candidate : ballot {
  bool has_won = false;  ///< True if the pre-vote is won, and the election is waiting for its permit.
  bool is_early = false; ///< True if it began after a disconnect from the leader.
};

/// Requests votes in its own new term.
struct candidate : ballot {
  bool transfer = false; ///< True if the election is part of a leadership transfer.
};

/// A pending read-index request from a peer.
struct peer_read {
  std::uint64_t request = 0; ///< Echoed in the reply.
  std::uint64_t round = 0;   ///< Heartbeat round that confirms the response. 0: not started.
};

/// Limit on pending `peer_read`s per peer. Further requests are dropped, and the peer retransmits them.
inline constexpr std::size_t peer_reads_max = 64;

/// The leader's quiescence state; see raft_core_quiescence.cpp.
struct quiesce_state {
  time_point idle_since{};         ///< Time of the last activity.
  std::uint64_t quiesce_round = 0; ///< Heartbeat round from which `sleep` is set. 0: none.
  bool quiesced = false;
};

/// Leads the group in its term.
struct leader {
  progress_map peers;
  log_index term_start_index; ///< No-op at the start of this term.
  time_point last_heartbeat{};
  time_point last_quorum_check{};
  std::uint64_t round = 0;            ///< Last heartbeat round.
  std::uint64_t checked_round = 0;    ///< Last round that a `term_check` has confirmed.
  raft_id transferee;                 ///< Target of a transfer. 0: none.
  bool timeout_now_sent = false;      ///< True once the transferee was asked to campaign.
  time_point transfer_deadline{};     ///< Deadline for finding a successor. 0: not looking for one.
  time_point next_transfer_at{};      ///< In maintenance or with a slow disk: earliest time of the next transfer.
  std::uint64_t transferee_round = 0; ///< Round that an automatically chosen transferee must have acknowledged.
  latency_sampler write_latency;      ///< Of the leader's own disk.
  bool has_stalled_in_term = false;   ///< True if that disk is stalled, and was not when this node was elected.
  log_index processed_config_index;   ///< Last committed configuration that was processed.
  std::multimap<raft_id, peer_read> peer_reads;
  quiesce_state quiescence;
  /// The latest rounds, ascending. Excludes overlapping read rounds: a distant peer always has many of those
  /// outstanding.
  std::array<std::uint64_t, missed_heartbeats_max + 1> recent_heartbeat_rounds{};

  /// True if `peer` has missed at most `missed_heartbeats_max` of the `recent_heartbeat_rounds`.
  [[nodiscard]] bool is_responsive(const progress& peer) const noexcept {
    return peer.acked_round >= recent_heartbeat_rounds.front();
  }

  /// True if `peer` gets no entries because its write queue is full: it has rejected some, or it responds to heartbeats
  /// but has not stored the entries that would fill its queue.
  [[nodiscard]] bool is_saturated(const progress& peer) const noexcept {
    return peer.paused() || (peer.fills_write_queue() && is_responsive(peer));
  }

  /// True if `peer` would be useful as a voter: it is responsive, accepts entries, and reports neither possible data
  /// loss nor a stalled state machine. In a quiesced group, all peers have all entries.
  [[nodiscard]] bool is_healthy(const progress& peer) const noexcept;
};

/// Stopped after an invariant violation or a failed write (design rule 11).
struct failed {
  std::string reason;
};

using role_state = std::variant<follower, pre_candidate, candidate, leader, failed>;

} // namespace kommander
