// Opens the RocksDB log: directory, database options and format version.
#include <rocksdb/cache.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/listener.h>
#include <rocksdb/slice_transform.h>
#include <rocksdb/table.h>

#include <algorithm>
#include <cstdarg>

#include "actors/common/descriptors.hpp"
#include "actors/common/log.hpp"
#include "actors/common/open_rocksdb.hpp"
#include "actors/common/stall_statistics.hpp"
#include "kommander/detail/checked_iterator.hpp"
#include "kommander/detail/rocksdb_records.hpp"
#include "wal/directory.hpp"
#include "wal/rocksdb/flush_rate_limiter.hpp"
#include "wal/rocksdb/rocksdb_files.hpp"
#include "wal/rocksdb/rocksdb_wal.hpp"

namespace kommander {

namespace {

/// Forwards RocksDB's warnings and errors to the storage logger, so that RocksDB writes no log files of its own.
class forwarding_logger final : public rocksdb::Logger {
public:
  explicit forwarding_logger(std::string path) : Logger{rocksdb::WARN_LEVEL}, path_{std::move(path)} {}

  using Logger::Logv;

  void Logv(const char*, std::va_list) override {
    // nop: lines without a level are RocksDB's option dump at startup
  }

  void Logv(const rocksdb::InfoLogLevel level, const char* format, std::va_list arguments) override {
    if (level < rocksdb::WARN_LEVEL || level == rocksdb::HEADER_LEVEL)
      return;
    char line[1024];
    std::vsnprintf(line, sizeof line, format, arguments);
    auto severity = level == rocksdb::WARN_LEVEL ? spdlog::level::warn : spdlog::level::err;
    component_logger("wal")->log(severity, "RocksDB in '{}': {}", path_, line);
  }

private:
  std::string path_;
};

/// Tells RocksDB that the entries of a partition arrive in order, so that an insertion needs no search. RocksDB 7.8
/// corrupts its table if a range deletion begins with such a key. Therefore each range begins with
/// `wal_keys::key_before_entry`.
class entries_in_order final : public rocksdb::SliceTransform {
public:
  const char* Name() const override {
    return "kommander.entries_in_order";
  }

  rocksdb::Slice Transform(const rocksdb::Slice& key) const override {
    return {key.data(), wal_keys::partition_prefix_bytes};
  }

