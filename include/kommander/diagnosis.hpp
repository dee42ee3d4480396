/// Node status and cluster diagnosis: what is wrong, how to fix it, and whether a node can safely stop. Free of CAF.
///
/// The console, kommanderctl, the probes, the metrics and the log all present this same diagnosis.
/// docs/reference/findings.md explains each finding code.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kommander/partition_map.hpp"
#include "kommander/status.hpp"
#include "kommander/types.hpp"

namespace kommander {

// -- node status -------- ----------------------------------------------------------------------------------------------

/// Role of a replica in its partition (Raft paper, section 5.1).
enum class raft_role : std::uint8_t {
  follower = 0,      ///< Accepts entries from a leader.
  pre_candidate = 1, ///< Checks whether it could win an election, without raising its term.
  candidate = 2,     ///< Requests votes in a new term.
  leader = 3,        ///< Appends and replicates proposals.
  failed = 4,        ///< Has stopped; see `partition_status::failure`.
};

/// Returns the enumerator's name.
std::string_view to_string(raft_role x) noexcept;

/// A leader's replication state for one peer.
enum class catch_up_state : std::uint8_t {
  probing,     ///< The leader searches for the last entry that both logs share.
  replicating, ///< Entries are in flight, or the peer is up to date.
  snapshot,    ///< The peer needs compacted entries, so it waits for a snapshot or receives one.
  saturated,   ///< The peer's disk queue is full. The leader holds back entries until it drains.
};

/// Returns the enumerator's name.
std::string_view to_string(catch_up_state x) noexcept;

/// State of the snapshot transfer from a leader to a peer.
enum class snapshot_progress : std::uint8_t {
  none = 0,              ///< The log has all entries that the peer needs.
  waiting = 1,           ///< The peer needs a snapshot, and the transfer has not begun.
  sending = 2,           ///< The transfer is in progress.
  snapshot_required = 3, ///< The peer needs a snapshot, but the leader's state machine cannot export or has failed.
};

/// Returns the enumerator's name.
std::string_view to_string(snapshot_progress x) noexcept;

/// What prevents a due compaction from removing entries.
enum class compaction_blocker : std::uint8_t {
  none = 0,             ///< No compaction is due, or it is making progress.
  no_durable_index = 1, ///< The state machine reports no durable index, and there is no newer checkpoint.
  machine_lags = 2,     ///< The state machine has not persisted the next entries yet.
  hold = 3,             ///< An actor or an HTTP reader is retaining the entries.
  follower = 4,         ///< A follower lacks the entries, and they fit into `log_tail_bytes_max`.
  snapshot = 5,         ///< A peer is receiving a snapshot and needs the entries after it.
  write_failed = 6,     ///< The last compaction write failed. The replica will retry it.
};

/// Returns the enumerator's name.
std::string_view to_string(compaction_blocker x) noexcept;

/// The leader's view of a peer.
struct peer_status {
  raft_id peer;                            ///< Id of the peer.
  log_index match;                         ///< Last entry that is known to match.
  log_index next;                          ///< Next entry to send.
  bool recently_active = false;            ///< True if the peer has responded recently.
  std::chrono::milliseconds silent_for{0}; ///< Time since its last response. 0 if unknown in an idle partition.
  std::uint64_t lag = 0; ///< Entries that the peer lacks. Until it first responds, all entries of this term.
  catch_up_state state = catch_up_state::probing;       ///< Replication state.
  snapshot_progress snapshot = snapshot_progress::none; ///< Snapshot transfer state.
  std::uint64_t snapshot_bytes = 0;                     ///< Bytes of the current snapshot sent so far.
  std::string name = {};                                ///< The peer's name, or empty if unknown.
  std::string problem = {};                             ///< Why its snapshot or its entries are held up, if known.
  bool quarantined = false; ///< True if the peer has reported that its log may lack acknowledged entries.
  bool votes = false;       ///< True if the peer is a voter in the group's own configuration.
  /// How long the peer has been behind without progress in `match` or `snapshot_bytes`.
  std::chrono::milliseconds stalled_for{0};
};

/// Load of a partition.
struct partition_load {
  std::uint64_t uncommitted_entries = 0;        ///< On a leader: entries in the proposal queue.
  std::uint64_t uncommitted_bytes = 0;          ///< On a leader: bytes in the proposal queue.
  std::uint64_t wal_queue_entries = 0;          ///< Entries queued for this node's disk.
  std::uint64_t wal_queue_bytes = 0;            ///< Bytes queued for this node's disk.
  std::uint64_t waiting_reads = 0;              ///< Reads waiting for leadership confirmation.
  double operations_per_second = 0;             ///< Commit rate for this node's callers over the last 10 s.
  std::chrono::microseconds commit_wait_p50{0}; ///< Median proposal latency over the last 10 s, to within 50 %.
  std::chrono::microseconds commit_wait_p99{0}; ///< 99th percentile of that latency.
  bool disk_stalled = false;                    ///< True if writes exceed `disk_stall_timeout`, or a disk hangs.
  /// True if the state machine or a disk exceeds `machine_stall_timeout`. The node then avoids leadership.
  bool machine_stalled = false;
};

/// Inputs to automatic splits and merges, besides the size. Only a partition's leader reports them.
struct split_basis {
  generation current;     ///< Generation that the size and midpoint refer to. If 0, both are ignored.
  state_midpoint middle;  ///< The midpoint reported by the state machine.
  bool divisible = false; ///< True if the state machine is a `divisible_state_machine`.

