#include "actors/store/database.hpp"

#include <rocksdb/cache.h>
#include <rocksdb/file_checksum.h>
#include <rocksdb/file_system.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/listener.h>
#include <rocksdb/table.h>
#include <rocksdb/utilities/table_properties_collectors.h>
#include <spdlog/fmt/fmt.h>
#include <sys/resource.h>

#include <algorithm>
#include <array>
#include <climits>
#include <cstdarg>
#include <filesystem>
#include <system_error>
#include <thread>

#include "actors/common/open_rocksdb.hpp"
#include "actors/common/stall_statistics.hpp"
#include "actors/store/records.hpp"
#include "kommander/detail/rocksdb_records.hpp"

namespace kommander::row_storage {

namespace {

constexpr std::uint64_t mebibyte = std::uint64_t{1} << 20;

/// Each sync adds a file, and every few files trigger a compaction, so the delay grows by this much per MiB on disk.
constexpr time_span sync_delay_step = std::chrono::milliseconds{200};
constexpr time_span sync_delay_max = std::chrono::minutes{1};

/// Bounds the log that a restart replays when large entries write little, because they overwrite each other's rows.
constexpr std::uint64_t unsynced_log_bytes_max = 64 * mebibyte;

/// RocksDB starts no compactions without writes, so we trigger this many rounds after a large removal.
constexpr unsigned idle_compactions_max = 16;
constexpr time_span idle_compaction_interval = std::chrono::seconds{1};

/// Unsynced changes, and garbage when space is low, may use the free space divided by this number.
constexpr std::uint64_t free_space_divisor = 32;

/// Shortest run of tombstones that a scan caches.
constexpr std::uint64_t tombstones_min = 64;

/// Holds the list of some 10,000 files. Small, because `replace_manifest` must fill it.
constexpr std::size_t manifest_bytes_max = 2 * mebibyte;

constexpr std::string_view format_prefix = "kommander.store 1 ";

/// Key of the record with the value of `store_rules::deadlines_are_dates`.
constexpr const char* dates_key = "dates";

/// From 8.6 on, RocksDB drops the flush requests that were queued before `Resume`. It also discards the request of
/// `Resume` itself as their duplicate, and then waits forever. Atomic flushes are never deduplicated.
constexpr bool resume_drops_queued_flushes = std::pair{ROCKSDB_MAJOR, ROCKSDB_MINOR} >= std::pair{8, 6};

/// False for a record that the store itself has found invalid. Its file has the right checksum, and proves nothing.
bool is_file_error(const std::string& cause) {
  return cause.contains("IO error: ") || cause.contains("Corruption: ");
}

time_span scrub_delay_after(std::uint64_t size) {
  return std::chrono::milliseconds{10 + size * 1000 / scrub_bytes_per_second};
}

/// Names the partition that a read has found damaged, so that an operator can take it from another node.
rocksdb::Status with_partition(const rocksdb::Status& outcome, std::string_view key) {
  if (!outcome.IsCorruption() || !key.starts_with('p') || key.size() <= sizeof(std::uint64_t))
    return outcome;
  auto id = read_big_endian<std::uint64_t>(key.substr(1));
  return rocksdb::Status::Corruption("in partition " + std::to_string(id),
                                     outcome.getState() != nullptr ? outcome.getState() : "");
}

/// Registers file operations that bypass `store_env`.
[[nodiscard]] detail::storage_calls::scope direct_call(detail::store_health& health, std::string_view action,
                                                       std::string_view target) {
  return {health.file_calls, action, target, detail::storage_calls::write_extra_time};
}

void save_manifest_size(rocksdb::DB& db, detail::store_health& health) {
  auto pending = direct_call(health, "writing manifest-size in", db.GetName());
  detail::record_manifest_size(db);
}

/// Replaces RocksDB's LOG file. RocksDB would write to it again after an error, and abort the process.
class null_logger final : public rocksdb::Logger {
public:
  null_logger() : Logger{rocksdb::FATAL_LEVEL} {}

  using Logger::Logv;

  void Logv(const char*, std::va_list) override {}
};

/// On resource exhaustion, stops writes until `sync` resumes them; RocksDB would treat an exceeded quota or descriptor
/// limit as fatal. Any other flush or compaction error stops the store.
class background_events final : public rocksdb::EventListener {
public:
  background_events(std::shared_ptr<detail::store_health> health, flush_gate& gate)
    : health_{std::move(health)},
      flush_gate_{gate} {}

  void OnCompactionBegin(rocksdb::DB*, const rocksdb::CompactionJobInfo&) override {
    is_compacting_ = true;
  }

  void OnFlushBegin(rocksdb::DB*, const rocksdb::FlushJobInfo&) override {
    is_compacting_ = false;
  }

  void OnFlushCompleted(rocksdb::DB* db, const rocksdb::FlushJobInfo&) override {
    save_manifest_size(*db, *health_);
    flush_gate_.update([this] { ++flush_gate_.completed_flushes; });
  }

