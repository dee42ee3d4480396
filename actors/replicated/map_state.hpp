/// The partition map as defined by partition 0's log. Every replica derives it from the committed commands alone,
/// without settings or clocks. Pure.
///
/// Invariants after each command:
///  - The ranges of routed partitions that are neither removed nor receiving do not overlap. Their gaps change only by
///    removals with `allow_unowned_range`, and by new partitions that fill a gap.
///  - Each partition has at most one operation in progress. An operation's id is the index of its first entry.
///  - Ids are never reused. Every ownership change increments the partition's generation.
///  - Every id below `next_id` has been used, so removed partitions with such ids can be pruned to bound the map.
///  - At least one voter is not leaving (see roster_steps.hpp). The initial voters of a new partition are voters of the
///    roster, as many as it needs replicas (see placement_steps.hpp).
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "actors/replicated/map_command.hpp"
#include "actors/replicated/replica_selector.hpp"
#include "kommander/detail/encoding.hpp"
#include "kommander/partition_map.hpp"
#include "kommander/status.hpp"

namespace kommander {

/// Result of a command.
struct map_outcome {
  /// `success` if the command took effect, now or earlier. With any other status, nothing has changed:
  ///  - `errored`: not possible in the current state,
  ///  - `active_proposal`: not possible during the current operation of this partition,
  ///  - `unknown_partition`, `proposal_not_found`: the partition or operation does not exist, or no longer,
  ///  - `invalid_argument`: the command is invalid,
  ///  - a status of roster_steps.hpp, for a member,
  ///  - `restore_in_progress`: the initial map does not exist yet.
  status code = status::success;
  operation_id operation; ///< The operation that the command started, now or earlier, or refers to.
  partition_id partition; ///< Created partition, or the target of the keys.
  std::string reason;     ///< Explanation for the user; empty on success.
  bool changed = false;   ///< True if the map has a new version.

  friend bool operator==(const map_outcome&, const map_outcome&) = default;
};

/// True if no key hash has two owners.
bool are_disjoint(const std::vector<partition_info>& partitions);

class map_state {
public:
  // Not settings, because all replicas must agree on them. Changing one requires a new log format.
  static constexpr std::uint64_t partitions_max = 65'536;   ///< Limit on live partitions.
  static constexpr std::uint64_t tombstones_max = 10'000;   ///< Tombstones at which explicit ids are rejected.
  static constexpr std::size_t ended_operations_max = 64;   ///< Finished operations retained in the map.
  static constexpr partition_id id_max{0x7fffffffffffffff}; ///< Highest id of a partition.

  /// Applies the command committed at `index`. The map stays valid whatever the command contains.
  map_outcome apply(log_index index, const map_command& command);

  [[nodiscard]] const partition_map& map() const noexcept {
    return map_;
  }

  void encode(byte_writer& out) const;

  /// Parses a map. Marks the reader as failed if the map is invalid or inconsistent.
  static map_state decode(byte_reader& in);

  template <class Codec>
  friend void fields(Codec& codec, map_state& state) {
    if constexpr (Codec::reads)
      state = decode(codec);
    else
      state.encode(codec);
  }

  friend bool operator==(const map_state&, const map_state&) = default;

private:
  template <class Codec>
  void serialize(Codec& codec);

  // `id`: the operation that the command begins, if any.
  map_outcome apply(operation_id id, const map_initialize& command);
  map_outcome apply(operation_id id, const map_create& command);
  map_outcome apply(operation_id id, const map_begin_operation& command);
  map_outcome apply(operation_id id, const map_advance& step);
  map_outcome apply(operation_id id, const map_cancel& command);
  map_outcome apply(operation_id id, const member_change& change);
  map_outcome apply(operation_id id, const map_replication& change);
  map_outcome apply(operation_id id, const map_place_replicas& step);
  map_outcome apply(operation_id id, const map_set_cluster_id& command);
  map_outcome apply(operation_id id, const map_prefer_leader& change);
  map_outcome apply(operation_id id, const map_restore& command);
  map_outcome apply(operation_id id, const map_pause& command);
  map_outcome apply(operation_id id, const map_set_metadata& command);
  map_outcome apply(operation_id id, const map_finalize& command);

  map_outcome begin_remove(operation_id id, const map_begin_operation& command, partition_info& source);
  map_outcome remove_lost(operation_id id, partition_info& lost);
  map_outcome begin_split(operation_id id, const map_begin_operation& command, partition_info& source);
  map_outcome begin_merge(operation_id id, const map_begin_operation& command, partition_info& source);

  map_outcome on_started(operation_info& operation, const map_begin_operation& command);
  void commit(operation_info& operation);
  void roll_back(operation_info& operation, const std::string& reason);
  void end(operation_id id, operation_phase final_phase);
  void prune_tombstones();
  void adopt_versions_of_members();

  [[nodiscard]] const partition_info* find_sole_leadership(raft_id id) const;
  map_outcome changed(operation_id operation, partition_id partition);
  [[nodiscard]] std::optional<map_outcome> check_new_partition(partition_id id) const;
  [[nodiscard]] replica_selector make_replica_selector() const;
  partition_id add_partition(partition_id id, bool routed, const hash_range& range, bool receiving,
                             std::uint32_t factor, replica_selector& nodes, const std::vector<raft_id>& requested = {});
  void remove(partition_info& partition);
  operation_info& add_operation(operation_id id, operation_kind kind, const partition_info& source);
  partition_info* find(partition_id id) noexcept;
  operation_info* find(operation_id id) noexcept;

  [[nodiscard]] bool is_consistent() const;
  [[nodiscard]] bool is_consistent(const operation_info& x) const;

  partition_map map_;
  std::uint64_t live_partition_count_ = 0;      ///< Number of partitions that are not removed.
  operation_id last_operation_;                 ///< Last operation that has begun.
  std::set<operation_id> cancelled_operations_; ///< Operations that are rolling back on request.
  std::vector<operation_id> ended_operations_;  ///< Finished operations in the map, in completion order.
};

} // namespace kommander
