/// The partition map lists the partitions, their key ranges and running operations. The roster lists the members.
/// Partition 0 stores both, and every node has a possibly stale copy. Free of CAF.
///
/// A key's hash is its `route_key` (kommander/types.hpp), a number in [0, 2^31 - 1]. Routed partitions own disjoint
/// hash ranges. Unrouted partitions own no keys.
#pragma once

#include <chrono>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "kommander/types.hpp"

namespace kommander {

/// An inclusive range of key hashes. Valid if `first` <= `last` <= `key_hash_max`.
struct hash_range {
  std::uint32_t first = 0;           ///< Lowest key hash of the range.
  std::uint32_t last = key_hash_max; ///< Highest key hash of the range.

  auto operator<=>(const hash_range&) const noexcept = default;

  /// True if the range contains this key hash.
  [[nodiscard]] bool contains(std::uint32_t key_hash) const noexcept {
    return first <= key_hash && key_hash <= last;
  }

  /// True if both ranges have a key hash in common.
  [[nodiscard]] bool overlaps(const hash_range& other) const noexcept {
    return first <= other.last && other.first <= last;
  }

  /// True if the range is non-empty and does not exceed `key_hash_max`.
  [[nodiscard]] bool is_valid() const noexcept {
    return first <= last && last <= key_hash_max;
  }
};

/// Returns "[first, last]".
std::string to_string(const hash_range& x);

/// The split point that comes closest to halving a partition's data. If a single key hash holds all the data, report
/// that hash with 0 bytes below it.
struct state_midpoint {
  std::uint32_t key_hash = any_key; ///< First key hash of the upper half, or `any_key` if unreported.
  std::uint64_t bytes_below = 0;    ///< Size of the data with lower key hashes.

  friend bool operator==(const state_midpoint&, const state_midpoint&) = default;
};

/// State of a partition in the map.
enum class partition_state : std::uint8_t {
  active = 0,    ///< Serves requests.
  splitting = 1, ///< Some of its keys are moving out. It serves them until the `fencing` phase.
  draining = 2,  ///< All of its data is moving out, or it is being removed.
  receiving = 3, ///< Created by a split, and owns no data yet.
  removed = 4,   ///< Deleted permanently. Its id is never reused.
};

/// Returns the enumerator's name.
std::string_view to_string(partition_state x) noexcept;

// All nodes must use the same value, so this is not a setting.
inline constexpr std::size_t members_max = 64; ///< Maximum cluster size.

/// Progress of a change to a partition's replica set.
enum class placement_phase : std::uint8_t {
  settled = 0,   ///< `replicas` vote, and no other node has the partition.
  adding = 1,    ///< `former` vote, and the new nodes of `replicas` catch up.
  switching = 2, ///< `replicas` replace `former` in one step, which needs both majorities.
};

/// Returns the enumerator's name.
std::string_view to_string(placement_phase x) noexcept;

/// A partition's desired replicas in one map version. Its own log determines the actual voters.
struct partition_placement {
  std::uint32_t factor = 0;      ///< Desired replica count, or 0 for the cluster default.
  std::vector<raft_id> replicas; ///< Desired voters, sorted. Empty means all roster voters; learners follow.
  std::vector<raft_id> former;   ///< The previous voters during a change, sorted; otherwise empty.
  placement_phase phase = placement_phase::settled; ///< Progress of the change.
  map_version version;                              ///< Map version that created or last changed this placement.
  /// Read-only members, sorted, which host a replica in addition to `replicas`. Empty if every member hosts one.
  std::vector<raft_id> read_only = {};

  /// True if the partition has an explicit replica set, false if every member hosts it.
  [[nodiscard]] bool is_placed() const noexcept {
    return !replicas.empty();
  }

  /// True if roster voter `id` will vote in the partition once the change completes.
  [[nodiscard]] bool votes(raft_id id) const noexcept;

  /// True if member `id` has a replica or is receiving one.
  [[nodiscard]] bool hosts(raft_id id) const noexcept;

  friend bool operator==(const partition_placement&, const partition_placement&) = default;
};

/// A preferred leader node or zone. The balancer honours it whenever a matching node can lead.
struct leader_preference {
  raft_id node;     ///< Preferred node, or 0 for none.
  std::string zone; ///< Preferred zone of up to `zone_bytes_max` bytes, or empty for none.