  void OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status* error) override {
    if (is_resource_exhausted(*error))
      *error = rocksdb::Status{*error, rocksdb::Status::Severity::kHardError};
    else
      health_->stop(error->ToString());
    std::unique_lock guard{flush_gate_.mutex};
    flush_gate_.error = *error;
    if (!is_compacting_ && reason != rocksdb::BackgroundErrorReason::kCompaction) // `CompactFiles` reports no start
      flush_gate_.flush_has_failed = true;
    flush_gate_.changed.notify_all();
    flush_gate_.changed.wait(guard, [this] {
      return flush_gate_.flush_has_failed || flush_gate_.db == nullptr
             || (flush_gate_.callers == 0 && !flush_gate_.has_pending_flush());
    });
  }

  void OnErrorRecoveryBegin(rocksdb::BackgroundErrorReason, rocksdb::Status, bool* auto_recovery) override {
    *auto_recovery = false;
  }

private:
  std::shared_ptr<detail::store_health> health_;
  flush_gate& flush_gate_;
  /// An error's reason does not say whether a flush or a compaction wrote the manifest.
  static inline thread_local bool is_compacting_ = false;
};

/// By default, a flush would wait for compactions to catch up.
rocksdb::FlushOptions immediate_flush() {
  rocksdb::FlushOptions options;
  options.allow_write_stall = true;
  return options;
}

/// After a failed manifest write, `Resume` asserts that file deletions are disabled. `SetOptions` and `CompactFiles` leave them enabled.
rocksdb::Status resume_keeping_files(auto& db) {
  db.DisableFileDeletions().PermitUncheckedError();
  auto outcome = db.Resume();
  if (outcome.ok() && ROCKSDB_MAJOR < 8)
    return outcome; // it has released all holds, and a new one would belong to a compaction that has just failed
  if constexpr (requires {
                  db.EnableFileDeletions(/*force=*/false);
                }) // older releases would otherwise override RocksDB's own hold
    db.EnableFileDeletions(/*force=*/false).PermitUncheckedError();
  else
    db.EnableFileDeletions().PermitUncheckedError();
  return outcome;
}

std::size_t buffer_bytes(const store_options& options) {
  return options.memory_bytes / 8;
}

/// Four buffers take half of the memory, and the cache three eighths. The rest is for flushes and compactions.
void limit_memory(rocksdb::Options& db_options, const store_options& options) {
  db_options.write_buffer_size = buffer_bytes(options);
  db_options.max_write_buffer_number = 4;
  rocksdb::BlockBasedTableOptions blocks;
  blocks.block_cache = db_options.blob_cache = rocksdb::NewLRUCache(options.memory_bytes / 8 * 3, 2);
  blocks.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
  blocks.cache_index_and_filter_blocks = true;
  blocks.index_type = rocksdb::BlockBasedTableOptions::kTwoLevelIndexSearch; // a miss then reads only a small part
  blocks.partition_filters = true;
  blocks.pin_l0_filter_and_index_blocks_in_cache = true; // every read checks the filters of all L0 files
  db_options.memtable_prefix_bloom_size_ratio = 0.02;    // lets reads skip memtables that lack the key
  db_options.memtable_whole_key_filtering = true;
  blocks.checksum = rocksdb::kXXH3;
  blocks.format_version = rocksdb_table_format;
  db_options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(blocks));
  rlimit descriptors{};
  ::getrlimit(RLIMIT_NOFILE, &descriptors);
  db_options.max_open_files = static_cast<int>(std::clamp<rlim_t>(descriptors.rlim_cur / 8, 20, 128));
  db_options.max_file_opening_threads = 1;
}

void tune_compactions(rocksdb::Options& db_options) {
  db_options.max_background_jobs = 2; // one flush and one compaction
  db_options.level_compaction_dynamic_level_bytes = true;
  db_options.max_bytes_for_level_base = 32 * mebibyte; // every L0 compaction rewrites this level
  db_options.level0_file_num_compaction_trigger = 8;
  db_options.level0_slowdown_writes_trigger = 40;
  // A backlog throttles writes but never blocks them, because a failing compaction waits for them (`flush_gate`).
  db_options.level0_stop_writes_trigger = INT_MAX;
  db_options.hard_pending_compaction_bytes_limit = 0;
  db_options.compression = rocksdb::kNoCompression; // CPU time is scarcer than disk space
  db_options.bytes_per_sync = mebibyte;             // a large sync would delay those of the Raft log
  db_options.enable_blob_files = true;              // compactions then do not copy large values
  db_options.min_blob_size = 4096;
  db_options.blob_garbage_collection_force_threshold = 0.25;
  // Iterators must step over tombstones until a compaction drops them.
  db_options.table_properties_collector_factories.push_back(
    rocksdb::NewCompactOnDeletionCollectorFactory(32'768, 30'000));
}

