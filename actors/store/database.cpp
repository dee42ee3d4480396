#include "actors/store/database.hpp"

#include <rocksdb/cache.h>
#include <rocksdb/file_checksum.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/listener.h>
#include <rocksdb/table.h>
#include <rocksdb/utilities/table_properties_collectors.h>
#include <sys/resource.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <climits>
#include <cstdarg>
#include <filesystem>
#include <system_error>

#include "kommander/detail/rocksdb_records.hpp"

namespace kommander::row_storage {

namespace {

constexpr std::uint64_t mebibyte = std::uint64_t{1} << 20;

/// Each sync adds a file, and every few files a compaction follows. So the delay grows by this step with each MiB of the files.
constexpr time_span sync_delay_step = std::chrono::milliseconds{200};
constexpr time_span sync_delay_max = std::chrono::minutes{1};

/// Without writes, RocksDB starts no compactions. So this many rounds follow a large removal, each after a pause.
constexpr unsigned idle_rounds_max = 16;
constexpr time_span idle_round_pause = std::chrono::seconds{1};

/// Unsynced changes, and garbage on a tight disk, may take the free space divided by this number.
constexpr std::uint64_t free_space_divisor = 32;

/// Length from which a scan records a run of tombstones.
constexpr std::uint64_t tombstones_min = 64;

constexpr std::string_view format_mark = "kommander.store 1 ";

bool is_lack(const rocksdb::Status& outcome) {
  auto text = outcome.ToString();
  auto names = [&text](int code) { return text.find(std::generic_category().message(code)) != std::string::npos; };
  return outcome.IsNoSpace() || names(ENOSPC) || names(EDQUOT) || names(EMFILE) || names(ENFILE);
}

/// Replaces RocksDB's file LOG. RocksDB would write it again after an error, and end the process.
class no_lines final : public rocksdb::Logger {
public:
  no_lines() : Logger{rocksdb::FATAL_LEVEL} {}

  using Logger::Logv;

  void Logv(const char*, std::va_list) override {}
};

/// Lets each lack stop the writes, until `sync` resumes them. RocksDB would take a quota or a lack of descriptors for final.
/// Any other error of a flush or a compaction stops the store.
class background_events final : public rocksdb::EventListener {
public:
  background_events(std::shared_ptr<detail::store_health> health, flush_gate& gate)
    : health_{std::move(health)},
      gate_{gate} {}

  void OnCompactionBegin(rocksdb::DB*, const rocksdb::CompactionJobInfo&) override {
    is_compacting_ = true;
  }

  void OnFlushBegin(rocksdb::DB*, const rocksdb::FlushJobInfo&) override {
    is_compacting_ = false;
  }

  void OnFlushCompleted(rocksdb::DB* db, const rocksdb::FlushJobInfo&) override {
    detail::record_manifest_size(*db);
    gate_.update([this] { ++gate_.completed_flushes; });
  }

  void OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status* error) override {
    if (is_lack(*error))
      *error = rocksdb::Status{*error, rocksdb::Status::Severity::kHardError};
    else
      health_->stop(error->ToString());
    std::unique_lock guard{gate_.mutex};
    gate_.error = *error;
    if (!is_compacting_ && reason != rocksdb::BackgroundErrorReason::kCompaction) // `CompactFiles` reports no start
      gate_.flush_has_failed = true;
    gate_.changed.notify_all();
    gate_.changed.wait(guard, [this] {
      return gate_.flush_has_failed || gate_.db == nullptr || (gate_.callers == 0 && !gate_.has_pending_flush());
    });
  }

  void OnErrorRecoveryBegin(rocksdb::BackgroundErrorReason, rocksdb::Status, bool* by_itself) override {
    *by_itself = false;
  }

private:
  std::shared_ptr<detail::store_health> health_;
  flush_gate& gate_;
  static inline thread_local bool is_compacting_ =
    false; ///< The reason of an error does not tell who has written the manifest.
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
                  db.EnableFileDeletions(false);
                }) // older releases would otherwise override RocksDB's own hold
    db.EnableFileDeletions(false).PermitUncheckedError();
  else
    db.EnableFileDeletions().PermitUncheckedError();
  return outcome;
}

