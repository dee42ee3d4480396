/// Status codes, what they mean for a proposal, and the `failure_or` result type. Free of CAF.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

namespace kommander {

/// The result of a request; docs/reference/statuses.md gives the outcome and retry policy of each. The values are
/// part of the wire format, and those below 32 match the original's.
enum class status : std::uint8_t {
  success = 0,            ///< The request is complete. A proposal is durable on a majority, and applied on the leader.
  errored = 1,            ///< A generic failure; see the reason.
  node_is_not_leader = 2, ///< This node does not lead the partition. Send the request to the leader.
  leader_in_old_term = 3, ///< The replica has an earlier term than `expected_term`, so another node may lead.
  leader_already_elected = 4,   ///< Never sent; only the original uses it.
  logs_from_another_leader = 5, ///< Never sent; only the original uses it.
  active_proposal = 6,          ///< An earlier proposal, leadership transfer or operation is still in progress.
  proposal_not_found = 7,       ///< The ticket is unknown, or its decision is more than 4,096 decisions old.
  proposal_timeout = 8,         ///< The request timed out. Its outcome is unknown.
  replication_failed = 9,       ///< The node lost leadership. The outcome is unknown.
  pending = 10, ///< An operation is still running, or the committed entry made the leader's state machine throw.
  proposal_queue_full = 11,          ///< A queue is full or overloaded. Retry after `retry_after`.
  restore_in_progress = 12,          ///< The partition is still starting, or the member does not know this node yet.
  partition_moved = 13,              ///< The key is moving or has moved to another partition.
  stale_membership = 14,             ///< The roster has changed since the expected version.
  concurrent_membership_change = 15, ///< Another membership change is in progress.
  insufficient_voters = 16,          ///< No voter would remain, or the remaining ones have no live majority.
  log_mismatch = 17,                 ///< Never sent; only the original uses it.
  snapshot_required = 18,            ///< The state machine does not export its state, or the entries are compacted.
  operation_cancelled = 19,          ///< An operation was rolled back.
  follower_wal_saturated = 20,       ///< Never sent; only the original uses it.
  member_not_found = 21,             ///< The node is not a member.
  drain_in_progress = 22,            ///< The node is leaving.
  not_hosted = 32,                   ///< This node has no replica of the partition.
  payload_too_large = 33,            ///< The request exceeds `payload_bytes_max` or a queue's capacity.
  unknown_partition = 34,            ///< The partition does not exist.
  stopping = 35,                     ///< The node is shutting down.
  storage_failed = 36,               ///< The node could not write its log. The outcome is unknown.
  invalid_argument = 37,             ///< An argument is invalid. The reason names the value and the rule.
  unauthorized = 38,                 ///< The credential lacks the permission or does not own the ticket.
  session_expired = 39,              ///< The session is no longer known, so the outcome of the request is unknown.
  /// The leader is transferring leadership. Retry shortly on the same node: it either accepts requests again, if the
  /// transfer failed, or names the new leader.
  transfer_in_progress = 40,
  /// The leader, or a majority, has less free disk space than `disk_reserve_bytes`. Nothing was appended; retry once
  /// there is space. Reads, checkpoints and administration still work.
  disk_full = 45,
  /// The proposal is committed, but the state machine rejected at least one of its payloads.
  rejected = 46,
  /// The proposal is committed and was applied or rejected, but its result is too large or no longer known. Query the
  /// state machine to find out.
  result_lost = 47,
  /// The leader's term differs from `expected_term`. Nothing was appended.
  term_changed = 48,
  /// The leader has no running worker with this name. The request was not delivered.
  no_worker = 50,
  /// The worker threw or responded with an error. It may have done part of the work.
  worker_failed = 51,
  /// Some entries of a batch were committed and others were not appended. Only `call` and `ask` return this.
  partly_applied = 49,
  /// `decode` found a field or variant alternative that this application release does not know. Keep the data.
  unknown_fields = 57,
  /// The durable actor or problem does not exist. Nothing has changed.
  not_found = 58,
  /// A durable actor's handler threw something other than a `rejection`, which is a bug. The actor was rolled back.
  handler_failed = 59,
  /// The durable actor, its type or the handler is suspended. The request had no effect; retry it after the resumption.
  suspended = 60,
  /// The idempotency key or sequence number was first used with a different message. This says nothing about that first request.
  key_conflict = 61,
  /// This release of the application would misread or orphan the cluster's data. The reason names the field.
  schema_conflict = 62,
  /// The value no longer has the expected version. Nothing has changed.
  version_conflict = 63,
  /// The request is applied, but the wait for its workflow's result has ended. Attach again by its idempotency key.
  accepted = 64,
  /// A waiting read has had no result within its timeout. Nothing has changed.
  not_yet = 65,
  /// The request is applied, and its workflow has then failed. Unlike with `rejected`, the actor has not been rolled back.
  workflow_failed = 66,
  /// The request is applied, but its workflow has ended without a result. What it has done meanwhile is unknown.
  broken_promise = 67,
  /// Other transactions have kept an actor of this one locked until the timeout. Nothing has changed.
  lock_conflict = 68,
  /// An index or a unique key that the request needs is still being built. Nothing has changed.
  index_not_ready = 69,
};

/// What happened to a proposed entry.
enum class proposal_outcome : std::uint8_t {
  applied,     ///< Durable on a majority, permanent, and applied on the leader.
  not_applied, ///< Certainly not appended. A retry cannot apply the entry twice.
  unknown,     ///< Possibly committed, now or later. Retry only entries that may be applied twice.
  rejected,    ///< Committed, and rejected by the state machine. With several payloads, it may have applied the others.
};

/// The retry policy for a status. The last two values imply an unknown outcome.
enum class retry : std::uint8_t {
  never,             ///< The request is committed or invalid.
  same_node,         ///< Retry immediately on the same node.
  after_backoff,     ///< Retry once the load has dropped, and no sooner than `retry_after`.
  other_node,        ///< Retry on the leader or any other node.
  after_new_map,     ///< Refresh the partition map and retry on the key's new owner.
  after_change,      ///< Retry once the cluster state has changed, for example after another operation.
  see_reason,        ///< The reason tells whether the request is invalid or the node has failed.
  only_with_session, ///< A retry may apply the entry twice unless it has the same session and sequence.
  new_session,       ///< The session is lost. A retry in a new one may apply the entry twice.
};

/// Returns the retry policy for a status. Unknown values give `only_with_session`.
retry retry_of(status x) noexcept;

/// Returns what a status means for the proposed entry.
proposal_outcome outcome(status x) noexcept;

/// Returns the enumerator's name, or "invalid" for an unknown number.
std::string_view to_string(status x) noexcept;

/// True if `x` is a known status. Check every status received from the network.
bool is_valid(status x) noexcept;

/// An error: a status for programs, and a message for people that names the offending value, the rule and the remedy.
struct failure {
  status code = status::errored; ///< The kind of error; never `success`.
  std::string message;           ///< Human-readable error message.
  /// With `proposal_queue_full`, the minimum backoff before a retry, or 0 if unknown; see
  /// docs/reference/overload.md. `error_of` and `failure_of` preserve it.
  std::chrono::milliseconds retry_after{0};
};

/// Returns the error for an invalid argument. `message` names the value, the rule and the remedy.
inline failure invalid_argument(std::string message) {
  return {status::invalid_argument, std::move(message)};
}

namespace detail {

/// Throws a `std::bad_variant_access` whose `what()` names `reason`.
[[noreturn]] void throw_missing_value(const failure& reason);

} // namespace detail

/// Holds a `T` or a `failure`.
template <class T>
class [[nodiscard]] failure_or {
public:
  /// Holds a value.
  failure_or(T value) : content_{std::in_place_index<0>, std::move(value)} { // NOLINT: implicit on purpose
    // nop
  }

