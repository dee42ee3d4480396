/// State of a node, and the diagnosis of a cluster: its problems with their remedies, and whether a node can stop. Free of CAF.
///
/// The page, kommanderctl, the probes, the metrics and the log all show this answer. include/reference/findings.md explains
/// each code.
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

// -- the state of a node ----------------------------------------------------------------------------------------------

/// Role of a replica in its partition (Raft paper, section 5.1).
enum class raft_role : std::uint8_t {
  follower = 0,      ///< It accepts the entries of a leader.
  pre_candidate = 1, ///< It asks whether it could win an election, without a new term.
  candidate = 2,     ///< It asks for votes in a new term.
  leader = 3,        ///< It appends and replicates the proposals.
  failed = 4,        ///< It has stopped; see `partition_status::failure`.
};

/// Returns the name of the value.
std::string_view to_string(raft_role x) noexcept;

/// State of the replication from a leader to a peer.
enum class catch_up_state : std::uint8_t {
  probing,     ///< The leader searches for the last entry that both logs share.
  replicating, ///< Entries are on their way, or the peer has all of them.
  snapshot,    ///< The peer needs compacted entries, so it waits for a snapshot or receives one.
  saturated,   ///< The peer's disk is too slow. The leader sends no entries until the peer has room again.
};

/// Returns the name of the value.
std::string_view to_string(catch_up_state x) noexcept;

/// State of the snapshot transfer from a leader to a peer.
enum class snapshot_progress : std::uint8_t {
  none = 0,              ///< The log has all entries that the peer needs.
  waiting = 1,           ///< The peer needs a snapshot, and the transfer has not begun.
  sending = 2,           ///< The transfer is in progress.
  snapshot_required = 3, ///< The peer needs a snapshot, but the leader's state machine exports none, or has failed.
};

/// Returns the name of the value.
std::string_view to_string(snapshot_progress x) noexcept;

/// Reason why a compaction that is due removes no entries.
enum class compaction_obstacle : std::uint8_t {
  none = 0,             ///< No compaction is due, or it advances.
  no_durable_index = 1, ///< The state machine reports no durable index, and there is no newer checkpoint.
  machine_lags = 2,     ///< The state machine does not hold the next entries durably yet.
  hold = 3,             ///< An actor or a reader at the HTTP port retains the entries.
  follower = 4,         ///< A follower lacks the entries, and they fit into `log_tail_bytes_max`.
  snapshot = 5,         ///< A peer receives a snapshot, and needs the entries after it.
  write_failed = 6,     ///< The last write of the compaction has failed. The replica repeats it.
};

/// Returns the name of the value.
std::string_view to_string(compaction_obstacle x) noexcept;

/// State of a peer, as its leader knows it.
struct peer_status {
  raft_id peer;                            ///< Id of the peer.
  log_index match;                         ///< Last entry that is known to match.
  log_index next;                          ///< Next entry to send.
  bool recently_active = false;            ///< True if the peer has answered recently.
  std::chrono::milliseconds silent_for{0}; ///< Time since the peer's last answer. 0: not known in an idle partition.
  std::uint64_t lag = 0; ///< Entries that the peer lacks. Before its first answer: those of this term.
  catch_up_state state = catch_up_state::probing;       ///< State of the replication.
  snapshot_progress snapshot = snapshot_progress::none; ///< State of the snapshot transfer.
  std::uint64_t snapshot_bytes = 0;                     ///< Sent bytes of the current snapshot.
  std::string name = {};                                ///< Name of the peer. Empty: not known.
  std::string problem = {}; ///< Why its snapshot waits or has failed, or why it gets no entries. Empty: no known cause.
  bool quarantined = false; ///< True if the peer has reported that its log may lack acknowledged entries.
  bool votes = false;       ///< True if the peer is a voter in the group's own configuration.
  /// Time for which the peer has lacked entries, while neither `match` nor `snapshot_bytes` has advanced.
  std::chrono::milliseconds stalled_for{0};
};

