/// Computes the state of all partitions at one time, a *cut*, from a backup's files.
///
/// A cut looks like a crash of the whole cluster, so a split or merge may be in progress. One that is not committed yet is
/// cancelled, and the restored cluster runs the remaining steps of either kind.
#pragma once

#include <set>

#include "actors/offline/backup_manifest.hpp"

namespace kommander {

struct backup_cut {
  backup_report report; ///< The ids in its map include disk numbers.
  map_state map;        ///< After `cancellations`.
  std::vector<map_command> cancellations = {};
  std::map<partition_id, std::set<log_index>> skipped = {}; ///< Entries that an operator has removed.
};

/// Selects the partitions whose state machine data are needed, and so are verified.
using state_filter = std::function<bool(const partition_map& map, const partition_info& partition)>;

class backup_reader {
public:
  backup_reader(std::string directory, backup_manifest manifest, backup_progress progress = {});

  /// Takes a state file as verified, because the caller has done that. It may be cut off after the library's state.
  failure_or<done> trust(const std::string& path, const verified_state& found);

  /// Verifies a file against the manifest, once.
  failure_or<done> verify(const std::string& path);

  /// Verifies all files in the manifest.
  failure_or<done> verify_all();

  /// Fails with `errored` if the partitions contradict the map at this time.
  failure_or<backup_cut> cut_at(std::uint64_t milliseconds, const state_filter& needs_state);

  /// Returns a consistent cut at this time, or else shortly before it.
  failure_or<backup_cut> cut_until(std::uint64_t milliseconds, const state_filter& needs_state);

  /// Where a partition's log ends for this time.
  [[nodiscard]] log_limit limit_of(partition_id id, std::uint64_t milliseconds) const;

  const std::string directory;
  const backup_manifest manifest;

private:
  struct replayed_partition {
    backup_partition info;
    replicated_state end;
    std::set<log_index> skipped = {};
  };

  failure_or<replayed_partition> replay(const partition_info& initial, std::uint64_t milliseconds, bool needs_state);
  failure_or<done> check_removed_partition(const partition_map& map, const operation_info& operation,
                                           std::uint64_t milliseconds);

  backup_progress progress_;
  std::set<std::string> verified_; ///< Paths.
  std::uint64_t verified_bytes_ = 0;
  bool lacks_row_totals_ = false;
};

} // namespace kommander
