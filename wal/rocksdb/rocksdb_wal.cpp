#include "wal/rocksdb/rocksdb_wal.hpp"

#include <rocksdb/perf_level.h>

#include <algorithm>
#include <utility>

#include "actors/common/disk_space.hpp"
#include "kommander/detail/checked_iterator.hpp"
#include "wal/format/record.hpp"

namespace kommander {

namespace {

using wal_record::tag;

/// Longer truncations use a range deletion. Shorter ones use point deletions, which do not slow down later reads.
constexpr std::uint64_t point_deletions_max = 1024;

/// Larger write buffers are freed instead of reused.
constexpr std::size_t scratch_bytes_max = std::size_t{16} << 20;

void delete_range(rocksdb::WriteBatch& batch, const wal_keys::range& keys) {
  batch.DeleteRange(keys.from, keys.to);
}

void delete_entries(rocksdb::WriteBatch& batch, partition_id partition, log_index first, log_index last) {
  if (last < first)
    return;
  if (distance(first, last) < point_deletions_max) {
    for (auto i = first; i <= last; ++i)
      batch.Delete(wal_keys::key_for_entry(partition, i));
  } else {
    batch.DeleteRange(wal_keys::key_before_entry(partition, first),
                      wal_keys::key_for_entry(partition, last).successor());
  }
}

/// Stores `boundary` and deletes the entries up to it.
void stage_boundary(rocksdb::WriteBatch& batch, partition_id partition, log_position boundary) {
  std::string record;
  wal_record::encode_boundary(record, partition, boundary);
  batch.Put(wal_keys::key{tag::boundary, partition}, record);
  delete_range(batch, wal_keys::entries_up_to(partition, boundary.index));
}

void stage_snapshot_install(rocksdb::WriteBatch& batch, partition_id partition, const snapshot_boundary& snapshot) {
  stage_boundary(batch, partition, snapshot.position);
  if (snapshot.keeps_tail)
    return;
  delete_range(batch, wal_keys::entries_from(partition, snapshot.position.index + 1));
  delete_range(batch, wal_keys::configs_from(partition, log_index{}));
  batch.Delete(wal_keys::key{tag::commit, partition}); // everything up to the boundary is committed
  if (!snapshot.configuration_index)
    return;
  std::string record;
  wal_record::encode(record, partition, configuration_entry(snapshot));
  batch.Put(wal_keys::key_for_config(partition, snapshot.configuration_index), record);
}

/// A flush or compaction may return before its thread has deleted the obsolete files. A pause waits for that thread.
void await_file_deletions(rocksdb::DB& database) {
  if (database.PauseBackgroundWork().ok())
    database.ContinueBackgroundWork().PermitUncheckedError();
}

} // namespace

rocksdb_log::rocksdb_log(std::string path, std::shared_ptr<retrying_file_system> files,
                         std::shared_ptr<rocksdb::Env> env, std::shared_ptr<flush_rate_limiter> limiter,
                         std::unique_ptr<rocksdb::DB> database, bool sync_writes)
  : disk_log{std::move(path)},
    files_{std::move(files)},
    env_{std::move(env)},
    limiter_{std::move(limiter)},
    database_{std::move(database)},
    sync_writes_{sync_writes} {
  limiter_->set_enabled(true);
  files_->set_retrying(true);
}

rocksdb_log::~rocksdb_log() {
  limiter_->set_enabled(false);
  files_->set_retrying(false);
  database_->Close().PermitUncheckedError(); // all acknowledged writes are synced
}

failure rocksdb_log::failed(const std::string& action, const rocksdb::Status& reason) const {
  return {status::storage_failed, "the log in '" + path_ + "' could not " + action + ": " + reason.ToString()};
}

// -- writing ------------------------------------------------------------------------------------------------------

failure_or<done> rocksdb_log::write(std::span<const partition_write> writes) {
  return guarded([&]() -> failure_or<done> {
    auto buffers = acquire_scratch();
    auto written = write(writes, *buffers);
    release_scratch(std::move(buffers));
    return written;
  });
}

failure_or<done> rocksdb_log::write(std::span<const partition_write> writes, scratch& buffers) {
  for (const auto& part : writes) {
    auto bounds = staged_bounds_of(buffers.staged_bounds, part.partition);
    if (!bounds)
      return bounds.error();
    if (auto staged = stage(buffers, part, **bounds); !staged)
      return staged;
  }
  if (buffers.batch.Count() == 0)
    return done{};
  if (auto committed = commit(buffers.batch); !committed)
    return committed;
  if (sync_writes_)
    syncs_.fetch_add(1, std::memory_order_relaxed);
  std::lock_guard guard{mutex_};
  for (const auto& [partition, bounds] : buffers.staged_bounds)
    bounds_[partition] = bounds;
  return done{};
}

failure_or<done> rocksdb_log::stage(scratch& buffers, const partition_write& part, log_bounds& bounds) {
  auto after = bounds_after_write(bounds, part);
  if (!after)
    return after.error();
  auto partition = part.partition;
  auto put = [&](const wal_keys::key& key, const auto& value) {
    buffers.record.clear();
    wal_record::encode(buffers.record, partition, value);
    buffers.batch.Put(key, buffers.record);
  };
  if (part.install)
    stage_snapshot_install(buffers.batch, partition, *part.install);
  if (part.truncate_from) {
    // Overwritten entries need no deletion, because the last operation on a key wins.
    delete_entries(buffers.batch, partition, std::max(part.truncate_from, after->last + 1), bounds.last);
    delete_range(buffers.batch, wal_keys::configs_from(partition, part.truncate_from));
  }
  for (const auto& added : part.entries) {
    put(wal_keys::key_for_entry(partition, added.index), added);
    if (added.kind == entry_kind::config)
      buffers.batch.Put(wal_keys::key_for_config(partition, added.index), buffers.record);
  }
  if (part.state)
    put({tag::hard_state, partition}, *part.state);
  if (part.kept)
    put({tag::kept, partition}, *part.kept);
  auto changed = encode_commit(buffers.record, *this, part, bounds, *after);
  if (!changed)
    return changed.error();
  if (*changed && buffers.record.empty())
    buffers.batch.Delete(wal_keys::key{tag::commit, partition});
  else if (*changed)
    buffers.batch.Put(wal_keys::key{tag::commit, partition}, buffers.record);
  bounds = *after;
  return done{};
}

failure_or<done> rocksdb_log::commit(rocksdb::WriteBatch& batch, bool is_metadata) {
  if (auto running = check_running(); !running)
    return running;
  rocksdb::WriteOptions options;
  options.sync = sync_writes_;
  rocksdb::SetPerfLevel(rocksdb::PerfLevel::kDisable); // for this thread: counting each comparison is expensive
  auto written = database_->Write(options, &batch);
  limiter_->on_log_write(batch.GetDataSize());
  if (written.ok()) // RocksDB publishes a write's sequence number after its sync
    return advance_end_mark(database_->GetLatestSequenceNumber(), is_metadata);
  return stop(failed("be written", written));
}

std::unique_ptr<rocksdb_log::scratch> rocksdb_log::acquire_scratch() {
  std::lock_guard guard{mutex_};
  if (scratch_.empty())
    return std::make_unique<scratch>();
  auto unused = std::move(scratch_.back());
  scratch_.pop_back();
  return unused;
}

void rocksdb_log::release_scratch(std::unique_ptr<scratch> used) {
  if (used->batch.GetDataSize() > scratch_bytes_max || used->record.capacity() > scratch_bytes_max)
    return;
  used->batch.Clear();
  used->staged_bounds.clear();
  std::lock_guard guard{mutex_};
  scratch_.push_back(std::move(used));
}

failure_or<done> rocksdb_log::store_boundary(partition_id partition, log_position boundary, bool is_last) {
  rocksdb::WriteBatch batch;
  stage_boundary(batch, partition, boundary);
  if (is_last)
    batch.Delete(wal_keys::key{tag::commit, partition}); // everything up to the boundary is committed
  auto committed = commit(batch);
  if (committed)
    reclaim(partition, wal_keys::entries_up_to(partition, boundary.index));
  return committed;
}

std::uint64_t rocksdb_log::property(const std::string& name) const {
  std::uint64_t value = 0;
  return database_->GetIntProperty(name, &value) ? value : 0;
}

/// Entries in memtables will need disk space a second time when they are flushed.
wal_space rocksdb_log::space() {
  auto found = measure_disk(path_);
  found.available_bytes -= std::min(found.available_bytes, property(rocksdb::DB::Properties::kCurSizeAllMemTables));
  return found;
}

/// RocksDB frees deleted entries only as a side effect of later writes, which a node with a full disk rejects. So when
/// space is low, compact the database right away, provided that the live entries fit.
void rocksdb_log::reclaim(partition_id partition, const wal_keys::range& removed) {
  auto disk = space();
  if (!is_low_on_space(disk))
    return;
  // Errors need no check: after a failed flush or compaction, the next write fails.
  limiter_->set_enabled(false);
  if (disk.available_bytes > 0 && property(rocksdb::DB::Properties::kCurSizeAllMemTables) >= reclaim_threshold(disk)) {
    database_->Flush({}).PermitUncheckedError();
    await_file_deletions(*database_);
  }
  rocksdb::Range keys{removed.from, removed.to};
  std::uint64_t size = 0;
  database_->GetApproximateSizes(&keys, 1, &size).PermitUncheckedError();
  std::uint64_t dead = 0;
  std::unique_lock guard{mutex_};
  removed_bytes_[partition] = size;
  for (const auto& [id, each] : removed_bytes_)
    dead += each;
  guard.unlock();
  auto all = property(rocksdb::DB::Properties::kLiveSstFilesSize);
  auto live = all - std::min(all, dead);
  if (dead >= std::max(reclaim_threshold(disk), live / 4) && live + live / 4 < space().available_bytes) {
    rocksdb::CompactRangeOptions rewrite; // by default, RocksDB may only move the files to another level
    rewrite.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForceOptimized;
    database_->CompactRange(rewrite, nullptr, nullptr).PermitUncheckedError();
    await_file_deletions(*database_);
    guard.lock();
    removed_bytes_.clear();
  }
  limiter_->set_enabled(true);
}

failure_or<done> rocksdb_log::drop(partition_id partition) {
  return guarded([&]() -> failure_or<done> {
    rocksdb::WriteBatch batch;
    delete_range(batch, wal_keys::entries_from(partition, log_index{}));
    delete_range(batch, wal_keys::configs_from(partition, log_index{}));
    for (auto kind : {tag::hard_state, tag::commit, tag::boundary, tag::kept})
      batch.Delete(wal_keys::key{kind, partition});
    auto dropped = commit(batch);
    if (!dropped)
      return dropped;
    cache_bounds(partition, {});
    reclaim(partition, wal_keys::entries_from(partition, log_index{}));
    return dropped;
  });
}

failure_or<done> rocksdb_log::erase_removed() {
  limiter_->set_enabled(false);
  auto erased = guarded([&]() -> failure_or<done> {
    if (auto running = check_running(); !running)
      return running;
    auto outcome = database_->Flush({}); // releases RocksDB's own log files
    if (std::atomic<bool> cancelled{false}; outcome.ok())
      outcome = detail::rewrite_files(*database_, cancelled);
    return outcome.ok() ? failure_or<done>{done{}} : failed("be rewritten", outcome);
  });
  limiter_->set_enabled(true);
  return erased;
}

failure_or<done> rocksdb_log::set_metadata(const std::string& key, const std::string& value) {
  return guarded([&]() -> failure_or<done> {
    rocksdb::WriteBatch batch;
    std::string record;
    wal_record::encode_metadata(record, key, value);
    batch.Put(wal_keys::key_for_metadata(key), record);
    return commit(batch, /*is_metadata=*/true);
  });
}

// -- reading ------------------------------------------------------------------------------------------------------

failure_or<std::optional<bytes>> rocksdb_log::get(std::string_view key) {
  std::string record;
  auto got = database_->Get({}, rocksdb::Slice{key}, &record);
  if (got.IsNotFound())
    return std::optional<bytes>{};
  if (!got.ok())
    return failed("be read", got);
  return std::optional<bytes>{bytes{std::move(record)}};
}

failure_or<std::optional<std::pair<std::string, bytes>>> rocksdb_log::last(const wal_keys::range& keys) {
  using found = std::optional<std::pair<std::string, bytes>>;
  rocksdb::Slice from{keys.from};
  rocksdb::Slice to{keys.to};
  rocksdb::ReadOptions options;
  options.iterate_lower_bound = &from;
  options.iterate_upper_bound = &to;
  options.fill_cache = false;
  auto it = detail::checked_iterator(*database_, options);
  it->SeekToLast();
  if (!it->status().ok())
    return failed("be read", it->status());
  if (!it->Valid())
    return found{};
  return found{{it->key().ToString(), bytes::copy(it->value().ToStringView())}};
}

failure_or<done> rocksdb_log::scan(const wal_keys::range& keys, const scan_callback& visit, std::size_t size_hint) {
  rocksdb::Slice to{keys.to};
  rocksdb::ReadOptions options;
  options.iterate_upper_bound = &to;
  options.fill_cache = false;
  options.readahead_size = size_hint == all_records ? std::size_t{2} << 20 : 0; // 0: RocksDB decides
  auto it = detail::checked_iterator(*database_, options);
  for (it->Seek(keys.from); it->Valid(); it->Next())
    if (!visit(it->key().ToStringView(), bytes::copy(it->value().ToStringView())))
      return done{};
  if (!it->status().ok())
    return failed("be read", it->status());
  return done{};
}

} // namespace kommander
