/// Requests for the log and the state machine of one partition: proposals, decisions, checkpoints and queries.
///
/// Any node takes these requests. It passes a proposal, a decision, a checkpoint or a query on to the leader of the
/// partition, and repeats it where that has no second effect. The fields `forward` and `timeout` change this:
///  - `forward`: false if only the node that receives the request may answer. If it does not lead: `node_is_not_leader`.
///  - `timeout`: maximum time until the answer. 0: `proposal_timeout`, which also limits each single attempt.
///
/// A request names its `partition`, or its key in `key_hash`, or both:
///  - Only the key: the node finds the partition that owns it. While the key moves, a forwarded request waits for it.
///  - Both: the partition answers `partition_moved` unless it owns the key.
///  - Neither: the request goes to partition 0.
#pragma once

#include <chrono>
#include <concepts>
#include <initializer_list>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kommander/bytes.hpp"
#include "kommander/partition_map.hpp"
#include "kommander/status.hpp"
#include "kommander/types.hpp"

namespace kommander {

/// Payloads of a proposal. Text and a single payload convert to a list with one element.
class payload_list : public std::vector<bytes> {
public:
  payload_list() = default;

  payload_list(std::vector<bytes> many) : std::vector<bytes>{std::move(many)} {} // NOLINT: implicit on purpose

  payload_list(std::initializer_list<bytes> many) : std::vector<bytes>{many} {}

  payload_list(bytes one) { // NOLINT: implicit on purpose
    push_back(std::move(one));
  }

