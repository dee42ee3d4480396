/// Decides whether a writer yields the processor before it writes a group, so that more partitions join the group. Pure.
///
/// A wake-up of the writer can take the processor from the thread that steps the partitions. The writer then syncs the
/// writes of a few partitions, although the others were about to write. A yield lets that thread finish. On an idle
/// processor, it returns at once. If other programs use the processor, yields last long, and so they cause a pause.
#pragma once

#include <cstddef>

#include "actors/wal_scheduler/poll_budget.hpp"
#include "kommander/types.hpp"

namespace kommander {

class group_gatherer {
public:
  /// A writer yields only if its recent groups had this mean number of writes. So a single proposal never waits.
  static constexpr double mean_writes_min = 4;
  /// Maximum number of yields for one group.
  static constexpr unsigned yields_max = 16;
  /// A longer yield counts as a failed poll: see `poll_budget`. It is shorter than the time slice of a busy program.
  static constexpr duration yield_time_max = std::chrono::microseconds{1500};

  /// `writes_max`: the number of writes in a full group.
  explicit group_gatherer(std::size_t writes_max) noexcept : writes_max_{writes_max} {}

  /// True if the recent groups had many writes.
  [[nodiscard]] bool is_crowded() const noexcept {
    return mean_writes_ >= mean_writes_min;
  }

  /// True if the writer should yield now. `waiting`: the number of writes that it has.
  [[nodiscard]] bool yields(std::size_t waiting, time_point now) const noexcept {
    return is_crowded() && waiting < writes_max_ && yields_ < yields_max && budget_.end_of_poll(now) > now;
  }

  /// Notes a yield that `yields` has allowed.
  void yielded(time_point begun, time_point now) noexcept {
    ++yields_;
    budget_.polled(begun, now);
  }

  /// Notes a group of `writes` writes, and begins the next one.
  void wrote(std::size_t writes) noexcept {
    mean_writes_ = (3 * mean_writes_ + static_cast<double>(writes)) / 4;
    yields_ = 0;
  }

private:
  std::size_t writes_max_;
  poll_budget budget_{yield_time_max};
  double mean_writes_ = 0;
  unsigned yields_ = 0; ///< Since the last group.
};

} // namespace kommander