/// A compaction frees its inputs last, so its outputs must fit the disk reserve: by default 1 GiB or a tenth of the
/// disk.
void limit_compactions(rocksdb::Options& db_options, const std::string& directory) {
  std::error_code unknown; // the capacity is then the maximum
  db_options.max_compaction_bytes =
    std::clamp<std::uint64_t>(std::filesystem::space(directory, unknown).capacity / 32, 16 * mebibyte, 512 * mebibyte);
  db_options.target_file_size_base = db_options.max_compaction_bytes / 8;
  db_options.blob_file_size = db_options.max_compaction_bytes / 2;
  db_options.max_bytes_for_level_base = std::min(db_options.max_bytes_for_level_base, db_options.max_compaction_bytes);
}

/// From 10.9 on, RocksDB would raise the limit as the manifest grows, beyond what `replace_manifest` fills.
void limit_manifest(auto& db_options) {
  db_options.max_manifest_file_size = manifest_bytes_max;
  if constexpr (requires { db_options.max_manifest_space_amp_pct; })
    db_options.max_manifest_space_amp_pct = 0;
}

rocksdb::Options options_for(rocksdb::Env& env, const store_options& options) {
  rocksdb::Options db_options;
  db_options.env = &env;
  db_options.create_if_missing = true;
  db_options.allow_fallocate = false;
  db_options.max_bgerror_resume_count = 0;
  db_options.atomic_flush = resume_drops_queued_flushes;
  db_options.file_checksum_gen_factory = rocksdb::GetFileChecksumGenCrc32cFactory(); // for the scrub
  db_options.info_log = std::make_shared<null_logger>();
  db_options.statistics = std::make_shared<stall_statistics>(store_stall_micros);
  db_options.stats_dump_period_sec = db_options.stats_persist_period_sec = 0;
  limit_manifest(db_options);
  db_options.enable_write_thread_adaptive_yield = false; // a library does not spin
  limit_memory(db_options, options);
  tune_compactions(db_options);
  limit_compactions(db_options, options.directory);
  return db_options;
}

} // namespace

void require_ok(const rocksdb::Status& outcome) {
  if (outcome.ok())
    return;
  if (is_resource_exhausted(outcome))
    throw resource_exhausted{"the store is waiting for space on its disk, or for file descriptors: "
                             + outcome.ToString()};
  throw store_failure{outcome.ToString()};
}

void throw_corruption(const std::string& what) {
  throw store_failure{"it has a damaged " + what};
}

void flush_gate::reset(rocksdb::DB* current) {
  update([&] {
    db = current;
    error = {};
    flush_has_failed = false;
  });
}

rocksdb::Status flush_gate::admit(const std::function<rocksdb::Status()>& call) {
  {
    std::lock_guard guard{mutex};
    if (!error.ok())
      return error;
    ++callers;
  }
  struct scope {
    flush_gate& gate;
    ~scope() {
      std::lock_guard guard{gate.mutex};
      if (--gate.callers == 0 && !gate.error.ok())
        gate.changed.notify_all();
    }
  } on_return{*this};
  return call();
}

bool flush_gate::has_pending_flush() const {
  std::uint64_t buffers = 0;
  db->GetIntProperty(rocksdb::DB::Properties::kNumImmutableMemTable, &buffers);
  return buffers > 0;
}

database::database(store_options options, const store_rules& rules)
  : options_{std::move(options)},
    rules_name_{rules.name} {
  if (auto has_dates = dates_choice(rules))
    dates_record_ = *has_dates ? "true" : "false";
  namespace fs = std::filesystem;
  fs::create_directories(directory());
  if (std::error_code ignored; fs::is_empty(directory()))
    fs::permissions(directory(), fs::perms::owner_all, ignored); // another user may own a mount point
  open();
  if (!disk_layout().failed_databases().empty())
    health->begin_rebuild();
}

/// RocksDB skips its own flush on close after a full disk; see `sync`.
database::~database() {
  try {
    sync();
  } catch (const std::exception&) { // the next start replays these entries from the log
  }
  flush_gate_.reset(nullptr);
}

store_directory database::disk_layout() const {
  return {*env_, directory()};
}

/// Uses RocksDB directly, because the store is still stopped when it replaces its database.
void database::open() {
  auto db_options = options_for(*env_, options_);
  auto lock = disk_layout().lock();
  disk_layout().finish_set_aside();
  check_files(db_options);
  lock.reset();
  db_options.listeners.push_back(std::make_shared<background_events>(health, flush_gate_));
  flush_gate_.reset(nullptr);
  auto outcome = open_rocksdb(db_options, directory(), db_);
  if (outcome.ok())
    outcome = record_rules();
  if (!outcome.ok()) {
    db_.reset();
    throw std::runtime_error{outcome.ToString()};
  }
  flush_gate_.update([&] { flush_gate_.db = db_.get(); }); // keeps the error of an early compaction
  save_manifest_size(*db_, *health);
  reclaim_ = {};
  scrub_ = {};
  reclaim_space();
}