  bool InDomain(const rocksdb::Slice& key) const override {
    return wal_keys::is_entry(key.ToStringView());
  }
};

class manifest_recorder final : public rocksdb::EventListener {
public:
  void OnFlushCompleted(rocksdb::DB* db, const rocksdb::FlushJobInfo&) override {
    detail::record_manifest_size(*db);
  }
};

/// Tunes for fast synced writes and cheap table files. Entries are written once, in order, and rarely read.
void tune(rocksdb::Options& tuned, const rocksdb_wal_options& options) {
  tuned.write_buffer_size = options.write_buffer_bytes;
  tuned.write_buffer_manager = options.write_buffer_manager;
  tuned.max_write_buffer_number = 4; // writes continue during a slow flush
  tuned.max_background_jobs = 2;
  // Table files go to the disk in small pieces, at the rate of `flush_rate_limiter`.
  tuned.bytes_per_sync = std::uint64_t{256} << 10;
  tuned.writable_file_max_buffer_size = std::size_t{512} << 10;
  tuned.allow_concurrent_memtable_write = false; // with one or two writers, the locks cost more than they save
  tuned.enable_write_thread_adaptive_yield = false;
  tuned.memtable_insert_with_hint_prefix_extractor = std::make_shared<entries_in_order>();
  tuned.compression = rocksdb::kNoCompression; // CPU time is scarcer than disk space
  tuned.level0_file_num_compaction_trigger = 8;
  tuned.level0_slowdown_writes_trigger = 40;
  tuned.level0_stop_writes_trigger = 60;
  tuned.max_bytes_for_level_base = std::uint64_t{1} << 30;
  // A quarter of the process's descriptor limit, but at least RocksDB's minimum of 20.
  tuned.max_open_files = static_cast<int>(std::clamp<std::size_t>(raise_descriptor_limit(0).now / 4, 20, 256));
  tuned.max_file_opening_threads = 1; // startup opens few tables, but would spawn 15 threads for them
  tuned.max_manifest_file_size = std::size_t{16} << 20;
  tuned.manifest_preallocation_size = std::size_t{64} << 10;
  tuned.avoid_flush_during_shutdown = true; // the log files have everything, and shutdown must be fast
  tuned.stats_dump_period_sec = 0;
  tuned.stats_persist_period_sec = 0;
  rocksdb::BlockBasedTableOptions table;
  table.block_size = std::size_t{64} << 10;
  table.checksum = rocksdb::kXXH3;
  table.format_version = rocksdb_table_format;
  // The size and kind of RocksDB's default cache depend on its release.
  table.block_cache = options.block_cache ? options.block_cache : rocksdb::NewLRUCache(std::size_t{8} << 20);
  tuned.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
}

rocksdb::Options database_options(const std::string& path, const rocksdb_wal_options& options, rocksdb::Env* env,
                                  std::shared_ptr<flush_rate_limiter> limiter) {
  rocksdb::Options all;
  all.env = env;
  all.rate_limiter = std::move(limiter);
  all.create_if_missing = true;
  all.paranoid_checks = true; // a failed write or flush stops all later ones
  all.max_bgerror_resume_count = 0;
  // `check_log_files` has ruled out damage before the last write, so this mode only removes a torn last write.
  // `kTolerateCorruptedTailRecords` would reject one followed by preallocated zeros, as after a power failure, and
  // would drop data after a damaged length in a file's last block. Log files are not recycled, because their old
  // content looks like damage.
  all.wal_recovery_mode = rocksdb::WALRecoveryMode::kPointInTimeRecovery;
  all.avoid_flush_during_recovery = false; // `remove_replayed_log_files` relies on that flush
  all.info_log = std::make_shared<forwarding_logger>(path);
  all.info_log_level = rocksdb::WARN_LEVEL;
  all.listeners.push_back(std::make_shared<manifest_recorder>());
  all.statistics = std::make_shared<stall_statistics>(log_stall_micros);
  tune(all, options);
  return all;
}

/// Checks the log files while holding the database lock.
failure_or<done> lock_and_check(const std::string& path, rocksdb::Env& env) {
  auto file = path + "/LOCK";
  rocksdb::FileLock* lock = nullptr;
  if (auto locked = env.LockFile(file, &lock); !locked.ok())
    return failure{status::storage_failed, "the data directory '" + path
                                             + "' cannot be used: it is locked, most likely "
                                             + "by another process that is using it (" + locked.ToString() + ")"};
  auto checked = check_log_files(path);
  env.UnlockFile(lock);
  return checked;
}

} // namespace

failure_or<std::unique_ptr<wal>> rocksdb_log::open(const std::string& path, const rocksdb_wal_options& options,
                                                   std::shared_ptr<rocksdb::FileSystem> files) {
  try {
    if (auto prepared = prepare_directory(path, "rocksdb"); !prepared)
      return prepared.error();
    if (!files)
      files = rocksdb::FileSystem::Default();
    auto retrying = std::make_shared<retrying_file_system>(preallocate_log_files(std::move(files)), path);
    std::shared_ptr<rocksdb::Env> env = detail::checked_env(nullptr, retrying);
    if (auto checked = lock_and_check(path, *env); !checked)
      return checked.error();
    auto is_new = detect_adapter(path).empty();
    std::unique_ptr<rocksdb::DB> database;
    auto limiter = std::make_shared<flush_rate_limiter>();
    auto open_status = open_rocksdb(database_options(path, options, env.get(), limiter), path, database);
    if (!open_status.ok())
      return open_failure(path, open_status.ToString());
    if (auto removed = remove_replayed_log_files(path, *env); !removed)
      return removed.error();
    std::unique_ptr<rocksdb_log> log{new rocksdb_log{path, std::move(retrying), std::move(env), std::move(limiter),
                                                     std::move(database), options.sync_writes}};
    if (auto checked = log->check_format(); !checked)
      return checked.error();
    if (auto marked = log->end_mark_.open(path, {is_new, log->database_->GetLatestSequenceNumber()}); !marked)
      return marked.error();
    detail::record_manifest_size(*log->database_);
    if (!options.sync_writes)
      warn_sync_disabled(path);
    return std::unique_ptr<wal>{std::move(log)};
  } catch (const std::exception& error) {
    return open_failure(path, error.what());
  }
}

failure_or<done> rocksdb_log::check_format() {
  auto key = wal_keys::key_for_metadata(wal_keys::format_version_key);
  std::string found;
  auto got = database_->Get({}, key, &found);
  if (got.ok()) {
    if (found == wal_keys::format_version_value)
      return done{};
    return unknown_format(path_, found);
  }
  if (!got.IsNotFound())
    return failed("read the format version", got);
  auto any = detail::checked_iterator(*database_, {});
  any->SeekToFirst();
  if (!any->status().ok())
    return failed("be read", any->status());
  if (any->Valid())
    return failure{status::storage_failed, "the database in '" + path_ + "' is not a log of this library: it has no "
                                             + "format version; choose another directory"};
  rocksdb::WriteOptions synced;
  synced.sync = true;
  if (auto put = database_->Put(synced, key, wal_keys::format_version_value); !put.ok())
    return failed("store the format version", put);
  return done{};
}

wal_factory rocksdb_wal(std::string path, rocksdb_wal_options options) {
  return [path = std::move(path), options] { return rocksdb_log::open(path, options); };
}

} // namespace kommander
