/// Requests for the log and the state machine of one partition: proposals, decisions, checkpoints and queries.
///
/// Any node takes these requests. It passes a proposal, a decision, a checkpoint or a query on to the leader of the
/// partition, and repeats it where that has no second effect. The fields `forward` and `timeout` change this:
///  - `forward`: false if only the node that receives the request may answer. If it does not lead: `node_is_not_leader`.
///  - `timeout`: maximum time until the answer. 0: `proposal_timeout`, which also limits each single attempt.
///
/// A request names its `key`, or its `partition`, or both:
///  - Only the key: the node finds the partition that owns it. While the key moves, a forwarded request waits for it.
///  - Both: a partition that owns keys answers `partition_moved` unless it owns this one. Partition 0: `invalid_argument`.
///  - Only the partition: if it owns keys and has a `divisible_state_machine`, a proposal gets `invalid_argument`.
///  - Neither: `invalid_argument`.
#pragma once

#include <chrono>
#include <concepts>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kommander/partition_map.hpp"
#include "kommander/status.hpp"
#include "kommander/types.hpp"

namespace kommander {

/// Key of a request. Every text converts to it, for example `.key = "orders/17"`. Only its hash travels with the request.
class request_key {
public:
  request_key() = default; ///< No key.

  /// Keeps the `route_key` of a text.
  template <class Text>
  requires std::convertible_to<const Text&, std::string_view> request_key(
    const Text& key) // NOLINT: implicit on purpose
    : hash_{route_key(key)} {}

  /// Returns the key with this hash, up to `key_hash_max`, for applications with a hash of their own. `any_key`: no key.
  static constexpr request_key of_hash(std::uint32_t hash) noexcept {
    request_key key;
    key.hash_ = hash;
    return key;
  }

  /// Returns the position in the key space; `any_key` without a key.
  [[nodiscard]] constexpr std::uint32_t hash() const noexcept {
    return hash_;
  }

  /// True if the request has a key.
  constexpr explicit operator bool() const noexcept {
    return hash_ != any_key;
  }

  friend bool operator==(const request_key&, const request_key&) = default;

  template <class Inspector>
  friend auto inspect(Inspector& f, request_key& x) {
    return cafx::inspect_each(f, x.hash_);
  }

private:
  std::uint32_t hash_ = any_key;
};

/// Payloads of a proposal. Text and a single payload convert to a list with one element.
class payload_list : public std::vector<bytes> {
public:
  payload_list() = default;

  /// Takes the payloads in their order.
  payload_list(std::vector<bytes> many) : std::vector<bytes>{std::move(many)} {} // NOLINT: implicit on purpose

  /// Takes the payloads in their order.
  payload_list(std::initializer_list<bytes> many) : std::vector<bytes>{many} {}

  /// Takes a single payload.
  payload_list(bytes one) { // NOLINT: implicit on purpose
    push_back(std::move(one));
  }