std::size_t buffer_bytes(const store_options& options) {
  return options.memory_bytes / 8;
}

/// Four buffers take half of the memory, and the cache three eighths. The rest is for flushes and compactions.
void bound_memory(rocksdb::Options& all, const store_options& options) {
  all.write_buffer_size = buffer_bytes(options);
  all.max_write_buffer_number = 4;
  rocksdb::BlockBasedTableOptions blocks;
  blocks.block_cache = all.blob_cache = rocksdb::NewLRUCache(options.memory_bytes / 8 * 3, 2);
  blocks.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
  blocks.cache_index_and_filter_blocks = true;
  blocks.index_type = rocksdb::BlockBasedTableOptions::kTwoLevelIndexSearch; // a miss then reads only a small part
  blocks.partition_filters = true;
  blocks.pin_l0_filter_and_index_blocks_in_cache = true; // each read asks the filters of all new files
  all.memtable_prefix_bloom_size_ratio = 0.02;           // and then searches no buffer without its key
  all.memtable_whole_key_filtering = true;
  blocks.checksum = rocksdb::kXXH3;
  all.table_factory.reset(rocksdb::NewBlockBasedTableFactory(blocks));
  rlimit descriptors{};
  ::getrlimit(RLIMIT_NOFILE, &descriptors);
  all.max_open_files = static_cast<int>(std::clamp<rlim_t>(descriptors.rlim_cur / 8, 20, 128));
  all.max_file_opening_threads = 1;
}

void tune_compactions(rocksdb::Options& all) {
  all.max_background_jobs = 2; // one flush and one compaction
  all.level_compaction_dynamic_level_bytes = true;
  all.max_bytes_for_level_base = 32 * mebibyte; // each compaction of new files writes this level again
  all.level0_file_num_compaction_trigger = 8;
  all.level0_slowdown_writes_trigger = 40;
  // A backlog throttles writes but never blocks them, because a failing compaction waits for them (`flush_gate`).
  all.level0_stop_writes_trigger = INT_MAX;
  all.hard_pending_compaction_bytes_limit = 0;
  all.compression = rocksdb::kNoCompression; // processor time is scarcer than disk space
  all.bytes_per_sync = mebibyte;             // a large sync would delay those of the Raft log
  all.enable_blob_files = true;              // compactions then do not copy large values
  all.min_blob_size = 4096;
  all.blob_garbage_collection_force_threshold = 0.25;
  // A walk passes over deleted records until a compaction.
  all.table_properties_collector_factories.push_back(rocksdb::NewCompactOnDeletionCollectorFactory(32'768, 30'000));
}

/// A compaction frees its inputs only at its end, so its outputs must fit into the disk reserve: 1 GiB by default, or a tenth of the disk.
void bound_compactions(rocksdb::Options& all, const std::string& directory) {
  std::error_code unknown; // the capacity is then the maximum
  all.max_compaction_bytes =
    std::clamp<std::uint64_t>(std::filesystem::space(directory, unknown).capacity / 32, 16 * mebibyte, 512 * mebibyte);
  all.target_file_size_base = all.max_compaction_bytes / 8;
  all.blob_file_size = all.max_compaction_bytes / 2;
  all.max_bytes_for_level_base = std::min(all.max_bytes_for_level_base, all.max_compaction_bytes);
}

