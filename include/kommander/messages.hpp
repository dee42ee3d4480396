/// Requests to the raft actor, their answers, and its events.
///
/// Send requests with `caf::infinite`: each one ends with a status in bounded time, and CAF keeps every finite timeout
/// in memory until it expires.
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

// Last, because it compares statuses. After `using namespace caf`, CAF 1.x must first know them as error codes.
#include "kommander/detail/applied_reads.hpp"

namespace kommander {

// -- leaders and reads ------------------------------------------------------------------------------------------------

/// Maximum number of requests of one kind that wait at a node. Further ones get `proposal_queue_full`.
inline constexpr std::size_t waiting_requests_max = 16'384;

/// Waits until one leader has led `partition` for `stable_for` and has committed in its term. After `timeout` the
/// answer is `proposal_timeout`, or `transfer_in_progress` if this node is handing over. A wait ends with its caller,
/// and after 24 h at the latest.
struct wait_for_leader {
  partition_id partition;                   ///< Partition that needs a leader.
  std::chrono::milliseconds stable_for{0};  ///< Minimum time with the same leader.
  std::chrono::milliseconds timeout{10000}; ///< Time after which the request ends.
};

/// Returns the leader that this node knows. `transfer_in_progress`, without a leader: this node is handing over.
struct get_leader {
  partition_id partition; ///< Partition in question.
};

/// Asks whether this node leads the partition.
/// `success`: this node leads and accepts proposals. `transfer_in_progress`: it leads, but hands over. Otherwise
/// `node_is_not_leader`.
struct is_leader {
  partition_id partition; ///< Partition in question.
};

/// Answer to `wait_for_leader`, `get_leader` and `is_leader`.
struct leader_result {
  status code = status::errored; ///< Result; each request names its statuses.
  node_info leader;              ///< Id 0: unknown.
  raft_term term;                ///< Term of that leader.
  std::string reason = {};       ///< Explanation for the user; empty on success.
};

/// Asks for permission to read this node's state machine. With policy `leader` or `follower`, a read after `success`
/// sees every write that was acknowledged before this request (linearizable). The request appends no entry. Without
/// `success`, repeat it on this or another node. A node without a replica answers `not_hosted`: use `query` there.
struct read_barrier {
  std::optional<partition_id> partition = {}; ///< Unset: the owner of `key`.
  read_policy policy = read_policy::leader;   ///< Replicas that may answer.
  generation expected_generation = {};        ///< As in `propose`.
  request_key key = {};                       ///< As in `propose`: a former owner of the key refuses the read.
  bool forward = true;                        ///< True if a follower asks its leader, also with policy `leader`.
  std::chrono::milliseconds timeout{0};       ///< Maximum time until the answer. 0, and at most: `proposal_timeout`.
  raft_term expected_term = {};               ///< As in `query`.
};

/// Answer to `read_barrier`.
/// `node_is_not_leader`, `transfer_in_progress`: this node does not lead, with policy `leader` and without `forward`.
/// `proposal_timeout`: no leader was confirmed in time. `proposal_queue_full`: too many reads wait.
struct read_result {
  status code = status::errored; ///< `success`: the caller may read now.
  log_index index;               ///< Last applied index on this node. 0 without success.
  node_info leader;              ///< Leader, if known. Id 0: unknown.
  std::string reason;            ///< Explanation for the user; empty on success.
  /// Version of the state machine in effect. Later proposals to this partition or key get at least this one. 0 without success.
  std::uint32_t machine_version = 0;
  std::chrono::milliseconds retry_after{0}; ///< As in `failure`.
};

/// Transfers the leadership to `target`. Any node passes the request on to the leader. Target 0: the most complete peer,
/// and only the leader accepts the request.
struct transfer_leadership {
  partition_id partition;               ///< Partition that changes its leader.
  raft_id target = {};                  ///< New leader. 0: the most complete peer.
  std::chrono::milliseconds timeout{0}; ///< Maximum time until the answer; the transfer may continue. 0: until its end.
};

/// Gives up the leadership without a successor. Only for the leader.
struct step_down {
  partition_id partition; ///< Partition that this node leads.
};

/// Replaces the state of the receiving node's replica by the leader's state, also if the replica has stopped. A leader hands
/// over first. The replica keeps its old state until the new one is complete, and goes on to vote and to store entries.
///
/// `success`: the new state is durable. `pending`: the reseed continues after `timeout`, and a further request waits for it.
/// `insufficient_voters`: no other healthy replica leads. `snapshot_required`: a state machine does not export or import.
struct reseed {
  partition_id partition;                    ///< Partition of the replica.
  std::chrono::milliseconds timeout{60'000}; ///< Maximum time until the answer, 0 or more.
};

/// Handle of any actor. Handles of all types convert to it.
class any_actor {
public:
  any_actor() = default;

