/// Status that ends every request, its meaning for the proposed entry, and `result`: a value or an error. Free of CAF.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

namespace kommander {

/// Result codes. Values below 32 are compatible with the original. The values are part of the wire format.
enum class status : std::uint8_t {
  success = 0,
  errored = 1,
  node_is_not_leader = 2,
  leader_in_old_term = 3,
  leader_already_elected = 4,
  logs_from_another_leader = 5,
  active_proposal = 6,
  proposal_not_found = 7,
  proposal_timeout = 8,
  replication_failed = 9,
  pending = 10,
  proposal_queue_full = 11,
  restore_in_progress = 12,
  partition_moved = 13,
  stale_membership = 14,
  concurrent_membership_change = 15,
  insufficient_voters = 16,
  log_mismatch = 17,
  snapshot_required = 18,
  operation_cancelled = 19,
  follower_wal_saturated = 20,
  member_not_found = 21,
  drain_in_progress = 22,
  not_hosted = 32,
  payload_too_large = 33,
  unknown_partition = 34,
  stopping = 35,
  storage_failed = 36,
  invalid_argument = 37,
  unauthorized = 38,
  session_expired = 39, ///< The session is no longer known, so the outcome of the request is unknown.
  /// The partition's leader hands over to another node. Repeat the request soon at the same node: it accepts requests
  /// again if the transfer fails, and otherwise names the new leader.
  transfer_in_progress = 40,
  /// The disk of the leader, or those of a majority, have less free space than `disk_reserve_bytes`. Nothing is appended.
  /// Repeat the request when the disks have space. Reads, checkpoints and administration continue.
  disk_full = 45,
  /// The proposal is committed, and the state machine has refused it, or at least one of its payloads.
  refused = 46,
  /// The proposal is committed, and the state machine has applied or refused it. Its result is too large, or no longer
  /// known. Ask the state machine with a query.
  result_lost = 47,
  /// The partition's leader has another term than `expected_term`. Nothing is appended.
  term_changed = 48,
  /// The leader has no running worker with this name. No worker has received the request.
  no_worker = 50,
  /// The worker has received the request, and has thrown or answered with an error. It may have done a part of the work.
  worker_failed = 51,
  /// Only from `call` and `ask`: some entries of a batch are committed, and others are not appended.
  partly_applied = 49,
  /// `decode` has found a field or an alternative that this release of the application does not know. Keep the data.
  unknown_fields = 57,
  /// The durable actor, or the problem of one, does not exist. Nothing has changed.
  not_found = 58,
};

/// Outcome for the proposed entry.
enum class proposal_outcome : std::uint8_t {
  applied,     ///< Durable on a majority, permanent, and applied on the leader.
  not_applied, ///< Certainly not appended. A retry cannot apply the entry twice.
  unknown,     ///< Possibly committed, now or later. Retry only entries that may be applied twice.
  refused,     ///< Committed, and refused by the state machine. With several payloads, it may have applied the others.
};

/// How a request can still succeed after a status. The last two values mean that its outcome is unknown.
enum class retry : std::uint8_t {
  never,             ///< The request is committed, or it is wrong.
  same_node,         ///< Repeat it at once, at the same node.
  after_pause,       ///< Repeat it when the load has fallen.
  other_node,        ///< Repeat it at the leader, or at any other node.
  after_new_map,     ///< Repeat it at the partition that owns the key in a newer map.
  after_change,      ///< Repeat it when the state of the cluster has changed, for example after another operation.
  see_reason,        ///< The reason tells whether the request is wrong, or the node has failed.
  only_with_session, ///< A repetition may apply the entry twice, unless it has the same session and sequence.
  new_session,       ///< The session is lost. A repetition in a new one may apply the entry twice.
};

/// Returns how a request that has ended with `x` can be repeated. An unknown number gives `only_with_session`.
retry retry_of(status x) noexcept;

/// Returns the outcome for the entry that `x` answers.
proposal_outcome outcome(status x) noexcept;

/// Returns the name of the value, or "invalid" for an unknown number.
std::string_view to_string(status x) noexcept;

/// True if `x` is a value of the enumeration. Check each status that comes from the network.
bool is_valid(status x) noexcept;

/// Error with a status for the program and a message for the user. The message names the wrong value, the rule and the
/// remedy.
struct failure {
  status code = status::errored;
  std::string message;
};

/// Returns the error for an invalid argument. `message` names the value, the rule and the remedy.
inline failure invalid_argument(std::string message) {
  return {status::invalid_argument, std::move(message)};
}

/// Holds a `T` or a `failure`.
template <class T>
class [[nodiscard]] result {
public:
  result(T value) : content_{std::in_place_index<0>, std::move(value)} { // NOLINT: implicit on purpose
    // nop
  }

  result(failure why) : content_{std::in_place_index<1>, std::move(why)} { // NOLINT: implicit on purpose
    // nop
  }

  [[nodiscard]] bool ok() const noexcept {
    return content_.index() == 0;
  }

  explicit operator bool() const noexcept {
    return ok();
  }

  /// Returns the value. Throws `std::bad_variant_access` if there is none.
  T& value() & {
    return std::get<0>(content_);
  }

  const T& value() const& {
    return std::get<0>(content_);
  }

  T&& value() && {
    return std::get<0>(std::move(content_));
  }

  T& operator*() & {
    return value();
  }

  const T& operator*() const& {
    return value();
  }

  T* operator->() {
    return &value();
  }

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

/// Value of a successful operation without a result.
struct done {};

} // namespace kommander
