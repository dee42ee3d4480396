/// Faults of the simulator, and the number of their occurrences. A run in which a fault does not occur proves nothing
/// about it.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

namespace kommander::sim {

/// Kind of fault, or of disturbing requests. Each seed selects some of them.
enum class fault : std::uint8_t {
  loss,           ///< Messages are lost.
  duplicate,      ///< Messages arrive twice.
  delay,          ///< Messages have long, random delays, so their order changes.
  clog,           ///< One direction of a link delivers nothing for a while.
  stale,          ///< Old messages arrive again, also from an earlier incarnation of the sender.
  partition,      ///< Groups of nodes are disconnected from each other.
  one_way,        ///< Single directions of links are disconnected.
  crash,          ///< Nodes die between two turns.
  boundary_crash, ///< Nodes die between two effects of one output.
  recovery_crash, ///< Nodes die during recovery.
  pause,          ///< Nodes stop and continue later (SIGSTOP).
  slow_node,      ///< Nodes rarely get a turn.
  slow_disk,      ///< Writes, reads and applies are slow.
  stalled_disk,   ///< Disks do nothing for a while.
  write_failure,  ///< Writes fail, completely or without an effect.
  read_failure,   ///< Reads of the log fail.
  drift,          ///< Clocks run fast or slow.
  clock_jump,     ///< Clocks jump forward.
  clock_freeze,   ///< Clocks stop.
  transfer,       ///< Clients request leadership transfers.
  step_down,      ///< Clients request leaders to step down.
  burst,          ///< Clients send more than the queues accept.
  membership,     ///< Clients change the members of groups: learners, voters, leaders, all at once.
  torn_write,     ///< A crash during a sync keeps a part of its writes.
  disk_full,      ///< All writes fail for a while.
  bit_flip,       ///< Records on disk change.
  lost_sync,      ///< Power failure; one disk loses data that it had reported as synced.
  compact,        ///< Logs are compacted often, so replicas that lag need snapshots.
  no_export,      ///< State machines export nothing, or reject imports.
  flipped_chunk,  ///< Bits of snapshots change on the way.
  maintenance,    ///< The maintenance of random nodes begins and ends.
  upgrade,        ///< Nodes restart with another state machine version.
  reseed,         ///< Followers request a reseed, or withdraw the request.
};

inline constexpr std::size_t fault_count = static_cast<std::size_t>(fault::reseed) + 1;

/// Returns the name as in the enumeration.
std::string_view to_string(fault x) noexcept;

/// Counts of one run or of many.
struct dose {
  std::array<std::uint64_t, fault_count> faults{}; ///< Number of occurrences by fault.
  std::uint64_t runs = 0;
  std::uint64_t ticks = 0;              ///< Ticks of the first phases.
  std::uint64_t healing_ticks = 0;      ///< Ticks of the second phases, without faults.
  std::uint64_t messages = 0;           ///< Delivered messages.
  std::uint64_t writes = 0;             ///< Durable writes.
  std::uint64_t lost_writes = 0;        ///< Writes that were lost with their node before a sync.
  std::uint64_t damage_found = 0;       ///< Damaged records that a checksum has detected.
  std::uint64_t reads = 0;              ///< Successful reads of the log.
  std::uint64_t restarts = 0;           ///< Recoveries of one replica.
  std::uint64_t elections = 0;          ///< Leaders seen.
  std::uint64_t proposals = 0;          ///< Proposals to cores.
  std::uint64_t acknowledged = 0;       ///< Proposals with the response "success".
  std::uint64_t rejected = 0;           ///< Proposals with the response "not appended".
  std::uint64_t unknown = 0;            ///< Proposals with the response "unknown".
  std::uint64_t committed = 0;          ///< Committed entries.
  std::uint64_t operations = 0;         ///< Register operations in checked histories.
  std::uint64_t leader_reads = 0;       ///< Successful reads on leaders.
  std::uint64_t follower_reads = 0;     ///< Successful reads on any replica.
  std::uint64_t unread = 0;             ///< Failed reads.
  std::uint64_t sleeps = 0;             ///< Leaders that became quiescent together with their group.
  std::uint64_t wakes = 0;              ///< Quiescent leaders that woke up and continued to lead.
  std::uint64_t lost_groups = 0;        ///< Groups that had too few voters for a leader at the end.
  std::uint64_t suspicions = 0;         ///< Suspicions that woke a core.
  std::uint64_t false_suspicions = 0;   ///< Suspicions of healthy nodes.
  std::uint64_t leader_disconnects = 0; ///< True and false reports to followers.
  std::uint64_t compactions = 0;        ///< Compactions of logs.
  std::uint64_t chunks = 0;             ///< Stored chunks of snapshots.
  std::uint64_t chunks_ahead = 0;       ///< Chunks that were read while earlier ones had no response.
  std::uint64_t term_checks = 0;        ///< Checks that have stood for a heartbeat round.
  std::uint64_t overlaps = 0;           ///< Attempts for reads that began before the end of the previous one.
  std::uint64_t imports = 0;            ///< Imported snapshots.
  std::uint64_t installs = 0;           ///< Written boundaries after an import.
  std::uint64_t kept_tails = 0;         ///< Boundaries among them that kept later entries.
  std::uint64_t rejections = 0;         ///< Appends that saturated followers rejected.
  std::uint64_t stalls = 0;             ///< Stalled disks that owners detected.
  std::uint64_t hangs = 0;              ///< Hanging state machines that owners detected.
  std::uint64_t ahead = 0;              ///< Starts with a state machine ahead of its log.