/// Load of a partition.
struct partition_load {
  std::uint64_t uncommitted_entries = 0;        ///< On a leader: entries in the proposal queue.
  std::uint64_t uncommitted_bytes = 0;          ///< On a leader: bytes in the proposal queue.
  std::uint64_t wal_queue_entries = 0;          ///< Entries on their way to this node's disk.
  std::uint64_t wal_queue_bytes = 0;            ///< Bytes on their way to this node's disk.
  std::uint64_t waiting_reads = 0;              ///< Reads that wait for a confirmation.
  double operations_per_second = 0;             ///< Entries committed for callers of this node, last 10 s.
  std::chrono::microseconds commit_wait_p50{0}; ///< Median time from proposal to answer, last 10 s; error up to 50 %.
  std::chrono::microseconds commit_wait_p99{0}; ///< The same, 99th percentile.
  bool disk_stalled = false; ///< True if writes exceed `disk_stall_timeout`. The node then avoids leadership.
  /// True if the state machine exceeds `machine_stall_timeout`. The node then avoids leadership.
  bool machine_stalled = false;
};

/// Facts for automatic splits and merges, besides the size. Only the leader of a partition reports them.
struct split_basis {
  generation current;     ///< Generation that the size and the middle describe. 0: none, so they decide nothing.
  state_middle middle;    ///< As the state machine reports it.
  bool divisible = false; ///< True if the state machine is a `divisible_state_machine`.

  friend bool operator==(const split_basis&, const split_basis&) = default;
};

/// State of one replica. Answer to `get_partition_status`.
struct partition_status {
  partition_id partition;               ///< Partition of the replica.
  raft_role role = raft_role::follower; ///< Present role of the replica.
  raft_term term;                       ///< Current term.
  node_info leader;                     ///< Leader, if known. Id 0: unknown.
  log_index first;                      ///< First entry in the log.
  log_index kept;                       ///< Index of the stored state of the library. A restart delivers later entries.
  std::uint64_t holds = 0;              ///< Number of owners that retain entries.
  log_index last;                       ///< Last entry in the log.
  log_index commit;                     ///< Last committed entry that this node knows.
  log_index applied;                    ///< Last entry applied on this node.
  std::uint64_t waiting_proposals = 0;  ///< Unanswered proposals.
  std::uint64_t pending_tickets = 0;    ///< Manual proposals without a decision, as applied on this node.
  std::uint64_t sessions = 0;           ///< Client sessions with remembered answers, including expired ones.
  std::uint64_t counted_sessions = 0;   ///< Sessions that cannot make room. The limit is `counted_sessions_max`.
  log_index checkpoint;                 ///< Index of the last checkpoint applied on this node.
  bool ready = false;                   ///< True if this node leads and accepts proposals.
  bool votes = false;                   ///< True if this replica, with this disk, is a voter in its own configuration.
  bool restored = false;                ///< True if everything that was committed at the node's start is delivered.
  bool quiesced = false;                ///< True if the partition is quiescent: no heartbeats, no timers.
  partition_load load;                  ///< Queues, rate and latency.
  bool snapshot_required = false; ///< True if this replica needs compacted entries, and the leader exports no state.
  bool quarantined = false;       ///< True if the log may lack acknowledged entries. The replica then does not vote.
  std::vector<peer_status> peers; ///< State of the peers; only on the leader.
  std::string failure;            ///< Reason why the partition or its state machine has stopped; empty: both work.
  std::uint64_t log_bytes = 0;    ///< Estimated size of this replica's log.
  std::uint64_t state_bytes = 0;  ///< Size of the state, as the state machine reports it. 0: not reported.
  status code = status::success;  ///< Another status: this node has no such replica, and `failure` has the reason.
  std::string quarantine_reason =
    {}; ///< Cause of the quarantine, and the condition for its end. Empty: not quarantined.
  compaction_obstacle compaction = compaction_obstacle::none; ///< Reason why a due compaction does not advance.
  std::chrono::milliseconds compaction_stalled_for{0};        ///< Time for which it has been due without progress.
  /// Time for which `applied` has not advanced although it is below `commit`, or on a leader `commit` below `last`.
  std::chrono::milliseconds stalled_for{0};
  std::vector<raft_id> voters = {}; ///< Voters of the group's own current configuration.
  std::vector<raft_id> former_voters =
    {};                              ///< During a joint configuration: the old voters, which also need a majority.
  std::uint32_t machine_version = 0; ///< Version of the state machine in effect after `applied`. 0: not known.
  bool reseeding = false;            ///< True while the replica waits for the leader's state; see `reseed`.
  split_basis basis = {};            ///< Belongs to `state_bytes`.
};

