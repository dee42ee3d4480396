/// Status that ends every request, and its meaning for the proposed entry. Free of CAF.
#pragma once

#include <cstdint>
#include <string_view>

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
};

/// Outcome for the proposed entry.
enum class proposal_outcome : std::uint8_t {
  applied,     ///< Durable on a majority, permanent, and applied on the leader.
  not_applied, ///< Certainly not appended. A retry cannot apply the entry twice.
  unknown,     ///< Possibly committed, now or later. Retry only entries that may be applied twice.
};

/// How a request can still succeed after a status. Only the last two values mean that its outcome is unknown.
enum class retry : std::uint8_t {
  never,             ///< The request has succeeded, or it is wrong.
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

} // namespace kommander