  template <class Text>
  requires std::convertible_to<const Text&, std::string_view> payload_list(
    const Text& one) { // NOLINT: implicit on purpose
    push_back(bytes::copy(one));
  }
};

/// Appends entries to a partition's log. Several payloads are one proposal: consecutive indexes, all or nothing.
/// The state machine may still refuse single ones.
///
/// With `client` and `sequence`, a proposal may be repeated at any leader. It is applied once, and every success
/// returns the position of the first attempt. Each new proposal has a higher `sequence`. The log remembers the last 64
/// answers. If the answer is no longer known, the result is `session_expired`. The first number selects the kind of
/// the session (include/reference/sessions.md):
///  - The present time in microseconds since 1970: a *dated* session. A partition takes any number of them, and never
///    applies a request twice. A wrong clock only causes `session_expired`, with a good number in `first_sequence`.
///  - 1: a *counted* session. It ends when the client proposes nothing for an hour of log time. A repetition of request
///    1 after that hour is applied again. Beyond `counted_sessions_max`, new ones get `proposal_queue_full`.
///
/// A pair of `client` and `sequence` names one proposal in the whole cluster, because sessions move with their keys. So
/// use another `client` in each partition, and continue the numbers after a split or merge.
struct propose {
  partition_id partition = {}; ///< Partition that receives the entries. Unset: the owner of `key_hash`.
  std::string type = {};       ///< Name that the application gives to the entries; 0 to 255 bytes.
  payload_list payloads;       ///< At least one payload, each with up to `payload_bytes_max` bytes.
  /// False: the entries wait for `commit_proposal` or `rollback_proposal` with the ticket of the result, also after a
  /// change of leaders. Only committed ones reach a state machine. Later proposals do not wait for them.
  bool auto_commit = true;
  generation expected_generation = {};        ///< If set: `partition_moved` unless it is the current one.
  std::uint32_t key_hash = any_key;           ///< `route_key` of the key that the entries change.
  client_id client = {};                      ///< Id of the client's session. 0: a retry may be applied twice.
  std::uint64_t sequence = 0;                 ///< Number of the proposal in the session, at least 1.
  std::chrono::milliseconds decide_within{0}; ///< Manual proposal: time until its rollback without a decision. 0: none.
  bool forward = true;                        ///< False: only this node may answer.
  std::chrono::milliseconds timeout{0};       ///< Time until the answer. 0: `proposal_timeout`.
};

struct propose_result {
  status code = status::errored; ///< Result; `outcome(code)` tells whether the entries are applied.
  hlc_timestamp ticket;          ///< Ticket of the proposal. 0: not appended.
  log_index index;               ///< Index of the last entry. 0: not appended.
  node_info leader;              ///< Leader, if known. Id 0: unknown.
  std::string reason; ///< Explanation for the user. With `success`: empty, or why the state machine refused the entry.
  std::uint64_t first_sequence = 0; ///< With `session_expired`: number with which a new dated session can begin.
};

/// Maximum number of counted sessions that a partition has seen within an hour.
inline constexpr std::size_t counted_sessions_max = 16'384;

/// Maximum size of a proposal with any settings, in bytes. Each node can therefore receive each entry.
inline constexpr std::size_t proposal_bytes_max = std::size_t{64} << 20;

/// Type of the proposal from `close_session`.
inline constexpr std::string_view close_session_type = "kommander.close_session";

/// Returns the proposal that closes a session: the partition drops its answers, and its earlier requests get
/// `session_expired`. `sequence`: the next unused number. No state machine receives the proposal.
inline propose close_session(partition_id partition, client_id client, std::uint64_t sequence) {
  return {partition, std::string{close_session_type}, {}, true, {}, any_key, client, sequence};
}

/// Entry of a `propose_batch`. Each is a separate proposal, with the fields of `propose`.
struct batch_entry {
  std::string type;
  bytes payload;
  bool auto_commit = true;
  generation expected_generation = {};
  std::uint32_t key_hash = any_key;
};

/// Several proposals in one request. They are appended in this order, each with its own ticket, index and result. If
/// one is refused, the others continue.
struct propose_batch {
  partition_id partition = {}; ///< Unset: the owner of the first key. It refuses the keys of other partitions.
  std::vector<batch_entry> entries;
  client_id client = {};
  std::uint64_t sequence = 0; ///< With a client: sequence of the first of up to 64 entries. The others follow.
  std::chrono::milliseconds decide_within{0}; ///< As in `propose`.
  bool forward = true;                        ///< False: only this node may answer.
  std::chrono::milliseconds timeout{0};       ///< Time until the answer. 0: `proposal_timeout`.
};

struct propose_batch_result {
  std::vector<propose_result> results; ///< One result per entry, in the same order.
};

/// Commits a manual proposal: its entries reach the state machine at the position of this decision in the log. A
/// repeated decision succeeds with the index of the first one. The opposite decision gets `errored`. An unknown ticket,
/// or one decided more than 4,096 decisions ago, gets `proposal_not_found`.
struct commit_proposal {
  partition_id partition = {}; ///< Unset: the owner of `key_hash`.
  hlc_timestamp ticket;
  bool forward = true;                  ///< False: only this node may answer.
  std::chrono::milliseconds timeout{0}; ///< Time until the answer. 0: `proposal_timeout`.
  std::uint32_t key_hash = any_key;     ///< As in the proposal. Only needed without `partition`.
};

/// Rolls a manual proposal back: its entries never reach a state machine. It also removes the committed entry at which
/// the leader's state machine has thrown. No state machine then receives it, on any node, also after restarts.
struct rollback_proposal {
  partition_id partition = {}; ///< Unset: the owner of `key_hash`.
  hlc_timestamp ticket;
  bool forward = true;                  ///< False: only this node may answer.
  std::chrono::milliseconds timeout{0}; ///< Time until the answer. 0: `proposal_timeout`.
  std::uint32_t key_hash = any_key;     ///< As in the proposal. Only needed without `partition`.
};

/// Declares that the application no longer needs earlier entries. Every node may compact them, and delivery after a
/// restart begins after the checkpoint. `active_proposal`: earlier proposals are not committed yet.
///
/// A state machine that reports its durable index needs no checkpoint: that index alone decides. A client process needs
/// the right of administration.
struct checkpoint {
  partition_id partition;
  bool forward = true;                  ///< False: only this node may answer.
  std::chrono::milliseconds timeout{0}; ///< Time until the answer. 0: `proposal_timeout`.
};

/// Asks the state machine of a partition, which needs a handler for `machine_query`. With policy `leader` or `follower`,
/// the answer includes every write that was acknowledged before the request (linearizable). The request appends no
/// entry, so it can always be repeated.
struct query {
  partition_id partition = {};              ///< Unset: the owner of `key_hash`.
  bytes payload = {};                       ///< Question, in a format of the application.
  read_policy policy = read_policy::leader; ///< Replicas that may answer.
  generation expected_generation = {};      ///< As in `propose`.
  std::uint32_t key_hash = any_key;         ///< As in `propose`.
  bool forward = true;                      ///< False: only this node may answer.
  std::chrono::milliseconds timeout{0};     ///< Time until the answer. 0: `proposal_timeout`.
};

/// Maximum size of the answer to a query, in bytes. Above it, the query gets `payload_too_large`.
inline constexpr std::size_t answer_bytes_max = std::size_t{5} << 20;

/// `query_result::age` of a replica that has not been complete since its start.
inline constexpr std::chrono::milliseconds unknown_age = std::chrono::years{1};

struct query_result {
  status code = status::errored;
  bytes answer;    ///< Answer of the state machine.
  log_index index; ///< The answer includes at least the entries up to this one.
  /// Policy `local`: time since this replica was last known to be complete, or `unknown_age`. Only newer writes may be
  /// missing, apart from delays of the network. A former leader may miss its successor's writes for an election timeout.
  /// In an idle partition, the age grows although nothing is missing.
  std::chrono::milliseconds age{0};
  node_info leader;   ///< Leader, if known. Id 0: unknown.
  std::string reason; ///< Explanation for the user; empty on success.
};

/// Maximum number of tickets in one answer.
inline constexpr std::size_t listed_tickets_max = 16'384;

/// Returns the manual proposals without a decision, as applied on this node. Of more than `listed_tickets_max`, the
/// answer has the oldest ones, and `reason` names the total.
struct get_pending_tickets {
  partition_id partition;
};

struct pending_ticket {
  hlc_timestamp ticket;            ///< Ticket of the proposal.
  log_index index;                 ///< Index of the last entry.
  std::uint64_t entries = 0;       ///< Number of entries.
  std::uint64_t bytes = 0;         ///< Size in memory.
  std::uint64_t decide_before = 0; ///< Deadline in milliseconds since 1970, by the clock of the log. 0: none.
};

struct pending_tickets {
  status code = status::errored;
  std::vector<pending_ticket> tickets; ///< In ascending order.
  std::string reason = {};             ///< Explanation for the user; empty on success.
};

} // namespace kommander
