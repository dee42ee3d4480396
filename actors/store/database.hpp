/// The RocksDB instance shared by a store's partitions, on a disk that may fill up or fail. Thread-safe.
///
/// RocksDB's WAL is off, because the Raft log has the entries. A write changes only memory, and a sync flushes it to a
/// table file, so a crash leaves some prefix of the writes. A full disk rejects writes but still serves reads. Any
/// other error stops both (docs/internals/store.md).
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/perf_level.h>

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <shared_mutex>
#include <stdexcept>
#include <string>
#include <vector>

#include "actors/store/empty_ranges.hpp"
#include "actors/store/scrub.hpp"
#include "actors/store/store_directory.hpp"
#include "actors/store/store_files.hpp"
#include "kommander/detail/checked_iterator.hpp"
#include "kommander/detail/store_health.hpp"
#include "kommander/store.hpp"

namespace kommander::row_storage {

/// Out of disk space or file descriptors. The operation had no effect, and can be retried after a successful sync.
struct resource_exhausted : std::runtime_error {
  using std::runtime_error::runtime_error;
};

/// This node's files or disk are at fault. The store stops when this escapes the database or `database::guarded`.
struct store_failure : std::runtime_error {
  explicit store_failure(const std::string& reason)
    : std::runtime_error{"the store of this node has failed, and no entry is at fault: " + reason},
      cause{reason} {}

  std::string cause;
};

/// Throws `resource_exhausted` or `store_failure` unless the operation succeeded.
void require_ok(const rocksdb::Status& outcome);

[[noreturn]] void throw_corruption(const std::string& what);

/// Disables RocksDB's perf counters on this thread while in scope. They count every key comparison.
class perf_counters_disabled {
public:
  perf_counters_disabled() {
    rocksdb::SetPerfLevel(rocksdb::kDisable);
  }

  perf_counters_disabled(const perf_counters_disabled&) = delete;
  perf_counters_disabled& operator=(const perf_counters_disabled&) = delete;

  ~perf_counters_disabled() {
    rocksdb::SetPerfLevel(previous_perf_level_);
  }

private:
  rocksdb::PerfLevel previous_perf_level_ = rocksdb::GetPerfLevel();
};

using snapshot_ptr = std::shared_ptr<const rocksdb::Snapshot>;

/// Called with each key and record. Returns false to stop iterating.
using record_visitor = std::function<bool(std::string_view key, std::string_view record)>;

/// Progress of the compactions that reclaim space from removed rows.
struct reclaim_state {
  double blob_gc_cutoff = 0; ///< Fraction of the blob files, oldest first, that compactions rewrite.
  std::uint64_t oldest_blob_file = 0;
  unsigned paused_idle_compactions = 0; ///< Idle rounds to resume after the next successful sync.
};

/// What has been written since the last sync began.
struct unsynced_totals {
  std::atomic<std::uint64_t> records{0};
  std::atomic<std::uint64_t> record_bytes{0};
  std::atomic<std::uint64_t> log_bytes{0}; ///< Of the applied entries.
};

/// Keeps RocksDB 7.8 from losing a flush. A flush job that starts after a background error, and outside `Resume`, exits but leaves
/// its request queued. RocksDB then never schedules another, and the next `Resume` hangs. Two rules prevent that:
///
/// 1. A compaction's error takes effect only when no flush is pending and none can be requested. A flush's own error is harmless,
///    because it occupies the only flush slot.
/// 2. `Resume` runs only after an error, and alone. If another job failed meanwhile, it would return before its flush had started.
struct flush_gate {
  std::mutex mutex; ///< Protects the fields below.
  std::condition_variable changed;
  rocksdb::DB* db = nullptr; ///< Null while the database opens or closes.
  rocksdb::Status error;     ///< Rejects writes and flushes until the next `Resume`.
  bool flush_has_failed = false;
  unsigned callers = 0; ///< Writes and flushes in progress.
  std::uint64_t completed_flushes = 0;

  void update(const auto& change) {
    std::lock_guard guard{mutex};
    change();
    changed.notify_all();
  }

  /// Clears the error and tracks `current` from now on.
  void reset(rocksdb::DB* current);

  /// Runs a call that may schedule a flush, or returns `error`.
  rocksdb::Status admit(const std::function<rocksdb::Status()>& call);

  /// Requires `mutex` and `db`.
  [[nodiscard]] bool has_pending_flush() const;
};

class database {
public:
  /// Opens or creates the database for these rules, or throws.
  database(store_options options, const store_rules& rules);
  ~database();

  /// Stops the store, and throws `store_failure`.
  [[noreturn]] void fail(const std::string& reason) const;

  /// Runs work that uses the database. If the store has stopped by the time it ends, throws `store_failure` regardless:
  /// the application may have caught the error and turned it into a result or a rejection.
  void guarded(const std::function<void()>& work) const;

  /// Sets a stopped database aside and creates an empty one. Reports blockers to `health`. Release all snapshots first.
  void replace();

  void remove_failed_files();

  /// Returns the partitions that have records.
  [[nodiscard]] std::set<partition_id> partitions() const;

  /// Rewrites all files without the deleted and overwritten records. Returns a blocker if it cannot start yet.
  std::string erase_removed(std::atomic<bool>& cancelled);

  /// Verifies the next file and returns the delay until the next call. Must not overlap `replace`.
  /// After a failure that no rebuild can repair, it finds out whether the fault has passed.
  time_span scrub();

