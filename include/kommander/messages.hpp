/// Requests to the raft actor, their responses, and its events.
///
/// Send requests with `caf::infinite`. Each completes with a status in bounded time anyway, and CAF keeps every finite
/// timeout in memory until it expires.
#pragma once

#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "kommander/detail/caf_compat.hpp"
#include "kommander/diagnosis.hpp"
#include "kommander/partition_map.hpp"
#include "kommander/proposals.hpp"
#include "kommander/status.hpp"
#include "kommander/types.hpp"

// Included last because it compares statuses, which CAF 1.x must already know as error codes under `using namespace
// caf`.
#include "kommander/detail/applied_reads.hpp"

namespace kommander {

// -- leaders and reads ------------------------------------------------------------------------------------------------

/// Limit on waiting requests of each kind per node. Further ones fail with `proposal_queue_full`.
inline constexpr std::size_t waiting_requests_max = 16'384;

/// Waits until the same node has led `partition` for `stable_for` and has committed an entry in its term. On timeout,
/// fails with `proposal_timeout`, or with `transfer_in_progress` if this node is transferring leadership. The wait also
/// ends if the caller terminates.
struct wait_for_leader {
  partition_id partition;                   ///< Partition to wait for.
  std::chrono::milliseconds stable_for{0};  ///< Minimum time with the same leader.
  std::chrono::milliseconds timeout{10000}; ///< How long to wait; capped at 24 h.
};

/// Returns the leader known to this node, or `transfer_in_progress` and no leader while it transfers leadership.
struct get_leader {
  partition_id partition; ///< Partition to look up.
};

/// Checks whether this node leads the partition. Returns `success` if it leads and accepts proposals,
/// `transfer_in_progress` if it is transferring leadership, and `node_is_not_leader` otherwise.
struct is_leader {
  partition_id partition; ///< Partition to check.
};

/// Response to `wait_for_leader`, `get_leader` and `is_leader`.
struct leader_result {
  status code = status::errored; ///< See the request for the possible statuses.
  node_info leader;              ///< The leader; its id is 0 if unknown.
  raft_term term;                ///< Term of that leader.
  std::string reason = {};       ///< Error message; empty on success.
};

/// Waits until this node's state machine is safe to read, without appending an entry. With policy `leader` or
/// `follower`, a read after `success` is linearizable: it sees every write acknowledged before the request. On failure,
/// retry on any node. Fails with `not_hosted` on a node without a replica; use `query` there.
struct read_barrier {
  std::optional<partition_id> partition = {}; ///< Target partition. Defaults to the owner of `key`.
  read_policy policy = read_policy::leader;   ///< Which replicas may serve the read.
  generation expected_generation = {};        ///< If set and not current, fails with `partition_moved`.
  request_key key = {};                       ///< The key to read. The read fails on a former owner of the key.
  bool forward = true;                        ///< Whether a follower may ask its leader, even with policy `leader`.
  std::chrono::milliseconds timeout{0};       ///< Capped at the `proposal_timeout` setting, which 0 selects.
  raft_term expected_term = {};               ///< If set, fails with `term_changed` in any other term.
};

/// Response to `read_barrier`. With policy `leader` and no `forward`, a non-leader returns `node_is_not_leader` or
/// `transfer_in_progress`. `proposal_timeout` means that no leader was confirmed in time, and `proposal_queue_full`
/// that too many reads are waiting.
struct read_result {
  status code = status::errored; ///< `success` if the caller may read now.
  log_index index;               ///< This node's applied index; 0 on failure.
  node_info leader;              ///< The leader; its id is 0 if unknown.
  std::string reason;            ///< Error message; empty on success.
  /// State machine version in effect; 0 on failure. Later proposals to this partition or key get at least this one.
  std::uint32_t machine_version = 0;
  std::chrono::milliseconds retry_after{0}; ///< With `proposal_queue_full`, the minimum backoff; 0 if unknown.
};

/// Transfers leadership to `target`. Any node forwards the request to the leader, but a request without a target must
/// be sent to the leader itself.
struct transfer_leadership {
  partition_id partition;               ///< Partition whose leadership moves.
  raft_id target = {};                  ///< New leader, or 0 for the most up-to-date peer.
  std::chrono::milliseconds timeout{0}; ///< How long to wait; the transfer may outlast it. 0 waits until it ends.
};

/// Gives up leadership without choosing a successor. Must be sent to the leader.
struct step_down {
  partition_id partition; ///< Partition that this node leads.
};

/// Replaces this node's replica state with the leader's, even if the replica has stopped. A leader transfers leadership
/// first. The replica keeps its old state until the new one is complete, and continues to vote and store entries.
///
/// Returns `success` once the new state is durable, or `pending` after `timeout`; send the request again to keep
/// waiting. Fails with `insufficient_voters` if no other healthy replica leads, and with `snapshot_required` if a state
/// machine cannot export or import.
struct reseed {
  partition_id partition;                    ///< Partition of the replica.
  std::chrono::milliseconds timeout{60'000}; ///< How long to wait; must not be negative.
};

/// Removes all data that was deleted or overwritten before this request from the files of every member's log and
/// `row_store`. Any node accepts it. docs/reference/erasure.md lists its costs, and what remains.
///
/// Returns `success` only when every member has finished, and no stored result or stuck message may hold the data.
/// Otherwise the reason lists these, or names the node and the blocker, with `proposal_timeout` if the erasure was still
/// waiting. Some data may then remain, and it is safe to send this again.
struct erase_deleted {
  std::chrono::milliseconds timeout{600'000}; ///< How long to wait; 1 ms to 24 h.
  /// Also drops the stored results of all callers: those of sessions, manual proposals and actors' idempotency keys, and
  /// the contents of actors' histories. Each stays for another minute. A later retry gets `result_lost` and has no effect.
  bool drop_results = false;
};

/// A type-erased actor handle. Every handle type converts to it.
class any_actor {
public:
  any_actor() = default;