rocksdb::Options options_for(rocksdb::Env& env, const store_options& options) {
  rocksdb::Options all;
  all.env = &env;
  all.create_if_missing = true;
  all.allow_fallocate = false;
  all.max_bgerror_resume_count = 0;
  all.file_checksum_gen_factory = rocksdb::GetFileChecksumGenCrc32cFactory(); // for the scrub
  all.info_log = std::make_shared<no_lines>();
  all.stats_dump_period_sec = all.stats_persist_period_sec = 0;
  all.max_manifest_file_size = 16 * mebibyte;
  all.enable_write_thread_adaptive_yield = false; // a library does not spin
  bound_memory(all, options);
  tune_compactions(all);
  bound_compactions(all, options.folder);
  return all;
}

} // namespace

void require_ok(const rocksdb::Status& outcome) {
  if (outcome.ok())
    return;
  if (is_lack(outcome))
    throw must_wait{"the store waits for space on its disk, or for file descriptors: " + outcome.ToString()};
  throw store_failure{outcome.ToString()};
}

void throw_damaged(const std::string& what) {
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
  } until_return{*this};
  return call();
}

bool flush_gate::has_pending_flush() const {
  std::uint64_t buffers = 0;
  db->GetIntProperty(rocksdb::DB::Properties::kNumImmutableMemTable, &buffers);
  return buffers > 0;
}

database::database(store_options options, const std::string& rules) : options_{std::move(options)}, rules_{rules} {
  namespace fs = std::filesystem;
  fs::create_directories(folder());
  if (std::error_code ignored; fs::is_empty(folder()))
    fs::permissions(folder(), fs::perms::owner_all, ignored); // another user may own a mount point
  open();
  if (!directory().failed_databases().empty())
    health->begin_rebuild();
}

/// RocksDB's own flush at the end does not happen after a full disk; see `sync`.
database::~database() {
  try {
    sync();
  } catch (const std::exception&) { // the next start gets these entries from the log
  }
  gate_.reset(nullptr);
}

store_directory database::directory() const {
  return {*env_, folder()};
}

/// Uses RocksDB directly, because the store is still stopped when it replaces its database.
void database::open() {
  auto all = options_for(*env_, options_);
  auto lock = directory().lock();
  directory().finish_set_aside();
  check_files(all);
  lock.reset();
  all.listeners.push_back(std::make_shared<background_events>(health, gate_));
  gate_.reset(nullptr);
  rocksdb::DB* opened = nullptr;
  auto outcome = rocksdb::DB::Open(all, folder(), &opened);
  db_.reset(opened);
  if (outcome.ok() && operations() == 0) {
    rocksdb::WriteOptions in_memory;
    in_memory.disableWAL = true;
    if (outcome = db_->Put(in_memory, "format", std::string{format_mark} + rules_); outcome.ok())
      outcome = db_->Flush({});
  }
  if (!outcome.ok()) {
    db_.reset();
    throw std::runtime_error{outcome.ToString()};
  }
  gate_.update([&] { gate_.db = opened; }); // keeps the error of an early compaction
  detail::record_manifest_size(*db_);
  reclaim_ = {};
  reclaim_space();
}

/// Only reads. A writable open would create missing metadata, and delete each file that the metadata do not name.
void database::check_files(const rocksdb::Options& all) const {
  const std::string remedy =
    ". No file was changed. If other nodes have the data, move everything out of this directory, keep the log, and "
    "start again: the node then rebuilds its store. Otherwise repair the file, or restore a backup";
  if (auto damage = detail::damage_in_manifest(folder()); !damage.empty()) // the log files of a store are empty
    throw std::runtime_error{damage + remedy};
  if (!std::filesystem::exists(folder() + "/CURRENT"))
    return;
  rocksdb::DB* opened = nullptr;
  auto outcome = rocksdb::DB::OpenForReadOnly(all, folder(), &opened);
  std::unique_ptr<rocksdb::DB> trial{opened};
  std::string found;
  if (outcome.ok())
    outcome = trial->Get({}, "format", &found);
  if (trial && outcome.IsNotFound()) {
    if (trial->GetLatestSequenceNumber() > 0)
      throw std::runtime_error{"it has another database; choose an empty folder"};
    return;
  }
  if (!outcome.ok())
    throw std::runtime_error{outcome.ToString() + (is_lack(outcome) ? "" : remedy)};
  if (!found.starts_with(format_mark))
    throw std::runtime_error{"it has the unknown format \"" + found + "\"; start the release that has written it"};
  if (auto name = found.substr(format_mark.size()); name != rules_)
    throw std::runtime_error{"it has the rows of \"" + name + "\", but the rules are \"" + rules_
                             + "\"; choose another folder"};
}

