/// Exact size and per-group row counts of a partition, bucketed by key hash. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "kommander/encoding.hpp"
#include "kommander/store.hpp"

namespace kommander::row_storage {

/// The key space has 65,536 buckets.
inline constexpr unsigned bucket_bits = 15;

inline std::uint16_t bucket_of(std::uint32_t key_hash) {
  return static_cast<std::uint16_t>(key_hash >> bucket_bits);
}

inline hash_range hashes_of(std::uint16_t bucket) {
  auto first = std::uint32_t{bucket} << bucket_bits;
  return {first, first + ((1U << bucket_bits) - 1)};
}

struct bucket_content {
  std::int64_t size = 0;   ///< In bytes. 0: the bucket has no rows.
  std::string counts = {}; ///< `row_counts`, encoded to save memory. Empty if no row has a group.
};
KOMMANDER_FIELDS(bucket_content, size, counts)

/// New bucket contents. If a bucket appears twice, the last one wins.
using bucket_list = std::vector<std::pair<std::uint16_t, bucket_content>>;

struct bucket_delta {
  std::int64_t size = 0;
  std::map<std::string, std::int64_t> rows = {}; ///< By group.

  /// Counts an added (1) or removed (-1) row.
  void count(const store_rules& rules, std::string_view name, bool listed, int change);
};

using size_changes = std::map<std::uint16_t, bucket_delta>;

class size_histogram {
public:
  /// Returns the non-empty buckets.
  [[nodiscard]] const std::map<std::uint16_t, bucket_content>& buckets() const noexcept {
    return buckets_;
  }

  /// A wrong blind write can make the sum negative, which must not look like a huge partition.
  [[nodiscard]] std::uint64_t total() const noexcept {
    return total_bytes_ > 0 ? static_cast<std::uint64_t>(total_bytes_) : 0;
  }

  [[nodiscard]] const row_counts& counts() const noexcept {
    return counts_;
  }

  /// Returns the buckets that differ after the changes.
  [[nodiscard]] bucket_list after(const size_changes& changes) const;

  /// Returns the counts of the buckets that `keys` touches, after the changes to them. Only a call with other `keys` than
  /// the last one visits the buckets outside, of which a split or merge leaves tens of thousands.
  [[nodiscard]] row_counts counts_in(hash_range keys, const size_changes& changes);

  /// Replaces buckets. Returns true if any row counts changed.
  bool set(bucket_list changed);

  /// Returns a bucket boundary and the exact size below it. The best boundary is recomputed whenever 3 % of the size
  /// has changed. If all rows are in one bucket, nothing is below it.
  state_midpoint middle();

private:
  [[nodiscard]] bool is_outside(std::uint16_t bucket) const noexcept;
  void recount_outside(hash_range keys);
  void recompute_midpoint();

  std::map<std::uint16_t, bucket_content> buckets_;
  row_counts counts_;
  hash_range counted_keys_ = {}; ///< Of the last call of `counts_in`.
  row_counts counts_outside_;    ///< Of the buckets that `counted_keys_` does not touch.
  std::int64_t total_bytes_ = 0;
  std::uint16_t midpoint_bucket_ = 0; ///< First bucket of the upper part.
  std::int64_t bytes_below_midpoint_ = 0;
  std::int64_t bytes_changed_since_search_ = 0; ///< Size of all changes since the last search.
};

} // namespace kommander::row_storage