  /// Copies a text as the single payload.
  template <class Text>
  requires std::convertible_to<const Text&, std::string_view> payload_list(
    const Text& one) { // NOLINT: implicit on purpose
    push_back(bytes::copy(one));
  }
};

/// Appends entries to a partition's log. Several payloads are one proposal: the log has all of them, at consecutive
/// indexes, or none. The state machine applies or refuses each of them by itself, so an atomic change is one payload.
///
/// With `client` and `sequence`, a proposal may be repeated at any leader. It is applied once, and every attempt
/// returns the position and the result of the first one. Each new proposal has a higher `sequence`. The log remembers the last 64
/// answers. If the answer is no longer known, the result is `session_expired`. The first number selects the kind of
/// the session (include/reference/sessions.md):
///  - The present time in microseconds since 1970: a *dated* session. A partition takes any number of them, and never
///    applies a request twice. A wrong clock only causes `session_expired`, with a good number in `first_sequence`.
///  - 1: a *counted* session. It ends when the client proposes nothing for an hour of steady time. A repetition of request
///    1 after that hour is applied again. Beyond `counted_sessions_max`, new ones get `proposal_queue_full`.
///
/// A pair of `client` and `sequence` names one proposal in the whole cluster, because sessions move with their keys. So
/// use another `client` in each partition, and continue the numbers after a split or merge.
struct propose {
  std::optional<partition_id> partition = {}; ///< Partition that receives the entries. Unset: the owner of `key`.
  std::string type = {};                      ///< Name that the application gives to the entries; 0 to 255 bytes.
  payload_list payloads;                      ///< At least one payload, each with up to `payload_bytes_max` bytes.
  /// False: the entries wait for `commit_proposal` or `rollback_proposal` with the ticket of the result, also after a
  /// change of leaders. Only committed ones reach a state machine. Later proposals do not wait for them.
  bool auto_commit = true;
  generation expected_generation = {};        ///< If set: `partition_moved` unless it is the current one.
  request_key key = {};                       ///< Key that the entries change.
  client_id client = {};                      ///< Id of the client's session. 0: a retry may be applied twice.
  std::uint64_t sequence = 0;                 ///< Number of the proposal in the session, at least 1.
  std::chrono::milliseconds decide_within{0}; ///< Manual proposal: time until its rollback without a decision. 0: none.
  bool forward = true;                        ///< False: only this node may answer.
  std::chrono::milliseconds timeout{0};       ///< Time until the answer. 0: `proposal_timeout`.
  /// If set: `term_changed` unless the leader has this term. So a former leader cannot propose what it has decided.
  /// It needs `partition`, because each partition has its own terms.
  raft_term expected_term = {};
  /// If set: the ticket is later than this time. It never moves a clock: the proposal waits for the leader's, and later
  /// proposals may overtake it. A time that is ahead by more than `not_before_wait_max` gets `invalid_argument`.
  hlc_timestamp not_before = {};
  /// Number of the credential that may decide a manual proposal. The client port and the HTTP port overwrite it. 0: only
  /// administrators and the nodes' own processes may decide. See include/reference/owners.md.
  std::uint64_t owner = 0;
};

/// Result of the state machine for one payload.
struct payload_result {
  bytes answer = {};    ///< Its answer, or the reason of its refusal.
  bool refused = false; ///< True if the payload has changed nothing.

