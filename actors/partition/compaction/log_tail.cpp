#include "actors/partition/compaction/log_tail.hpp"

#include <algorithm>

namespace kommander {

std::optional<tail_requirement> log_tail::choose(std::span<const tail_requirement> needs, const log_sizes& sizes,
                                                 log_index removable, bool disk_is_low) {
  std::optional<tail_requirement> chosen;
  std::uint64_t charge = 0;
  for (const auto& need : needs) {
    if (chosen && chosen->after <= need.after)
      continue;
    auto cost = sizes.after(need.after);
    auto ordinary = std::min(cost, disk_is_low ? 0 : capacity_for(need));
    auto beyond = cost - ordinary;
    beyond -= std::min(beyond, disk_is_low ? 0 : need.snapshot_bytes.value_or(0));
    if (beyond > (need.snapshot_bytes ? options_.compact_every_bytes : 0))
      continue;
    chosen = need;
    charge = ordinary;
  }
  retains_entries_ = chosen && chosen->after < removable;
  charged_bytes_ = retains_entries_ ? charge : 0;
  share_.hold({0, charged_bytes_});
  return chosen;
}

std::uint64_t log_tail::capacity_for(const tail_requirement& need) const noexcept {
  auto others = share_.budget().used().bytes - charged_bytes_;
  auto limit = need.is_unresponsive ? options_.node_tail_bytes_max / 2 : options_.node_tail_bytes_max;
  return std::min(options_.log_tail_bytes_max, limit - std::min(limit, others));
}

} // namespace kommander