/// Only a new database is flushed here, because an existing one must open on a full disk too.
rocksdb::Status database::record_rules() {
  rocksdb::WriteOptions no_wal;
  no_wal.disableWAL = true;
  auto is_new = operations() == 0;
  if (std::string ignored; dates_record_ && db_->Get({}, dates_key, &ignored).IsNotFound())
    db_->Put(no_wal, dates_key, *dates_record_).PermitUncheckedError(); // the next start tries again
  if (!is_new)
    return {};
  auto outcome = db_->Put(no_wal, "format", std::string{format_prefix} + rules_name_);
  return outcome.ok() ? db_->Flush({}) : outcome;
}

/// Read-only, because a writable open would create missing metadata and delete every file not listed in it.
void database::check_files(const rocksdb::Options& db_options) const {
  const std::string remedy =
    ". No file was changed. If other nodes have the data, move everything out of this directory, keep the log, and "
    "start again: the node then rebuilds its store. Otherwise repair the file, or restore a backup";
  if (auto damage = detail::find_manifest_corruption(directory()); !damage.empty()) // a store's WAL files are empty
    throw std::runtime_error{damage + remedy};
  if (!std::filesystem::exists(directory() + "/CURRENT"))
    return;
  read_only_rocksdb opened{db_options, directory()};
  auto* read_only = opened.get();
  auto outcome = opened.outcome();
  std::string found;
  if (outcome.ok())
    outcome = read_only->Get({}, "format", &found);
  if (read_only && outcome.IsNotFound()) {
    if (read_only->GetLatestSequenceNumber() > 0)
      throw std::runtime_error{"it has another database; choose an empty directory"};
    return;
  }
  if (!outcome.ok())
    throw std::runtime_error{outcome.ToString() + (is_resource_exhausted(outcome) ? "" : remedy)};
  if (!found.starts_with(format_prefix))
    throw std::runtime_error{"it has the unknown format \"" + found + "\"; start the release that wrote it"};
  if (auto name = found.substr(format_prefix.size()); name != rules_name_)
    throw std::runtime_error{"it has the rows of \"" + name + "\", but the rules are \"" + rules_name_
                             + "\"; choose another directory"};
  if (dates_record_ && read_only->Get({}, dates_key, &found).ok() && found != *dates_record_)
    throw std::runtime_error{fmt::format("deadlines_are_dates is {}, so the stored deadlines would be compared with "
                                         "the wrong clock; set it back to {}",
                                         *dates_record_, found)};
}

void database::fail(const std::string& reason) const {
  health->stop(reason);
  throw store_failure{reason};
}

void database::require_running() const {
  if (health->is_stopped())
    throw store_failure{health->describe().failure};
}

void database::require_ok(const rocksdb::Status& outcome) const {
  if (!outcome.ok() && !is_resource_exhausted(outcome))
    fail(outcome.ToString());
  row_storage::require_ok(outcome);
}

void database::guarded(const std::function<void()>& work) const {
  std::shared_lock guard{db_mutex_};
  require_running();
  try {
    work();
  } catch (const store_failure& error) {
    fail(error.cause);
  } catch (...) {
    require_running();
    throw;
  }
  require_running();
}

void database::replace() {
  std::unique_lock guard{db_mutex_, std::try_to_lock};
  if (!guard)
    return health->record_blocker("an application handler is still reading it. If this persists, restart the node");
  auto pending = direct_call(*health, "setting aside", directory());
  try {
    if (db_) // otherwise an earlier attempt has already counted this rebuild
      disk_layout().begin_set_aside();
    flush_gate_.reset(nullptr);
    db_.reset();
    empty_ranges_.clear();
    open();
    health->record_replacement();
  } catch (const std::exception& error) {
    health->record_blocker(error.what());
  }
}

void database::remove_failed_files() {
  if (auto state = health->describe(); !state.failure.empty() || state.is_rebuilding)
    return;
  std::vector<std::string> paths; // one call per file, because a large database takes long to delete
  for (auto pending = direct_call(*health, "listing", directory());
       const auto& failed : disk_layout().failed_databases()) {
    for (const auto& file : std::filesystem::directory_iterator{failed})
      paths.push_back(file.path());
    paths.push_back(failed);
  }
  for (const auto& path : paths) {
    auto pending = direct_call(*health, "deleting", path);
    std::filesystem::remove_all(path);
  }
}

time_span database::scrub() {
  if (!health->describe().failure.empty())
    return verify_after_failure();
  auto step = scrub_.regular.step(*db_);
  if (!step)
    return scrub_pass_delay;
  if (!step->outcome.ok() && !is_resource_exhausted(step->outcome))
    health->record_corruption("the scrub found damage: " + step->outcome.ToString());
  return scrub_delay_after(step->bytes);
}

