/// Requests to a partition's log and state machine: proposals, decisions, checkpoints and queries.
///
/// Any node accepts these requests, forwards them to the partition's leader, and retries when that cannot duplicate an
/// effect. Two fields control this:
///  - `forward`: if false, only the receiving node may respond, and a non-leader returns `node_is_not_leader`.
///  - `timeout`: the overall timeout. 0 selects the `proposal_timeout` setting, which also limits each attempt.
///
/// A request specifies its `key`, its `partition`, or both:
///  - Only the key: the node routes it to the owning partition. A forwarded request waits while the key is moving.
///  - Both: a routed partition returns `partition_moved` unless it owns the key. Partition 0 returns `invalid_argument`.
///  - Only the partition: if it is routed and has a `divisible_state_machine`, proposals fail with `invalid_argument`.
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

/// A request's routing key. Any string converts to it, as in `.key = "orders/17"`. Only its hash is transmitted.
class request_key {
public:
  request_key() = default; ///< No key.

  /// Hashes a string with `route_key`.
  template <class Text>
  requires std::convertible_to<const Text&, std::string_view> request_key(
    const Text& key) // NOLINT: implicit on purpose
    : hash_{route_key(key)} {}

  /// Wraps a custom hash of at most `key_hash_max`. `any_key` means no key.
  static constexpr request_key of_hash(std::uint32_t hash) noexcept {
    request_key key;
    key.hash_ = hash;
    return key;
  }

  /// Returns the key hash, or `any_key` if there is no key.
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

/// The payloads of a proposal. A string or a single payload converts to a one-element list.
class payload_list : public std::vector<bytes> {
public:
  payload_list() = default;

  /// Takes several payloads, in order.
  payload_list(std::vector<bytes> many) : std::vector<bytes>{std::move(many)} {} // NOLINT: implicit on purpose

  /// Takes several payloads, in order.
  payload_list(std::initializer_list<bytes> many) : std::vector<bytes>{many} {}

  /// Takes a single payload.
  payload_list(bytes one) { // NOLINT: implicit on purpose
    push_back(std::move(one));
  }

  /// Copies a string as the only payload.
  template <class Text>
  requires std::convertible_to<const Text&, std::string_view> payload_list(
    const Text& one) { // NOLINT: implicit on purpose
    push_back(bytes::copy(one));
  }
};

/// Appends entries to a partition's log. Multiple payloads are appended atomically, at consecutive indexes. However,
/// the state machine applies or rejects each separately, so put an atomic change into a single payload.
///
/// Set `client` and `sequence` for deduplication. The proposal can then be retried on any leader: it is applied once,
/// and every attempt returns the original position and result. Each new proposal needs a higher `sequence`. The last 64
/// responses are cached; older retries fail with `session_expired`. A different proposal under a used number fails with
/// `key_conflict`. Start `sequence` at the current time in microseconds since 1970. A wrong clock or a small number
/// only causes `session_expired`, with a usable number in `first_sequence`. See docs/reference/sessions.md.
///
/// Sessions move with their keys, so each pair of `client` and `sequence` must be unique across the cluster. Use a
/// different `client` per partition, and keep counting after a split or merge.
struct propose {
  std::optional<partition_id> partition = {}; ///< Target partition. Defaults to the owner of `key`.
  std::string type = {};                      ///< Application-defined entry type, 0 to 255 bytes.
  payload_list payloads;                      ///< One or more payloads of up to `payload_bytes_max` bytes each.
  /// False makes this a manual proposal: it reaches the state machine only after a `commit_proposal` with its ticket,
  /// and `rollback_proposal` discards it. It survives leader changes and does not block later proposals.
  bool auto_commit = true;
  generation expected_generation = {}; ///< If set and not current, fails with `partition_moved`.
  request_key key = {};                ///< Key that the entries change.
  client_id client = {};               ///< Session id. With 0, a retry may be applied twice.
  std::uint64_t sequence = 0;          ///< Sequence number within the session; see above.
  /// Rolls back an undecided manual proposal after this time; 0 never does.
  std::chrono::milliseconds decide_within{0};
  bool forward = true;                  ///< If false, only this node may respond.
  std::chrono::milliseconds timeout{0}; ///< Overall timeout. 0 selects the `proposal_timeout` setting.
  /// If set, fails with `term_changed` unless the leader is in this term. This fences off decisions made by a deposed
  /// leader. Requires `partition`, because terms are per partition.
  raft_term expected_term = {};
  /// If set, the ticket will be later than this. It never moves a clock: the proposal waits for the leader's clock, and
  /// others may overtake it. Fails with `invalid_argument` if it is more than `not_before_wait_max` ahead.
  hlc_timestamp not_before = {};
  /// Number of the credential that may decide a manual proposal; the client and HTTP ports overwrite it. With 0, only
  /// administrators and the node processes may decide. See docs/reference/sessions.md.
  std::uint64_t owner = 0;
};

/// The state machine's result for one payload.
struct payload_result {
  bytes response = {};   ///< The response, or the rejection reason.
  bool rejected = false; ///< True if the payload was rejected and changed nothing.

