/// The write-ahead log interface and the built-in backends. Free of CAF.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "kommander/entry.hpp"
#include "kommander/status.hpp"
#include "kommander/types.hpp"

namespace rocksdb {
class Cache;
class WriteBufferManager;
} // namespace rocksdb

namespace kommander {

/// Consecutive entries of one term, from `first` to the next run's `first` or the end of the log.
struct term_run {
  log_index first; ///< First entry of the run.
  raft_term term;  ///< Term of all its entries.

  friend bool operator==(const term_run&, const term_run&) = default;
};

/// The replica state record: the library's own state as of `index`, which replaces the log up to there.
struct state_snapshot {
  log_index index; ///< Last entry that the state includes.
  bytes data;      ///< Encoded state, opaque to the log.

  friend bool operator==(const state_snapshot&, const state_snapshot&) = default;
};

/// Recovered content of one partition.
struct recovered_partition {
  hard_state state;            ///< The term is 0 for a new partition. `incomplete` if the commit index is corrupt.
  log_position boundary;       ///< Last compacted entry, or 0 if none.
  log_index last;              ///< Last entry in the log. Equals `boundary.index` if the log is empty.
  std::vector<term_run> terms; ///< Terms of (boundary.index, last], ascending. Neighbouring runs have different terms.
  /// All `config` entries in (boundary.index, last], in order, preceded by the last compacted or installed one, if any.
  std::vector<entry> configs;
  log_index commit;                   ///< Last entry that was known to be committed; a hint. At most `last`.
  std::optional<state_snapshot> kept; ///< The latest replica state record, if any.
  /// First entry to truncate because of corruption, or 0. A corrupt proposal is removed whole, and later entries are
  /// not reported. A torn, unacknowledged write at the tail does not count as corruption.
  log_index damaged_at;
  std::string damage; ///< The corrupt file or key and the kind of corruption, if any.
  /// True if the hard state is corrupt. The node could vote twice, so it must never use this log again.
  bool vote_lost = false;
};

/// Position from which a log continues after a snapshot.
struct snapshot_boundary {
  log_position position; ///< Last entry that the snapshot includes.
  /// True if the log contains `position` and keeps the entries after it. Otherwise the log is emptied.
  bool keeps_tail = false;
  log_index configuration_index; ///< Index of the configuration at `position`, or 0 for the initial one.
  bytes configuration;           ///< Payload of that `config` entry. Empty if the index is 0.

  friend bool operator==(const snapshot_boundary&, const snapshot_boundary&) = default;
};

/// One partition's share of a write.
struct partition_write {
  partition_id partition;                        ///< Partition that changes.
  std::optional<hard_state> state;               ///< New hard state, if it changed.
  log_index truncate_from;                       ///< First entry to remove before appending, or 0 for none.
  std::vector<entry> entries;                    ///< Entries to append, contiguous with the remaining log.
  log_index commit;                              ///< Commit index hint, or 0 if unchanged.
  std::optional<snapshot_boundary> install = {}; ///< Applied first: the log continues from this position.
  std::optional<state_snapshot> kept = {};       ///< New replica state record, if any. Independent of the entries.
};

/// Disk space available to a log.
struct wal_space {
  std::string directory;             ///< The log's directory, or empty if it is not on disk.
  std::uint64_t disk_bytes = 0;      ///< File system size, or 0 if unknown.
  std::uint64_t free_bytes = 0;      ///< Free space of the file system.
  std::uint64_t available_bytes = 0; ///< How much more the log can store, including unused space in its files.
};

/// Evidence that a log has lost completed writes from its tail.
struct tail_loss {
  std::string evidence;              ///< A sentence without a final period, or empty if nothing was lost.
  bool may_include_metadata = false; ///< True if a `set_metadata` call may be among the lost writes.
};

/// Distinguishes a log's files from a copy of them. A field is 0 if unknown.
struct log_fingerprint {
  std::uint64_t created = 0; ///< Creation time of the files, which differs for a copy.
  std::uint64_t mount = 0;   ///< Digest of the boot id, device and inode. Equal only for the same files.