  /// True if a node or a zone is preferred.
  [[nodiscard]] bool is_set() const noexcept {
    return node || !zone.empty();
  }

  friend bool operator==(const leader_preference&, const leader_preference&) = default;
};

/// A partition's entry in the map.
struct partition_info {
  partition_id id;                                 ///< Partition id, starting at 1.
  partition_state state = partition_state::active; ///< Lifecycle state.
  bool routed = false;                             ///< If false, the partition owns no keys and `range` is unused.
  hash_range range;                                ///< Owned key hashes, or the future range while `receiving`.
  generation current{1};                           ///< Increases with each ownership change.
  map_version created;                             ///< Map version that created the partition.
  bool created_by_split = false;                   ///< True if a split created it, initially without data.
  hash_range initial_range;                        ///< Range at creation, if routed.
  std::vector<raft_id> initial_voters;             ///< Voters at creation, sorted.
  partition_placement placement;                   ///< Nodes with a replica.
  leader_preference preferred = {};                ///< Preferred leader. If empty, the cluster default applies.
  std::uint32_t initial_machine_version = 1;       ///< `partition_map::machine_version` at creation.
  /// True if an automatic split created the lower bound of `range`. Automatic merges remove only such boundaries.
  bool automatic_boundary = false;

  friend bool operator==(const partition_info&, const partition_info&) = default;
};

/// The kinds of map operation.
enum class operation_kind : std::uint8_t {
  create = 0, ///< Creates a partition.
  remove = 1, ///< Deletes a partition and its data.
  split = 2,  ///< Moves a part of a partition to a new one.
  merge = 3,  ///< Moves all data of a partition to another one.
};

/// Returns the enumerator's name.
std::string_view to_string(operation_kind x) noexcept;

/// Part of a partition's state that moves to another partition. Both state machines receive the same value.
struct moving_state {
  operation_id operation; ///< Split or merge that moves the state.
  partition_id source;    ///< Partition that exports the state.
  partition_id target;    ///< Partition that imports the state.
  /// If true, the keys in `range` move. Otherwise see `all`.
  bool routed = false;
  hash_range range; ///< Key hashes that move, if `routed`.
  bool all = false; ///< If unrouted: whether all data moves, or only what the state machine selects.

  friend bool operator==(const moving_state&, const moving_state&) = default;
};

/// Progress of an operation. Each step is logged in partition 0, so a new leader can resume it.
enum class operation_phase : std::uint8_t {
  copying = 0,      ///< Data is copied while the source still accepts writes. Can be cancelled.
  fencing = 1,      ///< Requests for the moving keys wait, and the rest of the data is copied. Can be cancelled.
  committed = 2,    ///< Irreversible: the map has changed. The target starts serving; the source deletes the data.
  rolling_back = 3, ///< The source serves the keys again, and the target deletes the copy.
  done = 4,         ///< Completed.
  cancelled = 5,    ///< Rolled back on request.
  failed = 6,       ///< Rolled back; `reason` names the cause.
};

/// Returns the enumerator's name.
std::string_view to_string(operation_phase x) noexcept;

/// True if the operation has finished, successfully or not.
constexpr bool is_over(operation_phase x) noexcept {
  return x >= operation_phase::done;
}

/// Operation that changes the map. A removal has no target.
struct operation_info {
  operation_id id;                                  ///< Id for `await_operation` and `cancel_operation`.
  operation_kind kind = operation_kind::create;     ///< The kind of change.
  operation_phase phase = operation_phase::copying; ///< Its progress.
  partition_id source;                              ///< Previous owner of the keys or, for a create, the new partition.
  partition_id target;                              ///< New owner of the keys.
  /// If true, the keys in `moving` move. Otherwise all data moves, or what the state machine selects.
  bool routed = false;
  hash_range moving;                   ///< Range that moves.
  bool application_moves_data = false; ///< True if the application moves its data itself.
  generation source_generation;        ///< Generation of the source in the current step.
  generation target_generation;        ///< Generation of the target in the current step.
  std::string reason;                  ///< Human-readable cause of a rollback.
  bool automatic = false;              ///< True if the cluster started it automatically; see `split_bytes`.