  /// Takes a typed or an untyped handle, or the pointer `self` of an actor.
  template <class Handle>
  requires requires(const Handle& x) {
    x.address();
  } || requires(const Handle& x) {
    x->address();
  }
  any_actor(const Handle& x) : pointer{caf::actor_cast<caf::strong_actor_ptr>(x)} {} // NOLINT: implicit on purpose

  caf::strong_actor_ptr pointer; ///< The actor, which this object keeps alive. Null: none.
};

/// Keeps the entries from `index` on in the log of this node, for `follow_log`. 0: from the first entry. Replaces the earlier hold
/// of `owner`. A hold ends with `release`, with its owner or with the node; it is not stored. Forgotten holds fill the
/// disk. `snapshot_required`: some of these entries are already compacted.
struct retain {
  partition_id partition; ///< Partition of the log.
  log_index index;        ///< First entry to keep. 0: the first entry of the log.
  any_actor owner;        ///< Actor that owns the hold.
};

/// Ends the hold of `owner` in a partition of this node. Succeeds also without a hold.
struct release {
  partition_id partition; ///< As in `retain`.
  any_actor owner;        ///< As in `retain`.
};

// -- the partition map ----------------------------------------------------------------------------------------------

/// Returns the partition map that this node knows.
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
};

/// Changes the partition map, through any node. The requests and functions below convert to this general form.
/// The answer follows when the change is complete,
/// refused or rolled back. After `timeout` it is `pending`, and the change continues: `await_operation` waits for its
/// end. If the outcome is unknown, repeat the request: a completed change is not made twice. Name the id of a new
/// partition for that.
struct change_partitions {
  map_change what = map_change::await;       ///< Kind of the change.
  partition_id partition;                    ///< Create: its id, 0: the next free one. Merge: the survivor.
  partition_id other;                        ///< Split: the target (0: the next free id). Merge: the source.
  bool routed = false;                       ///< Create: it owns `range`. Split: the target gets a range of keys.
  hash_range range;                          ///< Create: range of the new partition.
  std::uint32_t boundary = any_key;          ///< Split: first key hash that moves. Default: the middle.
  bool application_moves_data = false;       ///< Split, merge: true if only the owner changes, and no data are copied.
  bool allow_unowned_range = false;          ///< Remove: true if the keys may remain without an owner.
  bool force = false;                        ///< Remove: true if the replicas need not agree; see `remove_lost`.
  operation_id operation;                    ///< Cancel and await: the operation.
  std::uint32_t replication_factor = 0;      ///< Create and replicate; see `set_replication_factor`.
  std::chrono::milliseconds timeout{60'000}; ///< Time after which the answer is the current state.
  bool wait = true; ///< False: the answer follows as soon as partition 0 has accepted or refused the change.
  leader_preference preferred = {}; ///< Prefer: the new preference. Not set: none.
};

/// Creates a partition.
struct create_partition {
  /// The partition owns no keys.
  create_partition() = default;

  /// The partition has this id, and owns no keys.
  explicit create_partition(partition_id id) : partition{id} {}

  /// The partition owns `keys`, which must have no owner.
  explicit create_partition(const hash_range& keys, partition_id id = {}) : partition{id}, routed{true}, range{keys} {}

