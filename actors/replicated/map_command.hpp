/// Payloads of partition 0's `control` entries: changes to the partition map and the roster. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "kommander/partition_map.hpp"
#include "kommander/status.hpp"
#include "kommander/types.hpp"

namespace kommander {

/// Creates the cluster's initial map. The routed partitions divide the key space evenly.
struct map_initialize {
  std::uint64_t partitions = 1;
  std::vector<member_info>
    members; ///< Sorted by id, not empty. All become voters. Only id, name, addresses, zone and format count.
  std::uint32_t replication_factor = 0; ///< Cluster-wide default; at most `members_max`.
  std::uint64_t cluster = 0;            ///< The cluster id.
  std::uint32_t machine_version = 1;    ///< At least 1. Members with a higher version report it later.

  friend bool operator==(const map_initialize&, const map_initialize&) = default;
};

/// Creates an additional partition. No keys move, so one step is enough.
struct map_create {
  partition_id id;     ///< 0: the next free id.
  bool routed = false; ///< If false, the partition owns no keys and `range` is ignored.
  hash_range range;
  std::uint32_t replication_factor = 0; ///< Overrides the cluster default; at most `members_max`.

  friend bool operator==(const map_create&, const map_create&) = default;
};

/// Begins a multi-step operation.
struct map_begin_operation {
  operation_kind kind = operation_kind::split; ///< Not `create`.
  partition_id source;                         ///< Partition to split, to merge into `target`, or to remove.
  partition_id target;                         ///< Merge: surviving partition. Split: new one; 0: next id.
  bool routed = false;                         ///< Split: true if the keys from `boundary` on move.
  std::uint32_t boundary = any_key;            ///< Split: first key hash that moves. Default: the middle.
  bool application_moves_data = false;
  bool allow_unowned_range = false; ///< Remove: true if the keys may remain without an owner.
  bool force = false;               ///< Remove: true if the replicas need not agree, because they are lost.
  /// For an automatic split or merge, the map version it was planned in; it is rejected in any other. 0 if manual.
  map_version planned_map_version = {};
  std::vector<raft_id> replicas = {}; ///< Automatic split: voters of a target with its own placement, ascending.

  friend bool operator==(const map_begin_operation&, const map_begin_operation&) = default;
};

/// Advances an operation from the completed phase `from` to the next. `failed` marks the end of a rollback; a cancelled
/// operation then ends as `cancelled`.
struct map_advance {
  operation_id operation;
  operation_phase from = operation_phase::copying;
  operation_phase to = operation_phase::fencing;
  std::string reason; ///< With `rolling_back`: the cause, for the user. At most `reason_bytes_max` bytes.

  friend bool operator==(const map_advance&, const map_advance&) = default;
};

/// Requests the rollback of an operation in any phase.
struct map_cancel {
  operation_id operation;

  friend bool operator==(const map_cancel&, const map_cancel&) = default;
};

enum class member_step : std::uint8_t {
  join = 0,              ///< Becomes a learner. For a member: updates its name, addresses and zone.
  promote = 1,           ///< A learner that has caught up becomes a voter, or a read-only member.
  leave = 2,             ///< Begins to leave all partitions.
  stay = 3,              ///< Stops leaving, and becomes a learner, because some partitions may have removed it already.
  remove = 4,            ///< Has left all partitions.
  begin_maintenance = 5, ///< Transfers its leaderships, and accepts none until maintenance ends.
  end_maintenance = 6,
  take_over = 7, ///< Only in `recover_offline`: a read-only survivor becomes the voter of its replicas.
  admit = 8,     ///< A removed node may join again.
};

/// A roster change for one member.
struct member_change {
  member_step what = member_step::join;
  raft_id node;
  endpoint address;                  ///< Join.
  std::string zone;                  ///< Join.
  bool evicted = false;              ///< Leave: true if another node requested it.
  roster_version expected;           ///< If set, the required roster version. Ignored once a leave has begun.
  raft_id replaces = {};             ///< Join: dead member to evict, with the same name but another disk. 0: none.
  std::string name = {};             ///< Join: node name.
  endpoint client = {};              ///< Join: client address.
  std::uint8_t format = 1;           ///< Join: newest format that the node supports.
  std::uint32_t machine_version = 1; ///< Join: the node's state machine version.
  bool read_only = false;            ///< Join: true for a read-only member.
  bool removes = false;              ///< Leave: true if the node must not join again before an `admit`.