void database::fail(const std::string& why) const {
  health->stop(why);
  throw store_failure{why};
}

void database::require_working() const {
  if (health->is_stopped())
    throw store_failure{health->describe().failure};
}

void database::require_ok(const rocksdb::Status& outcome) const {
  if (!outcome.ok() && !is_lack(outcome))
    fail(outcome.ToString());
  row_storage::require_ok(outcome);
}

void database::guarded(const std::function<void()>& work) const {
  std::shared_lock guard{in_use_};
  require_working();
  try {
    work();
  } catch (const store_failure& why) {
    fail(why.cause);
  } catch (...) {
    require_working();
    throw;
  }
  require_working();
}

void database::replace() {
  std::unique_lock guard{in_use_, std::try_to_lock};
  if (!guard)
    return health->note_blocker("a handler of the application still reads it. If that lasts, restart the node");
  try {
    if (db_) // otherwise an earlier attempt has already counted this rebuild
      directory().begin_set_aside();
    gate_.reset(nullptr);
    db_.reset();
    empty_.clear();
    open();
    health->note_replaced();
  } catch (const std::exception& why) {
    health->note_blocker(why.what());
  }
}

void database::remove_failed_files() {
  if (auto state = health->describe(); state.failure.empty() && !state.is_rebuilding)
    for (const auto& each : directory().failed_databases())
      std::filesystem::remove_all(each);
}

time_span database::scrub() {
  auto step = health->describe().failure.empty() ? scrubber_.step(*db_) : std::nullopt;
  if (!step)
    return scrub_pass_delay;
  if (!step->outcome.ok() && !is_lack(step->outcome))
    health->note_damage("the scrub has found damage: " + step->outcome.ToString());
  return std::chrono::milliseconds{10 + step->bytes * 1000 / scrub_bytes_per_second};
}

std::optional<std::string> database::get(const std::string& key) const {
  std::string found;
  auto outcome = db_->Get({}, key, &found);
  if (outcome.IsNotFound())
    return std::nullopt;
  require_ok(outcome);
  return found;
}

std::optional<std::string> database::walk(const std::string& first, const std::string& end, const record_visitor& visit,
                                          rocksdb::ReadOptions options) const {
  if (first >= end)
    return std::nullopt;
  rocksdb::Slice bound{end};
  options.iterate_upper_bound = &bound; // otherwise RocksDB may read many deleted records behind the last one
  auto each = detail::checked_iterator(*db_, options);
  each->Seek(first);
  while (each->Valid() && visit(each->key().ToStringView(), each->value().ToStringView()))
    each->Next();
  if (!each->status().IsIncomplete()) {
    require_ok(each->status());
    return std::nullopt;
  }
  std::string last_deleted;
  require_ok(each->GetProperty("rocksdb.iterator.internal-key", &last_deleted));
  return last_deleted;
}