  /// Accepts a typed or untyped handle, or an actor's `self` pointer.
  template <class Handle>
  requires requires(const Handle& x) {
    x.address();
  } || requires(const Handle& x) {
    x->address();
  }
  any_actor(const Handle& x) : pointer{caf::actor_cast<caf::strong_actor_ptr>(x)} {} // NOLINT: implicit on purpose

  caf::strong_actor_ptr pointer; ///< Strong reference to the actor; may be null.
};

/// Protects this node's entries from `index` on against compaction, for `follow_log`. Replaces the owner's previous
/// hold. Holds are not persisted: they last until `release`, or until the owner or node terminates. A forgotten hold
/// fills the disk. Fails with `snapshot_required` if some of the entries are already compacted.
struct retain {
  partition_id partition; ///< Partition of the log.
  log_index index;        ///< First entry to keep, or 0 for the whole log.
  any_actor owner;        ///< Actor that owns the hold.
};

/// Releases a hold taken with `retain`. Succeeds even if there is none.
struct release {
  partition_id partition; ///< Partition that the hold applies to.
  any_actor owner;        ///< Actor that owns the hold.
};

// -- the partition map ----------------------------------------------------------------------------------------------

/// Returns this node's copy of the partition map.
struct get_partition_map {};

/// Kind of a `change_partitions`.
enum class map_change : std::uint8_t {
  create,    ///< See `create_partition`.
  remove,    ///< See `remove_partition` and `remove_lost`.
  split,     ///< See `split_partition` and `split_unrouted`.
  merge,     ///< See `merge_partitions`.
  cancel,    ///< See `cancel_operation`.
  await,     ///< See `await_operation`.
  replicate, ///< See `set_replication_factor`.
  prefer,    ///< See `prefer_leader`, `prefer_zone` and `clear_preference`.
  pause,     ///< See `pause_resizing`.
  metadata,  ///< For library use only: a compare-and-set on `partition_map::metadata`, through a local node.
  finalize,  ///< See `finalize_upgrade`.
};

/// Changes the partition map; any node accepts it. The requests and functions below convert to this general form.
///
/// The response arrives when the change has completed, failed or rolled back. After `timeout` it is `pending` and the
/// change continues; use `await_operation` to keep waiting. After an unknown outcome, retry: a completed change is not
/// made twice, provided that you choose the id of any new partition yourself.
struct change_partitions {
  map_change what = map_change::await;       ///< The kind of change.
  partition_id partition;                    ///< Create: the new id, or 0 for the next free one. Merge: the survivor.
  partition_id other;                        ///< Split: the target, or 0 for the next free id. Merge: the source.
  bool routed = false;                       ///< Create: it owns `range`. Split: the target gets a range of keys.
  hash_range range;                          ///< Create: range of the new partition.
  std::uint32_t boundary = any_key;          ///< Split: first key hash that moves. Default: the middle.
  bool application_moves_data = false;       ///< Split, merge: change only ownership and copy no data.
  bool allow_unowned_range = false;          ///< Remove: allow the keys to be left without an owner.
  bool force = false;                        ///< Remove: skip the replicas' agreement; see `remove_lost`.
  operation_id operation;                    ///< Cancel and await: the operation.
  std::uint32_t replication_factor = 0;      ///< Create and replicate; see `set_replication_factor`.
  std::chrono::milliseconds timeout{60'000}; ///< How long to wait before returning the current state.
  bool wait = true;                  ///< If false, responds as soon as partition 0 has accepted or rejected the change.
  leader_preference preferred = {};  ///< Prefer: the new preference. An empty one clears it.
  std::string key = {};              ///< Metadata: the name of the value.
  detail::metadata_value value = {}; ///< Metadata: the expected version and the new content.
};

/// Creates a partition.
struct create_partition {
  /// Requests an unrouted partition with the next free id.
  create_partition() = default;