  friend bool operator==(const split_basis&, const split_basis&) = default;
};

/// State of one replica. Response to `get_partition_status`.
struct partition_status {
  partition_id partition;               ///< Partition of the replica.
  raft_role role = raft_role::follower; ///< Current Raft role.
  raft_term term;                       ///< Current term.
  node_info leader;                     ///< The leader; its id is 0 if unknown.
  log_index first;                      ///< First entry in the log.
  log_index kept;                       ///< Index of the replica state record. A restart replays later entries.
  std::uint64_t holds = 0;              ///< Number of owners that retain entries.
  log_index last;                       ///< Last entry in the log.
  log_index commit;                     ///< This node's commit index.
  log_index applied;                    ///< Last entry applied on this node.
  std::uint64_t waiting_proposals = 0;  ///< Proposals awaiting a response.
  std::uint64_t pending_tickets = 0;    ///< Undecided manual proposals, as applied on this node.
  std::uint64_t sessions = 0;           ///< Client sessions with cached responses, including expired ones.
  std::uint64_t counted_sessions = 0;   ///< Counter-based sessions, up to `counted_sessions_max`. Never evicted.
  log_index checkpoint;                 ///< Index of the last checkpoint applied on this node.
  bool ready = false;                   ///< True if this node leads and accepts proposals.
  bool votes = false;                   ///< True if this replica, with this disk, is a voter in its own configuration.
  bool restored = false;                ///< True once all entries committed before startup have been replayed.
  bool quiesced = false;                ///< True if the partition is quiesced: no heartbeats, no timers.
  partition_load load;                  ///< Queues, rate and latency.
  bool snapshot_required = false; ///< True if this replica needs compacted entries, and the leader exports no state.
  bool quarantined = false;       ///< True if the log may lack acknowledged entries. The replica then does not vote.
  std::vector<peer_status> peers; ///< Replication progress per peer. Only the leader reports it.
  std::string failure;            ///< Why the partition or its state machine stopped. Empty if both are running.
  std::uint64_t log_bytes = 0;    ///< Estimated size of this replica's log.
  std::uint64_t state_bytes = 0;  ///< State size reported by the state machine, or 0 if it reports none.
  status code = status::success;  ///< Not `success` if this node has no such replica; see `failure`.
  /// Why the replica is quarantined and what will release it. Empty if it is not.
  std::string quarantine_reason = {};
  compaction_blocker compaction = compaction_blocker::none; ///< What blocks a due compaction.
  std::chrono::milliseconds compaction_stalled_for{0};      ///< How long it has been due without progress.
  /// How long `applied` has been stuck below `commit` or, on a leader, `commit` below `last`, or its reads.
  std::chrono::milliseconds stalled_for{0};
  std::vector<raft_id> voters = {}; ///< Voters of the group's own current configuration.
  /// The outgoing voters of a joint configuration, whose majority is also required.
  std::vector<raft_id> former_voters = {};
  std::uint32_t machine_version = 0; ///< State machine version in effect after `applied`, or 0 if unknown.
  bool reseeding = false;            ///< True while the replica waits for the leader's state; see `reseed`.
  split_basis basis = {};            ///< The generation and midpoint that go with `state_bytes`.
  raft_term last_term = {};          ///< Term of the entry `last`. 0 for an empty log, and before format 3.
};

/// Summary of a healthy, quiesced replica that has applied all entries.
struct quiesced_replica {
  partition_id partition;            ///< Partition of the replica.
  raft_id leader;                    ///< Its leader.
  std::uint64_t log_bytes = 0;       ///< Estimated log size.
  std::uint64_t state_bytes = 0;     ///< State size reported by the state machine, or 0 if it reports none.
  std::uint32_t machine_version = 0; ///< State machine version in effect, or 0 if unknown.
  split_basis basis = {};            ///< The generation and midpoint that go with `state_bytes`.
};

/// An automatic split or merge that is due but blocked; see `split_bytes`.
struct blocked_resize {
  partition_id partition; ///< Partition that is too large or too small.
  std::string text;       ///< The problem and its cause, worded to follow the partition's name.
  std::string remedy;     ///< Suggested next step.
};

/// A worker that failed in the last few seconds, does not start, or does not respond; see `spawn_on_leader`.
struct worker_problem {
  partition_id partition; ///< Partition of the worker.
  std::string text;       ///< Name of the worker and the cause, for example `worker "mail" has crashed: …`.
};

/// One metric in a `metric_table`.
struct metric_column {
  std::string name;      ///< Metric name suffix. The metric is a counter if it ends in `_total`, else a gauge.
  std::string help = {}; ///< Help text for the metrics and the console.
};

/// One row of a `metric_table`.
struct metric_row {
  std::string key;            ///< Value of the table's label: UTF-8, and unique in its table.
  std::vector<double> values; ///< One finite number for each column.
};

/// Application metrics of one node, exported as `kommander_app_<name>_<column>{<label>="<key>"}`. kommanderctl and the
/// console sum them over all nodes. Names are 1 to 64 letters, digits and underscores, starting with a letter.
struct metric_table {
  std::string name;                   ///< Metric name prefix, for example "shop".
  std::string label;                  ///< Label for the row keys, for example "region". Must not be "node".
  std::vector<metric_column> columns; ///< Up to `application_report::columns_max`.
  std::vector<metric_row> rows = {};  ///< Up to `application_report::rows_max` in all tables together.
};

/// Identifies a kind of problem. The values are part of the wire format.
enum class finding_code : std::uint8_t {
  no_cluster,             ///< The node is not a member of a running cluster yet.
  connection_refused,     ///< Two nodes are running, but one rejects the other.
  no_majority,            ///< Too many voters of a partition are down.
  no_leader,              ///< A majority of a partition's voters is up, but there is no leader.
  writes_stalled,         ///< A leader has committed none of its entries for 30 s, or cannot read its state.
  replica_stopped,        ///< A replica or its state machine has stopped.
  log_failed,             ///< A node's log fails all writes until it restarts.
  disk_full,              ///< Proposals fail because a node's disk is nearly full.
  disk_slow,              ///< Writes exceed `disk_stall_timeout`.
  machine_stalled,        ///< A state machine exceeds `machine_stall_timeout`.
  snapshot_unavailable,   ///< A replica needs a snapshot, and the leader's state machine exports none.
  member_superseded,      ///< A process is running on a stale copy of a disk.
  member_unknown,         ///< A member is missing from another member's roster.
  link_down,              ///< Two running members are not connected to each other.
  member_down,            ///< No other member can reach this one.
  member_silent,          ///< A member is connected but did not respond in time.
  member_empty,           ///< A member runs with a new disk that the cluster has not accepted yet.
  few_voters,             ///< The next failure stops all writes, or the replication factor is not reached.
  replica_quarantined,    ///< A log may lack acknowledged entries, so its replica does not vote.
  replica_stalled,        ///< A replica has pending entries but has received or applied none for 30 s.
  replica_behind,         ///< A replica is making progress but lacks entries committed seconds ago.
  operation_stalled,      ///< A partition, replica or membership change has been stuck for 30 s.
  compaction_stalled,     ///< A due compaction has not advanced for 30 s.
  worker_failing,         ///< An application worker has crashed, does not start, or does not respond.
  application_problem,    ///< The application reports a problem; see `raft_parts::report`.
  resize_blocked,         ///< An automatic split or merge is due but blocked.
  overloaded,             ///< A node has been shedding load for 10 s.
  disk_near_limit,        ///< A disk is 80 % full.
  sessions_near_limit,    ///< 80 % of a partition's sessions are in use.
  descriptors_near_limit, ///< 80 % of a process's file descriptors are open.
  certificate_expiring,   ///< A node's certificate is 80 % through its validity period.
  certificate_not_loaded, ///< A node has rejected new files, and still uses its previous certificate.
  cluster_near_limit,     ///< The cluster has 80 % of the maximum members or partitions.
  credentials_rejected,   ///< A node has rejected a changed credentials file and still uses the old one.
  credentials_differ,     ///< The members have different credentials, so a revoked one may still work.
  member_joining,         ///< A member is catching up and does not vote yet.
  member_in_maintenance,  ///< A member leads no partition until its maintenance ends.
  upgrade_in_progress,    ///< Members run different releases or state machine versions.
  store_failed,           ///< A node cannot read or write its store.
  clock_skew,             ///< A log clock is far from the wall clocks, or the wall clocks disagree.
  client_limit,           ///< Clients hold most of a shared resource, such as connections.
  zone_majority,          ///< Losing a single zone would cost a partition its majority.
  leader_disk_slow,       ///< A leader's disk is much slower than its followers' disks.
  application_outage,     ///< The application reports that it is down; see `reported_problem::code`.
  type_suspended,         ///< A type of durable actors, or one of its handlers, is suspended for all actors.
  actors_unavailable,     ///< A node that runs no handlers leads a partition.
  handlers_stopped,       ///< A node runs no handlers, but leads no partition either.
  node_killed,            ///< A node with durable actors is killed again and again, as for lack of memory.
  actor_suspended,        ///< Individual actors are suspended.
  handler_failing,        ///< A handler has thrown something other than `rejection` in the last ten minutes.
  handler_slow,           ///< A handler has been running for 10 s.
  threads_abandoned,      ///< A node has lost threads to handlers that never returned.
  dead_letters,           ///< Messages or timers have failed permanently.
  effect_failing,         ///< Effects have failed, and are being retried.
  effect_hung,            ///< Calls of an effect function have not returned after their timeout.
  messages_waiting,       ///< Receivers cannot take their messages.
  timers_waiting,         ///< Timer handlers have failed, or a leader's release lacks them.
  message_backlog,        ///< A message between actors has waited for 30 s.
  timer_backlog,          ///< A due timer has waited for 30 s.
  effect_backlog,         ///< An effect has waited for 30 s.
  release_outdated,       ///< A node meets requests or states of a newer release.
  report_incomplete,      ///< An `application_report` is missing, invalid or over a limit.
  index_blocked,          ///< The backfill of an index cannot get past an actor.
  transaction_stalled,    ///< A transaction has kept an actor locked for 30 s.
  duplicate_keys,         ///< Actors that predate a unique key have the same values in it.
  restore_paused,         ///< Restored durable actors wait for `kommanderctl backup resume`.
  unsafe_member_list,     ///< With empty disks, some members would bootstrap a second cluster without the others.
  upgrade_not_finalized,  ///< All members have a new release, and the cluster waits for `finalize_upgrade`.
};

/// Number of values of `finding_code`.
inline constexpr std::size_t finding_codes = static_cast<std::size_t>(finding_code::upgrade_not_finalized) + 1;

/// Returns the enumerator's name.
std::string_view to_string(finding_code x) noexcept;

/// A problem to show as a finding.
struct reported_problem {
  std::string subject;         ///< Short title that stays the same while the problem lasts, such as "Unpaid orders".
  std::string text;            ///< Human-readable details and cause.
  std::string remedy;          ///< Suggested next step.
  std::string actor_type = {}; ///< Type of a durable actor that has the problem, or empty.
  std::string actor_name = {}; ///< Its name. The node drops both unless they are single lines of UTF-8.
  /// `application_problem` for a warning, or `application_outage` for a critical finding that fails a health check.
  /// Durable actors use their own codes. The node replaces any other code with the default, and reports that.
  finding_code code = finding_code::application_problem;
  /// Ids of the faults that this problem describes, such as the `hash64` of a name. At most `links_max`.
  std::vector<std::uint64_t> faults = {};
  /// Ids of the faults that would explain it, the likeliest first. At most `links_max`. If any node reports one of
  /// them, a warning becomes a consequence in that finding.
  std::vector<std::uint64_t> causes = {};
  std::uint64_t count = 0;   ///< For durable actors: this leader's share of the affected items, or 0 if not counted.
  std::string examples = {}; ///< With a `count`: the part of `text` that describes individual items.

