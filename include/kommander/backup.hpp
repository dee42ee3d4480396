/// Backups of a whole cluster as folders, and new clusters from them. `kommanderctl backup` writes a folder through the
/// HTTP ports of a running cluster. All functions block, and work without a node.
///
/// A folder has up to two files per partition, and `manifest.json`, which is written last:
///  - `partition-<id>.state`: the state at some entry S, as nodes send it to each other;
///  - `partition-<id>.log`: the committed entries after S up to the time of the backup, one JSON object per line. Without
///    the first file, all entries from 1.
///
/// So all partitions have the state of one moment by the clock of the log, although they were copied one after another.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "kommander/partition_map.hpp"
#include "kommander/status.hpp"
#include "kommander/wal.hpp"

namespace kommander {

/// Returns the paths of a partition's files in a backup.
std::string state_file_of(const std::string& folder, partition_id id);
std::string log_file_of(const std::string& folder, partition_id id);

/// Partition in a backup.
struct backup_partition {
  partition_id partition;
  log_index state;               ///< Entry S of the exported state. 0: the backup has the whole log instead.
  log_index last;                ///< Last entry in the backup.
  std::uint64_t state_bytes = 0; ///< Size of the exported state.
  std::uint64_t log_bytes = 0;   ///< Size of the lines.
};

/// Content of a backup.
struct backup_report {
  std::uint64_t milliseconds = 0;           ///< Time of the backup, by the clock of the log, since 1970.
  partition_map map;                        ///< Partitions and members at this time.
  std::vector<backup_partition> partitions; ///< Ascending by id, from partition 0.
  std::vector<std::string> warnings;        ///< Warnings for the user, one sentence each.
};

/// Completes a folder with the files of all partitions: checks them, syncs them, and writes the manifest. Refused if a
/// file is missing or damaged, or if an operation was moving keys at `milliseconds`: take the backup again.
result<backup_report> seal_backup(const std::string& folder, std::uint64_t milliseconds);

/// Checks a folder: the manifest, the length and digest of each file, all entries, and the partition map. An error names
/// the damaged file.
result<backup_report> check_backup(const std::string& folder);

struct restore_request {
  std::string folder; ///< Folder of the backup.
  node_info node;     ///< First node of the new cluster: its number, Raft address and name.
};

/// Writes the log of the first node of a new cluster, with all data of the backup. The node is its only member, and others
/// join it. The cluster has a new random id. `log` must be new and empty. After an error, delete it.
///
/// The first start delivers the exported states to the state machines as `import_state`, and the later entries as
/// `apply_entries` with `restored`. Indexes continue far above the old ones, so an exported state replaces the data that a
/// state machine still has from the old cluster. If the backup has the whole log instead, delete these data first.
/// Sessions of clients continue: a retry is not applied twice.
result<backup_report> restore_offline(const wal_factory& log, const restore_request& request);

} // namespace kommander
