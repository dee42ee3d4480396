#include "wal/segment/segment_wal.hpp"

#include <thread>

#include "wal/format/record.hpp"

namespace kommander {

namespace {

using segment_format::action;

void put_boundary(segment_batch& batch, partition_id partition, log_position boundary) {
  batch.put({action::boundary, partition, boundary.index},
            [&](std::string& out) { wal_record::encode_boundary(out, partition, boundary); });
}

void put_entry(segment_batch& batch, action what, partition_id partition, const entry& stored) {
  batch.put({what, partition, stored.index}, [&](std::string& out) { wal_record::encode(out, partition, stored); });
}

void put_snapshot(segment_batch& batch, partition_id partition, const snapshot_boundary& snapshot) {
  if (!snapshot.keeps_tail)
    batch.put({action::clear_log, partition});
  put_boundary(batch, partition, snapshot.position);
  if (!snapshot.keeps_tail && snapshot.configuration_index)
    put_entry(batch, action::config, partition, configuration_entry(snapshot));
}

} // namespace

failure_or<done> segment_log::write(std::span<const partition_write> writes) {
  return guarded([&]() -> failure_or<done> {
    std::lock_guard guard{write_mutex_};
    batch_.clear();
    staged_bounds_.clear();
    for (const auto& part : writes) {
      auto bounds = staged_bounds_of(staged_bounds_, part.partition);
      if (!bounds)
        return bounds.error();
      if (auto staged = stage(part, **bounds); !staged)
        return staged;
    }
    if (batch_.directory.empty())
      return done{};
    if (auto committed = commit(); !committed)
      return committed;
    syncs_.fetch_add(1, std::memory_order_relaxed);
    for (const auto& [partition, bounds] : staged_bounds_)
      cache_bounds(partition, bounds);
    return done{};
  });
}

failure_or<done> segment_log::stage(const partition_write& part, log_bounds& bounds) {
  auto after = bounds_after_write(bounds, part);
  if (!after)
    return after.error();
  auto partition = part.partition;
  if (part.install)
    put_snapshot(batch_, partition, *part.install);
  if (part.truncate_from && part.truncate_from <= bounds.last)
    batch_.put({action::truncate, partition, part.truncate_from});
  for (const auto& added : part.entries) {
    put_entry(batch_, action::entry, partition, added);
    if (added.kind == entry_kind::config)
      put_entry(batch_, action::config, partition, added);
  }
  if (part.state)
    batch_.put({action::hard_state, partition},
               [&](std::string& out) { wal_record::encode(out, partition, *part.state); });
  if (part.kept)
    batch_.put({action::kept, partition}, [&](std::string& out) { wal_record::encode(out, partition, *part.kept); });
  auto changed = encode_commit(record_, *store_, part, bounds, *after);
  if (!changed)
    return changed.error();
  if (*changed && record_.empty())
    batch_.put({action::clear_commit, partition});
  else if (*changed)
    batch_.put({action::commit, partition}, [&](std::string& out) { out += record_; });
  bounds = *after;
  return done{};
}

failure_or<done> segment_log::commit(bool is_metadata) {
  if (auto running = check_running(); !running)
    return running;
  auto committed = store_->commit(batch_);
  if (committed)
    return advance_end_mark(store_->last_batch_sequence(), is_metadata);
  return !store_->has_failed() ? committed : stop(committed.error());
}

failure_or<done> segment_log::commit_removal() {
  if (auto committed = commit(); !committed)
    return committed;
  auto reclaimed = store_->reclaim();
  return reclaimed ? reclaimed : stop(reclaimed.error());
}

failure_or<done> segment_log::store_boundary(partition_id partition, log_position boundary, bool is_last) {
  std::lock_guard guard{write_mutex_};
  batch_.clear();
  put_boundary(batch_, partition, boundary);
  if (is_last)
    batch_.put({action::clear_commit, partition}); // everything up to the boundary is committed
  return commit_removal();
}

failure_or<done> segment_log::drop(partition_id partition) {
  return guarded([&]() -> failure_or<done> {
    std::lock_guard guard{write_mutex_};
    batch_.clear();
    batch_.put({action::drop, partition});
    auto dropped = commit_removal();
    if (dropped)
      cache_bounds(partition, {});
    return dropped;
  });
}

failure_or<done> segment_log::erase_removed() {
  return guarded([&]() -> failure_or<done> {
    std::unique_lock guard{write_mutex_};
    if (auto running = check_running(); !running)
      return running;
    auto rewritten = store_->rewrite([&] {
      auto marked =
        advance_end_mark(store_->last_batch_sequence(), /*is_metadata=*/true); // the copies may include metadata
      guard.unlock();
      std::this_thread::sleep_for(std::chrono::milliseconds{1}); // the mutex is not fair
      guard.lock();
      return marked ? check_running() : marked;
    });
    return rewritten || !store_->has_failed() ? rewritten : stop(rewritten.error());
  });
}

failure_or<done> segment_log::set_metadata(const std::string& key, const std::string& value) {
  return guarded([&]() -> failure_or<done> {
    std::lock_guard guard{write_mutex_};
    batch_.clear();
    batch_.put({action::metadata, {}, {}, key, 0},
               [&](std::string& out) { wal_record::encode_metadata(out, key, value); });
    return commit(/*is_metadata=*/true);
  });
}

} // namespace kommander
