/// Decides which partition is split or merged next, and why others are not (include/reference/growth.md). Pure.
///
/// A split begins above `split_bytes`, and a merge below a quarter of it. So the result of a merge is far from a split, and
/// the two parts of a split are far from a merge.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "actors/replicated/map_command.hpp"
#include "actors/replicated/replica_choice.hpp"
#include "kommander/diagnosis.hpp"

namespace kommander {

/// Number of partitions at which automatic splits end.
inline constexpr std::size_t automatic_partitions_max = 10'000;

/// Maximum length of `growth_plan::blocked`.
inline constexpr std::size_t blocked_resizes_max = 64;

/// The last automatic operation with a partition as its source, which was rolled back.
struct failed_resize {
  std::string reason;
  bool may_repeat = false; ///< True if its pause is over.
};

/// Facts that neither the map nor the diagnosis has.
struct growth_history {
  bool is_paused = false;                 ///< True during a `pause_resizing`.
  std::set<partition_id> long_small = {}; ///< Partitions for which `is_small` has held for long enough.
  std::map<partition_id, failed_resize> failures = {};
};

struct growth_plan {
  std::optional<map_begin> next;       ///< Unset: no operation may begin now.
  std::string why;                     ///< Cause of `next`, for the log.
  std::vector<blocked_resize> blocked; ///< Ascending by partition.
};

constexpr bool is_small(std::uint64_t size, std::uint64_t split_bytes) noexcept {
  return size < split_bytes / 4;
}

/// Returns the sizes of a diagnosis for the placement, with the ids of the map. `split_bytes` may be 0.
replica_sizes sizes_in(const diagnosis& judged, const partition_map& map, std::uint64_t split_bytes);

/// The diagnosis may be older or newer than the map: a size counts only for the generation that the map has. `split_bytes` is
/// not 0.
growth_plan plan_growth(const partition_map& map, const diagnosis& judged, std::uint64_t split_bytes,
                        const growth_history& history);

} // namespace kommander