  const std::shared_ptr<detail::store_health> health = std::make_shared<detail::store_health>();

  [[nodiscard]] std::optional<std::string> get(const std::string& key) const;

  /// Visits the keys in [`first`, `end`). If `max_skippable_internal_keys` stops it early, returns the key it reached.
  std::optional<std::string> iterate(const std::string& first, const std::string& end, const record_visitor& visit,
                                     rocksdb::ReadOptions options = {}) const;

  /// Visits the keys in [`first`, `end`) in descending order.
  void iterate_in_reverse(const std::string& first, const std::string& end, const record_visitor& visit) const;

  /// Like `iterate`, but seeks past tombstones that earlier scans have seen. Stops after about `skipped_max`
  /// consecutive new ones (0: no limit), and then returns the key at which to resume.
  std::optional<std::string> scan(const std::string& first, const std::string& end, const record_visitor& visit,
                                  std::uint64_t skipped_max = 0) const;

  /// Sums `record_digest` over the records at `prefix` + `keys`, using point lookups. The keys must be ascending.
  [[nodiscard]] std::uint64_t digest_of(const std::string& prefix, const std::vector<std::string>& keys,
                                        const rocksdb::ReadOptions& options) const;

  [[nodiscard]] snapshot_ptr snapshot() const;

  /// Applies the changes atomically. Returns the number of the first sync that makes them durable.
  std::uint64_t write(rocksdb::WriteBatch& changes);

  /// Makes all earlier writes durable, and resumes after a full disk. Concurrent calls share one sync.
  void sync();

  /// Returns the number of the last successful sync.
  [[nodiscard]] std::uint64_t synced() const noexcept {
    return last_completed_sync_;
  }

  /// Returns the delay until the next sync. Unset if neither writes nor garbage call for one.
  [[nodiscard]] std::optional<time_span> sync_delay() const noexcept;

  /// Returns the number of puts and deletes since the last sync began.
  [[nodiscard]] std::uint64_t unsynced_records() const noexcept {
    return unsynced_.records;
  }

  [[nodiscard]] bool is_low_on_space() const noexcept {
    return is_low_on_space_;
  }

  /// Makes the next sync due at once.
  void request_sync() noexcept {
    sync_requested_ = true;
  }

  /// Records the size of removed rows, so that their space is reclaimed even without further writes.
  void add_removed_bytes(std::uint64_t size) noexcept {
    removed_bytes_ += size;
  }

  /// Records the size of applied entries, which occupy the Raft log until the next sync.
  void add_raft_log_bytes(std::uint64_t size) noexcept {
    unsynced_.log_bytes += size;
  }

  /// Sets the node's `disk_reserve_bytes`. Syncs and compactions run sooner as free space nears the reserve.
  void set_reserve(std::uint64_t size);

  /// Returns the total number of puts and deletes so far.
  [[nodiscard]] std::uint64_t operations() const {
    return db_->GetLatestSequenceNumber();
  }

  [[nodiscard]] const std::string& directory() const noexcept {
    return options_.directory;
  }

private:
  void open();
  rocksdb::Status record_rules();
  void check_files(const rocksdb::Options& db_options) const;
  time_span verify_after_failure();
  [[nodiscard]] bool would_open() const;
  void resume();
  rocksdb::Status flush();
  void await_compactions();
  void require_running() const;
  void require_ok(const rocksdb::Status& outcome) const; ///< Unlike the free function, it also stops the store.
  [[nodiscard]] store_directory disk_layout() const;
  void measure_disk();
  void set_blob_gc(bool is_enabled);
  void reclaim_space();
  void compact_while_idle();
  rocksdb::Status replace_manifest();
  [[nodiscard]] std::uint64_t property(const std::string& name) const;

  store_options options_;
  std::string rules_name_;
  std::optional<std::string> dates_record_;                          ///< Unset if the rules use no deadlines.
  std::unique_ptr<rocksdb::Env> env_ = store_env(options_, *health); ///< Outlives `db_`.
  flush_gate flush_gate_;
  std::unique_ptr<rocksdb::DB> db_;
  mutable std::shared_mutex db_mutex_; ///< Exclusive while `db_` is replaced.
  scrub_state scrub_;
  std::mutex sync_mutex_;
  mutable std::mutex
    resume_mutex_;           ///< Releasing a snapshot schedules background jobs, so it must not overlap `Resume`.
  bool has_resumed_ = false; ///< Protected by `sync_mutex_`.
  mutable empty_ranges empty_ranges_;
  reclaim_state reclaim_; ///< Protected by `sync_mutex_`.
  std::atomic<std::uint64_t> reserve_bytes_{0};
  std::atomic<std::uint64_t> free_bytes_{UINT64_MAX}; ///< At the last sync; the maximum if not measured.
  std::atomic<bool> is_low_on_space_{false};          ///< Free space is near the reserve.
  std::atomic<std::uint64_t> last_started_sync_{0};
  std::atomic<std::uint64_t> last_completed_sync_{0};
  unsynced_totals unsynced_;
  std::atomic<std::uint64_t> removed_bytes_{0}; ///< Since removals last triggered a compaction.
  std::atomic<std::uint64_t> file_bytes_{0};    ///< At the last sync.
  std::atomic<bool> sync_requested_{false};
  std::atomic<unsigned> idle_compactions_left_{0}; ///< Remaining calls of `compact_while_idle`.
};

} // namespace kommander::row_storage