  /// Requests an unrouted partition with this id.
  explicit create_partition(partition_id id) : partition{id} {}

  /// Requests a partition for `keys`, which must be unowned.
  explicit create_partition(const hash_range& keys, partition_id id = {}) : partition{id}, routed{true}, range{keys} {}

  partition_id partition;                    ///< Id of the new partition, or 0 for the next free one.
  bool routed = false;                       ///< True if it owns `range`.
  hash_range range;                          ///< Key hashes of the partition, if it is `routed`.
  std::uint32_t replication_factor = 0;      ///< Number of replicas, or 0 for the cluster default.
  std::chrono::milliseconds timeout{60'000}; ///< How long to wait before returning `pending`.

  /// Converts to the general request.
  operator change_partitions() const; // NOLINT: implicit on purpose
};

/// Deletes a partition and its data on all nodes.
struct remove_partition {
  partition_id partition = {};               ///< Partition to delete.
  bool allow_unowned_range = false;          ///< Allows its keys to be left without an owner.
  std::chrono::milliseconds timeout{60'000}; ///< How long to wait before returning `pending`.

  /// Converts to the general request.
  operator change_partitions() const; // NOLINT: implicit on purpose
};

/// Moves the keys from `boundary` on to a new partition.
struct split_partition {
  partition_id source = {};                  ///< Partition that keeps the lower key hashes.
  std::uint32_t boundary = any_key;          ///< First key hash that moves. Default: the middle.
  partition_id target = {};                  ///< Id of the new partition, or 0 for the next free one.
  bool application_moves_data = false;       ///< If true, only ownership changes and no data is copied.
  std::chrono::milliseconds timeout{60'000}; ///< How long to wait before returning `pending`.

  /// Converts to the general request.
  operator change_partitions() const; // NOLINT: implicit on purpose
};

/// Moves all data from `source` to `survivor` and removes `source`. They must be adjacent or both unrouted.
struct merge_partitions {
  partition_id survivor = {};                ///< Partition that receives the data.
  partition_id source = {};                  ///< Partition that is removed.
  bool application_moves_data = false;       ///< If true, only ownership changes and no data is copied.
  std::chrono::milliseconds timeout{60'000}; ///< How long to wait before returning `pending`.

  /// Converts to the general request.
  operator change_partitions() const; // NOLINT: implicit on purpose
};

/// Suspends automatic splits and merges for `resizing_pause`, for example during a backup. Send it again to extend the
/// pause. Running operations continue.
change_partitions pause_resizing();

/// Lets the cluster use the format and the state machine version that all its members now have. Older releases can no
/// longer start afterwards. Fails with `errored` while the members differ, and succeeds if there is nothing to do.
change_partitions finalize_upgrade();

/// Force-deletes a partition that has permanently lost a majority of its disks and so cannot agree to its removal.
/// Rolls back its running operations. Writes may still be acknowledged while it is being deleted, so use
/// `remove_partition` as long as it has a leader.
change_partitions remove_lost(partition_id id, bool allow_unowned_range = false);

/// Moves data chosen by the state machine to a new unrouted partition.
change_partitions split_unrouted(partition_id source, partition_id target = {});

/// Rolls an operation back, unless it has reached `operation_phase::committed`.
change_partitions cancel_operation(operation_id id);

/// Sets a partition's replica count; a factor of 0 selects the cluster default. Partition 0 sets that default, where 0
/// means a replica on every voter. `success` only means accepted: replicas then move one partition after another (see
/// `partition_info::placement`). If there are fewer voters than `factor`, each gets a replica.
change_partitions set_replication_factor(std::uint32_t factor, partition_id id = {});

/// Sets a partition's preferred leader; partition 0 sets the cluster default. `success` only means stored: the
/// balancer, if enabled, then moves leaders. It skips the preferred node while that is down, in maintenance or lagging.
/// `get_partition_map` lists all preferences.
change_partitions prefer_leader(raft_id node, partition_id id = {});

/// Like `prefer_leader`, but prefers any node in a zone.
change_partitions prefer_zone(std::string zone, partition_id id = {});

/// Clears a partition's leader preference; partition 0 clears the cluster default.
change_partitions clear_preference(partition_id id = {});

/// Waits for an operation to finish, or returns `pending` after `timeout`.
change_partitions await_operation(operation_id id, std::chrono::milliseconds timeout = std::chrono::seconds{60});

/// Response to a partition map change. `success` means complete, or accepted if `wait` was false. `pending` means still
/// running. `operation_cancelled` and `errored` mean rolled back; see `reason`. `snapshot_required` means that the
/// state machine cannot move data; see `application_moves_data`.
struct change_result {
  status code = status::errored;                 ///< Result of the change.
  operation_id operation;                        ///< Operation id, or 0 if there is none.
  partition_id partition;                        ///< The new partition, or the one that received the keys.
  generation current;                            ///< Generation of that partition.
  operation_phase phase = operation_phase::done; ///< Phase of the operation at the time of the response.
  std::string reason;                            ///< Error message; empty on success.
};

// -- members --------------------------------------------------------------------------------------------------------

/// Returns this node's view of the membership. Changes are also published as `partition_map_changed`.
struct get_membership {};

/// Another member, as this node sees it.
struct peer_contact {
  node_info node;                          ///< Id, address and name of the member.
  bool suspected = false;                  ///< True if it does not respond, or is declared dead.
  bool heard = false;                      ///< True if this node has received a message from it since startup.
  std::chrono::milliseconds silent_for{0}; ///< Time since its last message of any kind. 0 unless `heard`.
  bool other_disk = false;                 ///< True if that message came from a disk not in the roster.
};

/// Response to `get_membership`.
struct membership {
  node_info self;                       ///< This node.
  cluster_roster roster;                ///< The members. Its version is 0 until they are known.
  std::vector<raft_id> suspects;        ///< Members that do not respond, as this node sees it.
  std::vector<raft_id> dead;            ///< Members declared dead, as this node sees it.
  std::vector<peer_contact> peers = {}; ///< All other members, with their names.

