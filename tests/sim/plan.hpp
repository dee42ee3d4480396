/// Choices of a seed before a run: faults and their rates, the shape of the cluster, its limits and its clients. The
/// plan and the seed determine the whole run.
#pragma once

#include <algorithm>
#include <bitset>
#include <cstdint>
#include <optional>
#include <string>

#include "actors/coordinator/members/local_membership.hpp"
#include "actors/coordinator/members/roster_manager.hpp"
#include "actors/coordinator/placement/placement_core.hpp"
#include "actors/coordinator/split_merge/driver.hpp"
#include "actors/raft/raft_core.hpp"
#include "actors/swim/swim_core.hpp"
#include "tests/sim/clock.hpp"
#include "tests/sim/dose.hpp"
#include "tests/sim/random.hpp"

namespace kommander::sim {

/// Chances are per tick, per message or per operation. Times are in ticks of `tick_length`.
struct plan {
  std::uint64_t seed = 1;
  std::uint64_t ticks = 20'000; ///< Length of the first phase.
  std::uint64_t nodes = 3;      ///< 1 to 7.
  std::uint64_t partitions = 1; ///< 1 to 16. In an elastic cluster: highest possible id.
  std::bitset<fault_count> faults;

  // -- members ------------------------------------------------------------------------------------------------------
  std::uint64_t first_voters = 3; ///< Number of nodes, from node 1, that vote in each partition at first.
  bool others_know = false; ///< True if the other nodes start with this group as well. False: they start with none.
  double membership = 0;

  // -- network ------------------------------------------------------------------------------------------------------
  double loss = 0;
  double duplicate = 0;
  std::uint64_t delay_min = 1;
  double delay_mean = 0; ///< Mean delay above the minimum.
  double clog = 0, stale = 0, partition = 0, one_way = 0;
  std::uint64_t cut_max = 500;

  // -- processes and clocks -----------------------------------------------------------------------------------------
  double crash = 0, boundary_crash = 0, recovery_crash = 0, pause = 0, slow_node = 0;
  std::uint64_t down_max = 300;
  std::uint64_t pause_max = 1000;
  double drift = 0; ///< Maximum deviation of a clock's rate from 1.
  double clock_jump = 0, clock_freeze = 0;

  // -- disks --------------------------------------------------------------------------------------------------------
  std::uint64_t disk_latency_max = 2;
  std::uint64_t apply_latency_max = 1;
  double stalled_disk = 0, write_failure = 0, read_failure = 0;
  double disk_full = 0;
  std::uint64_t full_max = 500;
  double bit_flip = 0, lost_sync = 0; ///< Chances per tick of the whole cluster.
  std::uint64_t lanes = 1;            ///< Number of writers per node. Each syncs for a part of the partitions.
  std::uint64_t group_max = 64;       ///< Maximum number of writes per sync.

  // -- snapshots ----------------------------------------------------------------------------------------------------
  double compact = 0; ///< Chance per tick and replica.
  double no_export = 0, flipped_chunk = 0, reseed = 0;

  // -- owners and clients -------------------------------------------------------------------------------------------
  std::uint64_t tick_every = 1;  ///< Simulator ticks between two ticks of an owner's cores.
  bool batch_inputs = false;     ///< True if an owner takes outputs once per turn, and not after each input.
  std::uint64_t stall_after = 0; ///< Duration of a write after which an owner considers the disk stalled. 0: never.
  /// Time without an applied entry after which an owner considers the state machine hanging. 0: never.
  std::uint64_t machine_stall_after = 0;
  double machine_stall = 0;                             ///< Chance that a state machine is slow.
  std::uint64_t node_queue_entries = ~std::uint64_t{0}; ///< Maximum number of entries with pending writes per node.
  bool holds_entries = false;    ///< True if the core holds new entries back while its last write is in progress.
  double proposals = 0.01;       ///< Chance per tick and partition.
  std::uint64_t entries_max = 1; ///< Maximum number of entries per proposal.
  std::uint64_t payload_max = 64;
  double transfer = 0, step_down = 0, burst = 0;
  double leader_reads = 0, follower_reads = 0; ///< Chances per tick and partition.