  friend bool operator==(const log_fingerprint&, const log_fingerprint&) = default;
};

/// A write-ahead log shared by many partitions. Custom implementations must pass the cases in
/// kommander/testing/wal_conformance.hpp.
///
/// When reopened after a fault, the log either reflects every `write`, `compact`, `drop` and `set_metadata` that had
/// returned, or reports the corrupt record. For the call in progress at the fault, it guarantees:
///   [killed]      process killed before, during or after a call: all of it or nothing
///   [power-lost]  machine failed and unsynced data is lost: all of it or nothing
///   [torn]        machine failed and some unsynced data survives: all of it or nothing
///   [opening]     either fault while the log was being opened: the same state as before
///   [failing]     disk failed (EIO): all of it or nothing, and no later call succeeds. Unreadable data causes an
///                 error, and is intact once it is readable again
///   [full]        disk full (ENOSPC): as [failing]. With the error `status::disk_full`, the node waits for space,
///                 closes and reopens the log, and retries the call unless it reached the disk
///   [flipped]     bit flip in a record: `damage` or an error names the record
///   [memory]      in-memory log, discarded or with a failed write: nothing of the failed call
///
/// Calls to `write`, `compact` and `drop` are serialized per partition; all others may run concurrently. Every call may
/// block. Errors are returned, never thrown. A failed `write` is still atomic: recovery finds all of it or nothing. The
/// caller stops using a partition after a failed write.
class wal {
public:
  virtual ~wal() = default;

  /// Reads and verifies the content of `partition`. The result for an unknown partition is empty, not an error.
  virtual failure_or<recovered_partition> recover(partition_id partition) = 0;

  /// Returns the entries from `first` to `last`, up to a total weight of `bytes_max`, but at least one. Entries of one
  /// proposal (`same_proposal`) stay together, because a follower must not store a part of a proposal. An error names a
  /// missing or damaged record.
  virtual failure_or<std::vector<entry>> read(partition_id partition, log_index first, log_index last,
                                              std::size_t bytes_max) = 0;

  /// Makes all `writes` durable atomically, with one sync. A sharded backend may be atomic only per partition, and must
  /// document that. If any write is invalid, the whole call fails.
  virtual failure_or<done> write(std::span<const partition_write> writes) = 0;

  /// Removes the entries up to `boundary`, the new compaction boundary. This delays the calling thread's other writes,
  /// so its duration must not depend on the number of entries. RocksDB uses a range delete. SQLite frees 5000 entries
  /// or 8 MiB immediately and the rest during later writes.
  virtual failure_or<done> compact(partition_id partition, log_position boundary) = 0;

  /// Removes all data of `partition`.
  virtual failure_or<done> drop(partition_id partition) = 0;

  /// Rewrites the files so that none contains a record that was removed or replaced before this call. It changes no
  /// content, even after a fault. The node compacts all partitions first, and makes one such call at a time.
  virtual failure_or<done> erase_removed() {
    return failure{status::errored, "its log cannot erase removed entries: override wal::erase_removed"};
  }

  /// Returns a small node-level value, such as the node or cluster id, or an empty string if it is not set.
  virtual failure_or<std::string> get_metadata(const std::string& key) = 0;

  /// Stores a node-level value. It is durable on return.
  virtual failure_or<done> set_metadata(const std::string& key, const std::string& value) = 0;

  /// Measures the available space; called several times per second. Without an override, the node keeps no reserve.
  virtual wal_space space() {
    return {};
  }

  /// Reports whether completed writes have gone missing, which none of the faults above can cause. The evidence
  /// persists across writes and reopening until `clear_loss`. The default implementation never detects a loss.
  [[nodiscard]] virtual tail_loss loss() const {
    return {};
  }

  /// Durably clears that evidence. The node calls this once all its replicas are durably quarantined.
  virtual failure_or<done> clear_loss() {
    return done{};
  }

  /// Identifies the log's files. Without an override, only a changed address reveals that a log has moved.
  [[nodiscard]] virtual log_fingerprint fingerprint() const {
    return {};
  }

  /// Returns the number of syncs by `write` since the log was opened.
  [[nodiscard]] virtual std::uint64_t sync_count() const noexcept = 0;