  partition_id partition;                    ///< Id of the new partition. 0: the next free one.
  bool routed = false;                       ///< True if it owns `range`.
  hash_range range;                          ///< Key hashes of the partition, if it is `routed`.
  std::uint32_t replication_factor = 0;      ///< Number of its replicas. 0: as in the rest of the cluster.
  std::chrono::milliseconds timeout{60'000}; ///< Time after which the answer is `pending`.

  /// Returns the general form of this request.
  operator change_partitions() const; // NOLINT: implicit on purpose
};

/// Deletes a partition and its data on all nodes.
struct remove_partition {
  partition_id partition = {};               ///< Partition to delete.
  bool allow_unowned_range = false;          ///< True if its keys may remain without an owner.
  std::chrono::milliseconds timeout{60'000}; ///< Time after which the answer is `pending`.

  /// Returns the general form of this request.
  operator change_partitions() const; // NOLINT: implicit on purpose
};

/// Moves the keys from `boundary` on to a new partition.
struct split_partition {
  partition_id source = {};                  ///< Partition that keeps the lower key hashes.
  std::uint32_t boundary = any_key;          ///< First key hash that moves. Default: the middle.
  partition_id target = {};                  ///< Id of the new partition. 0: the next free one.
  bool application_moves_data = false;       ///< True if only the owner changes, and no data are copied.
  std::chrono::milliseconds timeout{60'000}; ///< Time after which the answer is `pending`.

  /// Returns the general form of this request.
  operator change_partitions() const; // NOLINT: implicit on purpose
};

/// Moves all data of `source` to `survivor` and removes `source`. Their ranges are neighbours, or both own no keys.
struct merge_partitions {
  partition_id survivor = {};                ///< Partition that receives the data.
  partition_id source = {};                  ///< Partition that ends.
  bool application_moves_data = false;       ///< True if only the owner changes, and no data are copied.
  std::chrono::milliseconds timeout{60'000}; ///< Time after which the answer is `pending`.

  /// Returns the general form of this request.
  operator change_partitions() const; // NOLINT: implicit on purpose
};

/// Holds back automatic splits and merges for `resizing_pause`, for example during a backup. Repeat it for a longer pause. An
/// operation that has begun continues.
change_partitions pause_resizing();

/// Deletes a partition that has lost a majority of its disks for good, so that it cannot agree to its removal. Its last
/// writes may be acknowledged and deleted at the same time, so use `remove_partition` while it has a leader. Operations
/// in progress at the partition are rolled back.
change_partitions remove_lost(partition_id id, bool allow_unowned_range = false);

/// Moves the data that the state machine selects to a new partition that owns no keys.
change_partitions split_unrouted(partition_id source, partition_id target = {});

/// Rolls an operation back, unless it has reached `operation_phase::committed`.
change_partitions cancel_operation(operation_id id);

/// Sets the number of replicas of a partition. 0: as in the rest of the cluster. Partition 0 stands for all partitions
/// without their own number; there 0 means one replica on every voter. `success` means accepted: the replicas then move
/// one partition after another (`partition_info::placement`). With fewer voters, each voter has a replica.
change_partitions set_replication_factor(std::uint32_t factor, partition_id id = {});

/// Sets the preferred leader of a partition: a node, or any node of a zone. Partition 0 stands for all partitions without
/// their own preference. `success` means stored: the balancer then moves the leaders, if it is enabled. It skips a
/// preferred node that is down, in maintenance or behind, and returns to it later. `get_partition_map` lists all
/// preferences.
change_partitions prefer_leader(raft_id node, partition_id id = {});

/// As `prefer_leader`, with any node of a zone.
change_partitions prefer_zone(std::string zone, partition_id id = {});

/// Removes the preference of a partition, or with partition 0 that of the cluster.
change_partitions clear_preference(partition_id id = {});

/// Waits for the end of an operation.
change_partitions await_operation(operation_id id, std::chrono::milliseconds timeout = std::chrono::seconds{60});

/// Answer to a change of the partition map.
/// `success`: complete; without `wait`: accepted. `operation_cancelled`, `errored`: rolled back; see `reason`.
/// `pending`: not completed in time. `snapshot_required`: the state machine does not move data; see
/// `application_moves_data`.
struct change_result {
  status code = status::errored;                 ///< Result of the change.
  operation_id operation;                        ///< Id of the operation. 0: none.
  partition_id partition;                        ///< Created partition, or the target of the keys.
  generation current;                            ///< Generation of that partition.
  operation_phase phase = operation_phase::done; ///< Phase of the operation at the time of the answer.
  std::string reason;                            ///< Explanation for the user; empty on success.
};

// -- members --------------------------------------------------------------------------------------------------------

/// Returns the members that this node knows. Each change is also an event, `partition_map_changed`.
struct get_membership {};

/// Another member, as this node sees it.
struct peer_contact {
  node_info node;                          ///< Id, address and name of the member.
  bool suspected = false;                  ///< True if it does not answer, or is declared dead.
  bool heard = false;                      ///< True if it has sent a message since the start of this node.
  std::chrono::milliseconds silent_for{0}; ///< Time since its last message of any kind. 0 unless `heard`.
  bool other_disk = false;                 ///< True if that message came from a disk that the roster lacks.
};

/// Answer to `get_membership`.
struct membership {
  node_info self;                       ///< This node.
  cluster_roster roster;                ///< Version 0: not known yet.
  std::vector<raft_id> suspects;        ///< Members that do not answer, as this node sees it.
  std::vector<raft_id> dead;            ///< Members declared dead, as this node sees it.
  std::vector<peer_contact> peers = {}; ///< All other members, with their names.

