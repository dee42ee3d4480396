/// Non-Raft requests between nodes, carried by `node_call` and `node_response`. Most go to a partition's leader, some
/// to the node itself. Free of CAF.
///
/// Every reply starts with a status, the responding node's leader hint, and a human-readable reason.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "actors/common/erasure_pass.hpp"
#include "actors/rpc/application_request.hpp"
#include "kommander/detail/applied_reads.hpp"
#include "kommander/partition_map.hpp"
#include "kommander/status.hpp"
#include "kommander/types.hpp"

namespace kommander {

/// Appends a `control` entry to a partition's log: an operation step or, in partition 0, a map change.
struct control_proposal {
  partition_id partition;
  bytes payload;

  friend bool operator==(const control_proposal&, const control_proposal&) = default;
};

/// Sent once the leader has applied the entry.
struct control_result {
  status code = status::errored;
  /// The entry's index; 0: not appended. For a map change that is already in effect, the original entry's index, or 0
  /// if that is unknown.
  log_index index;
  raft_id leader;
  std::string reason;

  friend bool operator==(const control_result&, const control_result&) = default;
};

/// Requests a part of the moving state from the leader of `what.source`. A retry gets the same part.
struct range_export {
  moving_state what;
  std::uint64_t attempt = 0; ///< A higher attempt number starts a new export.
  bytes cursor;              ///< Position. Empty: the first part.
  std::uint64_t bytes_max = 0;
  bool without_data = false; ///< True if the application moves its data, so that only `range_part::library` is needed.

  friend bool operator==(const range_export&, const range_export&) = default;
};

struct range_part {
  status code = status::errored;
  raft_id leader;
  std::string reason;
  bytes library; ///< Last part only: the replicated state for the moving keys (sessions and undecided tickets).
  bytes data;
  bytes cursor;      ///< Position of the next part. Empty in the last one, and if the export cannot begin yet.
  bool last = false; ///< True if it completes the data. It was exported after the fence.
  bool wants_fence =
    false; ///< True if the export should continue under the fence. Without a cursor, it must begin there.
  std::uint32_t machine_version = 1; ///< Version of the source's state machine.

  friend bool operator==(const range_part&, const range_part&) = default;
};

/// During a membership change, a group contains both its old and its new members.
inline constexpr std::size_t group_members_max = 2 * members_max;

/// Requests a group's members and their progress. With a target, the group first changes to exactly that membership,
/// and responds when the change is complete or impossible.
struct group_request {
  partition_id partition;
  bool has_target = false;
  std::vector<raft_id> voters;   ///< Target voters, ascending.
  std::vector<raft_id> learners; ///< Target learners, ascending.
  /// The target's roster version; for an intermediate target, the preceding one. A deposed leader of partition 0 may
  /// send late targets, so a group that has followed a newer roster responds with `stale_membership`.
  roster_version version{};
  /// If set, the target comes from this version of the partition's own placement. The group then rejects older and
  /// roster-based targets in the same way.
  map_version placed{};

  friend bool operator==(const group_request&, const group_request&) = default;
};

/// Member of a group, as its leader knows it.
struct group_peer {
  raft_id node;
  std::uint64_t lag = 0; ///< Entries that the member may not have on disk, as of the leader's last tick.
  bool known = false;    ///< True if the member responded to this leader recently. Otherwise `lag` is meaningless.
  std::uint64_t snapshot_bytes = 0; ///< Learners: bytes sent of the current snapshot.
  std::string blocker = {};         ///< Learners: a phrase on what it waits for. Empty: only for entries.

  friend bool operator==(const group_peer&, const group_peer&) = default;
};

/// With a target, `success` means that the group has reached it and the configuration is committed.
struct group_report {
  status code = status::errored;
  raft_id leader;
  std::string reason;
  bool settled = false;          ///< True if the configuration is committed, and not joint.
  std::vector<raft_id> voters;   ///< Ascending.
  std::vector<raft_id> learners; ///< Ascending.
  std::vector<group_peer> peers; ///< All members except the leader, ascending.

