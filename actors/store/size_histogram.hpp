/// Exact size of a partition's rows, by buckets of key hashes. Pure.
#pragma once

#include <cstdint>
#include <cstdlib>
#include <map>

#include "kommander/state_machine.hpp"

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

/// Growth of buckets, in bytes.
using size_changes = std::map<std::uint16_t, std::int64_t>;

class size_histogram {
public:
  /// Returns the buckets with rows.
  [[nodiscard]] const std::map<std::uint16_t, std::int64_t>& buckets() const noexcept {
    return buckets_;
  }

  [[nodiscard]] std::int64_t of(std::uint16_t bucket) const {
    auto found = buckets_.find(bucket);
    return found != buckets_.end() ? found->second : 0;
  }

  [[nodiscard]] std::uint64_t total() const noexcept {
    return static_cast<std::uint64_t>(total_);
  }

  void add(const size_changes& changes) {
    for (auto [bucket, growth] : changes) {
      if ((buckets_[bucket] += growth) == 0)
        buckets_.erase(bucket);
      total_ += growth;
      below_ += bucket < border_ ? growth : 0;
      drift_ += std::abs(growth);
    }
  }

  /// Returns a border of buckets with its exact size below. A search for the best one follows each change of 3 % of the size.
  /// If all rows are in one bucket, nothing is below.
  state_middle middle() {
    if (buckets_.empty())
      return {};
    if (drift_ > total_ / 32 || (buckets_.size() > 1 && (below_ == 0 || below_ == total_)))
      find_middle();
    return {hashes_of(border_).first, static_cast<std::uint64_t>(below_)};
  }

private:
  void find_middle() {
    drift_ = below_ = 0;
    border_ = buckets_.begin()->first;
    std::int64_t sum = 0;
    for (auto [bucket, size] : buckets_) {
      if (std::abs(2 * sum - total_) > std::abs(2 * below_ - total_))
        break;
      border_ = bucket;
      below_ = sum;
      sum += size;
    }
  }

  std::map<std::uint16_t, std::int64_t> buckets_;
  std::int64_t total_ = 0;
  std::uint16_t border_ = 0; ///< First bucket of the upper part.
  std::int64_t below_ = 0;
  std::int64_t drift_ = 0; ///< Size of all changes since the last search.
};

} // namespace kommander::row_storage
