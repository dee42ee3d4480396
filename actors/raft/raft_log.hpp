/// The core's in-memory view of a partition's log: the terms of all entries, and a cache of the newest entries. Pure.
///
/// Entries are evicted once used, or when the cache is full. Their terms are kept run-length encoded, so log matching
/// never touches storage. The owner reads evicted entries from the write-ahead log.
#pragma once

#include <optional>
#include <vector>

#include "actors/common/ring_queue.hpp"
#include "kommander/entry.hpp"
#include "kommander/wal.hpp"

namespace kommander {

class raft_log {
public:
  /// Limit on cached entries that no replica is known to need, in bytes. They can save a new leader a disk read.
  static constexpr std::size_t spare_cache_bytes_max = std::size_t{2} << 10;

  /// Starts with the recovered log, without entries in memory.
  raft_log(const recovered_partition& recovered, std::size_t cache_bytes_max);

  /// Returns the last compacted entry. Index 0: none.
  [[nodiscard]] log_position boundary() const noexcept {
    return boundary_;
  }

  /// Returns the first entry in the log, in memory or not; `last() + 1` if the log is empty.
  [[nodiscard]] log_index first() const noexcept {
    return boundary_.index + 1;
  }

  [[nodiscard]] log_index last() const noexcept {
    return last_index_;
  }

  /// Returns the last entry with its term, or the boundary if the log is empty.
  [[nodiscard]] log_position last_position() const noexcept;

  /// Returns the term at `index`, also at the boundary; 0 at index 0. Unset: unknown.
  [[nodiscard]] std::optional<raft_term> term_at(log_index index) const noexcept {
    if (index < boundary_.index || index > last_index_)
      return std::nullopt;
    if (index == boundary_.index)
      return boundary_.term;
    return index >= terms_.back().first ? terms_.back().term : search_term(index);
  }

  /// True if this entry, or the boundary, is in the log.
  [[nodiscard]] bool matches(const log_position& position) const noexcept {
    return term_at(position.index) == position.term;
  }

  /// True if a log that ends with `other` is at least as up to date as this one (Raft paper, section 5.4.1).
  [[nodiscard]] bool is_up_to_date(const log_position& other) const noexcept;

  /// Returns the first index still in the log that has the same term as `index`.
  [[nodiscard]] log_index term_start_index_at(log_index index) const noexcept;

  /// Returns the last entry up to `index` whose term is at most `term`: the next probe position after a conflict.
  [[nodiscard]] log_index last_not_above(log_index index, raft_term term) const noexcept;

  /// Appends the next entry. Its term must not be lower than the last one.
  void append(entry&& added);

  /// Removes all entries from `index` on. `index` must be above the boundary.
  void truncate_from(log_index index);

  /// Removes the entries up to `index`, which becomes the boundary.
  void compact(log_index index);

  /// Replaces the log by an empty one after `boundary`.
  void reset(const log_position& boundary);

  /// True if the entry at `index` is known to belong to the same proposal as the next one.
  [[nodiscard]] bool splits_proposal(log_index index) const noexcept;

  /// Returns the first entry in memory; `last() + 1` if there is none.
  [[nodiscard]] log_index first_in_memory() const noexcept {
    return last_index_ + 1 - entry_cache_.size();
  }

  /// Returns the cached entries in [`first`, `last`], limited to `bytes_max`. Returns at least one entry and never
  /// splits a proposal. Empty if `first` is not cached.
  [[nodiscard]] std::vector<entry> slice(log_index first, log_index last, std::size_t bytes_max) const;

  /// Returns the entry at `index`, or null if it is not in memory.
  [[nodiscard]] const entry* find(log_index index) const noexcept;

  /// Returns the total weight of the cached entries in [`first`, `last`], in constant time.
  [[nodiscard]] std::size_t weight(log_index first, log_index last) const noexcept;

  /// Evicts entries up to `unpinned` until the cache fits in `bytes_max`, oldest first and whole proposals at a time.
  void evict(log_index unpinned, std::size_t bytes_max);

  /// Evicts down to the configured cache size.
  void evict(log_index unpinned) {
    evict(unpinned, cache_bytes_max_);
  }

  /// Releases unused cache memory.
  void shrink() {
    entry_cache_.shrink();
  }

  [[nodiscard]] std::size_t memory_bytes() const noexcept {
    return cache_end_offset_ - cache_begin_offset_;
  }

  [[nodiscard]] const std::vector<term_run>& terms() const noexcept {
    return terms_;
  }

private:
  /// `begin` is a prefix sum of entry weights, so the weight of a range is a single subtraction.
  struct cached_entry : entry {
    cached_entry(entry&& content, std::size_t position) noexcept : entry{std::move(content)}, begin{position} {}

    std::size_t begin;
  };

  [[nodiscard]] raft_term search_term(log_index index) const noexcept;
  void evict_oldest() noexcept;

  log_position boundary_;
  log_index last_index_;
  std::vector<term_run> terms_;          ///< Runs of (boundary, last], ascending. Neighbours have different terms.
  ring_queue<cached_entry> entry_cache_; ///< Newest entries, contiguous up to `last_index_`.
  std::size_t cache_begin_offset_ = 0;   ///< Prefix sums at both ends of `entry_cache_`.
  std::size_t cache_end_offset_ = 0;
  std::size_t cache_bytes_max_;
};

} // namespace kommander