  friend bool operator==(const group_report&, const group_report&) = default;
};

/// A membership request from a node that may not be a member yet. Any node forwards it to the leader of partition 0.
struct member_request {
  bytes change; ///< Encoded `member_change`, as in a `control` entry of partition 0.

  friend bool operator==(const member_request&, const member_request&) = default;
};

/// Asks the leader to transfer leadership to `target`, which must be a voter that is nearly caught up. Otherwise, or
/// during another change, the request fails immediately. The response has no index.
struct leader_transfer_request {
  partition_id partition;
  raft_id target;

  friend bool operator==(const leader_transfer_request&, const leader_transfer_request&) = default;
};

/// Requests the partitions that the receiver leads. It responds without waking them.
struct leader_load_request {
  friend bool operator==(const leader_load_request&, const leader_load_request&) = default;
};

struct leader_load_entry {
  partition_id partition;
  std::uint64_t led_for_seconds = 0;
  std::uint64_t operations_per_second = 0; ///< Proposed entries, reads and worker requests.

  friend bool operator==(const leader_load_entry&, const leader_load_entry&) = default;
};

/// A node's use of the CPUs since its last report, in thousandths of a core. All 0 if unknown.
struct cpu_load {
  std::uint64_t capacity = 0; ///< What the process may use.
  std::uint64_t used = 0;     ///< What it has used.
  std::uint64_t idle = 0;     ///< The part of the capacity that no process has used.

  friend bool operator==(const cpu_load&, const cpu_load&) = default;
};

struct load_report {
  status code = status::errored;
  raft_id leader; ///< The responding node.
  std::string reason;
  bool reluctant = false; ///< True if the node should not lead more partitions, because its disk was too slow recently.
  std::vector<leader_load_entry> led; ///< Led partitions that accept proposals, without partition 0; ascending.
  std::uint64_t leaders = 0;          ///< Number of partitions that it leads, including partition 0.
  bool maintenance = false;           ///< True if the node knows that it is in maintenance.
  bool joined = false;                ///< True if the node votes in all partitions that it should have.
  cpu_load cpu = {};

  friend bool operator==(const load_report&, const load_report&) = default;
};

/// Asks the leader of partition 0 for the progress of a joining or leaving member.
struct progress_request {
  raft_id node;

  friend bool operator==(const progress_request&, const progress_request&) = default;
};

/// `member_not_found`: the node is not a member, or the responding node does not lead partition 0.
struct progress_report {
  status code = status::errored;
  raft_id leader;
  std::string reason;
  std::uint64_t caught_up = 0;       ///< See `join_progress::caught_up`.
  std::uint64_t partitions = 0;      ///< See `join_progress::partitions`.
  std::chrono::milliseconds idle{0}; ///< Time since the last progress.
  std::string blocker = {};          ///< Describes what the join or leave is waiting for.

  friend bool operator==(const progress_report&, const progress_report&) = default;
};

/// A cluster and its initial voters. Nodes that joined later know only the cluster id.
struct cluster_record {
  std::uint64_t cluster = 0;    ///< Random cluster id. 0: none.
  std::vector<raft_id> members; ///< Ascending, with disk numbers. Empty: unknown.

  friend bool operator==(const cluster_record&, const cluster_record&) = default;
};

/// A probe or command between initial members before the cluster exists; see coordinator/bootstrap/bootstrap_core.hpp.
struct bootstrap_request {
  std::vector<raft_id> initial_members;    ///< As configured on the sender; ascending, without disk numbers.
  cluster_record found;                    ///< Command: the new cluster's record. Cluster 0: only a probe.
  std::uint64_t ticket = 0;                ///< Probe: the sender's attempt number. Command: the receiver's last ticket.
  std::vector<std::string> addresses = {}; ///< Addresses of `initial_members` in the sender's settings, in this order.
  std::string restored_backup = {};        ///< Identifies the backup that the sender has restored. Empty: none.

  friend bool operator==(const bootstrap_request&, const bootstrap_request&) = default;
};

/// `invalid_argument`: the receiver has different initial members. `version_conflict`: it has restored another backup.
struct bootstrap_reply {
  status code = status::stopping;
  raft_id leader; ///< The responding node, with its disk number.
  std::string reason;
  cluster_record found; ///< The receiver's cluster. Cluster 0: none.
  std::uint64_t ticket = 0;