  friend bool operator==(const operation_info&, const operation_info&) = default;
};

// All nodes must use the same values, so these are not settings.
inline constexpr std::size_t host_bytes_max = 255; ///< Maximum length of a member's host, in bytes.
inline constexpr std::size_t zone_bytes_max = 64;  ///< Maximum length of a member's zone, in bytes.
inline constexpr std::size_t name_bytes_max = 255; ///< Maximum length of a member's name, in bytes.

/// A node's role in the cluster. Its role in a partition is recorded in that partition's log.
enum class member_role : std::uint8_t {
  learner = 0,   ///< Catching up after joining. Automatically becomes a voter or read-only member.
  voter = 1,     ///< Counts towards majorities.
  leaving = 2,   ///< Being removed from all partitions, and then from the roster.
  read_only = 3, ///< Replicates all partitions and serves reads, but never votes or leads.
};

/// Returns the enumerator's name.
std::string_view to_string(member_role x) noexcept;

/// A cluster member. Its id is permanent; its name and addresses may change.
struct member_info {
  raft_id id;                              ///< Id of the node.
  endpoint address;                        ///< Address of the member's Raft port.
  std::string zone;                        ///< Optional failure domain such as a rack, up to `zone_bytes_max` bytes.
  member_role role = member_role::learner; ///< Role in the cluster.
  roster_version joined;                   ///< Roster version in which it joined.
  bool evicted = false;                    ///< True if it is leaving at another node's request.
  std::string name = {};                   ///< Node name of up to `name_bytes_max` bytes; empty until known.
  endpoint client = {};                    ///< Client port address. The port is 0 if absent or not known yet.
  bool maintenance = false;                ///< True if the member is in maintenance: it votes, but does not lead.
  std::uint8_t format = 1;                 ///< Newest wire and disk format that its release can read.
  std::uint32_t machine_version = 1;       ///< Version of the member's state machine, as last reported.
  bool read_only = false;                  ///< The node's `read_only` setting, regardless of its role.

  friend bool operator==(const member_info&, const member_info&) = default;
};

/// The cluster membership. Each change is an entry in partition 0 and increments the version.
struct cluster_roster {
  roster_version version;           ///< 0 until this node knows the roster.
  std::vector<member_info> members; ///< Sorted by id.

  /// Returns the member with this id, or null.
  [[nodiscard]] const member_info* find(raft_id id) const noexcept;

  /// Returns the member with this name, or null.
  [[nodiscard]] const member_info* find(std::string_view name) const noexcept;

  /// Returns the ids of the members in this role, ascending.
  [[nodiscard]] std::vector<raft_id> in_role(member_role x) const;

  /// Returns the ids of the members in maintenance, ascending.
  [[nodiscard]] std::vector<raft_id> in_maintenance() const;

  /// Returns the ids of the members with `read_only` that are not leaving, ascending.
  [[nodiscard]] std::vector<raft_id> read_only_members() const;

  /// True if the node is a member with `read_only`.
  [[nodiscard]] bool is_read_only(raft_id id) const noexcept;

  friend bool operator==(const cluster_roster&, const cluster_roster&) = default;
};

/// Maximum number of former members that a map remembers.
inline constexpr std::size_t former_members_max = 1024;

/// A node that has left, or was evicted or removed.
struct former_member {
  raft_id id;       ///< Node id without the disk number.
  std::string name; ///< Node name; empty if unknown.
  /// True from the start of `remove_member` until `admit_member`. Meanwhile the node cannot join with any disk.
  bool is_removed = false;

  friend bool operator==(const former_member&, const former_member&) = default;
};

/// Progress of a joining node.
enum class join_phase : std::uint8_t {
  requesting = 0,  ///< The node is asking known members to admit it, or has not yet learned that they did.
  catching_up = 1, ///< The node is a learner, or does not vote in all its partitions yet.
  joined = 2,      ///< The node has the data of all its partitions. It votes in them, unless it is read-only.
};

/// Returns the enumerator's name.
std::string_view to_string(join_phase x) noexcept;

/// Event published by a joining node whenever its progress changes.
struct join_progress {
  join_phase phase = join_phase::requesting; ///< Current phase.
  std::uint64_t caught_up = 0;               ///< Partitions in which the node has caught up enough to vote.
  std::uint64_t partitions = 0;              ///< Total number of partitions, or 0 if not known yet.
  std::string last_error;                    ///< What is delaying the join, if known.