/// One iterator shows one state. An explicit snapshot would take the mutex of RocksDB, and start compactions at its release.
std::optional<std::string> database::scan(const std::string& first, const std::string& end, const record_visitor& visit,
                                          std::uint64_t skipped_max) const {
  empty_ranges::reader known{empty_, first, end};
  rocksdb::Slice bound{end};
  rocksdb::ReadOptions options;
  options.iterate_upper_bound = &bound;
  options.max_skippable_internal_keys = tombstones_min;
  auto oldest = operations();
  auto each = detail::checked_iterator(*db_, options);
  auto newest = operations(); // the sequence number of the iterator is between these two
  auto unvisited = first;
  std::uint64_t skipped = 0;
  for (auto from = known.skip(first, oldest); from < end;) {
    for (each->Seek(from); each->Valid(); each->Next(), skipped = 0) {
      if (!visit(each->key().ToStringView(), each->value().ToStringView()))
        break;
      unvisited.assign(each->key().ToStringView()).push_back('\0');
    }
    if (!each->status().IsIncomplete()) {
      require_ok(each->status());
      break;
    }
    std::string stop;
    require_ok(each->GetProperty("rocksdb.iterator.internal-key", &stop));
    if (stop = std::max(stop, unvisited);
        stop <= from) // RocksDB seeks past the versions of one key, but does not promise it
      return walk(from, end, visit);
    from = known.skip(stop, oldest);
    known.found_empty(unvisited, stop, newest);
    if (skipped += tombstones_min; skipped_max != 0 && skipped >= skipped_max)
      return stop;
  }
  return std::nullopt;
}

std::uint64_t database::digest_of(const std::string& prefix, const std::vector<std::string>& keys,
                                  const rocksdb::ReadOptions& options) const {
  constexpr std::size_t batch = 32; // neighbours in a batch share the reads of their blocks
  std::uint64_t sum = 0;
  std::array<std::string, batch> whole;
  for (std::size_t first = 0; first < keys.size(); first += batch) {
    auto count = std::min(batch, keys.size() - first);
    std::array<rocksdb::Slice, batch> wanted;
    std::array<rocksdb::PinnableSlice, batch> records;
    std::array<rocksdb::Status, batch> outcomes;
    for (std::size_t i = 0; i < count; ++i)
      wanted[i] = whole[i].assign(prefix).append(keys[first + i]);
    db_->MultiGet(options, db_->DefaultColumnFamily(), count, wanted.data(), records.data(), outcomes.data(), true);
    for (std::size_t i = 0; i < count; ++i)
      if (!outcomes[i].IsNotFound()) {
        require_ok(outcomes[i]);
        sum += record_digest(keys[first + i], records[i].ToStringView());
      }
  }
  return sum;
}

snapshot_ptr database::snapshot() const {
  return {db_->GetSnapshot(), [this, db = db_.get()](const rocksdb::Snapshot* old) {
            std::lock_guard guard{resuming_};
            db->ReleaseSnapshot(old);
          }};
}

std::uint64_t database::write(rocksdb::WriteBatch& changes) {
  constexpr std::uint64_t record_overhead_bytes = 32;
  empty_ranges::writer announced{empty_, changes};
  rocksdb::WriteOptions in_memory;
  in_memory.disableWAL = true;
  require_ok(gate_.admit([&] { return db_->Write(in_memory, &changes); }));
  auto first_sync = begun_ + 1;
  unsynced_bytes_ += changes.GetDataSize() + changes.Count() * record_overhead_bytes;
  return first_sync;
}

void database::await_compactions() {
  db_->PauseBackgroundWork().PermitUncheckedError();
  db_->ContinueBackgroundWork().PermitUncheckedError();
}

void database::resume() {
  if (std::lock_guard guard{gate_.mutex}; gate_.error.ok())
    return;
  await_compactions(); // the error is then in effect: RocksDB rejects writes and starts no jobs
  require_working();
  // This only seals the write buffer. If `Resume` did that, it would start an already queued flush ahead of its own.
  db_->Flush(immediate_flush()).PermitUncheckedError();
  std::lock_guard guard{resuming_};
  has_resumed_ = true;
  gate_.reset(db_.get()); // beforehand, because `Resume` ends by starting compactions, which may fail again
  auto outcome = resume_keeping_files(*db_);
  if (!outcome.ok())
    gate_.update([&] { gate_.error = outcome; });
  require_ok(outcome);
}