  // Elastic clusters, and their operations by kind: create, remove, split, merge.
  std::uint64_t elastic_runs = 0;
  std::uint64_t maintenances = 0;   ///< Members that began maintenance.
  std::uint64_t versions_risen = 0; ///< Rises of the state machine's version in the map.
  std::uint64_t too_old = 0;        ///< Replicas that have met a version above their own.
  std::uint64_t last_resorts = 0;   ///< Leaderships that began in maintenance.
  std::uint64_t map_versions = 0;
  std::array<std::uint64_t, 4> operations_begun{}, operations_done{}, operations_cancelled{}, operations_failed{};
  std::uint64_t roll_backs = 0;
  std::uint64_t steps = 0;            ///< Steps of operations in the logs of partitions.
  std::uint64_t calls = 0;            ///< Calls between nodes.
  std::uint64_t changes_taken = 0;    ///< Successful map changes.
  std::uint64_t changes_rejected = 0; ///< Rejected map changes.
  std::uint64_t drops = 0;            ///< Dropped logs of removed partitions.
  std::uint64_t key_acknowledged = 0; ///< Successful operations on keys.
  std::uint64_t key_moved = 0;        ///< Attempts at a partition without the key.
  std::uint64_t key_fenced = 0;       ///< Writes that have expected a former term.
  std::uint64_t results_repeated = 0; ///< Results that a client has received after several attempts.
  std::uint64_t results_lost = 0;     ///< Responses with `result_lost`.
  std::uint64_t key_given_up = 0;     ///< Operations that their client has abandoned.

  // Clusters with a roster.
  std::uint64_t roster_runs = 0;
  std::uint64_t joins = 0;       ///< Nodes that became members.
  std::uint64_t returns = 0;     ///< Former members among them.
  std::uint64_t promotions = 0;  ///< Members that became voters.
  std::uint64_t leaves = 0;      ///< Members that were requested to leave.
  std::uint64_t evictions = 0;   ///< Members that were evicted because they were dead.
  std::uint64_t removals = 0;    ///< Members that have left.
  std::uint64_t moves_begun = 0; ///< Moves of replicas that began.
  std::uint64_t moves_done = 0;
  std::uint64_t replicas_gone = 0;   ///< Logs that were dropped because their partition had moved.
  std::uint64_t replicas_back = 0;   ///< Replicas that returned after that.
  std::uint64_t stale_goals = 0;     ///< Rejected membership targets.
  std::uint64_t deaths = 0;          ///< Deaths that a failure detector reported.
  std::uint64_t read_only_joins = 0; ///< Read-only members that have caught up.
  std::uint64_t read_only_reads = 0; ///< Linearizable reads that such members have served.

  void hit(fault x) noexcept {
    ++faults[static_cast<std::size_t>(x)];
  }

  void add(const dose& other) noexcept;
};

/// Returns a line per count.
std::string to_text(const dose& x);

} // namespace kommander::sim
