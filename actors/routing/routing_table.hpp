/// Maps a key hash to the routed partition that owns it. Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <optional>
#include <vector>

#include "kommander/partition_map.hpp"

namespace kommander {

class routing_table {
public:
  /// An empty table.
  routing_table() = default;

  explicit routing_table(const partition_map& map) {
    for (const auto& partition : map.partitions)
      if (partition.routed && partition.state != partition_state::removed
          && partition.state != partition_state::receiving)
        routes_.push_back({partition.range.first, partition.range.last, partition.id});
    std::ranges::sort(routes_, {}, &route::first);
  }

  /// Returns the same result as `partition_map::route`, but uses a binary search. Unset if no partition owns the hash.
  [[nodiscard]] std::optional<partition_id> find(std::uint32_t key_hash) const noexcept {
    auto after = std::ranges::upper_bound(routes_, key_hash, {}, &route::first);
    if (after == routes_.begin())
      return std::nullopt;
    const auto& found = *std::prev(after);
    return key_hash <= found.last ? std::optional{found.owner} : std::nullopt;
  }

private:
  struct route {
    std::uint32_t first = 0;
    std::uint32_t last = 0;
    partition_id owner;
  };

  std::vector<route> routes_; ///< Sorted and disjoint.
};

} // namespace kommander
