/// The part of a restore that waits for the node's first start.
///
/// Each node restores its share of a backup alone, so the logs cannot name the members' disks or the cluster's id. The
/// nodes agree on these in the ordinary bootstrap, and then each appends the same `map_restore` entry to partition 0.
/// A disk that is restored a second time therefore gets a new identity, and cannot vote twice.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "actors/node/hosted_record.hpp"
#include "actors/replicated/map_command.hpp"
#include "kommander/wal.hpp"

namespace kommander {

/// Value of the metadata key `name`.
struct restore_plan {
  static constexpr const char* name = "restore";

  /// Format of the `map_restore` entry, and so the lowest one of a restored cluster.
  static constexpr std::uint8_t format = 3;

  std::string backup;             ///< Identifies the backup and the time in it, in words for an error message.
  raft_id self;                   ///< Node whose share the log has, without a disk number.
  std::vector<node_info> members; ///< Sorted, without disk numbers.
  log_index last;                 ///< Last restored entry of partition 0.
};

failure_or<done> store_restore_plan(wal& log, const restore_plan& plan);

/// Unset if the log was not restored.
failure_or<std::optional<restore_plan>> load_restore_plan(wal& log);

/// Returns an error unless a node with these settings is the one that the log was restored for. `nodes` are sorted.
failure_or<done> check_restored_members(const restore_plan& plan, raft_id self, const std::vector<node_info>& nodes);

/// Returns the command that founds the new cluster. `voters` are the plan's members, with any disk numbers.
map_restore restore_command(const restore_plan& plan, std::vector<raft_id> voters, std::uint64_t cluster);

/// What `complete_restore` has changed.
struct completed_restore {
  hosted_record hosted;
  recovered_partition system;
};

/// Completes a restored log once it has its cluster id and initial members. Blocks. It may be repeated after a crash.
failure_or<completed_restore> complete_restore(wal& log, const restore_plan& plan);

} // namespace kommander