  /// True if this node knows a partition map and the members. A new node learns them from the leader of partition 0.
  [[nodiscard]] bool is_initialized() const noexcept {
    return static_cast<bool>(roster.version);
  }

  /// True if the roster has this node as a voter or a read-only member. False while the node catches up as a learner, and
  /// once it leaves. The request `wait_for_join` waits for this, and also for the votes and leaders of the node's partitions.
  [[nodiscard]] bool has_joined() const noexcept {
    const auto* own = roster.find(self.id);
    return own != nullptr && (own->role == member_role::voter || own->role == member_role::read_only);
  }
};

/// Kind of a `change_membership`.
enum class membership_change : std::uint8_t {
  leave = 0,             ///< See `leave_cluster`.
  remove = 1,            ///< See `remove_member`.
  stay = 2,              ///< Withdraws a `leave` that is not complete.
  begin_maintenance = 3, ///< See the function of this name.
  end_maintenance = 4,   ///< See the function of this name.
  admit = 5,             ///< See `admit_member`.
};

/// Changes the members of the cluster. Any node removes another one, and only the node itself leaves. Use the functions
/// below. A node joins when it starts with
/// `static_discovery::join` or `raft_parts::discovery`. A node that has left joins again only with an empty log.
struct change_membership {
  membership_change what = membership_change::leave; ///< Kind of the change.
  raft_id node;                                      ///< 0: the node that receives the request.
  roster_version expected;                           ///< If set: `stale_membership` unless it is the current one.
  /// Time after which the request ends. For a leave or a removal, only the time without progress counts.
  std::chrono::milliseconds timeout{60'000};
};

/// Transfers the node's leaderships, removes it from all partitions, and then from the cluster. The node keeps running
/// and can be stopped after the answer. After `timeout` without progress it remains a member. `insufficient_voters`: a
/// partition would lose its majority of voters that are up to date, or the node is the last voter; to end a cluster,
/// stop its nodes. The last voter with the application's data of partition 0 gets `snapshot_required`.
change_membership leave_cluster(std::chrono::milliseconds timeout = std::chrono::seconds{60});

/// Removes any node, which may be dead, or may have left or be evicted already. The cluster then refuses its join with any
/// disk, until `admit_member`. The refusals are those of `leave_cluster`, and `errored` beyond `former_members_max` removed
/// nodes. Removals at the same time are checked one after the other.
change_membership remove_member(raft_id node, std::chrono::milliseconds timeout = std::chrono::seconds{60});

/// Lets a removed node join again, also with its former certificate. Succeeds without effect for any other node.
change_membership admit_member(raft_id node, std::chrono::milliseconds timeout = std::chrono::seconds{60});

/// Begins the maintenance of a node: it transfers its leaderships and takes none, but stays a voter. It can then be
/// stopped without an election, and is not evicted while it is down. All nodes remember this until `end_maintenance`.
/// The answer follows when the node leads no partition, or is dead. After a timeout, the maintenance remains.
/// `insufficient_voters`: a partition would have no node that may lead it.
change_membership begin_maintenance(raft_id node, std::chrono::milliseconds timeout = std::chrono::seconds{60});

/// Ends the maintenance of a node. The balancer then returns leaderships to it.
change_membership end_maintenance(raft_id node, std::chrono::milliseconds timeout = std::chrono::seconds{60});

/// Answer to `change_membership`.
/// `success`: the change is complete. `insufficient_voters` (no majority would remain), `snapshot_required` (data of
/// partition 0 would be lost), `member_not_found`, `stale_membership`, `concurrent_membership_change`: nothing has
/// changed. `proposal_timeout`: the change may still happen, unless `reason` says that it was withdrawn.
struct membership_result {
  status code = status::errored; ///< Result of the change.
  roster_version version;        ///< Current version that this node knows.
  std::string reason;            ///< Explanation for the user; empty on success.
};

/// Waits until this node votes in all its partitions, or has caught up as a read-only member. Each partition is then
/// restored and has a leader. One that this node leads accepts proposals. After `join_timeout` without progress, `reason` names the cause.
/// `snapshot_required`: no state machine exports data that this node needs. See also `join_progress`.
struct wait_for_join {};

/// Stops all partitions, answers open requests, closes the log and the transport, and then answers.
struct stop {};

/// Answer to a request that returns only a status.
struct operation_result {
  status code = status::errored; ///< Result; each request names its statuses.
  std::string reason;            ///< Explanation for the user; empty on success.
};

/// Returns the state of a node, with these partitions, or with all of them if the list is empty.
struct get_status {
  std::vector<partition_id> partitions = {}; ///< Partitions to describe. Empty: all.
  raft_id node = {};                         ///< Member to describe. 0: the node that receives the request.
  bool brief = false; ///< True if quiescent replicas without a problem appear only in `node_status::resting`.
  bool with_audit =
    false; ///< True to fill `node_status::audit`. At the client port, this needs the right `administer`.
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

} // namespace detail

/// Hybrid clock of a node, from which its tickets come. Any thread may use it, while the actor system exists. No function
/// blocks or sends a message. See include/reference/time.md.
class hybrid_clock {
public:
  hybrid_clock() = default; ///< No clock: `now` returns 0, and `advance` fails.

