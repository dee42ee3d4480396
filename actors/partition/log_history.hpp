/// Decides how many bytes of recent entries a log keeps for feeds that return. Pure.
///
/// One half of the node's limit is divided evenly, so each partition has some history. The other half goes to the partitions
/// that write first, so a few busy ones among many get their whole limit.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>

#include "actors/common/node_budget.hpp"
#include "kommander/config.hpp"

namespace kommander {

class log_history {
public:
  /// `budget` counts the partitions of the node as its entries, and their bytes beyond the even share.
  log_history(const compaction_settings& options, std::shared_ptr<node_budget> budget)
    : partition_max_{options.history_bytes_max},
      half_{options.node_history_bytes_max / 2},
      share_{std::move(budget)} {
    share_.hold({1, 0});
  }

  /// Returns the bytes that may stay. `log_bytes`: present size of the log.
  std::uint64_t choose(std::uint64_t log_bytes, bool disk_is_low) {
    if (partition_max_ == 0)
      return 0;
    auto all = share_.budget().taken();
    auto even = half_ / all.entries;
    auto room = half_ - std::min(half_, all.bytes - charged_);
    auto allowed = disk_is_low ? 0 : std::min(partition_max_, even + room);
    auto kept = std::min(allowed, log_bytes);
    charged_ = kept - std::min(kept, even);
    share_.hold({1, charged_});
    return allowed;
  }

private:
  std::uint64_t partition_max_;
  std::uint64_t half_;
  budget_share share_;
  std::uint64_t charged_ = 0;
};

} // namespace kommander