/// Never advances past a file that fails, so lasting damage costs one file per attempt, and causes no restart.
time_span database::verify_after_failure() {
  auto state = health->describe();
  if (!db_ || state.blocker.empty() || !is_file_error(state.failure))
    return scrub_pass_delay;
  auto advanced = scrub_.after_failure;
  auto step = advanced.step(*db_);
  if (step && step->outcome.ok()) {
    scrub_.after_failure = advanced;
    return scrub_delay_after(health->is_stopped() ? 0 : step->bytes); // a stopped store has its disk to itself
  }
  health->record_verification(!step && (!health->is_stopped() || would_open()));
  if (health->describe().failure.empty())
    scrub_ = {};
  return scrub_pass_delay;
}

/// A node that fails to start loses its vote, which is worse than a stopped store.
bool database::would_open() const {
  auto pending = direct_call(*health, "checking", directory());
  auto probe = directory() + "/probe";
  constexpr auto should_sync = true;
  auto& files = *env_->GetFileSystem();
  auto written = rocksdb::WriteStringToFile(&files, "probe", probe, should_sync);
  files.DeleteFile(probe, {}, nullptr).PermitUncheckedError();
  try {
    check_files(options_for(*env_, options_));
  } catch (const std::exception&) {
    return false;
  }
  return written.ok();
}

std::optional<std::string> database::get(const std::string& key) const {
  std::string found;
  auto outcome = db_->Get({}, key, &found);
  if (outcome.IsNotFound())
    return std::nullopt;
  require_ok(with_partition(outcome, key));
  return found;
}

std::optional<std::string> database::iterate(const std::string& first, const std::string& end,
                                             const record_visitor& visit, rocksdb::ReadOptions options) const {
  if (first >= end)
    return std::nullopt;
  rocksdb::Slice bound{end};
  options.iterate_upper_bound = &bound; // otherwise RocksDB may read many tombstones past the last key
  auto it = detail::checked_iterator(*db_, options);
  it->Seek(first);
  while (it->Valid() && visit(it->key().ToStringView(), it->value().ToStringView()))
    it->Next();
  if (!it->status().IsIncomplete()) {
    require_ok(with_partition(it->status(), first));
    return std::nullopt;
  }
  std::string last_deleted;
  require_ok(it->GetProperty("rocksdb.iterator.internal-key", &last_deleted));
  return last_deleted;
}

void database::iterate_in_reverse(const std::string& first, const std::string& end, const record_visitor& visit) const {
  if (first >= end)
    return;
  rocksdb::Slice lower_bound{first};
  rocksdb::Slice upper_bound{end};
  rocksdb::ReadOptions options;
  options.iterate_lower_bound = &lower_bound;
  options.iterate_upper_bound = &upper_bound;
  auto it = detail::checked_iterator(*db_, options);
  it->SeekToLast();
  while (it->Valid() && visit(it->key().ToStringView(), it->value().ToStringView()))
    it->Prev();
  require_ok(with_partition(it->status(), first));
}

/// One iterator gives a consistent view. An explicit snapshot would take RocksDB's mutex and trigger compactions on
/// release.
std::optional<std::string> database::scan(const std::string& first, const std::string& end, const record_visitor& visit,
                                          std::uint64_t skipped_max) const {
  empty_ranges::reader known{empty_ranges_, first, end};
  rocksdb::Slice bound{end};
  rocksdb::ReadOptions options;
  options.iterate_upper_bound = &bound;
  options.max_skippable_internal_keys = tombstones_min;
  auto oldest = operations();
  auto it = detail::checked_iterator(*db_, options);
  auto newest = operations(); // the iterator's sequence number lies between these two
  auto unvisited = first;
  std::uint64_t skipped = 0;
  for (auto from = known.skip(first, oldest); from < end;) {
    for (it->Seek(from); it->Valid(); it->Next(), skipped = 0) {
      if (!visit(it->key().ToStringView(), it->value().ToStringView()))
        break;
      unvisited.assign(it->key().ToStringView()).push_back('\0');
    }
    if (!it->status().IsIncomplete()) {
      require_ok(with_partition(it->status(), first));
      break;
    }
    std::string stop;
    require_ok(it->GetProperty("rocksdb.iterator.internal-key", &stop));
    if (stop = std::max(stop, unvisited);
        stop <= from) // RocksDB seeks past all versions of a key, but does not guarantee it
      return iterate(from, end, visit);
    from = known.skip(stop, oldest);
    known.record_empty(unvisited, stop, newest);
    if (skipped += tombstones_min; skipped_max != 0 && skipped >= skipped_max)
      return stop;
  }
  return std::nullopt;
}

