/// RocksDB for all partitions of a store, on a disk that may become full or fail. Thread-safe.
///
/// RocksDB keeps no log here, because the Raft log has the entries. A write changes only memory, and a sync flushes that to a
/// table file. So a crash leaves the state after some write. A full disk rejects writes and serves reads. Any other error
/// stops both (failures.md).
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
#include "kommander/detail/checked_iterator.hpp"
#include "kommander/detail/store_health.hpp"
#include "kommander/store.hpp"

namespace kommander::row_storage {

/// Thrown while space or file descriptors are lacking. The operation has had no effect, and can follow the next successful sync.
struct must_wait : std::runtime_error {
  using std::runtime_error::runtime_error;
};

/// Thrown if this node's files or disk are at fault. The store stops when this leaves the database or `database::guarded`.
struct store_failure : std::runtime_error {
  explicit store_failure(const std::string& why)
    : std::runtime_error{"the store of this node has failed, and no entry is at fault: " + why},
      cause{why} {}

  std::string cause;
};

/// Throws `must_wait` or `store_failure`, unless the operation has succeeded.
void require_ok(const rocksdb::Status& outcome);

[[noreturn]] void throw_damaged(const std::string& what);

/// Switches RocksDB's counters off on this thread, for its lifetime. They count each comparison of keys.
class without_counters {
public:
  without_counters() {
    rocksdb::SetPerfLevel(rocksdb::kDisable);
  }

  without_counters(const without_counters&) = delete;
  without_counters& operator=(const without_counters&) = delete;

  ~without_counters() {
    rocksdb::SetPerfLevel(before_);
  }

private:
  rocksdb::PerfLevel before_ = rocksdb::GetPerfLevel();
};

using snapshot_ptr = std::shared_ptr<const rocksdb::Snapshot>;

/// Receives a key and its record, and returns false to end the walk.
using record_visitor = std::function<bool(std::string_view key, std::string_view record)>;

/// Progress of the compactions that return the space of removed rows.
struct reclaim_state {
  double blob_share = 0; ///< Share of the blob files, the oldest ones, that compactions empty. 0: none.
  std::uint64_t oldest_blob_file = 0;
  unsigned paused_rounds = 0; ///< Idle rounds that continue after the next successful sync.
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

  /// Forgets the error, and watches this database from now on.
  void reset(rocksdb::DB* current);

  /// Runs a call that may schedule a flush, or returns `error`.
  rocksdb::Status admit(const std::function<rocksdb::Status()>& call);

  /// Requires `mutex` and `db`.
  [[nodiscard]] bool has_pending_flush() const;
};

class database {
public:
  /// Opens or creates the database for the rules with this name, or throws.
  database(store_options options, const std::string& rules);
  ~database();

  /// Stops the store, and throws `store_failure`.
  [[noreturn]] void fail(const std::string& why) const;

  /// Runs work that uses the database. If the store has stopped by its end, `store_failure` replaces its outcome: an application
  /// may have caught the error, and turned it into a result or a rejection.
  void guarded(const std::function<void()>& work) const;

  /// Sets a stopped database aside, and creates an empty one. An obstacle goes to `health`. No snapshot may be left.
  void replace();

  void remove_failed_files();

  /// Verifies the next file, and returns the time until the next call. Not concurrently with `replace`.
  time_span scrub();

  const std::shared_ptr<detail::store_health> health = std::make_shared<detail::store_health>();

  [[nodiscard]] std::optional<std::string> get(const std::string& key) const;

  /// Walks the keys from `first` to before `end`. Returns the key at which `max_skippable_internal_keys` has ended the walk, if any.
  std::optional<std::string> walk(const std::string& first, const std::string& end, const record_visitor& visit,
                                  rocksdb::ReadOptions options = {}) const;

  /// Like `walk`, but seeks past the tombstones that earlier scans have met. It stops at about `skipped_max` other ones in a row, and
  /// then returns the key at which to continue. 0: no limit.
  std::optional<std::string> scan(const std::string& first, const std::string& end, const record_visitor& visit,
                                  std::uint64_t skipped_max = 0) const;