/// Quiescent replica without a problem: it has applied all entries.
struct resting_replica {
  partition_id partition;            ///< Partition of the replica.
  raft_id leader;                    ///< Its leader.
  std::uint64_t log_bytes = 0;       ///< As in `partition_status`.
  std::uint64_t state_bytes = 0;     ///< As in `partition_status`.
  std::uint32_t machine_version = 0; ///< As in `partition_status`.
  split_basis basis = {};            ///< As in `partition_status`.
};

/// Automatic split or merge that is due, and does not take place; see `split_bytes`.
struct blocked_resize {
  partition_id partition; ///< Partition that is too large or too small.
  std::string text;       ///< The problem and its cause, as the end of a sentence that begins with the partition.
  std::string remedy;     ///< The next step, for the user.
};

/// A worker that has failed within the last seconds, does not start, or does not answer; see `spawn_on_leader`.
struct worker_problem {
  partition_id partition; ///< Partition of the worker.
  std::string text;       ///< Name of the worker and the cause, for example `worker "mail" has crashed: …`.
};

/// One kind of figure in a `figure_table`.
struct figure_column {
  std::string name;      ///< End of the metric's name. With the ending `_total` it is a counter, otherwise a gauge.
  std::string help = {}; ///< Meaning, for the metrics and the page.
};

/// One row of a `figure_table`.
struct figure_row {
  std::string key;            ///< Value of the table's label: UTF-8, and unique in its table.
  std::vector<double> values; ///< One finite number for each column.
};

/// Figures of the application on one node. Each is the metric `kommander_app_<name>_<column>{<label>="<key>"}`. The tool and the page show the
/// sum over all nodes. Names have 1 to 64 letters, digits and underscores, and begin with a letter.
struct figure_table {
  std::string name;                   ///< Part of the metrics' names, for example "shop".
  std::string label;                  ///< Meaning of the rows' keys, for example "region". Not "node".
  std::vector<figure_column> columns; ///< Up to `application_report::columns_max`.
  std::vector<figure_row> rows = {};  ///< Up to `application_report::rows_max` in all tables together.
};

/// Becomes a finding. In an `application_report`, its code is `application_problem`.
struct reported_problem {
  std::string subject; ///< Few words that stay the same while the problem lasts, for example "Unpaid orders".
  std::string text;    ///< The figures and the cause, for the user.
  std::string remedy;  ///< The next step, for the user.
};

/// What the application adds to the status, the metrics and the diagnosis of its node; see `raft_parts::report`. The node
/// leaves out what is invalid or above a limit, and reports that as a problem. It cuts longer texts.
struct application_report {
  static constexpr std::size_t tables_max = 8;        ///< Maximum number of tables.
  static constexpr std::size_t columns_max = 16;      ///< For each table.
  static constexpr std::size_t rows_max = 256;        ///< For all tables together.
  static constexpr std::size_t key_bytes_max = 255;   ///< For the key of a row.
  static constexpr std::size_t problems_max = 32;     ///< Maximum number of problems.
  static constexpr std::size_t text_bytes_max = 1024; ///< For each help, subject, text and remedy.

  std::vector<figure_table> tables = {};       ///< Figures, which become metrics.
  std::vector<reported_problem> problems = {}; ///< Problems, which become findings.
};

