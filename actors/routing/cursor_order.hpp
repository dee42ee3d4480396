/// Orders the cursors of a key across splits and merges, and extends that order to whole feed positions. Pure.
///
/// All cursors must have started and have keys. The cursors of a position are sorted by key.
#pragma once

#include <algorithm>
#include <span>
#include <vector>

#include "kommander/detail/applied_reads.hpp"

namespace kommander {

/// Returns the partition to which `next` belongs. 0: the cursor is between two partitions.
inline partition_id log_of(const log_cursor& cursor) noexcept {
  if (cursor.stage == cursor_stage::reading)
    return cursor.partition;
  return cursor.next == end_of_log ? partition_id{} : cursor.source;
}

/// True if `x` comes before `y` for a key that both cover.
inline bool precedes(const log_cursor& x, const log_cursor& y) noexcept {
  if (log_of(x) && log_of(x) == log_of(y))
    return x.next < y.next;
  auto step = [](const log_cursor& each) {
    return log_of(each) ? std::pair{each.era, 1} : std::pair{each.operation, 0};
  };
  return step(x) < step(y);
}

/// Returns the cursors that overlap `keys`.
inline std::span<const log_cursor> cursors_of(std::span<const log_cursor> all, hash_range keys) noexcept {
  auto first = std::ranges::partition_point(all, [&](const log_cursor& each) { return each.keys.last < keys.first; });
  return {first, std::find_if(first, all.end(), [&](const log_cursor& each) { return each.keys.first > keys.last; })};
}

/// Returns cursors for the union of both key sets. Where they overlap, picks the earlier or the later cursor.
inline std::vector<log_cursor> combined(std::span<const log_cursor> x, std::span<const log_cursor> y, bool pick_later) {
  std::vector<std::uint32_t> bounds;
  for (auto side : {x, y})
    for (const auto& each : side)
      bounds.insert(bounds.end(), {each.keys.first, each.keys.last + 1});
  std::ranges::sort(bounds);
  bounds.erase(std::unique(bounds.begin(), bounds.end()), bounds.end());
  std::vector<log_cursor> all;
  for (std::size_t i = 1; i < bounds.size(); ++i) {
    hash_range keys{bounds[i - 1], bounds[i] - 1};
    auto of_x = cursors_of(x, keys), of_y = cursors_of(y, keys);
    if (of_x.empty() && of_y.empty())
      continue;
    auto pick_y = of_x.empty() || (!of_y.empty() && precedes(of_x.front(), of_y.front()) == pick_later);
    auto next = pick_y ? of_y.front() : of_x.front();
    if (!all.empty() && all.back().keys.last + 1 == keys.first) {
      next.keys = all.back().keys;
      if (next == all.back()) {
        all.back().keys.last = keys.last;
        continue;
      }
    }
    next.keys = keys;
    all.push_back(next);
  }
  return all;
}

} // namespace kommander