rocksdb::Status database::flush() {
  auto outcome = gate_.admit([&] { return db_->Flush(immediate_flush()); });
  if (!outcome.ok() || !has_resumed_)
    return outcome;
  // After its first full disk, RocksDB 7.8 counts as stopped until it closes, although it takes writes. `Flush` then returns without
  // waiting. A flush that is already running may lack the latest writes, but the one after it has them.
  std::unique_lock guard{gate_.mutex};
  auto enough = gate_.completed_flushes + 2;
  gate_.changed.wait(
    guard, [&] { return gate_.flush_has_failed || gate_.completed_flushes >= enough || !gate_.has_pending_flush(); });
  return gate_.flush_has_failed ? gate_.error : outcome;
}

void database::sync() {
  require_working();
  auto needed = begun_ + 1;
  std::lock_guard guard{syncing_};
  if (synced_ >= needed)
    return;
  auto is_idle = unsynced_bytes_.exchange(0) <= (is_tight_ ? mebibyte : 0); // a full disk still gets lease renewals
  reclaim_.paused_rounds = std::max(reclaim_.paused_rounds, idle_rounds_.exchange(0));
  logged_bytes_ = 0;
  is_hasty_ = false;
  auto number = ++begun_;
  resume();
  require_ok(flush());
  synced_ = number;
  auto rounds = idle_rounds_ = std::exchange(reclaim_.paused_rounds, 0);
  measure_disk();
  reclaim_space();
  if (!options_.own_threads) { // waits for compactions, so that a test can copy the files
    await_compactions();
    idle_rounds_ = 0;
  } else if (is_idle && rounds > 0) {
    compact_while_idle();
  }
}

std::optional<time_span> database::sync_delay() const noexcept {
  if (unsynced_bytes_ == 0)
    return idle_rounds_ > 0 ? std::optional{idle_round_pause} : std::nullopt;
  // This comes before RocksDB's own flush of a full buffer, which advances no durable index.
  if (is_hasty_ || unsynced_bytes_ >= buffer_bytes(options_) / 4 * 3)
    return time_span{};
  if (std::max<std::uint64_t>(unsynced_bytes_, logged_bytes_)
      >= std::max(free_bytes_ / free_space_divisor, mebibyte / 4))
    return time_span{}; // neither the flush nor the Raft log may use up the reserve
  auto steps = options_.own_threads ? static_cast<time_span::rep>(file_bytes_ / mebibyte) : 0;
  return std::min(sync_delay_step * (1 + steps), is_tight_ ? idle_round_pause : sync_delay_max);
}

std::uint64_t database::property(const std::string& name) const {
  std::uint64_t value = 0;
  db_->GetIntProperty(name, &value);
  return value;
}

void database::set_reserve(std::uint64_t size) {
  if (options_.own_threads && reserve_bytes_.exchange(size) != size) { // virtual time must not depend on the real disk
    std::lock_guard guard{syncing_};
    measure_disk();
  }
}

void database::measure_disk() {
  std::error_code failed;
  std::uint64_t free = 0;
  auto disk = std::filesystem::space(folder(), failed);
  auto* env = options_.env != nullptr ? options_.env : rocksdb::Env::Default();
  if (reserve_bytes_ == 0 || failed || !env->GetFreeSpace(folder(), &free).ok())
    return;
  free_bytes_ = std::min<std::uint64_t>(free, disk.available); // without the blocks reserved for root
  auto is_tight = free_bytes_ < std::min<std::uint64_t>(reserve_bytes_, disk.capacity / 10) * (is_tight_ ? 3 : 2);
  if (!is_tight_.exchange(is_tight) && is_tight)
    idle_rounds_ = idle_rounds_max; // nothing has counted overwritten rows, or removals before the start
}