  static constexpr std::size_t links_max = 64; ///< The node drops further `faults` and `causes`.
  /// The fault of a partition that accepts no writes. While there is one, a problem with this cause has no finding.
  static constexpr std::uint64_t unavailable_partition = 1;
};

/// The application's contribution to its node's status, metrics and diagnosis; see `raft_parts::report`. The node drops
/// anything invalid or over a limit and reports that as a problem. It truncates long strings.
struct application_report {
  static constexpr std::size_t tables_max = 8;        ///< Maximum number of tables.
  static constexpr std::size_t columns_max = 16;      ///< Maximum columns per table.
  static constexpr std::size_t rows_max = 256;        ///< Maximum rows across all tables.
  static constexpr std::size_t key_bytes_max = 255;   ///< Maximum length of a row key.
  static constexpr std::size_t problems_max = 32;     ///< Maximum number of problems.
  static constexpr std::size_t text_bytes_max = 1024; ///< Maximum length of a help, subject, text or remedy.

  std::vector<metric_table> tables = {};       ///< Exported as metrics.
  std::vector<reported_problem> problems = {}; ///< Shown as findings.
  std::string restart_reason = {};             ///< If not empty, `/livez` fails with it, because only a restart helps.
  std::string release = {};                    ///< Name of the application's release, up to `key_bytes_max` bytes.
};

/// Adds one node's metrics to `sum` by name, and sorts the rows by key. Columns named `oldest_*` take the maximum.
void merge_metrics(std::vector<metric_table>& sum, const std::vector<metric_table>& more);

/// Audit log record of an administrative change, a download or a denied request.
struct audit_line {
  std::uint64_t time = 0;    ///< Milliseconds since 1970.
  std::string credential;    ///< Name of the caller's credential; see `caller::name`.
  std::string address;       ///< The caller's IP address.
  std::string request;       ///< For example "POST /v1/partitions/2/remove" or "remove_partition 2".
  std::string result;        ///< For example "success", or a status with its reason.
  bool is_rejection = false; ///< True if the caller lacked a credential or permission.
};

/// State of a node. Response to `get_status`.
struct node_status {
  node_info self;                           ///< This node with its actual port.
  std::string cluster_id;                   ///< The configured cluster name.
  std::vector<node_info> members;           ///< Members that this node knows.
  std::vector<partition_status> partitions; ///< Requested partitions on this node.
  std::uint64_t syncs = 0;                  ///< WAL syncs since startup.
  std::uint64_t group_writes = 0;           ///< Group commits since startup.
  std::uint64_t writes = 0;                 ///< Partition writes in those group commits.
  std::uint64_t queued_entries = 0;         ///< Entries proposed on this node that await a response.
  std::uint64_t queued_bytes = 0;           ///< Their size in bytes.
  std::uint64_t wal_queue_entries = 0;      ///< Entries queued for the disk.
  std::uint64_t wal_queue_bytes = 0;        ///< Their size in bytes.
  hlc_timestamp clock;                      ///< Reading of the hybrid clock that issues this node's tickets.
  bool maintenance = false;                 ///< True if this node knows that it is in maintenance.
  std::vector<raft_id> disconnected;        ///< Members to which this node has no connection.
  /// One sentence per running member that is disconnected because either side rejects the other.
  std::vector<std::string> rejections = {};
  /// True if a member has seen another start from this node's disk. This process then no longer participates.
  bool superseded = false;
  /// Up to 64 stalled tasks, oldest first. Only the leader of partition 0 reports them.
  std::vector<stalled_work> stalled = {};
  std::vector<quiesced_replica> quiesced = {}; ///< Sorted by partition. Only filled with `get_status::brief`.
  std::string version = {};                    ///< Library version, for example "0.10.0".
  std::uint64_t descriptors = 0;               ///< Open file descriptors of the process.
  std::uint64_t descriptors_max = 0;           ///< File descriptor limit, or 0 if unknown.
  std::int64_t certificate_seconds = 0;        ///< Total validity of the node's certificate, or 0 if it has none.
  std::int64_t certificate_seconds_left = 0;   ///< Remaining validity; negative once expired.
  std::uint64_t disk_bytes = 0;                ///< Size of the log's file system, or 0 if unknown.
  std::uint64_t disk_free_bytes = 0;           ///< Free space of that file system.
  /// True if the log's or state machine's disk has less than `disk_reserve_bytes` available. Proposals then fail with
  /// `status::disk_full`.
  bool disk_full = false;
  std::string disk_shortage = {}; ///< With `disk_full`, describes the directory, its free space and the reserve.
  /// Why the log fails all writes until the node restarts. Empty if it works or is only waiting for space.
  std::string log_failure = {};
  std::vector<worker_problem> worker_problems = {}; ///< Up to 64 problems of this node's workers.
  std::uint32_t machine_version = 0;                ///< Version of this node's state machine.
  std::uint32_t cluster_machine_version = 0;        ///< `partition_map::machine_version` here, or 0 without a map.
  /// Free space beyond twice `disk_reserve_bytes` on the fullest log or state machine disk. `UINT64_MAX` if unknown.
  std::uint64_t available_bytes = UINT64_MAX;
  std::vector<blocked_resize> blocked_resizes = {}; ///< At most 64. Only the leader of partition 0 reports them.
  std::string machine_name = {};                    ///< `machine_handle::name` of this node's state machine.
  application_report application = {};              ///< Result of `raft_parts::report`.
  /// How long this node, or a client in its process, has been shedding load. 0 if it is not.
  std::chrono::milliseconds overloaded_for{0};
  std::chrono::milliseconds uptime{0};  ///< Time since the node started.
  std::uint16_t http_port = 0;          ///< The configured HTTP port, or 0 if there is none.
  bool http_encrypted = false;          ///< True if this port uses TLS.
  std::uint64_t disk_reserve_bytes = 0; ///< The configured disk reserve.
  std::string credentials_problem = {}; ///< Why reloading the credentials file failed, if it did.
  std::string credentials_digest = {};  ///< For comparing credentials across nodes. Empty if no port checks any.
  std::vector<audit_line> audit = {};   ///< Recent audit lines, oldest first. Needs `get_status::with_audit`.
  std::string certificate_problem = {}; ///< Why reloading the certificate failed, if it did.
  /// Median duration of the last 32 WAL writes including the sync, rounded up. 0 until there are enough writes.
  std::uint64_t wal_write_milliseconds = 0;
  /// Why the `row_store` failed and what blocks its rebuild. Empty if it works, awaits space or is being rebuilt.
  std::string store_failure = {};
  bool store_rebuilding = false;    ///< True while the node fills an empty store from the other replicas.
  std::uint64_t store_rebuilds = 0; ///< Number of rebuilds that have finished since the store was opened.
  /// Client resources that are nearly exhausted or throttled a client in the last 30 s, each with its top consumer.
  std::vector<reported_problem> client_limits = {};
  /// The node's wall clock in milliseconds since 1970. 0 if unknown, as in format 1.
  std::uint64_t wall_clock = 0;
  /// Distinguishes clusters with the same name, in hexadecimal. Empty until the node has a cluster, and before format 3.
  std::string random_cluster_id = {};
  bool is_stopping = false; ///< True from a `stop` on, while the node waits for `raft_parts::drain`.
  /// The members with which this node would bootstrap a new cluster if its disk were empty. Empty if it would only join.
  std::vector<raft_id> bootstraps_with = {};
};

// -- the diagnosis ----------------------------------------------------------------------------------------------------

/// Urgency of a finding, in ascending order.
enum class finding_severity : std::uint8_t {
  notice,   ///< An intended but temporary state.
  warning,  ///< Writes succeed, but fault tolerance is reduced or a limit is near.
  critical, ///< Writes fail, or a part of the cluster is out of service until an operator acts.
};

/// Returns the enumerator's name.
std::string_view to_string(finding_severity x) noexcept;

/// Returns the usual severity of findings with this code.
finding_severity severity_of(finding_code x) noexcept;

/// A problem found in the cluster.
struct finding {
  finding_code code = finding_code::no_cluster;           ///< The kind of problem.
  finding_severity severity = finding_severity::critical; ///< `severity_of(code)`, or critical in a worse case.
  raft_id node;                                           ///< Affected node, or 0 for several or the whole cluster.
  std::vector<partition_id> partitions; ///< Affected partitions, sorted. Empty if not partition-specific.
  std::string text;                     ///< Human-readable description and cause.
  std::string remedy;                   ///< Suggested next step.
  std::string actor_type = {};          ///< Type of the durable actor that `text` names first, or empty.
  std::string actor_name = {};          ///< Name of that actor, or empty.
  std::string subject = {};             ///< `reported_problem::subject` if the application has reported it, or empty.
};

/// A member's health, as seen by the diagnosing node.
enum class member_health : std::uint8_t {
  up,     ///< It reported its status.
  silent, ///< It did not report its status but is still considered alive.
  empty,  ///< It runs with a new disk that the cluster has not accepted yet.
  down,   ///< The failure detector has lost it, or no member is connected to it.
};

/// Returns the enumerator's name.
std::string_view to_string(member_health x) noexcept;

/// One member in a `diagnosis`.
struct member_diagnosis {
  raft_id node;                               ///< Id of the member.
  member_health health = member_health::down; ///< Its health.
  std::uint64_t available_bytes = UINT64_MAX; ///< Spare disk space; see `node_status::available_bytes`.
};

/// A partition's health, from best to worst.
enum class partition_health : std::uint8_t {
  good,        ///< It accepts writes.
  idle,        ///< It accepts writes and is quiesced.
  changing,    ///< Keys or replicas are moving.
  lagging,     ///< A replica is behind.
  degraded,    ///< A voter is down or cannot store entries. The partition may be quiesced.
  failed,      ///< A replica has stopped.
  stalled,     ///< It has a leader but accepts no writes.
  no_leader,   ///< A majority of voters is up, but there is no leader.
  no_majority, ///< Too many voters are down.
};

/// Returns the enumerator's name.
std::string_view to_string(partition_health x) noexcept;

/// True if a partition in this state commits proposals.
constexpr bool takes_writes(partition_health x) noexcept {
  return x < partition_health::stalled;
}

/// One partition in a `diagnosis`.
struct partition_diagnosis {
  partition_id partition;                                ///< Id of the partition.
  partition_health health = partition_health::no_leader; ///< Its health.
  raft_id leader;                                        ///< Its leader, or 0 if there is none.
  std::vector<raft_id> voters;                           ///< Its voters, sorted.
  std::string blocker;           ///< Why the diagnosing node's replica is not ready. Empty if it is, or does not exist.
  std::uint64_t state_bytes = 0; ///< The leader's state size, or without a leader the largest. 0 if unreported.
  split_basis basis = {};        ///< The generation and midpoint reported by the leader.
  /// Voters that are down, unreachable, unable to store entries or more than 10 s behind, sorted.
  std::vector<raft_id> missing = {};
  std::uint32_t tolerates = 0; ///< How many more voters can fail without losing the majority.
};

/// Whether every partition would keep a caught-up majority without certain nodes.
struct stop_verdict {
  bool safe = false;                    ///< True if all would. False if no verdict was requested.
  std::vector<partition_id> partitions; ///< The partitions that would not, sorted.
  std::string reason;                   ///< The voters that would be missing, and why. Empty if it is safe.
};

/// Collects and evaluates the status of all members. Waits for an unresponsive member for 1.5 s plus 1 ms per
/// partition, up to 10 s. With `without`, the node may poll twice, a second apart.
struct get_diagnosis {
  /// Up to `members_max` nodes to check for a safe stop; see `diagnosis::without`. Empty skips the check.
  std::vector<raft_id> without = {};
  bool departs = false; ///< True if these nodes will leave their groups, false if they only stop and remain voters.
  std::chrono::milliseconds age_max{0}; ///< Maximum age of a cached diagnosis. Does not apply with `without`.
};

/// State and problems of the whole cluster. Response to `get_diagnosis`.
struct diagnosis {
  raft_id node;                                ///< The diagnosing node, which may itself be the isolated one.
  std::vector<finding> findings;               ///< Most severe first. Empty if all is well.
  std::vector<member_diagnosis> members;       ///< Sorted by id. Empty if the node is not in a cluster yet.
  std::vector<partition_diagnosis> partitions; ///< Sorted by id, including partition 0.
  std::string blocker;                         ///< Why this node is not ready, replicas aside. Empty if it is.
  stop_verdict without;                        ///< Verdict on the nodes in `get_diagnosis::without`.

