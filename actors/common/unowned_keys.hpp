/// The key hashes that no partition owns, because their partition was removed. Pure.
#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "kommander/partition_map.hpp"

namespace kommander {

/// Returns the gaps between the ranges of the routed partitions, ascending.
inline std::vector<hash_range> unowned_ranges(const partition_map& map) {
  std::vector<hash_range> owned, gaps;
  for (const auto& partition : map.partitions)
    if (partition.routed && partition.state != partition_state::removed)
      owned.push_back(partition.range); // during a split, the new partition's range lies within that of its source
  std::ranges::sort(owned);
  std::uint32_t next = 0;
  for (const auto& range : owned) {
    if (next < range.first)
      gaps.push_back({next, range.first - 1});
    next = std::max(next, range.last + 1);
  }
  if (next <= key_hash_max)
    gaps.push_back({next, key_hash_max});
  return gaps;
}

/// Returns the command that gives these key hashes an owner.
inline std::string create_command_for(const hash_range& gap) {
  return "kommanderctl partition create --keys " + std::to_string(gap.first) + " " + std::to_string(gap.last);
}

/// Returns the error message for a request whose key has no owner in `map`.
inline std::string unowned_key_error(const partition_map& map, std::uint32_t key_hash) {
  auto text = "no partition owns the key hash " + std::to_string(key_hash);
  for (const auto& gap : unowned_ranges(map))
    if (gap.contains(key_hash))
      text += ". Create an empty one for its range: " + create_command_for(gap);
  return text;
}

} // namespace kommander