/// Adds the figures of one node to `sum`, by the names of tables, rows and columns. The rows then ascend by their keys.
void add_figures(std::vector<figure_table>& sum, const std::vector<figure_table>& more);

/// An administrative change, a download or a refusal at a port of a node.
struct audit_line {
  std::uint64_t time = 0;  ///< Milliseconds since 1970.
  std::string credential;  ///< As `caller::name`.
  std::string address;     ///< As `caller::address`.
  std::string request;     ///< For example "POST /v1/partitions/2/remove" or "remove_partition 2".
  std::string result;      ///< For example "success", or a status with its reason.
  bool is_refusal = false; ///< True if the caller lacked a credential or a right.
};

/// State of a node. Answer to `get_status`.
struct node_status {
  node_info self;                           ///< This node with its actual port.
  std::string cluster_id;                   ///< Name of the cluster, as in the settings.
  std::vector<node_info> members;           ///< Members that this node knows.
  std::vector<partition_status> partitions; ///< Requested partitions on this node.
  std::uint64_t syncs = 0;                  ///< Syncs of the log since the start.
  std::uint64_t group_writes = 0;           ///< Group commits since the start.
  std::uint64_t writes = 0;                 ///< Writes of partitions in these group commits.
  std::uint64_t queued_entries = 0;         ///< Unanswered entries proposed on this node.
  std::uint64_t queued_bytes = 0;           ///< The same in bytes.
  std::uint64_t wal_queue_entries = 0;      ///< Entries on their way to the disk.
  std::uint64_t wal_queue_bytes = 0;        ///< The same in bytes.
  hlc_timestamp clock;                      ///< Clock of this node, from which it takes the tickets.
  bool maintenance = false;                 ///< True if this node knows that it is in maintenance.
  std::vector<raft_id> disconnected;        ///< Members to which this node has no connection.
  /// One sentence for each disconnected member that runs, but refuses this node or is refused by it.
  std::vector<std::string> refusals = {};
  /// True if a member knows another start of this node's disk. This process then takes no part in its cluster any longer.
  bool superseded = false;
  /// Work without progress, the oldest first; at most 64. Only the leader of partition 0 reports it.
  std::vector<stalled_work> stalled = {};
  std::vector<resting_replica> resting = {}; ///< Only with `get_status::brief`, ascending.
  std::string version = {};                  ///< Release of the library, for example "0.9.0".
  std::uint64_t descriptors = 0;             ///< Open file descriptors of the process.
  std::uint64_t descriptors_max = 0;         ///< Their limit. 0: unknown.
  std::int64_t certificate_seconds = 0;      ///< Whole life of the node's certificate. 0: it has none.
  std::int64_t certificate_seconds_left = 0; ///< Rest of this life. Negative: the certificate has expired.
  std::uint64_t disk_bytes = 0;              ///< Size of the log's file system. 0: unknown.
  std::uint64_t disk_free_bytes = 0;         ///< Free space of that file system.
  /// True if the disk of the log or of the state machine has less room than `disk_reserve_bytes`. The node then refuses
  /// proposals with `status::disk_full`.
  bool disk_full = false;
  std::string disk_shortage = {}; ///< With `disk_full`: one sentence with the directory, its room and the reserve.
  /// Reason why the log refuses all writes until a restart of the node. Empty: it works, or only waits for space.
  std::string log_failure = {};
  std::vector<worker_problem> worker_problems = {}; ///< Problems of the workers on this node; at most 64.
  std::uint32_t machine_version = 0;                ///< Version of this node's state machine.
  std::uint32_t cluster_machine_version = 0; ///< `partition_map::machine_version` on this node. 0: it has no map yet.
  /// Free space above twice `disk_reserve_bytes`, on the fullest disk of the log and the state machines. Maximum: unknown.
  std::uint64_t room_bytes = UINT64_MAX;
  std::vector<blocked_resize> blocked_resizes = {}; ///< At most 64. Only the leader of partition 0 reports them.
  std::string machine_name = {};                    ///< `machine_handle::name` of this node's state machine.
  application_report application = {};              ///< Result of `raft_parts::report`.
  /// Time for which this node, or a client in its process, has been refusing requests because of load. 0: it does not.
  std::chrono::milliseconds overloaded_for{0};
  std::chrono::milliseconds uptime{0};  ///< Time since the start of the node.
  std::uint16_t http_port = 0;          ///< The setting `http_port`. 0: the node has no such port.
  bool http_encrypted = false;          ///< True if this port uses TLS.
  std::uint64_t disk_reserve_bytes = 0; ///< The setting `disk_reserve_bytes`.
  std::string credentials_problem = {}; ///< Why the node uses an earlier file of credentials. Empty: it does not.
  std::string credentials_digest = {};  ///< Equal on nodes with the same credentials. Empty: no port checks any.
  std::vector<audit_line> audit = {};   ///< Only with `get_status::with_audit`: the last lines, the oldest first.
  std::string certificate_problem = {}; ///< Reason why the node still uses its previous certificate. Empty: none.
  /// Median duration of the last 32 WAL writes, including the sync, rounded up. 0: too few writes so far.
  std::uint64_t wal_write_milliseconds = 0;
  /// Why the node's `row_store` has failed, and what prevents its rebuild. Empty: it works, waits for space, or is being rebuilt.
  std::string store_failure = {};
  bool store_rebuilding = false;    ///< True while the node fills an empty store from the other replicas.
  std::uint64_t store_rebuilds = 0; ///< Number of rebuilds that have finished since the store was opened.
  /// Resources for clients that are nearly used up, or have held a client back within 30 s. Each text names the largest holder.
  std::vector<reported_problem> client_limits = {};
  /// Wall clock of the node, in milliseconds since 1970. 0: unknown, as in virtual time or with release 0.9.0.
  std::uint64_t wall_clock = 0;
};

