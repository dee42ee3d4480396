#include "wal/sqlite/sqlite_wal.hpp"

#include "actors/common/disk_space.hpp"
#include "wal/format/record.hpp"

namespace kommander {

namespace {

using wal_record::tag;

/// Limits on how much compacted data one transaction erases, because it blocks later writes.
constexpr std::uint64_t compacted_entries_max = 5000;
constexpr std::size_t compacted_bytes_max = std::size_t{8} << 20;

/// Rejects values of 10^9 bytes or more, which SQLite cannot store.
failure_or<done> check_sizes(const partition_write& part) {
  constexpr std::size_t payload_bytes_max = 999'000'000;
  for (const auto& added : part.entries)
    if (added.payload.size() > payload_bytes_max)
      return failure{status::payload_too_large, "write to partition " + to_string(part.partition) + " rejected: entry "
                                                  + to_string(added.index) + " has a payload of "
                                                  + std::to_string(added.payload.size()) + " bytes; at most "
                                                  + std::to_string(payload_bytes_max) + " fit"};
  return done{};
}

/// Erases at most `entries_max` entries up to `boundary`, the lowest first, and fewer if they are large. Later writes
/// of entries erase the rest, so that no write waits for a large compaction. Until then, no read may go below the
/// boundary.
failure_or<done> erase_compacted(sqlite_database& into, partition_id partition, log_index boundary,
                                 std::uint64_t entries_max) {
  log_index last;
  std::uint64_t entries = 0;
  std::size_t sum = 0;
  auto count = [&](std::string_view key, const bytes& record) {
    last = wal_keys::index_of(key);
    sum += record.size();
    return ++entries < entries_max && sum < compacted_bytes_max;
  };
  auto counted = into.scan(wal_keys::entries_up_to(partition, boundary), count);
  if (counted && entries > 0)
    into.erase(wal_keys::entries_up_to(partition, last));
  return counted;
}

/// Erases the entries that `erase_compacted` has left, in all partitions.
failure_or<done> erase_all_compacted(sqlite_database& into) {
  std::vector<wal_keys::range> hidden;
  wal_keys::key first{tag::boundary, {}}, last{tag::boundary, partition_id{UINT64_MAX}};
  auto scanned = into.scan({first, last.successor()}, [&](std::string_view key, const bytes& record) {
    partition_id partition{read_big_endian(key.substr(1))};
    if (log_position at; wal_record::decode_boundary(record, partition, at) == wal_record::verdict::good)
      hidden.push_back(wal_keys::entries_up_to(partition, at.index));
    return true;
  });
  for (const auto& keys : hidden)
    into.erase(keys);
  return scanned;
}

/// Stores `boundary`, which hides the entries up to it.
failure_or<done> put_boundary(sqlite_database& into, partition_id partition, log_position boundary) {
  std::string record;
  wal_record::encode_boundary(record, partition, boundary);
  into.put(wal_keys::key{tag::boundary, partition}.view(), record);
  return erase_compacted(into, partition, boundary.index, compacted_entries_max);
}

failure_or<done> put_snapshot(sqlite_database& into, partition_id partition, const snapshot_boundary& snapshot) {
  auto stored = put_boundary(into, partition, snapshot.position);
  if (!stored || snapshot.keeps_tail)
    return stored;
  into.erase(wal_keys::entries_from(partition, snapshot.position.index + 1));
  into.erase(wal_keys::configs_from(partition, log_index{}));
  into.erase(wal_keys::key{tag::commit, partition}.view()); // everything up to the boundary is committed
  if (!snapshot.configuration_index)
    return done{};
  std::string record;
  wal_record::encode(record, partition, configuration_entry(snapshot));
  into.put(wal_keys::key_for_config(partition, snapshot.configuration_index).view(), record);
  return done{};
}

} // namespace

// -- writing ------------------------------------------------------------------------------------------------------

failure_or<done> sqlite_log::write(std::span<const partition_write> writes) {
  return guarded([&]() -> failure_or<done> {
    auto checked = check(writes);
    if (!checked)
      return checked.error();
    for (const auto& [number, parts] : *checked) {
      auto store_all = [&all = parts](sqlite_database& into) -> failure_or<done> {
        for (const auto& next : all)
          if (auto stored = store(into, next); !stored)
            return stored;
        return done{};
      };
      if (auto committed = commit(*shards_[number], store_all, /*counts_as_sync=*/true); !committed)
        return committed;
      for (const auto& next : parts)
        cache_bounds(next.part->partition, next.after);
    }
    return done{};
  });
}

/// Validates all parts before anything is written, and groups them by shard.
failure_or<std::map<std::size_t, std::vector<sqlite_log::checked_write>>> sqlite_log::check(
  std::span<const partition_write> writes) {
  std::map<std::size_t, std::vector<checked_write>> checked;
  bounds_map staged_bounds;
  for (const auto& part : writes) {
    auto bounds = staged_bounds_of(staged_bounds, part.partition);
    if (!bounds)
      return bounds.error();
    auto after = bounds_after_write(**bounds, part);
    if (!after)
      return after.error();
    if (auto fits = check_sizes(part); !fits)
      return fits.error();
    checked[part.partition.value() % shards_.size()].push_back({&part, **bounds, *after});
    **bounds = *after;
  }
  return checked;
}

failure_or<done> sqlite_log::store(sqlite_database& into, const checked_write& checked) {
  const auto& part = *checked.part;
  auto partition = part.partition;
  std::string record;
  auto put = [&](const wal_keys::key& key, const auto& value) {
    record.clear();
    wal_record::encode(record, partition, value);
    into.put(key.view(), record);
  };
  if (part.install)
    if (auto stored = put_snapshot(into, partition, *part.install); !stored)
      return stored;
  if (part.truncate_from && part.truncate_from <= checked.before.last) {
    into.erase(wal_keys::entries_from(partition, part.truncate_from));
    into.erase(wal_keys::configs_from(partition, part.truncate_from));
  }
  for (const auto& added : part.entries) {
    put(wal_keys::key_for_entry(partition, added.index), added);
    if (added.kind == entry_kind::config)
      into.put(wal_keys::key_for_config(partition, added.index).view(), record);
  }
  if (part.state)
    put({tag::hard_state, partition}, *part.state);
  if (part.kept)
    put({tag::kept, partition}, *part.kept);
  auto changed = encode_commit(record, into, part, checked.before, checked.after);
  if (!changed)
    return changed.error();
  wal_keys::key commit_key{tag::commit, partition};
  if (*changed && record.empty())
    into.erase(commit_key.view());
  else if (*changed)
    into.put(commit_key.view(), record);
  if (part.entries.empty())
    return done{};
  // Erases twice as many entries as it adds, so that the rest of a compaction is gone before the next one.
  return erase_compacted(into, partition, checked.after.boundary, 2 * part.entries.size() + 100);
}

failure_or<done> sqlite_log::commit(shard& in, const transaction_body& changes, bool counts_as_sync, bool is_metadata) {
  std::lock_guard writer{in.write_mutex};
  if (auto running = check_running(); !running)
    return running;
  auto before = in.writer->changes();
  auto committed = in.writer->begin();
  if (committed)
    committed = changes(*in.writer);
  auto has_changes = in.writer->changes() != before;
  if (committed && has_changes)
    in.writer->put(wal_keys::key_for_metadata(transaction_count_key), std::to_string(in.transactions + 1));
  if (committed)
    committed = in.writer->commit();
  if (!committed) {
    in.writer->rollback();
    return stop(committed.error());
  }
  if (!has_changes)
    return done{};
  if (counts_as_sync)
    syncs_.fetch_add(1, std::memory_order_relaxed);
  ++in.transactions;
  return advance_end_mark(++transactions_, is_metadata);
}

failure_or<done> sqlite_log::store_boundary(partition_id partition, log_position boundary, bool is_last) {
  auto committed = commit(shard_of(partition), [&](sqlite_database& into) {
    auto stored = put_boundary(into, partition, boundary);
    if (is_last)
      into.erase(wal_keys::key{tag::commit, partition}.view()); // everything up to the boundary is committed
    return stored;
  });
  // Later writes would erase the rest, but a node with a full disk rejects them. Small transactions need little space.
  auto has_more = committed && is_low_on_space(measure_disk(path_));
  while (committed && has_more)
    committed = commit(shard_of(partition), [&](sqlite_database& into) {
      auto before = into.changes();
      auto erased = erase_compacted(into, partition, boundary.index, compacted_entries_max);
      has_more = into.changes() != before;
      return erased;
    });
  return committed;
}

/// Files never shrink, and free pages serve only their own shard, so the shard with the fewest sets the limit.
wal_space sqlite_log::space() {
  auto found = measure_disk(path_);
  auto unused = UINT64_MAX;
  for (const auto& each : shards_) {
    std::lock_guard guard{each->read_mutex};
    unused = std::min(unused, each->reader->unused_bytes());
  }
  found.available_bytes += unused * shards_.size();
  return found;
}

failure_or<done> sqlite_log::drop(partition_id partition) {
  return guarded([&]() -> failure_or<done> {
    auto dropped = commit(shard_of(partition), [&](sqlite_database& into) {
      into.erase(wal_keys::entries_from(partition, log_index{}));
      into.erase(wal_keys::configs_from(partition, log_index{}));
      for (auto kind : {tag::hard_state, tag::commit, tag::boundary, tag::kept})
        into.erase(wal_keys::key{kind, partition}.view());
      return done{};
    });
    if (dropped)
      cache_bounds(partition, {});
    return dropped;
  });
}

failure_or<done> sqlite_log::erase_removed() {
  return guarded([&]() -> failure_or<done> {
    for (const auto& each : shards_) {
      if (auto committed = commit(*each, erase_all_compacted); !committed)
        return committed;
      std::scoped_lock guard{each->write_mutex, each->read_mutex};
      auto outcome = check_running();
      if (outcome)
        outcome = each->writer->vacuum();
      if (!outcome)
        return outcome.error().code == status::errored ? outcome : stop(outcome.error());
    }
    return done{};
  });
}

failure_or<done> sqlite_log::set_metadata(const std::string& key, const std::string& value) {
  return guarded([&]() -> failure_or<done> {
    std::string record;
    wal_record::encode_metadata(record, key, value);
    auto put = [&](sqlite_database& into) {
      into.put(wal_keys::key_for_metadata(key), record);
      return done{};
    };
    return commit(*shards_.front(), put, /*counts_as_sync=*/false, /*is_metadata=*/true);
  });
}

// -- reading ------------------------------------------------------------------------------------------------------

failure_or<std::vector<entry>> sqlite_log::read(partition_id partition, log_index first, log_index last,
                                                std::size_t bytes_max) {
  return guarded([&]() -> failure_or<std::vector<entry>> {
    if (auto checked = check_range(partition, first, last); !checked)
      return checked.error();
    auto bounds = bounds_of(partition);
    if (!bounds)
      return bounds.error();
    if (first <= bounds->boundary) // the entry may still exist, see `erase_compacted`
      return damaged_record(path_, wal_keys::describe_entry(partition, first), "it is missing");
    return disk_log::read(partition, first, last, bytes_max);
  });
}

} // namespace kommander
