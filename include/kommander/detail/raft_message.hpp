/// Messages between the cores of one partition. Plain values, free of CAF; net/ defines the wire format.
#pragma once

#include <cstdint>
#include <variant>
#include <vector>

#include "kommander/entry.hpp"
#include "kommander/types.hpp"

namespace kommander {

/// Requests a vote (Raft paper, section 5.2) or a pre-vote (thesis, section 9.6).
struct vote_request {
  bool pre_vote = false;
  bool transfer = false; ///< True for a leadership transfer, which bypasses leader stickiness.
  log_position last;     ///< Last entry of the candidate.

  friend bool operator==(const vote_request&, const vote_request&) = default;
};

struct vote_reply {
  bool pre_vote = false;
  bool granted = false;
  /// The sender's wall clock in milliseconds since 1970, or 0 if unknown. Affects only the log clock, not votes.
  std::uint64_t clock = 0;

  friend bool operator==(const vote_reply&, const vote_reply&) = default;
};

/// Entries that follow `previous` (design rule 2). Without entries, it probes for a match.
struct append_request {
  log_position previous;
  log_index commit; ///< Commit index of the leader.
  std::vector<entry> entries;

  friend bool operator==(const append_request&, const append_request&) = default;
};

struct append_reply {
  bool rejected = false;
  /// If accepted, the last index that matches the leader's log and is durable here. If rejected, the mismatched
  /// `previous.index`.
  log_index index;
  /// If rejected, a hint for the next attempt: the term at `previous.index`, or the last term if the log is shorter,
  /// and that term's first index. Both are 0 if there is none.
  log_position conflict;
  /// If rejected, the sender's last index.
  log_index last;
  /// True if the sender rejected the entries only because its disk queue is full. The leader then waits until a
  /// heartbeat reply is no longer `saturated`. `index` is meaningless.
  bool saturated = false;
  /// True if feeds read from the sender. The leader then announces its last entry's commit without awaiting a
  /// heartbeat.
  bool awaits_commit = false;

  friend bool operator==(const append_reply&, const append_reply&) = default;
};

/// Asserts leadership. `commit` is the minimum of the leader's commit index and the receiver's match index, with that
/// entry's term. The receiver commits only if its log contains this entry, so a disk that lost acknowledged entries
/// cannot commit different ones.
struct heartbeat {
  log_position commit;
  std::uint64_t round = 0; ///< Echoed in the reply.
  bool sleep = false;      ///< True if the log ends at `commit`. A receiver with the same log may quiesce.
  /// True if the receiver needs compacted entries but the sender's state machine cannot export. Informational only.
  bool snapshot_required = false;
  /// Last entry that no peer needs from the sender's log. The receiver keeps later ones, because it may lead next.
  log_index unneeded = {};

  friend bool operator==(const heartbeat&, const heartbeat&) = default;
};

/// Response to a heartbeat. Round 0 is unsolicited and announces that the sender is no longer quiesced.
struct heartbeat_reply {
  std::uint64_t round = 0;
  bool quiesced = false;       ///< True if the sender needs no further heartbeats.
  bool saturated = false;      ///< True if the sender's disk queue is full, so that it rejects entries.
  bool quarantined = false;    ///< True if the sender's log may lack acknowledged entries, and it has not caught up.
  bool machine_hangs = false;  ///< True if the sender's state machine hangs, has thrown, or is still restoring.
  bool disk_full = false;      ///< True if only the reserve is left on the sender's disk.
  bool wants_snapshot = false; ///< True if the sender wants a snapshot even though it may have all entries.

  friend bool operator==(const heartbeat_reply&, const heartbeat_reply&) = default;
};

/// Tells the target of a leadership transfer to start an election immediately (thesis, section 3.10).
struct timeout_now {
  friend bool operator==(const timeout_now&, const timeout_now&) = default;
};

/// Sent to the leader by a replica whose log may lack acknowledged entries; see actors/raft/raft_core_quarantine.cpp.
struct catch_up_request {
  std::uint64_t nonce = 0; ///< Echoed in the reply. Unique across restarts of a node.
  log_index last;          ///< Last entry of the sender.

  friend bool operator==(const catch_up_request&, const catch_up_request&) = default;
};

struct catch_up_reply {
  std::uint64_t nonce = 0;
  bool leads = false;       ///< True if the sender leads in its term.
  log_index last;           ///< Last entry of the sender.
  log_index counted;        ///< From a leader: last entry that it counts as durable on the receiver.
  raft_term last_term = {}; ///< Term of the entry `last`.

  friend bool operator==(const catch_up_reply&, const catch_up_reply&) = default;
};

/// Asks the leader which index a follower must apply before serving its pending reads (thesis, section 6.4).
/// Retransmitted until there is a reply.
struct read_index_request {
  std::uint64_t request = 0; ///< Echoed in the reply. Increases per sender, even across restarts.

  friend bool operator==(const read_index_request&, const read_index_request&) = default;
};

/// The sender was the leader after it received the request, and no entry above `index` was committed then.
struct read_index_reply {
  std::uint64_t request = 0;
  log_index index;