std::uint64_t database::digest_of(const std::string& prefix, const std::vector<std::string>& keys,
                                  const rocksdb::ReadOptions& options) const {
  constexpr std::size_t batch = 32; // adjacent keys in a batch share block reads
  std::uint64_t sum = 0;
  std::array<std::string, batch> full_keys;
  for (std::size_t first = 0; first < keys.size(); first += batch) {
    auto count = std::min(batch, keys.size() - first);
    std::array<rocksdb::Slice, batch> slices;
    std::array<rocksdb::PinnableSlice, batch> records;
    std::array<rocksdb::Status, batch> outcomes;
    for (std::size_t i = 0; i < count; ++i)
      slices[i] = full_keys[i].assign(prefix).append(keys[first + i]);
    db_->MultiGet(options, db_->DefaultColumnFamily(), count, slices.data(), records.data(), outcomes.data(),
                  /*sorted_input=*/true);
    for (std::size_t i = 0; i < count; ++i)
      if (!outcomes[i].IsNotFound()) {
        require_ok(with_partition(outcomes[i], prefix));
        sum += record_digest(keys[first + i], records[i].ToStringView());
      }
  }
  return sum;
}

snapshot_ptr database::snapshot() const {
  return {db_->GetSnapshot(), [this, db = db_.get()](const rocksdb::Snapshot* old) {
            std::lock_guard guard{resume_mutex_};
            db->ReleaseSnapshot(old);
          }};
}

std::uint64_t database::write(rocksdb::WriteBatch& changes) {
  constexpr std::uint64_t record_overhead_bytes = 32;
  empty_ranges::writer registration{empty_ranges_, changes};
  rocksdb::WriteOptions no_wal;
  no_wal.disableWAL = true;
  require_ok(flush_gate_.admit([&] { return db_->Write(no_wal, &changes); }));
  auto first_sync = last_started_sync_ + 1;
  unsynced_.record_bytes += changes.GetDataSize() + changes.Count() * record_overhead_bytes;
  unsynced_.records += changes.Count();
  return first_sync;
}

void database::await_compactions() {
  db_->PauseBackgroundWork().PermitUncheckedError();
  db_->ContinueBackgroundWork().PermitUncheckedError();
}

void database::resume() {
  if (std::lock_guard guard{flush_gate_.mutex}; flush_gate_.error.ok())
    return;
  await_compactions(); // the error is then in effect: RocksDB rejects writes and starts no jobs
  require_running();
  // This only seals the write buffer. If `Resume` did that, it would start an already queued flush ahead of its own.
  if (!resume_drops_queued_flushes)
    db_->Flush(immediate_flush()).PermitUncheckedError();
  std::lock_guard guard{resume_mutex_};
  has_resumed_ = true;
  flush_gate_.reset(db_.get()); // beforehand, because `Resume` ends by starting compactions, which may fail again
  auto outcome = resume_keeping_files(*db_);
  if (!outcome.ok())
    flush_gate_.update([&] { flush_gate_.error = outcome; });
  require_ok(outcome);
}

rocksdb::Status database::flush() {
  auto outcome = flush_gate_.admit([&] { return db_->Flush(immediate_flush()); });
  if (!outcome.ok() || !has_resumed_)
    return outcome;
  // After its first full disk, RocksDB 7.8 counts as stopped until it closes, although it accepts writes. `Flush` then returns without
  // waiting. A flush that is already running may lack the latest writes, but the one after it has them.
  std::unique_lock guard{flush_gate_.mutex};
  auto target = flush_gate_.completed_flushes + 2;
  flush_gate_.changed.wait(guard, [&] {
    return flush_gate_.flush_has_failed || flush_gate_.completed_flushes >= target || !flush_gate_.has_pending_flush();
  });
  return flush_gate_.flush_has_failed ? flush_gate_.error : outcome;
}

void database::sync() {
  require_running();
  auto needed = last_started_sync_ + 1;
  std::lock_guard guard{sync_mutex_};
  if (last_completed_sync_ >= needed)
    return;
  auto is_idle =
    unsynced_.record_bytes.exchange(0) <= (is_low_on_space_ ? mebibyte : 0); // a full disk still gets lease renewals
  reclaim_.paused_idle_compactions = std::max(reclaim_.paused_idle_compactions, idle_compactions_left_.exchange(0));
  unsynced_.log_bytes = 0;
  unsynced_.records = 0;
  sync_requested_ = false;
  auto number = ++last_started_sync_;
  resume();
  require_ok(flush());
  last_completed_sync_ = number;
  auto rounds = idle_compactions_left_ = std::exchange(reclaim_.paused_idle_compactions, 0);
  measure_disk();
  reclaim_space();
  if (!options_.dedicated_threads) { // waits for compactions, so that a test can copy the files
    await_compactions();
    idle_compactions_left_ = 0;
  } else if (is_idle && rounds > 0) {
    compact_while_idle();
  }
}

