/// Order of the cursors of one key through splits and merges, and what follows from it for whole positions. Pure.
///
/// All cursors have begun and have keys. Those of a position ascend.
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
  return cursor.next == after_all ? partition_id{} : cursor.source;
}

/// True if `x` comes before `y`, for a key of both.
inline bool precedes(const log_cursor& x, const log_cursor& y) noexcept {
  if (log_of(x) && log_of(x) == log_of(y))
    return x.next < y.next;
  auto step = [](const log_cursor& each) {
    return log_of(each) ? std::pair{each.era, 1} : std::pair{each.operation, 0};
  };
  return step(x) < step(y);
}

/// Returns the cursors with any of these keys.
inline std::span<const log_cursor> cursors_of(std::span<const log_cursor> all, hash_range keys) noexcept {
  auto first = std::ranges::partition_point(all, [&](const log_cursor& each) { return each.keys.last < keys.first; });
  return {first, std::find_if(first, all.end(), [&](const log_cursor& each) { return each.keys.first > keys.last; })};
}

/// Returns a cursor for each key of `x` or `y`: the earlier or the later one, if both have the key.
inline std::vector<log_cursor> combined(std::span<const log_cursor> x, std::span<const log_cursor> y,
                                        bool takes_later) {
  std::vector<std::uint32_t> cuts;
  for (auto side : {x, y})
    for (const auto& each : side)
      cuts.insert(cuts.end(), {each.keys.first, each.keys.last + 1});
  std::ranges::sort(cuts);
  cuts.erase(std::unique(cuts.begin(), cuts.end()), cuts.end());
  std::vector<log_cursor> all;
  for (std::size_t i = 1; i < cuts.size(); ++i) {
    hash_range keys{cuts[i - 1], cuts[i] - 1};
    auto of_x = cursors_of(x, keys), of_y = cursors_of(y, keys);
    if (of_x.empty() && of_y.empty())
      continue;
    auto takes_y = of_x.empty() || (!of_y.empty() && precedes(of_x.front(), of_y.front()) == takes_later);
    auto next = takes_y ? of_y.front() : of_x.front();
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
