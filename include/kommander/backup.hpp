/// Backups of a whole cluster, and restoring new clusters from them. `kommanderctl backup` writes them through the HTTP
/// ports of a running cluster. All functions here block, need no node, and report errors without throwing. Free of CAF.
///
/// A backup directory holds up to two files per partition, plus `manifest.json`, which is written last:
///  - `partition-<id>.state`: the state at some entry S, in the snapshot transfer format;
///  - `partition-<id>.log`: the committed entries after S, one JSON object per line. Without the first file, all entries.
///
/// A restore takes the entries up to one time from each log. All partitions thus reflect the same instant on the log
/// clock, even though they were copied one after another. A backup whose logs keep growing covers an interval of such
/// times, and an *archive* is a directory of these backups. All times are milliseconds since 1970 on the log clock.
#pragma once

#include <cstdint>
#include <functional>
#include <iosfwd>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kommander/partition_map.hpp"
#include "kommander/status.hpp"
#include "kommander/wal.hpp"

namespace kommander {

/// Returns the path of a partition's exported state in a backup.
std::string state_file_of(const std::string& directory, partition_id id);

/// Returns the path of a partition's entries in a backup.
std::string log_file_of(const std::string& directory, partition_id id);

/// Partition in a backup.
struct backup_partition {
  partition_id partition;        ///< Id of the partition.
  log_index state;               ///< Index of the exported state, or 0 if the backup has the whole log instead.
  log_index last;                ///< Last entry up to the time of the report.
  std::uint64_t state_bytes = 0; ///< Size of the exported state.
  std::uint64_t log_bytes = 0;   ///< Size of the entries up to `last` in the log file.
};

/// What a salvage without a common cut may lack.
struct backup_doubt {
  std::uint64_t since = 0;              ///< All partitions are complete up to this time.
  std::vector<partition_id> partitions; ///< Those that may lack later entries, whose effects others may have.
};

/// Content of a backup at one time.
struct backup_report {
  std::uint64_t milliseconds = 0;           ///< That time.
  partition_map map;                        ///< Partitions and members at this time.
  std::vector<backup_partition> partitions; ///< Sorted by id, including partition 0.
  std::vector<std::string> warnings;        ///< Human-readable warnings, one sentence each.
  std::string machine_name = {};            ///< The cluster's `machine_handle::name`. A restored log requires it.
  std::optional<backup_doubt> doubt = {};   ///< Set if the backup is inconsistent. `warnings` then says so too.
};

/// Receives the name of a long step, and how many of its bytes are done. Must not throw.
using backup_progress = std::function<void(std::string_view step, std::uint64_t done, std::uint64_t total)>;

// -- writing ----------------------------------------------------------------------------------------------------------

/// Writes a backup, and extends it with later entries. Not thread-safe. After an error other than that of `append` for a
/// wrong line, discard the writer; `reopen` then continues from the last `seal`.
class backup_writer {
public:
  /// Begins a backup in an existing, empty directory. Pass the cluster's `node_status::machine_name`.
  ///
  /// With `stream`, the backup goes there as a tar file, and can be sealed only once. The directory is then scratch
  /// space for the logs and for one state at a time.
  backup_writer(const std::string& directory, std::string machine_name, std::ostream* stream = nullptr);

  /// Continues a sealed backup, and removes what was appended after its last `seal`. Fails if a log is corrupt.
  static failure_or<backup_writer> reopen(const std::string& directory, const backup_progress& progress = {});

  backup_writer(backup_writer&& other) noexcept;            ///< Takes over the backup.
  backup_writer& operator=(backup_writer&& other) noexcept; ///< Takes over the backup.
  ~backup_writer();                                         ///< Leaves the backup as of its last `seal`.

  /// Verifies the file at `state_file_of`, and adds it. A partition without this call needs its whole log.
  failure_or<done> add_state(partition_id id);

  /// Appends the entry `next_index(id)`: one line of `/v1/partitions/{id}/log`, without its newline. A wrong line fails
  /// with `invalid_argument`, and changes nothing.
  failure_or<done> append(partition_id id, std::string_view line);

  /// Returns the entry that a partition's log needs next.
  [[nodiscard]] log_index next_index(partition_id id) const;

  /// Returns the time of a partition's last entry, or 0 if it has none.
  [[nodiscard]] std::uint64_t last_time(partition_id id) const;

  /// Returns the partition map as of the last entry of partition 0, without disk numbers.
  [[nodiscard]] partition_map map() const;