  friend bool operator==(const payload_result&, const payload_result&) = default;
};

/// Answer to a proposal, a decision or a checkpoint.
/// `refused`: the state machine has refused a payload; `call_unchecked` then shows the `results` of all.
struct propose_result {
  status code = status::errored; ///< Result; `outcome(code)` tells whether the entries are applied.
  hlc_timestamp ticket;          ///< Ticket of the proposal. 0: not appended.
  log_index index;               ///< Index of the last entry. 0: not appended.
  node_info leader;              ///< Leader, if known. Id 0: unknown.
  std::string reason; ///< Explanation for the user; empty on success. With `refused`: the reason of the state machine.
  std::uint64_t first_sequence = 0; ///< With `session_expired`: number with which a new dated session can begin.
  bytes answer = {};                ///< With `success`: answer of the state machine to the last payload.
  std::vector<payload_result> results =
    {}; ///< With several payloads, and `success` or `refused`: one for each of them.
  std::chrono::milliseconds retry_after{0}; ///< As in `failure`.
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
  return {partition, std::string{close_session_type}, {}, true, {}, {}, client, sequence};
}

/// Maximum size of the answers and reasons in the result of a batch, in bytes.
inline constexpr std::size_t batch_answers_bytes_max = std::size_t{4} << 20;

/// Entry of a `propose_batch`. Each is a separate proposal, with the fields of `propose`.
struct batch_entry {
  std::string type;                    ///< As in `propose`.
  bytes payload;                       ///< The only payload, with up to `payload_bytes_max` bytes.
  bool auto_commit = true;             ///< As in `propose`.
  generation expected_generation = {}; ///< As in `propose`.
  request_key key = {};                ///< As in `propose`.
};

/// Several proposals in one request. They are appended in this order, each with its own ticket, index and result. If
/// one is refused, the others continue. `call` is then false, and `call_unchecked` returns the result of each.
struct propose_batch {
  /// Unset: each entry needs a key. The owner of the first key gets the batch, and refuses the keys of other partitions.
  std::optional<partition_id> partition = {};
  std::vector<batch_entry> entries; ///< Proposals, in the order in which they are appended.
  client_id client = {};            ///< As in `propose`.
  std::uint64_t sequence = 0;       ///< With a client: sequence of the first of up to 64 entries. The others follow.
  std::chrono::milliseconds decide_within{0}; ///< As in `propose`.
  bool forward = true;                        ///< False: only this node may answer.
  std::chrono::milliseconds timeout{0};       ///< Time until the answer. 0: `proposal_timeout`.
  raft_term expected_term = {};               ///< As in `propose`.
  hlc_timestamp not_before = {};              ///< As in `propose`.
  std::uint64_t owner = 0;                    ///< As in `propose`.
};

/// Answer to `propose_batch`.
/// The answers of a batch have at most `batch_answers_bytes_max` together. Later entries get `result_lost`.
struct propose_batch_result {
  std::vector<propose_result> results; ///< One result per entry, in the same order.
};

/// Commits a manual proposal: its entries reach the state machine at the position of this decision in the log, and
/// the result has their answers. A repeated decision gets the index and the result of the first one. The opposite decision gets `errored`. An unknown ticket,
/// or one decided more than 4,096 decisions ago, gets `proposal_not_found`.
struct commit_proposal {
  std::optional<partition_id> partition = {}; ///< Unset: the owner of `key`.
  hlc_timestamp ticket;                       ///< `propose_result::ticket` of the proposal.
  bool forward = true;                        ///< False: only this node may answer.
  std::chrono::milliseconds timeout{0};       ///< Time until the answer. 0: `proposal_timeout`.
  request_key key = {};                       ///< As in the proposal. Only needed without `partition`.
  raft_term expected_term = {};               ///< As in `propose`.
  /// If set: `unauthorized` unless the proposal has this `owner`. The ports overwrite it, with 0 for an administrator.
  std::uint64_t owner = 0;
};

/// Rolls a manual proposal back: its entries never reach a state machine. It also removes the committed entry at which
/// the leader's state machine has thrown. No state machine then receives it, on any node, also after restarts.
struct rollback_proposal {
  std::optional<partition_id> partition = {}; ///< Unset: the owner of `key`.
  hlc_timestamp ticket;                       ///< `propose_result::ticket` of the proposal.
  bool forward = true;                        ///< False: only this node may answer.
  std::chrono::milliseconds timeout{0};       ///< Time until the answer. 0: `proposal_timeout`.
  request_key key = {};                       ///< As in the proposal. Only needed without `partition`.
  raft_term expected_term = {};               ///< As in `propose`.
  std::uint64_t owner = 0; ///< As in `commit_proposal`. Only a request with 0 removes a committed entry.
};

/// Declares that the application no longer needs earlier entries. Every node may compact them, and delivery after a
/// restart begins after the checkpoint. `active_proposal`: earlier proposals are not committed yet.
///
/// A state machine that reports its durable index needs no checkpoint: that index alone decides. A client process needs
/// the right of administration.
struct checkpoint {
  partition_id partition;               ///< Partition that receives the checkpoint.
  bool forward = true;                  ///< False: only this node may answer.
  std::chrono::milliseconds timeout{0}; ///< Time until the answer. 0: `proposal_timeout`.
};

/// Asks the state machine of a partition, with a `machine_query`. With policy `leader` or `follower`,
/// the answer includes every write that was acknowledged before the request (linearizable). The request appends no
/// entry, so it can always be repeated.
struct query {
  std::optional<partition_id> partition = {}; ///< Unset: the owner of `key`.
  bytes payload = {};                         ///< Question, in a format of the application.
  read_policy policy = read_policy::leader;   ///< Replicas that may answer.
  generation expected_generation = {};        ///< As in `propose`.
  request_key key = {};                       ///< As in `propose`.
  bool forward = true;                        ///< False: only this node may answer.
  std::chrono::milliseconds timeout{0};       ///< Time until the answer. 0: `proposal_timeout`.
  raft_term expected_term = {}; ///< If set: `term_changed` unless the replica has this term when the read is confirmed.
};

/// Maximum size of the answer to a query, in bytes. Above it, the query gets `payload_too_large`.
inline constexpr std::size_t answer_bytes_max = std::size_t{5} << 20;

/// `query_result::age` of a replica that has not been complete since its start.
inline constexpr std::chrono::milliseconds unknown_age = std::chrono::years{1};

/// Answer to `query`.
struct query_result {
  status code = status::errored; ///< `success`: the state machine has answered.
  bytes answer;                  ///< Answer of the state machine.
  log_index index;               ///< The answer includes at least the entries up to this one.
  /// Policy `local`: time since this replica was last known to be complete, or `unknown_age`. Only newer writes may be
  /// missing, apart from delays of the network. A former leader may miss its successor's writes for an election timeout.
  /// In an idle partition, the age grows although nothing is missing.
  std::chrono::milliseconds age{0};
  node_info leader;   ///< Leader, if known. Id 0: unknown.
  std::string reason; ///< Explanation for the user; empty on success.
  hlc_timestamp time =
    {}; ///< Later than each entry that the answer includes. For `not_before` of the proposals that it causes.
  std::chrono::milliseconds retry_after{0}; ///< As in `failure`.
};

/// Maximum length of a worker's name, in bytes.
inline constexpr std::size_t worker_name_bytes_max = 255;

/// Asks the worker with this name on the leader of a partition; see `spawn_on_leader`. The worker receives the request
/// at most once: a node or a client repeats it only while it certainly has not arrived. Concurrent requests may arrive
/// in any order. The worker has at most `proposal_timeout` for its answer.
struct worker_request {
  std::optional<partition_id> partition = {}; ///< Unset: the owner of `key`.
  std::string name = {};                      ///< Name of the worker, 1 to `worker_name_bytes_max` bytes.
  bytes payload = {};                         ///< Content, in a format of the application; up to `payload_bytes_max`.
  request_key key = {};                       ///< If set: only a worker that serves this key receives the request.
  bool forward = true;                        ///< False: only this node may answer. A client ignores it.
  std::chrono::milliseconds timeout{0};       ///< Time until the answer. 0: `proposal_timeout`; at a client 10 s.
};

/// Answer to `worker_request`.
/// `outcome(code)` tells what the worker has done. `applied`: it has answered. `refused`: it has refused the request.
/// `not_applied`: it has not received the request, and never will. `unknown`: it may receive it, or may have done so.
struct worker_result {
  status code = status::errored; ///< `success`: the worker has answered.
  bytes answer = {}; ///< With `success`: answer of the worker. Above `answer_bytes_max`, the status is `result_lost`.
  node_info leader = {};   ///< Leader, if known. Id 0: unknown.
  std::string reason = {}; ///< Explanation for the user; empty on success. With `refused`: the reason of the worker.
  std::chrono::milliseconds retry_after{0}; ///< As in `failure`.
};

/// Maximum number of tickets in one answer.
inline constexpr std::size_t listed_tickets_max = 16'384;

/// Returns the manual proposals without a decision, as applied on this node. Of more than `listed_tickets_max`, the
/// answer has the oldest ones, and `reason` names the total.
struct get_pending_tickets {
  partition_id partition; ///< Partition of the proposals.
};

/// Manual proposal that waits for its decision.
struct pending_ticket {
  hlc_timestamp ticket;      ///< Ticket of the proposal.
  log_index index;           ///< Index of the last entry.
  std::uint64_t entries = 0; ///< Number of entries.
  std::uint64_t bytes = 0;   ///< Size in memory.
  std::uint64_t decide_before =
    0; ///< Expected deadline in milliseconds since 1970, by this node's hybrid clock. 0: none.
};

/// Answer to `get_pending_tickets`.
struct pending_tickets {
  status code = status::errored;       ///< `success`: `tickets` is valid.
  std::vector<pending_ticket> tickets; ///< In ascending order.
  std::string reason = {};             ///< Explanation for the user; empty on success.
};

} // namespace kommander