std::optional<time_span> database::sync_delay() const noexcept {
  if (unsynced_.record_bytes == 0)
    return idle_compactions_left_ > 0 ? std::optional{idle_compaction_interval} : std::nullopt;
  // Sync before RocksDB flushes a full buffer itself, since that would not advance any durable index.
  if (sync_requested_ || unsynced_.record_bytes >= buffer_bytes(options_) / 4 * 3)
    return time_span{};
  if (unsynced_.log_bytes >= std::max<std::uint64_t>(unsynced_log_bytes_max, buffer_bytes(options_)))
    return time_span{};
  if (std::max<std::uint64_t>(unsynced_.record_bytes, unsynced_.log_bytes)
      >= std::max(free_bytes_ / free_space_divisor, mebibyte / 4))
    return time_span{}; // neither the flush nor the Raft log may use up the reserve
  auto steps = options_.dedicated_threads ? static_cast<time_span::rep>(file_bytes_ / mebibyte) : 0;
  return std::min(sync_delay_step * (1 + steps), is_low_on_space_ ? idle_compaction_interval : sync_delay_max);
}

std::uint64_t database::property(const std::string& name) const {
  std::uint64_t value = 0;
  db_->GetIntProperty(name, &value);
  return value;
}

void database::set_reserve(std::uint64_t size) {
  if (options_.dedicated_threads
      && reserve_bytes_.exchange(size) != size) { // virtual time must not depend on the real disk
    std::lock_guard guard{sync_mutex_};
    measure_disk();
  }
}

void database::measure_disk() {
  detail::storage_calls::scope pending{health->file_calls, "measuring", directory()};
  std::error_code failed;
  std::uint64_t free = 0;
  auto disk = std::filesystem::space(directory(), failed);
  auto* env = options_.env != nullptr ? options_.env : rocksdb::Env::Default();
  if (reserve_bytes_ == 0 || failed || !env->GetFreeSpace(directory(), &free).ok())
    return;
  free_bytes_ = std::min<std::uint64_t>(free, disk.available); // without the blocks reserved for root
  auto is_low = free_bytes_ < std::min<std::uint64_t>(reserve_bytes_, disk.capacity / 10) * (is_low_on_space_ ? 3 : 2);
  if (!is_low_on_space_.exchange(is_low) && is_low)
    idle_compactions_left_ = idle_compactions_max; // overwrites, and removals before startup, have not been counted
}

/// Left alone, RocksDB would copy the oldest blob files in every compaction, even with no garbage or no space.
void database::set_blob_gc(bool is_enabled) {
  rocksdb::ColumnFamilyMetaData metadata;
  if (is_enabled)
    db_->GetColumnFamilyMetaData(&metadata);
  double files = 0, share = 0;
  std::uint64_t copied = 0;
  for (const auto& file : metadata.blob_files)
    if (copied += file.total_blob_bytes - file.garbage_blob_bytes; copied <= free_bytes_ / 2)
      share = std::min((++files + 0.5) / static_cast<double>(metadata.blob_files.size()), is_low_on_space_ ? 1 : 0.25);
  std::unordered_map<std::string, std::string> settings{
    {"enable_blob_garbage_collection", share > 0 ? "true" : "false"},
    {"blob_garbage_collection_age_cutoff", std::to_string(share)}};
  if (share != reclaim_.blob_gc_cutoff && !db_->SetOptions(settings).ok())
    return;
  reclaim_.blob_gc_cutoff = share;
  auto oldest = share > 0 ? metadata.blob_files.front().blob_file_number : 0;
  if (std::exchange(reclaim_.oldest_blob_file, oldest) < oldest) // the rounds continue while they make progress
    idle_compactions_left_ = idle_compactions_max;
}

/// A failure here only delays the work.
void database::reclaim_space() {
  using names = rocksdb::DB::Properties;
  auto blob_bytes = property(names::kLiveBlobFileSize);
  file_bytes_ = property(names::kLiveSstFilesSize) + blob_bytes;
  auto tolerated = [this](std::uint64_t share) {
    return std::min<std::uint64_t>(share + buffer_bytes(options_),
                                   is_low_on_space_ ? free_bytes_ / free_space_divisor : UINT64_MAX);
  };
  set_blob_gc(property(names::kLiveBlobFileGarbageSize) > tolerated(blob_bytes / 3));
  if (removed_bytes_ > tolerated(file_bytes_ / 4)) {
    removed_bytes_ = 0;
    idle_compactions_left_ = idle_compactions_max;
    db_->SuggestCompactRange(db_->DefaultColumnFamily(), nullptr, nullptr).PermitUncheckedError();
  }
}