  /// Returns the partitions besides partition 0 that may have further entries, ascending. A removed one is among them
  /// until its log has the entry that ended its writes.
  [[nodiscard]] std::vector<partition_id> open_partitions() const;

  /// Makes the backup durable, and restorable up to this time. Each open partition must have all its entries up to it.
  /// The first call fails with `errored` if the partitions contradict the map at that time; try a later one then.
  failure_or<done> seal(std::uint64_t milliseconds);

  /// Removes a partition without a surviving replica from a salvage, which makes that inconsistent. Its keys get no owner.
  /// Call it after the last entry of partition 0.
  failure_or<done> drop_partition(partition_id id);

  /// Seals a new backup in which the `incomplete` partitions have only the log of their best surviving replica. Each has the
  /// time of its last entry that is known to be committed. All others must have their entries up to `milliseconds`.
  ///
  /// It chooses the latest time that all partitions have, unless a state is later or `prefers_latest` is set. It then
  /// keeps everything, and marks the backup as inconsistent. Fails if moved keys have no copy in their new partition.
  failure_or<done> seal_salvage(std::uint64_t milliseconds, const std::map<partition_id, std::uint64_t>& incomplete,
                                bool prefers_latest = false);

  /// Returns the content as of the first `seal` of this writer.
  [[nodiscard]] const backup_report& report() const noexcept;

private:
  class implementation;
  std::unique_ptr<implementation> implementation_;
};

/// Finalizes a backup whose files another program has written: verifies and syncs them, then writes the manifest. Fails
/// if a file is missing or corrupt, and with `errored` if the partitions contradict the map at `milliseconds`.
failure_or<backup_report> seal_backup(const std::string& directory, std::uint64_t milliseconds,
                                      const std::string& machine_name = {});

// -- reading ----------------------------------------------------------------------------------------------------------

/// A sealed backup, and the times to which it can be restored.
struct backup_interval {
  std::string directory;         ///< Directory of the backup.
  std::uint64_t first = 0;       ///< Earliest time.
  std::uint64_t last = 0;        ///< Latest time. Equals `first` unless the backup was extended.
  std::uint64_t state_bytes = 0; ///< Size of all state files.
  std::uint64_t log_bytes = 0;   ///< Size of all log files.
  std::uint64_t cluster = 0;     ///< Random id of its cluster.
  std::string error = {};        ///< Why the manifest is unreadable. If set, the other numbers are 0.
};

/// Returns the backup in `directory`, or else the sealed backups in its subdirectories, oldest first. Reads only
/// manifests. Fails if there is no backup.
failure_or<std::vector<backup_interval>> list_backups(const std::string& directory);

/// Where to read a backup from.
struct backup_source {
  /// Directory of a backup or an archive. With `stream`, an existing and empty directory for scratch files instead.
  std::string directory;
  std::uint64_t until = 0;        ///< Time to restore to, or 0 for the latest one. Must select a single cluster.
  std::istream* stream = nullptr; ///< A tar file of a backup's files, or null.
  backup_progress progress = {};  ///< Optional.
};

/// Verifies a backup's manifest, file sizes, digests, entries and partition map. An error names the corrupt file. Of an
/// archive, it verifies the backup that a restore would use.
failure_or<backup_report> check_backup(const backup_source& source);

/// Parameters of `restore_offline`.
struct restore_request {
  backup_source source;           ///< The backup. Must be the same on all members.
  raft_id node;                   ///< Member that will own the log.
  std::vector<node_info> members; ///< All initial members of the new cluster: numbers, Raft addresses and names.
  /// Existing directory on the disk where the state machine keeps its data, to check its free space too. Optional.
  std::string state_directory = {};
};

/// Restores one member's share of a backup into its log. Call it for each member, and start the nodes with `members` as
/// their initial members. They form a cluster with a new random id once all of them run, and reject each other unless
/// they have restored the same backup and time. The report lists only this member's partitions.
///
/// `log` must be new and empty; delete it after an error. Fails with `disk_full` before it writes anything if the share
/// does not fit, and with `invalid_argument` if no backup covers `until`. If that time falls between two steps of a split
/// or merge that skewed clocks have reordered, the restore uses an earlier one, and warns of it.
///
/// The state machines must be empty. On first start, they receive the exported states as `import_state` and later
/// entries as `apply_entries` with `restored`. Client sessions are preserved, so retries are still deduplicated.
failure_or<backup_report> restore_offline(const wal_factory& log, const restore_request& request);

} // namespace kommander