  /// True if the node has joined, and each of its replicas has a leader and has caught up.
  [[nodiscard]] bool is_ready() const noexcept;

  /// True if every partition accepts writes.
  [[nodiscard]] bool takes_writes() const noexcept;

  /// True if there is a finding with the code `application_outage`, `type_suspended`, `actors_unavailable` or `restore_paused`.
  [[nodiscard]] bool has_application_outage() const noexcept;
};

/// Overall cluster health, from best to worst.
enum class cluster_state : std::uint8_t {
  healthy,     ///< All partitions accept writes, and no finding is worse than a notice.
  degraded,    ///< All partitions accept writes, but there is a problem.
  partly_down, ///< Some partitions accept no writes, or the application has an outage.
  down,        ///< No application partition accepts writes.
  no_cluster,  ///< The diagnosing node does not know its cluster.
};

/// Returns the enumerator's name.
std::string_view to_string(cluster_state x) noexcept;

/// Whether a cluster is working, and how many more failures it can tolerate.
struct cluster_summary {
  cluster_state state = cluster_state::no_cluster; ///< State of the whole cluster.
  std::string headline;                            ///< The state as a human-readable sentence.
  /// How many more arbitrary nodes can fail. Unset if a partition is already unavailable.
  std::optional<std::uint32_t> tolerates;
  std::string tolerance;       ///< The fault tolerance as a human-readable sentence.
  std::size_t members_up = 0;  ///< Members that reported their status.
  std::size_t unavailable = 0; ///< Partitions that accept no writes.
  std::size_t degraded = 0;    ///< Writable partitions with a missing, lagging or stopped replica.
};

/// Returns the summary of a diagnosis.
cluster_summary summarize(const diagnosis& result);

/// Formats sorted ids, for example as "partitions 1 to 4 and 7". Beyond 8 ranges, the rest is only counted.
std::string partitions_text(const std::vector<partition_id>& ids);

} // namespace kommander