  /// Holds an error.
  failure_or(failure reason) : content_{std::in_place_index<1>, std::move(reason)} { // NOLINT: implicit on purpose
    // nop
  }

  /// True if there is a value.
  [[nodiscard]] bool ok() const noexcept {
    return content_.index() == 0;
  }

  /// True if there is a value.
  explicit operator bool() const noexcept {
    return ok();
  }

  /// Returns the value. Without one, throws a `std::bad_variant_access` that names the error's status and message.
  T& value() & {
    if (!ok())
      detail::throw_missing_value(error());
    return std::get<0>(content_);
  }

  /// Returns the value, or throws like `value()`.
  const T& value() const& {
    if (!ok())
      detail::throw_missing_value(error());
    return std::get<0>(content_);
  }

  /// Returns the value for moving, or throws like `value()`.
  T&& value() && {
    return std::move(value());
  }

  /// Returns the value, or throws like `value()`.
  T& operator*() & {
    return value();
  }

  /// Returns the value, or throws like `value()`.
  const T& operator*() const& {
    return value();
  }

  /// Accesses the value, or throws like `value()`.
  T* operator->() {
    return &value();
  }

  /// Accesses the value, or throws like `value()`.
  const T* operator->() const {
    return &value();
  }

  /// Returns the error. Throws `std::bad_variant_access` if there is none.
  [[nodiscard]] const failure& error() const {
    return std::get<1>(content_);
  }

private:
  std::variant<T, failure> content_;
};

/// The value of a successful operation that returns nothing.
struct done {};

} // namespace kommander