  /// Returns the total time spent syncing since opening, for metrics, or 0 if syncs cannot be timed separately.
  [[nodiscard]] virtual time_span sync_time() const noexcept {
    return {};
  }
};

/// Opens a log. `spawn_raft` calls it on the caller's thread, and a node thread calls it again after a full disk.
using wal_factory = std::function<failure_or<std::unique_ptr<wal>>()>;

/// Options of `rocksdb_wal`.
struct rocksdb_wal_options {
  /// Disable only in tests: writes then return before they are durable, so a machine crash loses acknowledged entries.
  /// Opening such a log prints a warning.
  bool sync_writes = true;
  /// Memtable size in bytes.
  std::size_t write_buffer_bytes = std::size_t{64} << 20;
  /// A block cache to share with the application's own RocksDB database, or null for a private one. The write buffer
  /// manager can be shared too. All databases that share it flush when its limit is reached, and each flush costs the
  /// log a small table file, so leave `write_buffer_bytes` of that limit for the log.
  std::shared_ptr<rocksdb::Cache> block_cache = nullptr;
  std::shared_ptr<rocksdb::WriteBufferManager> write_buffer_manager = nullptr; ///< Optional; see `block_cache`.
};

/// Returns a log in a RocksDB database in the directory `path`, created with mode 0700 (owner only).
wal_factory rocksdb_wal(std::string path, rocksdb_wal_options options = {});

/// Options of `sqlite_wal`.
struct sqlite_wal_options {
  /// Number of database files, 1 to 64, fixed when the log is created. Partition `p` is in file `p` modulo this number.
  /// Several files help if syncs can overlap. Set `raft_config::wal_writers` to a multiple of this number.
  /// A `write` over several files is atomic per partition only.
  std::uint32_t shards = 1;
  /// Disable only in tests: without syncs, a machine crash loses acknowledged entries.
  bool sync_writes = true;
};

/// Returns a log in SQLite databases (write-ahead mode, synchronous=FULL) in the directory `path`, created with mode
/// 0700 (owner only).
wal_factory sqlite_wal(std::string path, sqlite_wal_options options = {});

/// Options of `segment_wal`.
struct segment_wal_options {
  /// Disable only in tests: without syncs, a machine crash loses acknowledged entries.
  bool sync_writes = true;
  /// Size of a new segment file, 64 KiB to 1 GiB.
  std::size_t segment_bytes = std::size_t{64} << 20;
  /// How many bytes of each file go through the page cache. Later writes use `O_DIRECT`, which is faster and equally
  /// durable, but their first read hits the disk. `SIZE_MAX` disables direct I/O. It is also off without `sync_writes`,
  /// before Linux 6.1, on file systems that lack it, or if `segment_bytes` is not a multiple of 4,096.
  std::size_t cached_bytes_max = std::size_t{64} << 10;
};

/// Returns a log in preallocated files in the directory `path`, created with mode 0700 (owner only). It needs less
/// CPU time than RocksDB and writes fewer bytes.
wal_factory segment_wal(std::string path, segment_wal_options options = {});

/// Selects the backend for `path` by name: `rocksdb`, `sqlite`, `segment` or `auto`. `auto` detects an existing log's
/// backend and uses `segment` for a new one. For any other name, the factory returns an error.
wal_factory wal_by_name(const std::string& name, std::string path);

/// False if `path` is missing or has no files of these three backends, so opening it would create a new log. True
/// otherwise, even if the log is corrupt or the directory is unreadable.
bool may_hold_log(const std::string& path);

/// Returns `data_dir/log`, which may be a symlink to another disk. Creates nothing. Fails for an empty path, a dangling
/// symlink, or a `data_dir` that is itself a log directory.
failure_or<std::string> log_directory_of(const std::string& data_dir);

/// Backing store of an in-memory log. It outlives the `wal` objects that use it, so a test can restart a node.
class memory_wal_store;

/// Returns a new, empty store.
std::shared_ptr<memory_wal_store> make_memory_wal_store();

/// Returns an in-memory log, for tests and disposable caches. The data lives as long as the store.
wal_factory memory_wal(std::shared_ptr<memory_wal_store> store = make_memory_wal_store());

} // namespace kommander
