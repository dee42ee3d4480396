/// Decides which entries a log keeps only for its followers, to spare them a snapshot. Pure.
///
/// A tail helps a follower only if it is complete. So the log keeps all entries that a follower lacks, or none for it:
///  - Up to `bytes_max` per partition, as far as the budget of the node has room.
///  - A follower that does not answer gets only half of that budget. The other half stays for those that live.
///  - During and after a snapshot, the tail may be larger by the size of that snapshot and by `slack_bytes`. A second
///    snapshot would cost more. The number of transfers bounds these bytes.
///  - On a disk that is nearly full, only a snapshot keeps entries, up to `slack_bytes`.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>

#include "actors/common/node_budget.hpp"
#include "actors/partition/log_sizes.hpp"

namespace kommander {

struct tail_options {
  std::uint64_t bytes_max = 0;      ///< Maximum tail of a partition.
  std::uint64_t node_bytes_max = 0; ///< Maximum of all tails of the node.
  std::uint64_t slack_bytes = 0;    ///< Further bytes for a snapshot of any size.
  duration grace{0};                ///< Silence of a follower after which it keeps no entries.
};

/// Entries that a follower needs.
struct tail_need {
  log_index after;      ///< It needs the entries after this one.
  bool is_away = false; ///< True if it does not answer.
  /// Bytes of the snapshot that it receives, or after which it catches up. Unset: there is none.
  std::optional<std::uint64_t> snapshot_bytes = {};
  node_id receiver = {}; ///< The follower, if the transfer runs. 0: no transfer.
};

class log_tail {
public:
  /// `budget` counts the tails of all partitions of the node.
  log_tail(const tail_options& options, std::shared_ptr<node_budget> budget)
    : options_{options},
      share_{std::move(budget)} {}

  /// Returns the earliest need that the limits allow, if any. `removable`: last entry that only the tail would keep.
  std::optional<tail_need> choose(std::span<const tail_need> needs, const log_sizes& sizes, log_index removable,
                                  bool disk_is_low);

  /// True if the last choice keeps removable entries.
  [[nodiscard]] bool holds() const noexcept {
    return holds_;
  }

private:
  [[nodiscard]] std::uint64_t room_for(const tail_need& need) const noexcept;

  tail_options options_;
  budget_share share_;
  std::uint64_t charged_ = 0;
  bool holds_ = false;
};

} // namespace kommander