  /// Returns the sum of `record_digest` over the records with these ascending keys, which follow `prefix`. It uses point lookups.
  [[nodiscard]] std::uint64_t digest_of(const std::string& prefix, const std::vector<std::string>& keys,
                                        const rocksdb::ReadOptions& options) const;

  [[nodiscard]] snapshot_ptr snapshot() const;

  /// Makes the changes effective together. Returns the number of the first sync that lets them survive a crash.
  std::uint64_t write(rocksdb::WriteBatch& changes);

  /// Lets all earlier writes survive a crash. Concurrent calls share one sync. It also continues after a full disk.
  void sync();

  /// Returns the number of the last successful sync.
  [[nodiscard]] std::uint64_t synced() const noexcept {
    return synced_;
  }

  /// Returns the time until the next sync. Unset: no write needs one, and no garbage.
  [[nodiscard]] std::optional<time_span> sync_delay() const noexcept;

  /// Asks for a sync without delay.
  void hasten_sync() noexcept {
    is_hasty_ = true;
  }

  /// Notes the size of removed rows, so that their space becomes free without further writes.
  void note_removed(std::uint64_t size) noexcept {
    removed_bytes_ += size;
  }

  /// Notes the size of applied entries, which occupy the Raft log until the next sync.
  void note_logged(std::uint64_t size) noexcept {
    logged_bytes_ += size;
  }

  /// Sets the node's `disk_reserve_bytes`. Near the reserve, syncs and compactions hurry.
  void set_reserve(std::uint64_t size);

  /// Returns the number of all records that were ever written or deleted.
  [[nodiscard]] std::uint64_t operations() const {
    return db_->GetLatestSequenceNumber();
  }

  [[nodiscard]] const std::string& folder() const noexcept {
    return options_.folder;
  }

private:
  void open();
  void check_files(const rocksdb::Options& all) const;
  void resume();
  rocksdb::Status flush();
  void await_compactions();
  void require_working() const;
  void require_ok(const rocksdb::Status& outcome) const; ///< Unlike the free function, it also stops the store.
  [[nodiscard]] store_directory directory() const;
  void measure_disk();
  void collect_blobs(bool is_wanted);
  void reclaim_space();
  void compact_while_idle();
  [[nodiscard]] std::uint64_t property(const std::string& name) const;

  store_options options_;
  std::string rules_;
  std::unique_ptr<rocksdb::Env> env_ = detail::checked_env(options_.env); ///< Outlives `db_`.
  flush_gate gate_;
  std::unique_ptr<rocksdb::DB> db_;
  mutable std::shared_mutex in_use_; ///< Exclusive while `db_` is replaced.
  scrubber scrubber_;
  std::mutex syncing_;
  mutable std::mutex resuming_; ///< Releasing a snapshot schedules background jobs, so it must not overlap `Resume`.
  bool has_resumed_ = false;    ///< Protected by `syncing_`.
  mutable empty_ranges empty_;
  reclaim_state reclaim_; ///< Protected by `syncing_`.
  std::atomic<std::uint64_t> reserve_bytes_{0};
  std::atomic<std::uint64_t> free_bytes_{UINT64_MAX}; ///< Of the disk, at the last sync. Maximum: not measured.
  std::atomic<bool> is_tight_{false};                 ///< True if the free space is near the reserve.
  std::atomic<std::uint64_t> logged_bytes_{0};        ///< Since the last sync.
  std::atomic<std::uint64_t> begun_{0};
  std::atomic<std::uint64_t> synced_{0};
  std::atomic<std::uint64_t> unsynced_bytes_{0};
  std::atomic<std::uint64_t> removed_bytes_{0}; ///< Since the last compaction for their sake.
  std::atomic<std::uint64_t> file_bytes_{0};    ///< At the last sync.
  std::atomic<bool> is_hasty_{false};
  std::atomic<unsigned> idle_rounds_{0}; ///< Remaining calls of `compact_while_idle`.
};

} // namespace kommander::row_storage
