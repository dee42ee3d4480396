// Read path of the segment log. Reads run concurrently with writes; the lock covers only the index lookup.
#include <algorithm>
#include <map>
#include <utility>

#include "wal/segment/segment_store.hpp"

namespace kommander {

namespace {

/// Size limits for one index lookup, which sees a consistent state of the log.
constexpr std::uint64_t lookup_bytes_min = std::uint64_t{64} << 10;
constexpr std::uint64_t lookup_bytes_max = std::uint64_t{8} << 20;

/// Limits for coalescing nearby records into one file read.
constexpr std::uint64_t read_bytes_max = std::uint64_t{256} << 10;
constexpr std::uint64_t skipped_bytes_max = 4096;

/// Size of the chunks that reads prefetch into the page cache.
constexpr std::size_t prefetch_bytes = std::size_t{256} << 10;

/// After this long, a prefetched chunk may have been evicted.
constexpr std::chrono::minutes prefetch_interval{1};

using found_record = segment_index::found_record;

/// Returns the end of the run of records, starting at `first`, that a single read can cover.
std::size_t coalesce_reads(const std::vector<found_record>& records, std::size_t first) {
  const auto& begin = records[first].location;
  auto end = std::uint64_t{begin.offset} + begin.size;
  auto next = first + 1;
  for (; next < records.size(); ++next) {
    const auto& location = records[next].location;
    auto next_end = std::uint64_t{location.offset} + location.size;
    if (location.generation != begin.generation || location.offset < end || location.offset - end > skipped_bytes_max
        || next_end - begin.offset > read_bytes_max)
      break;
    end = next_end;
  }
  return next;
}

} // namespace

const segment_ptr& segment_store::segment_of(const record_location& location) const {
  return segments_[location.generation - segments_.front()->header.generation];
}

failure_or<std::optional<bytes>> segment_store::get(std::string_view key) {
  record_location location;
  segment_ptr in; // keeps the file from being recycled during the read
  {
    std::lock_guard guard{mutex_};
    location = index_.find(key);
    if (!location)
      return std::optional<bytes>{};
    in = segment_of(location);
  }
  std::string record;
  if (auto error = disk_->read(*in->file, location.offset, location.size, record); error != 0)
    return disk_failure(in->file->path(), "read", error);
  if (record.size() == location.size)
    segment_format::xor_checksum_seed(record.data(), record.size(), in->salt + location.offset);
  return std::optional<bytes>{bytes{std::move(record)}};
}

failure_or<std::optional<std::pair<std::string, bytes>>> segment_store::last(const wal_keys::range& keys) {
  using found = std::optional<std::pair<std::string, bytes>>;
  auto range = decode_range(keys);
  log_index index;
  {
    std::lock_guard guard{mutex_};
    index = index_.last(range);
  }
  if (!index)
    return found{};
  wal_keys::key key{static_cast<wal_record::tag>(range.what), range.partition, index};
  auto record = get(key.view());
  if (!record)
    return record.error();
  return found{{std::string{key.view()}, record->value_or(bytes{})}};
}

/// Reads neighbouring entries into one shared buffer and passes them to `visit`. Returns its last result.
failure_or<bool> segment_store::visit_records(const segment& in, partition_id partition,
                                              std::span<const found_record> records, const scan_callback& visit) {
  const auto& last = records.back().location;
  auto begin = records.front().location.offset;
  std::string content;
  if (auto error = disk_->read(*in.file, begin, std::size_t{last.offset} + last.size - begin, content); error != 0)
    return disk_failure(in.file->path(), "read", error);
  for (const auto& [index, location] : records)
    if (std::size_t{location.offset} - begin + location.size <= content.size())
      segment_format::xor_checksum_seed(content.data() + (location.offset - begin), location.size,
                                        in.salt + location.offset);
  const bytes all{std::move(content)};
  for (const auto& [index, location] : records) // a record beyond the end of the file is empty, and so damaged
    if (!visit(wal_keys::key_for_entry(partition, index).view(), all.slice(location.offset - begin, location.size)))
      return false;
  return true;
}

/// Direct writes bypass the page cache, so each of a partition's scattered records would cost a disk access. A node
/// that is catching up also needs the other partitions' records in between.
void segment_store::prefetch_around(segment& in, std::uint32_t offset) {
  auto now = std::chrono::steady_clock::now();
  auto part = offset / prefetch_bytes;
  {
    std::lock_guard guard{mutex_};
    in.prefetched_until.resize(std::max(in.prefetched_until.size(), part + 1));
    if (now < in.prefetched_until[part])
      return;
    in.prefetched_until[part] = now + prefetch_interval;
  }
  disk_->prefetch(*in.file, part * prefetch_bytes, prefetch_bytes); // the read itself will report any failure
}

failure_or<done> segment_store::scan(const wal_keys::range& keys, const scan_callback& visit, std::size_t size_hint) {
  auto range = decode_range(keys);
  // A record is smaller than twice the weight of its entry, so one look-up serves a read.
  auto lookup_bytes = 2 * std::clamp<std::uint64_t>(size_hint, lookup_bytes_min / 2, lookup_bytes_max / 2);
  for (;; lookup_bytes = lookup_bytes_max) {
    std::vector<found_record> records;
    std::map<std::uint32_t, segment_ptr> segments; // keeps the files from being recycled
    {
      std::lock_guard guard{mutex_};
      records = index_.list(range, lookup_bytes);
      for (std::uint32_t last_seen = 0; const auto& next : records)
        if (next.location.generation != std::exchange(last_seen, next.location.generation))
          segments.emplace(last_seen, segment_of(next.location));
    }
    if (records.empty())
      return done{};
    for (std::size_t first = 0, end = 0; first < records.size(); first = end) {
      end = coalesce_reads(records, first);
      auto& in = *segments[records[first].location.generation];
      if (end - first < records.size())
        prefetch_around(in, records[first].location.offset);
      auto taken = visit_records(in, range.partition, std::span{records}.subspan(first, end - first), visit);
      if (!taken)
        return taken.error();
      if (!*taken)
        return done{};
    }
    range.first = records.back().index + 1;
  }
}

} // namespace kommander
