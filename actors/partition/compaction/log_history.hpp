/// Decides how many bytes of recent entries a log retains for feeds that reconnect. Pure.
///
/// Half of the node's limit is split evenly, so every partition has some history. The other half is first come, first
/// served, so a few busy partitions among many can reach their full limit.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>

#include "actors/common/node_budget.hpp"
#include "kommander/config.hpp"

namespace kommander {

class log_history {
public:
  /// In `budget`, the entry count is the number of partitions, and the bytes are their usage above the even share.
  log_history(const compaction_settings& options, std::shared_ptr<node_budget> budget)
    : partition_bytes_max_{options.history_bytes_max},
      half_node_budget_{options.node_history_bytes_max / 2},
      share_{std::move(budget)} {
    share_.hold({1, 0});
  }

  /// Returns how many bytes may be retained. `log_bytes`: the current log size.
  std::uint64_t choose(std::uint64_t log_bytes, bool disk_is_low) {
    if (partition_bytes_max_ == 0)
      return 0;
    auto all = share_.budget().used();
    auto even = half_node_budget_ / all.entries;
    auto available = half_node_budget_ - std::min(half_node_budget_, all.bytes - charged_bytes_);
    auto allowed = disk_is_low ? 0 : std::min(partition_bytes_max_, even + available);
    auto retained = std::min(allowed, log_bytes);
    charged_bytes_ = retained - std::min(retained, even);
    share_.hold({1, charged_bytes_});
    return allowed;
  }

private:
  std::uint64_t partition_bytes_max_;
  std::uint64_t half_node_budget_;
  budget_share share_;
  std::uint64_t charged_bytes_ = 0;
};

} // namespace kommander