  friend bool operator==(const read_index_reply&, const read_index_reply&) = default;
};

/// A chunk of the leader's snapshot, for a peer that needs compacted entries; see actors/raft/snapshot_sender.hpp.
struct snapshot_chunk {
  std::uint64_t session = 0;     ///< Increases per sender until it restarts.
  log_position position;         ///< Last entry that the snapshot includes.
  log_index configuration_index; ///< Index of the configuration at `position`, or 0 for the initial one.
  bytes configuration;           ///< Payload of that `config` entry. Empty if the index is 0.
  std::uint64_t offset = 0;      ///< Position of `data` in the snapshot.
  bytes data;
  std::uint64_t digest = 0; ///< Digest of all data up to the end of `data`, and of the fields above except `session`;
                            ///< see `chain_digest`.
  bool last = false;        ///< True if this is the last chunk.

  friend bool operator==(const snapshot_chunk&, const snapshot_chunk&) = default;
};

enum class snapshot_response : std::uint8_t {
  wants,     ///< The receiver needs the chunk at `offset`; 0 restarts the session.
  installed, ///< The receiver's log and state machine durably contain everything up to `index`.
  rejected,  ///< The receiver does not accept this snapshot.
};

struct snapshot_reply {
  std::uint64_t session = 0;
  snapshot_response response = snapshot_response::wants;
  std::uint64_t offset = 0;
  log_index index; ///< Installed: last entry of the snapshot.

  friend bool operator==(const snapshot_reply&, const snapshot_reply&) = default;
};

/// A node-to-node RPC, independent of partitions. Both it and its `node_response` may be lost.
struct node_call {
  std::uint64_t id = 0; ///< Echoed in the response. Unique across restarts of a node.
  bytes body;           ///< See actors/rpc/node_request.hpp.
  raft_id target = {};  ///< Node to relay the call to, or 0 if it is for the receiver.
  raft_id origin = {};  ///< Node that the call is relayed for, or 0 if it is the sender's own.

  friend bool operator==(const node_call&, const node_call&) = default;
};

struct node_response {
  std::uint64_t id = 0;
  bytes body;

  friend bool operator==(const node_response&, const node_response&) = default;
};

/// Message between the failure detectors of two nodes, independent of partitions. It may be lost.
struct node_gossip {
  bytes body; ///< See actors/swim/swim_message.hpp.

  friend bool operator==(const node_gossip&, const node_gossip&) = default;
};

/// A leader's claim that the receiving node still follows it in one partition.
struct term_claim {
  partition_id partition;
  raft_term term;
  std::uint64_t round = 0;  ///< The heartbeat round that the claim stands for.
  bool is_followed = false; ///< In a response: true if the claim holds.

  friend bool operator==(const term_claim&, const term_claim&) = default;
};

/// Confirms the reads of many partitions at once; see actors/partition/read/term_check_core.hpp. It may be lost.
struct term_claims {
  bool is_response = false;
  std::vector<term_claim> claims;

  friend bool operator==(const term_claims&, const term_claims&) = default;
};

using raft_message_body =
  std::variant<vote_request, vote_reply, append_request, append_reply, heartbeat, heartbeat_reply, timeout_now,
               catch_up_request, catch_up_reply, read_index_request, read_index_reply, snapshot_chunk, snapshot_reply,
               node_call, node_response, node_gossip, term_claims>;

/// Message between two members of a partition's group.
struct raft_message {
  partition_id partition;
  raft_id from;
  raft_id to;
  raft_term term; ///< Term of the sender. Pre-vote request: term of the planned election.
  raft_message_body body;

  friend bool operator==(const raft_message&, const raft_message&) = default;

  /// Returns the size charged against byte limits.
  [[nodiscard]] std::size_t weight() const noexcept {
    std::size_t sum = 64;
    if (const auto* append = std::get_if<append_request>(&body))
      for (const auto& x : append->entries)
        sum += x.weight();
    if (const auto* chunk = std::get_if<snapshot_chunk>(&body))
      sum += 64 + chunk->configuration.size() + chunk->data.size();
    if (const auto* call = std::get_if<node_call>(&body))
      sum += call->body.size();
    if (const auto* response = std::get_if<node_response>(&body))
      sum += response->body.size();
    if (const auto* gossip = std::get_if<node_gossip>(&body))
      sum += gossip->body.size();
    if (const auto* check = std::get_if<term_claims>(&body))
      sum += check->claims.size() * sizeof(term_claim);
    return sum;
  }

  /// True if the message is for the node rather than a partition's core.
  [[nodiscard]] bool is_between_nodes() const noexcept {
    return std::holds_alternative<node_call>(body) || std::holds_alternative<node_response>(body)
           || std::holds_alternative<node_gossip>(body) || std::holds_alternative<term_claims>(body);
  }

  /// True if the message must not queue behind entries: everything except non-empty appends, chunks and RPCs.
  [[nodiscard]] bool is_control() const noexcept {
    const auto* append = std::get_if<append_request>(&body);
    return (append == nullptr || append->entries.empty()) && !std::holds_alternative<snapshot_chunk>(body)
           && !std::holds_alternative<node_call>(body) && !std::holds_alternative<node_response>(body);
  }
};

} // namespace kommander