  friend bool operator==(const payload_result&, const payload_result&) = default;
};

/// Response to a proposal, a decision or a checkpoint.
/// `rejected` means that the state machine rejected a payload; use `call_unchecked` to see all `results`.
struct propose_result {
  status code = status::errored;    ///< The status; `outcome(code)` tells whether the entries were applied.
  hlc_timestamp ticket;             ///< The proposal's ticket, or 0 if it was not appended.
  log_index index;                  ///< Index of its last entry, or 0 if it was not appended.
  node_info leader;                 ///< The leader; its id is 0 if unknown.
  std::string reason;               ///< Error message; empty on success. With `rejected`, the state machine's reason.
  std::uint64_t first_sequence = 0; ///< With `session_expired`, a valid start for a new time-based session.
  bytes response = {};              ///< With `success`, the state machine's response to the last payload.
  /// Per-payload results, if there are several payloads and the status is `success` or `rejected`.
  std::vector<payload_result> results = {};
  std::chrono::milliseconds retry_after{0}; ///< With `proposal_queue_full`, the minimum backoff; 0 if unknown.
};

/// Limit on a partition's active counter-based sessions, which only 0.10 and earlier open.
inline constexpr std::size_t counted_sessions_max = 16'384;

/// Hard limit on a proposal's size in bytes. It is independent of settings, so every node can receive every entry.
inline constexpr std::size_t proposal_bytes_max = std::size_t{64} << 20;

/// The entry type used by `close_session`.
inline constexpr std::string_view close_session_type = "kommander.close_session";

/// Builds a proposal that closes a session; pass the next unused `sequence`. The partition drops the cached responses,
/// and retries of earlier requests fail with `session_expired`. The state machine never sees this proposal.
inline propose close_session(partition_id partition, client_id client, std::uint64_t sequence) {
  return {partition, std::string{close_session_type}, {}, true, {}, {}, client, sequence};
}

/// Limit on the total size of the responses and reasons in a batch result, in bytes.
inline constexpr std::size_t batch_responses_bytes_max = std::size_t{4} << 20;

/// One proposal in a `propose_batch`.
struct batch_entry {
  std::string type;                    ///< Application-defined entry type, 0 to 255 bytes.
  bytes payload;                       ///< The payload, up to `payload_bytes_max` bytes.
  bool auto_commit = true;             ///< False makes it a manual proposal; see `propose::auto_commit`.
  generation expected_generation = {}; ///< If set and not current, fails with `partition_moved`.
  request_key key = {};                ///< Key that the entry changes.
};

/// Several independent proposals in one request, each with its own ticket, index and result. If one fails, the others
/// still proceed; `call` then returns an error, while `call_unchecked` returns every result.
struct propose_batch {
  /// If unset, all entries need keys. The batch goes to the first key's owner, where other partitions' keys fail.
  std::optional<partition_id> partition = {};
  std::vector<batch_entry> entries;           ///< The proposals, in append order.
  client_id client = {};                      ///< Session id. With 0, a retry may be applied twice.
  std::uint64_t sequence = 0;                 ///< First of up to 64 consecutive sequence numbers, if `client` is set.
  std::chrono::milliseconds decide_within{0}; ///< Rolls back undecided manual proposals after this time; 0 never does.
  bool forward = true;                        ///< If false, only this node may respond.
  std::chrono::milliseconds timeout{0};       ///< Overall timeout. 0 selects the `proposal_timeout` setting.
  raft_term expected_term = {};               ///< If set, fails with `term_changed` in any other term.
  hlc_timestamp not_before = {};              ///< If set, the tickets will be later; see `propose::not_before`.
  std::uint64_t owner = 0;                    ///< Credential that may decide them; see `propose::owner`.
};

/// Response to `propose_batch`.
/// Once the responses total `batch_responses_bytes_max`, the remaining entries get `result_lost`.
struct propose_batch_result {
  std::vector<propose_result> results; ///< One result per entry, in the same order.
};

/// Commits a manual proposal. Its entries are applied at this decision's log position, and the result carries their
/// responses. A duplicate decision returns the original index and result; a conflicting one fails with `errored`. Fails
/// with `proposal_not_found` if the ticket is unknown or was decided more than 4,096 decisions ago.
struct commit_proposal {
  std::optional<partition_id> partition = {}; ///< Target partition. Defaults to the owner of `key`.
  hlc_timestamp ticket;                       ///< `propose_result::ticket` of the proposal.
  bool forward = true;                        ///< If false, only this node may respond.
  std::chrono::milliseconds timeout{0};       ///< Overall timeout. 0 selects the `proposal_timeout` setting.
  request_key key = {};                       ///< The proposal's key. Only needed without `partition`.
  raft_term expected_term = {};               ///< If set, fails with `term_changed` in any other term.
  /// If set and not the proposal's `owner`, fails with `unauthorized`. The ports overwrite it (0 for administrators).
  std::uint64_t owner = 0;
};

/// Rolls back a manual proposal, so its entries never reach a state machine. Can also remove a committed entry that
/// made the leader's state machine throw: all nodes then skip that entry, even after restarts.
struct rollback_proposal {
  std::optional<partition_id> partition = {}; ///< Target partition. Defaults to the owner of `key`.
  hlc_timestamp ticket;                       ///< `propose_result::ticket` of the proposal.
  bool forward = true;                        ///< If false, only this node may respond.
  std::chrono::milliseconds timeout{0};       ///< Overall timeout. 0 selects the `proposal_timeout` setting.
  request_key key = {};                       ///< The proposal's key. Only needed without `partition`.
  raft_term expected_term = {};               ///< If set, fails with `term_changed` in any other term.
  std::uint64_t owner = 0; ///< If set, must match the proposal's `owner`. Must be 0 to remove a committed entry.
};

/// Declares that the application no longer needs earlier entries. Nodes may compact them, and replay after a restart
/// begins after the checkpoint. Fails with `active_proposal` while earlier proposals are uncommitted. Client processes
/// need the `administer` permission.
///
/// A state machine that reports its durable index needs no checkpoints, because that index alone governs compaction.
struct checkpoint {
  partition_id partition;               ///< Partition that receives the checkpoint.
  bool forward = true;                  ///< If false, only this node may respond.
  std::chrono::milliseconds timeout{0}; ///< Overall timeout. 0 selects the `proposal_timeout` setting.
};

/// Reads from a partition's state machine, which receives a `machine_query`. With policy `leader` or `follower`, the
/// read is linearizable: it reflects every write acknowledged before the request. A query appends no entry and is
/// always safe to retry.
struct query {
  std::optional<partition_id> partition = {}; ///< Target partition. Defaults to the owner of `key`.
  bytes payload = {};                         ///< The query, in an application-defined format.
  read_policy policy = read_policy::leader;   ///< Which replicas may serve the query.
  generation expected_generation = {};        ///< If set and not current, fails with `partition_moved`.
  request_key key = {};                       ///< Key that the query reads.
  bool forward = true;                        ///< If false, only this node may respond.
  std::chrono::milliseconds timeout{0};       ///< Overall timeout. 0 selects the `proposal_timeout` setting.
  raft_term expected_term = {}; ///< If set, fails with `term_changed` if the read is confirmed in another term.
};

/// Size limit of a query response, in bytes. Beyond it, the query fails with `payload_too_large`.
inline constexpr std::size_t response_bytes_max = std::size_t{5} << 20;

/// The `query_result::age` of a replica that has not caught up since it started.
inline constexpr std::chrono::milliseconds unknown_age = std::chrono::years{1};

/// Response to `query`.
struct query_result {
  status code = status::errored; ///< `success` if the state machine responded.
  bytes response;                ///< Response of the state machine.
  log_index index;               ///< The response reflects at least the entries up to this index.
  /// Staleness under policy `local`: the time since this replica was last known to be caught up, or `unknown_age`. Only
  /// newer writes can be missing, network delays aside. A deposed leader may miss its successor's writes for an
  /// election timeout. In an idle partition, the age grows even though nothing is missing.
  std::chrono::milliseconds age{0};
  node_info leader;   ///< The leader; its id is 0 if unknown.
  std::string reason; ///< Error message; empty on success.
  /// Later than every entry that the response reflects. Pass it as `not_before` in dependent proposals.
  hlc_timestamp time = {};
  std::chrono::milliseconds retry_after{0}; ///< With `proposal_queue_full`, the minimum backoff; 0 if unknown.
};

/// Maximum length of a worker's name, in bytes.
inline constexpr std::size_t worker_name_bytes_max = 255;

/// A request to a named worker on a partition's leader; see `spawn_on_leader`. Delivery is at most once: nodes and
/// clients retry only if the request has certainly not arrived. Concurrent requests may arrive in any order. The worker
/// must respond within `proposal_timeout`.
struct worker_request {
  std::optional<partition_id> partition = {}; ///< Target partition. Defaults to the owner of `key`.
  std::string name = {};                      ///< Name of the worker, 1 to `worker_name_bytes_max` bytes.
  bytes payload = {};                         ///< Application-defined content, up to `payload_bytes_max` bytes.
  request_key key = {};                       ///< If set, only the worker that serves this key receives the request.
  bool forward = true;                        ///< If false, only this node may respond. Clients ignore it.
  std::chrono::milliseconds timeout{0};       ///< Overall timeout. 0 selects `proposal_timeout`, or 10 s in a client.
  /// If true, the request ends with an unknown outcome as soon as its connection goes silent, so that the next one can
  /// take another path. For long polls that are safe to repeat. It affects only a client or node in this process.
  bool fail_fast = false;
};

/// Response to `worker_request`. `outcome(code)` is `applied` if the worker responded, `rejected` if it rejected the
/// request, `not_applied` if it has not received it and never will, and `unknown` if it may have or still may.
struct worker_result {
  status code = status::errored; ///< `success` if the worker responded.
  bytes response = {};           ///< The worker's response. Beyond `response_bytes_max`, the status is `result_lost`.
  node_info leader = {};         ///< The leader; its id is 0 if unknown.
  std::string reason = {};       ///< Error message; empty on success. With `rejected`, the worker's reason.
  std::chrono::milliseconds retry_after{0}; ///< With `proposal_queue_full`, the minimum backoff; 0 if unknown.
};

/// Maximum number of tickets in one response.
inline constexpr std::size_t listed_tickets_max = 16'384;

/// Lists the undecided manual proposals, as applied on this node. If there are more than `listed_tickets_max`, returns
/// the oldest and gives the total in `reason`.
struct get_pending_tickets {
  partition_id partition; ///< Partition of the proposals.
};

/// A manual proposal awaiting its decision.
struct pending_ticket {
  hlc_timestamp ticket;      ///< Ticket of the proposal.
  log_index index;           ///< Index of the last entry.
  std::uint64_t entries = 0; ///< Number of entries.
  std::uint64_t bytes = 0;   ///< Size in memory.
  /// Expected deadline in milliseconds since 1970 on this node's hybrid clock, or 0 if there is none.
  std::uint64_t decide_before = 0;
};

/// Response to `get_pending_tickets`.
struct pending_tickets {
  status code = status::errored;       ///< `success` if `tickets` is valid.
  std::vector<pending_ticket> tickets; ///< In ascending order.
  std::string reason = {};             ///< Error message; empty on success.
};

} // namespace kommander