// -- the diagnosis ----------------------------------------------------------------------------------------------------

/// Kind of a problem. The values are part of the wire format.
enum class finding_code : std::uint8_t {
  no_cluster,             ///< The node is no member of a running cluster yet.
  connection_refused,     ///< Two nodes run, and one refuses the other.
  no_majority,            ///< Too many voters of a partition are down.
  no_leader,              ///< Most voters of a partition run, but none leads.
  writes_stalled,         ///< A leader has committed nothing for 30 s, although entries wait.
  replica_stopped,        ///< A replica or its state machine has stopped.
  log_failed,             ///< The log of a node refuses all writes until a restart.
  disk_full,              ///< A node refuses proposals, because its disk is nearly full.
  disk_slow,              ///< Writes exceed `disk_stall_timeout`.
  machine_stalled,        ///< A state machine exceeds `machine_stall_timeout`.
  snapshot_unavailable,   ///< A replica needs a snapshot, and the leader's state machine exports none.
  member_superseded,      ///< A process runs on an old copy of a disk.
  member_unknown,         ///< A member is missing in the roster of another one.
  link_down,              ///< Two members run without a connection between them.
  member_down,            ///< No member reaches this one.
  member_silent,          ///< A member is connected, but has not answered in time.
  member_empty,           ///< A member runs with a new disk that the cluster has not accepted yet.
  few_voters,             ///< The next failure stops all writes, or the replication factor is not reached.
  replica_quarantined,    ///< A log may lack acknowledged entries, so its replica does not vote.
  replica_stalled,        ///< A replica has received or applied nothing for 30 s, although entries wait.
  replica_behind,         ///< A replica advances, but lacks entries that were committed seconds ago.
  operation_stalled,      ///< A change of partitions, replicas or members has not advanced for 30 s.
  compaction_stalled,     ///< A due compaction has not advanced for 30 s.
  worker_failing,         ///< A worker of the application has crashed, does not start, or does not answer.
  application_problem,    ///< The application reports a problem; see `raft_parts::report`.
  resize_blocked,         ///< An automatic split or merge is due, and does not take place.
  overloaded,             ///< A node has been refusing requests because of load for 10 s.
  disk_near_limit,        ///< 80 % of a disk are used.
  sessions_near_limit,    ///< 80 % of a partition's sessions are in use.
  descriptors_near_limit, ///< 80 % of a process's file descriptors are open.
  certificate_near_end,   ///< 80 % of the life of a node's certificate have passed.
  certificate_not_loaded, ///< A node has refused new files, and still uses its previous certificate.
  cluster_near_limit,     ///< The cluster has 80 % of the maximum members or partitions.
  credentials_refused,    ///< A node has refused its changed file of credentials, and uses the earlier one.
  credentials_differ,     ///< The members have different credentials, so a revoked one may still work.
  member_joining,         ///< A member catches up, and does not vote yet.
  member_in_maintenance,  ///< A member leads no partition until its maintenance ends.
  upgrade_in_progress,    ///< The members have different releases, or versions of the state machine.
  store_failed,           ///< A node cannot read or write its store.
  clock_skew,             ///< A log clock is far from the wall clocks, or these disagree.
  client_limit,           ///< Clients hold most of a shared resource, such as connections.
  zone_majority,          ///< A partition would lose its majority with a single zone.
  leader_disk_slow,       ///< A leader's disk is much slower than its followers' disks.
};

