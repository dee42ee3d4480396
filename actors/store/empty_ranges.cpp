#include "actors/store/empty_ranges.hpp"

#include <algorithm>

#include "actors/store/database.hpp"

namespace kommander::row_storage {

namespace {

constexpr std::size_t range_overhead_bytes = 128;

} // namespace

void empty_ranges::clear() {
  std::lock_guard guard{mutex_};
  ranges_.clear();
  bytes_ = 0;
}

void empty_ranges::insert(std::string end, range added) {
  if (added.first >= end)
    return;
  if (bytes_ > bytes_max) {
    ranges_.clear();
    bytes_ = 0;
  }
  bytes_ += added.first.size() + end.size() + range_overhead_bytes;
  ranges_.emplace(std::move(end), std::move(added));
}

empty_ranges::range_map::node_type empty_ranges::extract(range_map::iterator at) {
  bytes_ -= at->second.first.size() + at->first.size() + range_overhead_bytes;
  return ranges_.extract(at);
}

void empty_ranges::split(std::string_view key) {
  auto at = ranges_.upper_bound(key);
  if (at == ranges_.end() || key < at->second.first)
    return;
  auto old = extract(at);
  insert(std::string{key}, old.mapped());
  insert(old.key(), {std::string{key} + '\0', old.mapped().since});
}

empty_ranges::writer::writer(empty_ranges& cache, const rocksdb::WriteBatch& batch) : cache_{cache} {
  keys_.reserve(batch.Count());
  require_ok(batch.Iterate(this));
  if (!keys_.empty()) {
    lowest_ = std::ranges::min(keys_);
    highest_ = std::ranges::max(keys_);
  }
  std::lock_guard guard{cache_.mutex_};
  for (auto key : keys_)
    cache_.split(key);
  for (auto* each : cache_.readers_)
    each->on_concurrent_write(*this);
  cache_.writers_.push_back(this);
}

empty_ranges::writer::~writer() {
  std::lock_guard guard{cache_.mutex_};
  std::erase(cache_.writers_, this);
}

empty_ranges::reader::reader(empty_ranges& cache, std::string first, std::string end)
  : cache_{cache},
    first_{std::move(first)},
    unchanged_end_{std::move(end)} {
  std::lock_guard guard{cache_.mutex_};
  for (const auto* each : cache_.writers_)
    on_concurrent_write(*each);
  cache_.readers_.push_back(this);
}

empty_ranges::reader::~reader() {
  std::lock_guard guard{cache_.mutex_};
  std::erase(cache_.readers_, this);
}

/// A batch belongs to one partition, so two comparisons rule out most writers.
void empty_ranges::reader::on_concurrent_write(const writer& concurrent) {
  if (concurrent.highest_ < first_ || concurrent.lowest_ >= unchanged_end_)
    return;
  for (auto key : concurrent.keys_)
    if (first_ <= key && key < unchanged_end_)
      unchanged_end_ = key;
}

std::string empty_ranges::reader::skip(const std::string& key, std::uint64_t sequence) const {
  std::lock_guard guard{cache_.mutex_};
  auto at = cache_.ranges_.upper_bound(key);
  return at != cache_.ranges_.end() && at->second.first <= key && at->second.since <= sequence ? at->first : key;
}

void empty_ranges::reader::record_empty(std::string first, std::string end, std::uint64_t sequence) {
  std::lock_guard guard{cache_.mutex_};
  end = std::min(end, unchanged_end_);
  if (first >= end)
    return;
  for (auto at = cache_.ranges_.lower_bound(first); at != cache_.ranges_.end() && at->second.first <= end;) {
    auto old = cache_.extract(at++);
    first = std::min(first, old.mapped().first);
    end = std::max(end, old.key());
    sequence = std::max(sequence, old.mapped().since);
  }
  cache_.insert(std::move(end), {std::move(first), sequence});
}

} // namespace kommander::row_storage