  /// True if this node knows a partition map and the members. A new node learns them from the leader of partition 0.
  [[nodiscard]] bool is_initialized() const noexcept {
    return static_cast<bool>(roster.version);
  }

  /// True if the roster lists this node as a voter or read-only member; false for a learner or a leaving node.
  /// `wait_for_join` additionally waits until the node votes in its partitions and they have leaders.
  [[nodiscard]] bool has_joined() const noexcept {
    const auto* own = roster.find(self.id);
    return own != nullptr && (own->role == member_role::voter || own->role == member_role::read_only);
  }
};

/// Kind of a `change_membership`.
enum class membership_change : std::uint8_t {
  leave = 0,             ///< See `leave_cluster`.
  remove = 1,            ///< See `remove_member`.
  stay = 2,              ///< Cancels an unfinished `leave`.
  begin_maintenance = 3, ///< See the function of this name.
  end_maintenance = 4,   ///< See the function of this name.
  admit = 5,             ///< See `admit_member`.
};

/// Changes the cluster membership; build it with the functions below. Any node can remove another, but a leave must be
/// sent to the leaving node. There is no join request: start the node with `static_discovery::join` or
/// `raft_parts::discovery`. A node that has left can rejoin only with an empty log.
struct change_membership {
  membership_change what = membership_change::leave; ///< The kind of change.
  raft_id node;                                      ///< The affected node, or 0 for the receiver.
  roster_version expected;                           ///< If set and not current, fails with `stale_membership`.
  /// How long to wait. For a leave or removal, only time without progress counts.
  std::chrono::milliseconds timeout{60'000};
};

/// Transfers the node's leaderships and removes it from all partitions and then from the cluster. The node keeps
/// running; stop it after the response. It stays a member if there is no progress for `timeout`. Fails with
/// `insufficient_voters` if a partition would lose its up-to-date majority or this is the last voter (to shut a cluster
/// down, stop its nodes), and with `snapshot_required` for the last voter that has partition 0's application data.
change_membership leave_cluster(std::chrono::milliseconds timeout = std::chrono::seconds{60});

/// Removes a node, even one that is dead, has left or was evicted. It cannot rejoin with any disk until `admit_member`.
/// Fails like `leave_cluster`, or with `errored` once `former_members_max` nodes are removed. Concurrent removals are
/// checked one at a time.
change_membership remove_member(raft_id node, std::chrono::milliseconds timeout = std::chrono::seconds{60});

/// Allows a removed node to rejoin, even with its old certificate. A no-op for any other node.
change_membership admit_member(raft_id node, std::chrono::milliseconds timeout = std::chrono::seconds{60});

/// Puts a node into maintenance until `end_maintenance`: it remains a voter but gives up and avoids leadership. It can
/// then be stopped without causing an election, and is not evicted while down. The response arrives once the node leads
/// no partition or is dead; a timeout does not undo the change. Fails with `insufficient_voters` if a partition would
/// have no eligible leader.
change_membership begin_maintenance(raft_id node, std::chrono::milliseconds timeout = std::chrono::seconds{60});

/// Takes a node out of maintenance. The balancer then moves leaders back to it.
change_membership end_maintenance(raft_id node, std::chrono::milliseconds timeout = std::chrono::seconds{60});

/// Response to `change_membership`. Nothing has changed after `insufficient_voters` (no majority would remain),
/// `snapshot_required` (partition 0's data would be lost), `member_not_found`, `stale_membership` or
/// `concurrent_membership_change`. After `proposal_timeout`, the change may still happen unless `reason` says that it
/// was withdrawn.
struct membership_result {
  status code = status::errored; ///< `success` if the change is complete.
  roster_version version;        ///< Latest roster version known to this node.
  std::string reason;            ///< Error message; empty on success.
};

/// Waits until this node votes in all its partitions, or has caught up as a read-only member. Each partition is then
/// restored and has a leader, and those led here accept proposals. Fails with the cause after `join_timeout` without
/// progress, or with `snapshot_required` if no state machine can export the data it needs. See also `join_progress`.
struct wait_for_join {};

/// Waits for `raft_parts::drain`, such as the running effects of durable actors. Then stops all partitions, completes
/// pending requests, closes the log and the transport, and responds.
struct stop {};

/// Response to a request that returns only a status.
struct operation_result {
  status code = status::errored; ///< See the request for the possible statuses.
  std::string reason;            ///< Error message; empty on success.
};

/// Returns a `node_status` for this node or another member.
struct get_status {
  std::vector<partition_id> partitions = {}; ///< Partitions to include; empty for all.
  raft_id node = {};                         ///< Member to describe, or 0 for the receiver.
  bool brief = false; ///< If true, healthy quiesced replicas appear only in `node_status::quiesced`.
  /// Whether to fill `node_status::audit`. On the client port, this requires the `administer` permission.
  bool with_audit = false;
};

/// Returns the state of one partition on this node, as a `partition_status`.
struct get_partition_status {
  partition_id partition; ///< Partition to describe.
};

class node_clock;
class hybrid_clock;

namespace detail {

/// Advances a clock to a timestamp that another node has issued. `clock_lead_max` limits each step, but not their sum.
failure_or<done> follow_peer_clock(const hybrid_clock& clock, const hlc_timestamp& seen);

/// Reads the clock that drives the steady time of the node's partitions. Its origin is arbitrary.
time_point steady_now(const hybrid_clock& clock);

} // namespace detail

/// The hybrid logical clock that issues a node's tickets. Thread-safe, and valid as long as the actor system exists. It
/// does no I/O and sends no message. See docs/reference/time.md.
class hybrid_clock {
public:
  hybrid_clock() = default; ///< A null clock: `now` returns 0 and `advance` fails.