/// Number of values of `finding_code`.
inline constexpr std::size_t finding_codes = static_cast<std::size_t>(finding_code::leader_disk_slow) + 1;

/// Returns the name of the value.
std::string_view to_string(finding_code x) noexcept;

/// Urgency of a finding, the worst last.
enum class finding_severity : std::uint8_t {
  notice,   ///< A planned state that must end at some time.
  warning,  ///< Writes succeed, but the cluster tolerates less, or approaches a limit.
  critical, ///< Writes fail, or a part of the cluster is out of service until an operator acts.
};

/// Returns the name of the value.
std::string_view to_string(finding_severity x) noexcept;

/// Returns the severity of all findings with this code.
finding_severity severity_of(finding_code x) noexcept;

/// One problem of the cluster.
struct finding {
  finding_code code = finding_code::no_cluster;           ///< Kind of the problem.
  finding_severity severity = finding_severity::critical; ///< Equal to `severity_of(code)`.
  raft_id node;                                           ///< Node with the problem. 0: several nodes, or the cluster.
  std::vector<partition_id> partitions; ///< Partitions with the problem, ascending. Empty: it concerns no single ones.
  std::string text;                     ///< The problem and its cause, for the user.
  std::string remedy;                   ///< The next step, for the user.
};

/// State of a member, as the node that makes the diagnosis sees it.
enum class member_health : std::uint8_t {
  up,     ///< It has sent its state.
  silent, ///< It has not sent its state, but still counts as alive.
  empty,  ///< It runs with a new disk that the cluster has not accepted yet.
  down,   ///< The failure detector misses it, or no member has a connection to it.
};

/// Returns the name of the value.
std::string_view to_string(member_health x) noexcept;

/// One member in a `diagnosis`.
struct member_diagnosis {
  raft_id node;                               ///< Id of the member.
  member_health health = member_health::down; ///< Its state.
  std::uint64_t room_bytes = UINT64_MAX;      ///< As in `node_status`.
};

/// State of a partition, the worst last.
enum class partition_health : std::uint8_t {
  good,        ///< It takes writes.
  idle,        ///< The same, and it is quiescent.
  changing,    ///< Keys or replicas move.
  lagging,     ///< A replica is behind.
  degraded,    ///< A voter is down, or cannot store entries. The partition may be quiescent.
  failed,      ///< A replica has stopped.
  stalled,     ///< It has a leader, but takes no writes.
  no_leader,   ///< Most voters run, but none leads.
  no_majority, ///< Too many voters are down.
};

/// Returns the name of the value.
std::string_view to_string(partition_health x) noexcept;

/// True if a partition in this state commits proposals.
constexpr bool takes_writes(partition_health x) noexcept {
  return x < partition_health::stalled;
}

