/// Estimates the size of a range of committed entries in little memory, without reading them. Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "kommander/types.hpp"

namespace kommander {

/// Samples a running total at some indexes and interpolates between them. Entries from before startup are assumed to
/// have the mean size of the later ones.
class log_sizes {
public:
  /// The next added entry follows `index`.
  explicit log_sizes(log_index index) : marks_{{index, 0}} {}

  void add(std::uint64_t entries, std::uint64_t bytes) {
    mark next{marks_.back().index + entries, marks_.back().total + bytes};
    auto known = marks_.back().total - marks_.front().total;
    if (marks_.size() > 1 && next.total - marks_[marks_.size() - 2].total <= known / parts)
      marks_.back() = next;
    else
      marks_.push_back(next);
  }

  /// Releases the marks of the entries up to `index`.
  void forget(log_index index) {
    auto needed = std::ranges::upper_bound(marks_, index, {}, &mark::index) - marks_.begin() - 1;
    auto unneeded = std::min(needed, std::ssize(marks_) - 2);
    if (unneeded > 0)
      marks_.erase(marks_.begin(), marks_.begin() + unneeded);
  }

  /// Returns the bytes of all entries after `index`.
  [[nodiscard]] std::uint64_t after(log_index index) const noexcept {
    auto next = std::ranges::upper_bound(marks_, index, {}, &mark::index);
    if (next == marks_.end())
      return 0;
    auto mean = next == marks_.begin() ? mean_between(marks_.front(), marks_.back()) : mean_between(next[-1], *next);
    auto entries = static_cast<double>(distance(index, next->index));
    return marks_.back().total - next->total + static_cast<std::uint64_t>(mean * entries);
  }

private:
  /// Batches share a mark until it covers 1/`parts` of the known bytes, which bounds the error.
  static constexpr std::uint64_t parts = 16;

  struct mark {
    log_index index;
    std::uint64_t total = 0;
  };

  static double mean_between(const mark& from, const mark& to) noexcept {
    auto entries = distance(from.index, to.index);
    return entries == 0 ? 0 : static_cast<double>(to.total - from.total) / static_cast<double>(entries);
  }

  std::vector<mark> marks_; ///< Ascending, and never empty.
};

} // namespace kommander