  friend bool operator==(const member_change&, const member_change&) = default;
};

/// Sets a partition's replication factor. Partition 0 stands for the cluster-wide default.
struct map_replication {
  partition_id partition;
  std::uint32_t factor = 0; ///< At most `members_max`. 0: the cluster default, or a replica on every voter.

  friend bool operator==(const map_replication&, const map_replication&) = default;
};

/// One step of a replica move.
struct map_place_replicas {
  partition_id partition;
  map_version expected; ///< Must match the current placement version.
  placement_phase to = placement_phase::adding;
  /// With `adding`, the sorted target voters, which may replace nodes that are still being added. During a switch, only
  /// the former voters are accepted, which reverses the switch.
  std::vector<raft_id> replicas;

  friend bool operator==(const map_place_replicas&, const map_place_replicas&) = default;
};

/// Gives a recovered cluster its new id.
struct map_set_cluster_id {
  std::uint64_t cluster = 0; ///< The new cluster id; not 0.

  friend bool operator==(const map_set_cluster_id&, const map_set_cluster_id&) = default;
};

/// Sets a partition's preferred leader. Partition 0 stands for the cluster-wide default.
struct map_prefer_leader {
  partition_id partition;
  leader_preference preferred; ///< Not set: none.

  friend bool operator==(const map_prefer_leader&, const map_prefer_leader&) = default;
};

/// Last entry of a restored log: it replaces the members, and spreads the partitions over the new ones.
struct map_restore {
  member_info bootstrap_node; ///< The member with the lowest id. Only id, name, addresses and zone are used.
  std::uint64_t cluster = 0;  ///< The new cluster id; not 0.
  std::vector<member_info> other_members = {}; ///< Sorted by id. Release 0.10 restored a single member.
  std::uint8_t format = 0;                     ///< The new cluster has at least this format. 0 in release 0.10.

  friend bool operator==(const map_restore&, const map_restore&) = default;
};

/// Pauses automatic operations. The leader of partition 0 times the pause, because the map has no clock.
struct map_pause {
  friend bool operator==(const map_pause&, const map_pause&) = default;
};

/// Sets a metadata value, if it still has the version in `value`. Needs format 2.
struct map_set_metadata {
  std::string key; ///< Not empty.
  detail::metadata_value value;

  friend bool operator==(const map_set_metadata&, const map_set_metadata&) = default;
};

/// Raises the format and the state machine version to those of the members. Needs `manual_upgrade_format`.
struct map_finalize {
  friend bool operator==(const map_finalize&, const map_finalize&) = default;
};

/// Once all members read this format, only `map_finalize` completes an upgrade. Replicas of older releases do that as
/// soon as the last member reports a new version, and all replicas must agree.
inline constexpr std::uint8_t manual_upgrade_format = 3;

/// Limits on metadata, which every snapshot of partition 0 carries in one message.
inline constexpr std::size_t metadata_values_max = 4, metadata_bytes_max = std::size_t{256} << 10;

/// Returns why a map cannot take the command, regardless of the value's version.
std::optional<failure> check_metadata(const map_set_metadata& command, const partition_map& map);

using map_command = std::variant<map_initialize, map_create, map_begin_operation, map_advance, map_cancel,
                                 member_change, map_replication, map_place_replicas, map_set_cluster_id,
                                 map_prefer_leader, map_restore, map_pause, map_set_metadata, map_finalize>;

/// Longer reasons are truncated.
inline constexpr std::size_t reason_bytes_max = 512;

bytes encode(const map_command& command);

/// Parses a command. Unset unless `data` is exactly the output of `encode`.
std::optional<map_command> decode_map_command(const bytes& data);

} // namespace kommander
