/// Decides which entries a log keeps only for its followers, to spare them a snapshot. Pure.
///
/// A tail helps only if it is complete, so the log retains either all entries that a follower lacks or none:
///  - Up to `log_tail_bytes_max` per partition, within the node's budget.
///  - Silent followers and read-only members get only half of that budget. The other half is reserved for live voters.
///  - During and after a snapshot, the tail may be larger by the size of that snapshot and by `compact_every_bytes`.
///    A second snapshot would cost more. The number of transfers bounds these bytes.
///  - On a disk that is nearly full, only a snapshot keeps entries, up to `compact_every_bytes`.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>

#include "actors/common/node_budget.hpp"
#include "actors/partition/compaction/log_sizes.hpp"
#include "kommander/config.hpp"

namespace kommander {

/// Entries that a follower needs.
struct tail_requirement {
  log_index after;              ///< It needs the entries after this one.
  bool is_unresponsive = false; ///< Also set for read-only members.
  /// Size of the snapshot that it is receiving or catching up from. Unset: there is none.
  std::optional<std::uint64_t> snapshot_bytes = {};
  raft_id receiver = {}; ///< The follower, while a snapshot transfer is running. Otherwise 0.
};

class log_tail {
public:
  /// `budget` is shared by all partitions on the node.
  log_tail(const compaction_settings& options, std::shared_ptr<node_budget> budget)
    : options_{options},
      share_{std::move(budget)} {}

  /// Returns the oldest requirement that fits the limits. `removable`: the last entry that only the tail would retain.
  std::optional<tail_requirement> choose(std::span<const tail_requirement> needs, const log_sizes& sizes,
                                         log_index removable, bool disk_is_low);

  /// True if the last choice retains entries that could otherwise be removed.
  [[nodiscard]] bool retains_entries() const noexcept {
    return retains_entries_;
  }

private:
  [[nodiscard]] std::uint64_t capacity_for(const tail_requirement& need) const noexcept;

  compaction_settings options_;
  budget_share share_;
  std::uint64_t charged_bytes_ = 0;
  bool retains_entries_ = false;
};

} // namespace kommander