/// Rewrites a table file that pins the oldest blob file, since no other compaction may reach it. False if there is
/// none.
static bool release_oldest_blob_file(rocksdb::DB& db, std::uint64_t number) {
  std::vector<rocksdb::LiveFileMetaData> files;
  db.GetLiveFilesMetaData(&files);
  auto found = std::ranges::find(files, number, &rocksdb::LiveFileMetaData::oldest_blob_file_number);
  rocksdb::CompactionOptions plain;
  plain.compression = rocksdb::kNoCompression;
  return found != files.end() && found->level > 0 && db.CompactFiles(plain, {found->name}, found->level).ok();
}

/// Pushes tombstones down one level and drains the oldest blob files. `SuggestCompactRange` skips the last non-empty
/// level, so we pull that in by flushing a file with tombstones before and after all keys.
void database::compact_while_idle() {
  using names = rocksdb::DB::Properties;
  if (property(names::kCompactionPending) > 0 || property(names::kNumRunningCompactions) > 0)
    return;
  if (!is_low_on_space_ || reclaim_.blob_gc_cutoff == 0 || !release_oldest_blob_file(*db_, reclaim_.oldest_blob_file))
    --idle_compactions_left_;
  std::string new_files;
  db_->GetProperty(names::kNumFilesAtLevelPrefix + "0", &new_files);
  if ((reclaim_.blob_gc_cutoff > 0 && !is_low_on_space_) || new_files != "0") {
    rocksdb::WriteOptions no_wal;
    no_wal.disableWAL = true;
    auto remove = [&](const char* key) { return flush_gate_.admit([&] { return db_->Delete(no_wal, key); }).ok(); };
    if (remove("a") && remove("q"))
      flush().PermitUncheckedError(); // the next sync will hit the same error
  }
  db_->SuggestCompactRange(db_->DefaultColumnFamily(), nullptr, nullptr).PermitUncheckedError();
}

// -- erasure ----------------------------------------------------------------------------------------------------------

std::set<partition_id> database::partitions() const {
  std::set<partition_id> found;
  guarded([&] {
    for (std::string next = "p"; !next.empty();)
      iterate(std::exchange(next, {}), "q", [&](std::string_view key, auto) {
        auto id = read_big_endian<std::uint64_t>(key.substr(1));
        found.emplace(id);
        next = concat_key('p', id, '\x7f');
        return false;
      });
  });
  return found;
}

std::string database::erase_removed(std::atomic<bool>& cancelled) {
  using names = rocksdb::DB::Properties;
  std::shared_lock guard{db_mutex_};
  require_running();
  if (auto pending = direct_call(*health, "listing", directory());
      !health->describe().failure.empty() || !disk_layout().failed_databases().empty())
    return "its store has failed, and the old files stay in " + directory() + " until it is rebuilt";
  if (property(names::kNumSnapshots) > 0)
    return "a backup, a check or a snapshot transfer is reading its store";
  sync();
  // Table files are replaced a few at a time, but a blob file stays until the last table that refers to it is gone.
  auto needed = 2 * property(names::kLiveBlobFileSize) + std::min(property(names::kLiveSstFilesSize), 1024 * mebibyte)
                + std::min<std::uint64_t>(reserve_bytes_, std::filesystem::space(directory()).capacity / 10);
  if (free_bytes_ < needed)
    throw std::runtime_error{"rewriting the store in " + directory() + " needs " + std::to_string(needed)
                             + " free bytes, but its disk has " + std::to_string(free_bytes_) + ": free some space"};
  auto outcome = detail::rewrite_files(*db_, cancelled);
  if (outcome.ok())
    outcome = replace_manifest();
  if (!outcome.ok()) // `background_events` has dealt with any disk error
    throw std::runtime_error{"its store could not be rewritten: " + outcome.ToString()};
  return {};
}

/// The manifest has the first and last key of every file that ever existed, and keys contain row names. An open RocksDB
/// replaces it only when it is full, so we flush two files with a huge tombstone, and compact them away.
rocksdb::Status database::replace_manifest() {
  std::string old;
  {
    auto pending = direct_call(*health, "reading CURRENT in", directory());
    std::ifstream{directory() + "/CURRENT"} >> old;
  }
  for (auto i = 0; i < 2; ++i) {
    rocksdb::WriteBatch batch;
    require_ok(batch.Delete(std::string(manifest_bytes_max / 2, 'q')));
    write(batch);
    sync();
  }
  rocksdb::CompactRangeOptions options;
  options.exclusive_manual_compaction = false;
  rocksdb::Slice first{"q"};
  auto outcome = db_->CompactRange(options, &first, nullptr);
  save_manifest_size(*db_, *health);
  auto pending = direct_call(*health, "deleting", old);
  for (auto tries = 0; outcome.ok() && std::filesystem::exists(directory() + "/" + old); ++tries) {
    std::this_thread::sleep_for(std::chrono::milliseconds{10}); // a background thread deletes it
    if (tries == 1000)
      return rocksdb::Status::TryAgain("RocksDB has not deleted " + old);
  }
  return outcome;
}

} // namespace kommander::row_storage