/// RocksDB would copy the oldest blob files in each compaction: also without garbage, and without space for the copies.
void database::collect_blobs(bool is_wanted) {
  rocksdb::ColumnFamilyMetaData all;
  if (is_wanted)
    db_->GetColumnFamilyMetaData(&all);
  double files = 0, share = 0;
  std::uint64_t copied = 0;
  for (const auto& each : all.blob_files)
    if (copied += each.total_blob_bytes - each.garbage_blob_bytes; copied <= free_bytes_ / 2)
      share = std::min((++files + 0.5) / static_cast<double>(all.blob_files.size()), is_tight_ ? 1 : 0.25);
  std::unordered_map<std::string, std::string> wanted{{"enable_blob_garbage_collection", share > 0 ? "true" : "false"},
                                                      {"blob_garbage_collection_age_cutoff", std::to_string(share)}};
  if (share != reclaim_.blob_share && !db_->SetOptions(wanted).ok())
    return;
  reclaim_.blob_share = share;
  auto oldest = share > 0 ? all.blob_files.front().blob_file_number : 0;
  if (std::exchange(reclaim_.oldest_blob_file, oldest) < oldest) // the rounds continue while they make progress
    idle_rounds_ = idle_rounds_max;
}

/// A failure here only delays the work.
void database::reclaim_space() {
  using names = rocksdb::DB::Properties;
  auto blob_bytes = property(names::kLiveBlobFileSize);
  file_bytes_ = property(names::kLiveSstFilesSize) + blob_bytes;
  auto tolerated = [this](std::uint64_t share) {
    return std::min<std::uint64_t>(share + buffer_bytes(options_),
                                   is_tight_ ? free_bytes_ / free_space_divisor : UINT64_MAX);
  };
  collect_blobs(property(names::kLiveBlobFileGarbageSize) > tolerated(blob_bytes / 3));
  if (removed_bytes_ > tolerated(file_bytes_ / 4)) {
    removed_bytes_ = 0;
    idle_rounds_ = idle_rounds_max;
    db_->SuggestCompactRange(db_->DefaultColumnFamily(), nullptr, nullptr).PermitUncheckedError();
  }
}

/// Rewrites one table file that keeps the oldest blob file alive. No other compaction may ever reach it. False: there is none.
static bool release_oldest_blob_file(rocksdb::DB& db, std::uint64_t number) {
  std::vector<rocksdb::LiveFileMetaData> files;
  db.GetLiveFilesMetaData(&files);
  auto found = std::ranges::find(files, number, &rocksdb::LiveFileMetaData::oldest_blob_file_number);
  rocksdb::CompactionOptions plain;
  plain.compression = rocksdb::kNoCompression;
  return found != files.end() && found->level > 0 && db.CompactFiles(plain, {found->name}, found->level).ok();
}

/// Moves the deletions down by one level, and empties the oldest blob files. A suggestion leaves out the last level with files, so
/// a new file with deletions before and after all keys includes that level.
void database::compact_while_idle() {
  using names = rocksdb::DB::Properties;
  if (property(names::kCompactionPending) > 0 || property(names::kNumRunningCompactions) > 0)
    return;
  if (!is_tight_ || reclaim_.blob_share == 0 || !release_oldest_blob_file(*db_, reclaim_.oldest_blob_file))
    --idle_rounds_;
  std::string new_files;
  db_->GetProperty(names::kNumFilesAtLevelPrefix + "0", &new_files);
  if ((reclaim_.blob_share > 0 && !is_tight_) || new_files != "0") {
    rocksdb::WriteOptions in_memory;
    in_memory.disableWAL = true;
    auto remove = [&](const char* key) { return gate_.admit([&] { return db_->Delete(in_memory, key); }).ok(); };
    if (remove("a") && remove("q"))
      flush().PermitUncheckedError(); // the next sync meets the error again
  }
  db_->SuggestCompactRange(db_->DefaultColumnFamily(), nullptr, nullptr).PermitUncheckedError();
}

} // namespace kommander::row_storage