  /// Only the node makes a working clock: see `get_clock`.
  hybrid_clock(std::shared_ptr<node_clock> shared, const caf::actor_clock& steady) noexcept
    : shared_{std::move(shared)},
      steady_{&steady} {}

  /// Returns a unique timestamp. It is later than all earlier ones of this clock, and than the entries that the node has applied.
  [[nodiscard]] hlc_timestamp now() const noexcept;

  /// Makes all further timestamps and tickets of the node later than `seen`. This also brings timers forward, so pass a
  /// client's timestamp as `propose::not_before` instead. `invalid_argument`: the call would exceed `clock_lead_max`, and
  /// the clock has not changed.
  failure_or<done> advance(const hlc_timestamp& seen) const;

  /// Returns how far the clock may be behind the real time. 0, unless the wall clocks of the reachable voters disagree.
  [[nodiscard]] std::chrono::milliseconds uncertainty() const noexcept;

private:
  friend failure_or<done> detail::follow_peer_clock(const hybrid_clock& clock, const hlc_timestamp& seen);

  std::shared_ptr<node_clock> shared_;
  const caf::actor_clock* steady_ = nullptr;
};

/// Returns the `hybrid_clock` of a node in this process. Ask once after each start of the node.
struct get_clock {};

/// Returns the settings with which this node runs.
struct get_settings {};

/// One setting in `node_settings`.
struct setting_value {
  std::string name;  ///< As in the configuration, for example `heartbeat_interval`.
  std::string value; ///< For example "500ms". Secrets show only whether they are set.
};

/// Answer to `get_settings`.
struct node_settings {
  std::vector<setting_value> settings; ///< All settings, also those with their default.
};

/// Returns the metrics of this node. `http_port` serves them as well.
struct get_metrics {};

/// Answer to `get_metrics`.
struct node_metrics {
  std::string text; ///< In the text format of Prometheus. include/reference/metrics.md explains each of them.
};

// -- events -------------------------------------------------------------------------------------------------------

/// A replica has started, and delivers its committed entries to the state machine again.
struct restore_started {
  partition_id partition; ///< Partition of the replica.
  log_index index;        ///< Delivery begins after this entry.
};

/// A replica has delivered all entries that it knew as committed at its start.
struct restore_finished {
  partition_id partition; ///< Partition of the replica.
  log_index index;        ///< Last delivered entry.
};

/// The state machine has refused the entry, or has thrown and receives no further entries of this partition on this
/// node, or has not answered for `machine_stall_timeout`. In the last case, `index` is the first waiting entry.
struct replication_error {
  partition_id partition; ///< Partition of the entry.
  log_index index;        ///< Refused or waiting entry.
  std::string reason;     ///< Explanation for the user.
};

/// The partition has another leader, or none. The new leader publishes it when it accepts proposals.
struct leader_changed {
  partition_id partition; ///< Partition with the change.
  node_info leader;       ///< Id 0: unknown.
  raft_term term;         ///< Term of that leader.
};

/// The partition has stopped on this node: broken invariant, damaged log, failed write or throwing state machine.
struct partition_failed {
  partition_id partition; ///< Partition that has stopped.
  std::string reason;     ///< Explanation for the user.
};

/// Writes of a partition have become too slow. A leader hands over, and the node does not lead again until its writes
/// are fast. Sent once per occurrence.
struct disk_stalled {
  partition_id partition;                ///< Partition with the slow write.
  std::chrono::milliseconds duration{0}; ///< Duration of the slow write until now.
};

/// New version of the partition map. Every node publishes all versions in order. The listener may keep the map.
struct partition_map_changed {
  std::shared_ptr<const partition_map> map; ///< The new version; never null.
};

/// Actor that receives the events of a node in order.
using event_listener =
  cafx::typed<void(restore_started), void(restore_finished), void(replication_error), void(leader_changed),
              void(partition_failed), void(disk_stalled), void(partition_map_changed), void(join_progress)>;

/// Sends all further events to `listener`, until it ends or unsubscribes. The first events are the current map, the
/// leaders and, on a joining node, its progress.
struct subscribe {
  event_listener listener; ///< Receiver of the events.
};

/// Ends the subscription of a listener to the events.
struct unsubscribe {
  event_listener listener; ///< As in `subscribe`.
};

/// Current state of a node, for dashboards.
struct status_changed {
  node_status status; ///< As the answer to `get_status`.
};

/// Answer to `status_changed`.
struct status_seen {};

/// Actor that receives the state of a node. The next message, with the latest state, follows its answer.
using status_listener = cafx::typed<status_seen(status_changed)>;

/// Sends the state to `listener` now and in each `interval` (10 ms to 24 h), until it ends or unsubscribes. A slow
/// listener misses intermediate states and delays nothing.
struct subscribe_status {
  status_listener listener;                 ///< Receiver of the states.
  std::chrono::milliseconds interval{1000}; ///< Time between two messages.
};

/// Ends the subscription of a listener to the state.
struct unsubscribe_status {
  status_listener listener; ///< As in `subscribe_status`.
};

// -- the handle ---------------------------------------------------------------------------------------------------

/// Proposals, queries and requests to workers. A `raft_actor` converts to this handle and to the next two, so a part of an application can
/// get just what it needs.
using log_actor = cafx::typed<propose_result(propose), propose_batch_result(propose_batch),
                              propose_result(commit_proposal), propose_result(rollback_proposal),
                              propose_result(checkpoint), query_result(query), worker_result(worker_request)>;

/// Changes of leaders, partitions and members.
using administration_actor =
  cafx::typed<operation_result(transfer_leadership), operation_result(step_down), operation_result(wait_for_join),
              operation_result(stop), change_result(change_partitions), change_result(create_partition),
              change_result(remove_partition), change_result(split_partition), change_result(merge_partitions),
              membership_result(change_membership), operation_result(reseed)>;

/// State of the node and of the cluster, and events.
using status_actor =
  cafx::typed<pending_tickets(get_pending_tickets), leader_result(wait_for_leader), leader_result(get_leader),
              leader_result(is_leader), node_status(get_status), partition_status(get_partition_status),
              node_settings(get_settings), node_metrics(get_metrics), partition_map(get_partition_map),
              membership(get_membership), diagnosis(get_diagnosis), void(subscribe), void(unsubscribe),
              void(subscribe_status), void(unsubscribe_status), hybrid_clock(get_clock)>;

/// Node or client from which `follow_log` reads (kommander/client.hpp).
using feed_source = cafx::typed<applied_page(read_applied)>;

/// Node of the cluster: the application's handle for everything.
using raft_actor =
  log_actor::extend_with<administration_actor>::extend_with<status_actor>::extend_with<feed_source>::extend_with<
    cafx::typed<read_result(read_barrier), operation_result(retain), operation_result(release)>>;

} // namespace kommander

#include "kommander/detail/message_types.hpp"