  /// For library use only; obtain a clock with `get_clock`.
  hybrid_clock(std::shared_ptr<node_clock> shared, const caf::actor_clock& steady) noexcept
    : shared_{std::move(shared)},
      steady_{&steady} {}

  /// Returns a unique timestamp, later than any this clock has issued and than any entry the node has applied.
  [[nodiscard]] hlc_timestamp now() const noexcept;

  /// Ensures that the node's future timestamps and tickets are later than `seen`. This also makes timers fire earlier,
  /// so pass client timestamps as `propose::not_before` instead. Fails with `invalid_argument` and leaves the clock
  /// unchanged if it would exceed `clock_lead_max`.
  failure_or<done> advance(const hlc_timestamp& seen) const;

  /// Returns how far the clock may lag real time. This is 0 unless clocks disagree by more than 250 ms.
  [[nodiscard]] std::chrono::milliseconds uncertainty() const noexcept;

private:
  friend failure_or<done> detail::follow_peer_clock(const hybrid_clock& clock, const hlc_timestamp& seen);
  friend time_point detail::steady_now(const hybrid_clock& clock);

  std::shared_ptr<node_clock> shared_;
  const caf::actor_clock* steady_ = nullptr;
};

/// Returns the `hybrid_clock` of a node in this process. Request it again after each node restart.
struct get_clock {};

/// Returns this node's effective settings.
struct get_settings {};

/// One setting in `node_settings`.
struct setting_value {
  std::string name;  ///< Name in `raft_config`, for example `heartbeat_interval`.
  std::string value; ///< For example "500ms". Secrets show only whether they are set.
};

/// Response to `get_settings`.
struct node_settings {
  std::vector<setting_value> settings; ///< All settings, including those left at their defaults.
};

/// Returns this node's metrics, which the HTTP port also serves.
struct get_metrics {};

/// Response to `get_metrics`.
struct node_metrics {
  std::string text; ///< In the Prometheus text format; see docs/reference/metrics.md.
};

// -- events -------------------------------------------------------------------------------------------------------

/// A replica has started and is replaying its committed entries to the state machine.
struct restore_started {
  partition_id partition; ///< Partition of the replica.
  log_index index;        ///< Replay begins after this entry.
};

/// A replica has replayed all entries that it knew to be committed at startup.
struct restore_finished {
  partition_id partition; ///< Partition of the replica.
  log_index index;        ///< Last delivered entry.
};

/// The state machine rejected an entry, threw, or has not responded for `machine_stall_timeout`. After throwing, it
/// receives no more entries of this partition on this node.
struct replication_error {
  partition_id partition; ///< Partition of the entry.
  log_index index;        ///< The failed entry or, after a stall, the first waiting one.
  std::string reason;     ///< Human-readable error message.
};

/// A partition has a new leader or has lost it. The new leader publishes this once it accepts proposals.
struct leader_changed {
  partition_id partition; ///< The affected partition.
  node_info leader;       ///< The leader; its id is 0 if unknown.
  raft_term term;         ///< Term of that leader.
};

/// A partition stopped on this node after a broken invariant, log corruption, failed write or state machine exception.
struct partition_failed {
  partition_id partition; ///< Partition that has stopped.
  std::string reason;     ///< Human-readable error message.
};

/// A partition's disk writes have become too slow. The node transfers leadership and avoids it until writes are fast
/// again. Sent once per stall.
struct disk_stalled {
  partition_id partition;                ///< Partition with the slow write.
  std::chrono::milliseconds duration{0}; ///< How long the write has taken so far.
};

/// New version of the partition map. Every node publishes all versions in order. The listener may keep the map.
struct partition_map_changed {
  std::shared_ptr<const partition_map> map; ///< The new version; never null.
};

/// Actor that receives the events of a node in order.
using event_listener =
  cafx::typed<void(restore_started), void(restore_finished), void(replication_error), void(leader_changed),
              void(partition_failed), void(disk_stalled), void(partition_map_changed), void(join_progress)>;

/// Sends events to `listener` until it terminates or unsubscribes. It first receives the current map, the leaders and,
/// on a joining node, the join progress.
struct subscribe {
  event_listener listener; ///< Receiver of the events.
};

/// Cancels an event subscription.
struct unsubscribe {
  event_listener listener; ///< The listener passed to `subscribe`.
};

/// A periodic status update, for dashboards.
struct status_changed {
  node_status status; ///< What `get_status` would return.
};

/// Acknowledges `status_changed`.
struct status_seen {};

/// An actor that receives status updates. The node waits for each acknowledgement, then sends the latest status.
using status_listener = cafx::typed<status_seen(status_changed)>;

/// Sends the node status to `listener` now and periodically, until it terminates or unsubscribes. A slow listener skips
/// updates and never delays the node.
struct subscribe_status {
  status_listener listener;                 ///< Receiver of the updates.
  std::chrono::milliseconds interval{1000}; ///< Update interval, 10 ms to 24 h.
};

/// Cancels a status subscription.
struct unsubscribe_status {
  status_listener listener; ///< The listener passed to `subscribe_status`.
};

// -- the handle ---------------------------------------------------------------------------------------------------

/// Interface for proposals, queries and worker requests. A `raft_actor` converts to this handle and the next two, so
/// each component of an application can be given only what it needs.
using log_actor = cafx::typed<propose_result(propose), propose_batch_result(propose_batch),
                              propose_result(commit_proposal), propose_result(rollback_proposal),
                              propose_result(checkpoint), query_result(query), worker_result(worker_request)>;

/// Interface for leader, partition and membership changes.
using administration_actor =
  cafx::typed<operation_result(transfer_leadership), operation_result(step_down), operation_result(wait_for_join),
              operation_result(stop), change_result(change_partitions), change_result(create_partition),
              change_result(remove_partition), change_result(split_partition), change_result(merge_partitions),
              membership_result(change_membership), operation_result(reseed), operation_result(erase_deleted)>;

/// Interface for node status, cluster status and events.
using status_actor =
  cafx::typed<pending_tickets(get_pending_tickets), leader_result(wait_for_leader), leader_result(get_leader),
              leader_result(is_leader), node_status(get_status), partition_status(get_partition_status),
              node_settings(get_settings), node_metrics(get_metrics), partition_map(get_partition_map),
              membership(get_membership), diagnosis(get_diagnosis), void(subscribe), void(unsubscribe),
              void(subscribe_status), void(unsubscribe_status), hybrid_clock(get_clock)>;

/// Node or client from which `follow_log` reads (kommander/client.hpp).
using feed_source = cafx::typed<applied_page(read_applied)>;

/// The complete interface of a node.
using raft_actor =
  log_actor::extend_with<administration_actor>::extend_with<status_actor>::extend_with<feed_source>::extend_with<
    cafx::typed<read_result(read_barrier), operation_result(retain), operation_result(release)>>;

} // namespace kommander

#include "kommander/detail/message_types.hpp"