/// One partition in a `diagnosis`.
struct partition_diagnosis {
  partition_id partition;                                ///< Id of the partition.
  partition_health health = partition_health::no_leader; ///< Its state.
  raft_id leader;                                        ///< 0: none.
  std::vector<raft_id> voters;                           ///< Ascending.
  std::string obstacle; ///< Why the replica on the asked node cannot serve. Empty: it can, or the node has none.
  std::uint64_t state_bytes = 0; ///< Size of the leader's state. Without a leader: the largest one. 0: not reported.
  split_basis basis = {};        ///< As the leader reports it.
  std::vector<raft_id> missing =
    {};                        ///< Voters that are down, cut off, unable to store, or more than 10 s behind. Ascending.
  std::uint32_t tolerates = 0; ///< Number of the other voters that may fail while a majority remains.
};

/// Answer to the question whether each partition keeps a caught-up majority without some nodes.
struct stop_verdict {
  bool safe = false;                    ///< True if each partition does. False also without the question.
  std::vector<partition_id> partitions; ///< Partitions that do not, ascending.
  std::string reason;                   ///< The voters that would be missing, and why. Empty if it is safe.
};

/// Asks all members for their state, and judges it. The answer waits 1.5 s for a silent member, and 1 ms more for each
/// partition, up to 10 s. With `without`, the node may ask twice, a second apart.
struct get_diagnosis {
  std::vector<raft_id> without =
    {};                 ///< Nodes for `diagnosis::without`, at most `members_max`. Empty: no such question.
  bool departs = false; ///< True if these nodes leave their groups. False: they stop, and remain voters.
  std::chrono::milliseconds age_max{0}; ///< Maximum age of an earlier answer that may be repeated. Not with `without`.
};

/// State and problems of the whole cluster. Answer to `get_diagnosis`.
struct diagnosis {
  raft_id node;                                ///< Node that has asked the members. It may be the one that is cut off.
  std::vector<finding> findings;               ///< The most severe first. Empty: all is well.
  std::vector<member_diagnosis> members;       ///< Ascending by id. Empty: the node is in no cluster yet.
  std::vector<partition_diagnosis> partitions; ///< Ascending, with partition 0.
  std::string obstacle;                        ///< Why this node cannot serve, apart from its replicas. Empty: it can.
  stop_verdict without;                        ///< Verdict on the nodes in `get_diagnosis::without`.

  /// True if the node has joined, and each of its replicas has a leader and has caught up.
  [[nodiscard]] bool is_ready() const noexcept;

  /// True if each partition takes writes.
  [[nodiscard]] bool takes_writes() const noexcept;
};

/// State of a whole cluster, the worst last.
enum class cluster_state : std::uint8_t {
  healthy,     ///< All partitions take writes, and there are at most notices.
  degraded,    ///< All partitions take writes, but there is a problem.
  partly_down, ///< Some partitions take no writes.
  down,        ///< No partition of the application takes writes.
  no_cluster,  ///< The asked node does not know its cluster.
};

/// Returns the name of the value.
std::string_view to_string(cluster_state x) noexcept;

/// Tells whether a cluster works, and how many further failures it can take.
struct cluster_summary {
  cluster_state state = cluster_state::no_cluster; ///< State of the whole cluster.
  std::string headline;                            ///< The state as a sentence, for the user.
  /// Number of nodes that may still fail, whichever they are. Not set: a partition takes no writes already.
  std::optional<std::uint32_t> tolerates;
  std::string tolerance;       ///< The same as a sentence, for the user.
  std::size_t members_up = 0;  ///< Members that have sent their state.
  std::size_t unavailable = 0; ///< Partitions that take no writes.
  std::size_t degraded = 0;    ///< Partitions that take writes, but have a replica that is missing, behind or stopped.
};

/// Returns the summary of a diagnosis.
cluster_summary summarize(const diagnosis& judged);

/// Returns for example "partitions 1 to 4 and 7". `ids` ascend. After 8 ranges, the text only counts.
std::string partitions_text(const std::vector<partition_id>& ids);

} // namespace kommander