  // -- quiescence ---------------------------------------------------------------------------------------------------
  double idle = 0; ///< Chance per tick that all clients are silent for a while.
  std::uint64_t idle_max = 0;
  bool idle_end = false;           ///< True if clients are also silent at the end.
  std::uint64_t suspect_after = 0; ///< Time without a message of a node after which another node may suspect it.
  double false_suspicion = 0;
  bool tells_restarts = true; ///< True if failure detectors detect restarts.
  double rivals = 0; ///< Chance per tick that clients ask each of several nodes that consider themselves leaders.
  bool ticks_asleep = false; ///< True if owners also tell quiescent cores the time.

  // -- elastic clusters ---------------------------------------------------------------------------------------------
  bool elastic = false; ///< True if partition 0 has a map, and partitions are created, split, merged and removed.
  coordinator_options coordinator;
  time_span call_timeout{};           ///< Timeout of calls between nodes.
  double key_operations = 0;          ///< Chance per tick.
  double map_changes = 0;             ///< Chance per tick.
  std::uint64_t client_timeout = 300; ///< Ticks after which a client retries a pending request.
  double upgrades = 0;    ///< Chance per tick that a random node restarts with another state machine version.
  double maintenance = 0; ///< Chance per tick that the maintenance of a random node begins or ends.
  std::uint64_t partitions_wanted = 6; ///< Number of partitions above which most changes are merges.

  // -- rosters: elastic clusters with changing members and placed partitions -----------------------------------------
  bool rosters = false; ///< True if the initial voters are the initial members, and the other nodes may join.
  /// Chance per tick that a node joins, leaves or is away for long, or that the replication factor changes.
  double roster_changes = 0;
  std::uint64_t away_max = 0;     ///< Maximum absence of a node, in ticks.
  std::uint64_t factor_min = 1;   ///< Minimum replication factor, except for 0.
  std::vector<raft_id> read_only; ///< Nodes that join as read-only members, ascending.
  member_options member;
  membership_options members;
  placement_options placement;
  swim_options swim;

  /// Options of all cores. Partition, node and group are set for each.
  raft_core_options core;
  bool tiny = false; ///< True for minimum limits, which are reached all the time.

  [[nodiscard]] bool is_on(fault x) const noexcept {
    return faults.test(static_cast<std::size_t>(x));
  }

  [[nodiscard]] bool is_read_only(raft_id node) const noexcept {
    return std::ranges::binary_search(read_only, node);
  }

  /// Returns true if the members of groups change.
  [[nodiscard]] bool members_change() const noexcept {
    return membership > 0 || rosters;
  }

  /// Returns the id of the first partition. Only elastic clusters have partition 0.
  [[nodiscard]] std::uint64_t first_partition() const noexcept {
    return elastic ? 0 : 1;
  }

  [[nodiscard]] std::uint64_t majority() const noexcept {
    return nodes / 2 + 1;
  }

  /// Returns the weight of the largest proposal.
  [[nodiscard]] std::size_t proposal_bytes_max() const noexcept {
    return elastic ? core.proposal_queue_bytes_max : entries_max * (payload_max + 128);
  }

  /// Returns the number of ticks in the longest election timeout.
  [[nodiscard]] std::uint64_t election_ticks() const noexcept {
    return static_cast<std::uint64_t>(core.end_election_timeout / tick_length);
  }
};

/// Changes of a replay to the plan of the seed.
struct plan_overrides {
  std::optional<std::uint64_t> nodes;
  std::optional<std::uint64_t> partitions;
  std::optional<bool> elastic;
  std::optional<bool> rosters;  ///< Choice for elastic runs.
  std::bitset<fault_count> off; ///< Faults to omit.
};

/// Returns the plan of `seed`.
plan draw_plan(std::uint64_t seed, std::uint64_t ticks, const plan_overrides& overrides = {});

/// Returns the options that describe `x`, each after a blank.
std::string to_arguments(const plan_overrides& x);

/// Returns the configuration with which `node` starts.
group_configuration first_group(const plan& x, raft_id node);

/// Returns a paragraph that describes the plan.
std::string to_text(const plan& x);

} // namespace kommander::sim