  friend bool operator==(const bootstrap_reply&, const bootstrap_reply&) = default;
};

/// An application request for its partition's leader.
struct forwarded_request {
  application_request what;

  /// True if both have the same encoding.
  friend bool operator==(const forwarded_request& x, const forwarded_request& y);
};

/// `response` is unset if the request never reached a partition.
struct forwarded_reply {
  status code = status::errored;
  raft_id leader;
  std::string reason;
  std::optional<application_response> response;

  /// True if both have the same encoding.
  friend bool operator==(const forwarded_reply& x, const forwarded_reply& y);
};

/// Requests the receiving node's status on behalf of a `get_status`, whose fields these are.
struct status_request {
  std::vector<partition_id> partitions;
  bool brief = false;
  bool with_audit = false;
  raft_id requester = {}; ///< Not sent. The receiver sets it, unless the request was relayed.

  friend bool operator==(const status_request&, const status_request&) = default;
};

struct status_report {
  status code = status::errored;
  raft_id leader; ///< The responding node.
  std::string reason;
  bytes content; ///< Encoded `node_status`; see node/status_encoding.hpp.

  friend bool operator==(const status_report&, const status_report&) = default;
};

/// Starts or polls one phase of an erasure on the receiving node (docs/internals/erasure.md). Since format 2. The response
/// is `pending`, with the blocker, until the phase is complete.
struct erasure_request {
  std::uint64_t id = 0;                      ///< Random.
  map_version map;                           ///< The map that all members must have throughout the first phase.
  bool rewrites_files = false;               ///< True in the second phase.
  erasure_pass pass = erasure_pass::unknown; ///< Since format 3.

  friend bool operator==(const erasure_request&, const erasure_request&) = default;
};

using node_request = std::variant<control_proposal, range_export, group_request, member_request,
                                  leader_transfer_request, leader_load_request, progress_request, bootstrap_request,
                                  forwarded_request, status_request, read_applied, erasure_request>;
using node_reply = std::variant<control_result, range_part, group_report, load_report, progress_report, bootstrap_reply,
                                forwarded_reply, status_report, applied_page>;

// Maps each request type to its reply type for `reply_of`. Never defined.
control_result reply_to(const control_proposal&);
control_result reply_to(const member_request&);
control_result reply_to(const erasure_request&);
control_result reply_to(const leader_transfer_request&);
range_part reply_to(const range_export&);
group_report reply_to(const group_request&);
load_report reply_to(const leader_load_request&);
progress_report reply_to(const progress_request&);
bootstrap_reply reply_to(const bootstrap_request&);
forwarded_reply reply_to(const forwarded_request&);
status_report reply_to(const status_request&);
applied_page reply_to(const read_applied&);

template <class Request>
using reply_of = decltype(reply_to(std::declval<const Request&>()));

/// Returns the partition whose leader must receive the request: partition 0 for roster and node-level requests.
partition_id partition_of(const node_request& request) noexcept;

/// True if the receiving node serves the request itself, without its partitions.
bool is_node_level_request(const node_request& request) noexcept;

/// Builds the error reply for a request.
node_reply rejection_of(const node_request& request, status code, raft_id leader, std::string reason);

/// True if `reply` has the reply type of `request`.
bool is_reply_to(const node_reply& reply, const node_request& request) noexcept;

/// A reply's reason is truncated to 1,024 bytes.
bytes encode(const node_request& request);
bytes encode(const node_reply& reply);

/// Encodes an oversized reply in truncated form, or as an error. A proposal's status must remain truthful either way.
bytes encode_truncated(node_reply reply, std::size_t size, std::size_t bytes_max);

/// Returns an empty request of the same type, so that the original's memory can be freed.
node_request empty_like(const node_request& what);

/// These return `std::nullopt` for invalid input.
std::optional<node_request> decode_node_request(const bytes& data);
std::optional<node_reply> decode_node_reply(const bytes& data);

} // namespace kommander