  friend bool operator==(const join_progress&, const join_progress&) = default;
};

/// The kinds of work that the leader of partition 0 coordinates.
enum class work_kind : std::uint8_t {
  operation = 0,    ///< A split, a merge or the removal of a partition.
  replica_move = 1, ///< A change to one partition's replica set.
  join = 2,         ///< A learner catching up.
  leave = 3,        ///< A member leaving or being removed.
};

/// Returns the enumerator's name.
std::string_view to_string(work_kind x) noexcept;

/// Running work that has made no progress for at least a second.
struct stalled_work {
  work_kind kind = work_kind::operation;    ///< The kind of work.
  operation_id operation;                   ///< Operation id, or 0 for other kinds of work.
  partition_id partition;                   ///< Source of an operation, or the partition that the work waits for.
  raft_id node;                             ///< The member joining, leaving or receiving a replica, or 0.
  std::chrono::milliseconds stalled_for{0}; ///< Time since the last progress, or since the election of this leader.
  std::string cause;                        ///< A human-readable sentence naming the work and the cause.
};

/// How long `pause_resizing` suspends automatic splits, merges and replica balancing.
inline constexpr std::chrono::seconds resizing_pause{20};

namespace detail {

/// One of the few named values that the library's services keep in partition 0.
struct metadata_value {
  std::uint64_t version = 0; ///< Map version of the last change, or 0 if the value was never set.
  bytes content = {};

  friend bool operator==(const metadata_value&, const metadata_value&) = default;
};

} // namespace detail

/// One version of the partition map.
struct partition_map {
  map_version version;                    ///< 0 until this node knows the map.
  std::vector<partition_info> partitions; ///< Sorted by id. Includes some removed ones, but not partition 0.
  std::vector<operation_info> operations; ///< All running operations and the last 64 finished ones, sorted by id.
  partition_id next_id{1};                ///< Next automatically assigned id. All lower ids are taken.
  std::uint32_t replication_factor = 0;   ///< Desired replicas per partition, or 0 for one on every member.
  cluster_roster roster;                  ///< Members of the cluster.
  std::uint64_t cluster = 0;              ///< Random id of the cluster. 0 only in tests.
  leader_preference preferred = {};       ///< Default leader preference for all partitions.
  /// Format in use, which all members can read. `finalize_upgrade` raises it, and new features wait for that.
  std::uint8_t format = 1;
  /// State machine version in use. `finalize_upgrade` raises it, and each partition then adopts it through an entry.
  std::uint32_t machine_version = 1;
  map_version paused = {}; ///< Version of the last `pause_resizing`, or 0 if none since the last automatic operation.
  /// Oldest first, up to `former_members_max`. When full, the oldest entry without `is_removed` is dropped.
  std::vector<former_member> former_members = {};
  /// For library use only. Maps that are sent to client processes omit it.
  std::map<std::string, detail::metadata_value> metadata = {};

  /// Returns the partition, or null if it never existed. The map also forgets a removed partition with an id below
  /// `next_id` once none of `operations` refers to it.
  [[nodiscard]] const partition_info* find(partition_id id) const noexcept;

  /// True if a partition with this id was ever removed.
  [[nodiscard]] bool was_removed(partition_id id) const noexcept;

  /// Returns the owner of a key hash, or null if its partition was removed together with the keys.
  [[nodiscard]] const partition_info* route(std::uint32_t key_hash) const noexcept;

  /// Returns the operation, or null if it is unknown or finished long ago.
  [[nodiscard]] const operation_info* find(operation_id id) const noexcept;

  /// Returns the operation in progress with this partition as source or target, or null.
  [[nodiscard]] const operation_info* running_at(partition_id id) const noexcept;

  /// Returns the partition's effective leader preference, which may be empty.
  [[nodiscard]] const leader_preference& preference_of(const partition_info& partition) const noexcept;

  /// Returns the latest former member with this name or decimal number. Null if none, or a current member has the name.
  [[nodiscard]] const former_member* find_former(std::string_view name) const;

  friend bool operator==(const partition_map&, const partition_map&) = default;
};

/// Returns the map as applications see it, with disk numbers stripped from all ids (see `raft_id`). A node that is
/// rejoining with a new disk appears only once, with the new one.
partition_map without_disks(partition_map map);

/// Strips the disk numbers and returns the ids sorted and deduplicated.
std::vector<raft_id> without_disks(std::vector<raft_id> ids);

} // namespace kommander
