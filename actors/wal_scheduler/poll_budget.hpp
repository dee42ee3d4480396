/// Decides whether an idle writer polls its mailbox before it sleeps. Pure.
///
/// The wake-up of a thread, and of an idle processor, can take as long as a sync. Polling saves it if the next write
/// comes soon. Otherwise it wastes processor time, or other threads have the processor. So polls that fail cause a pause.
#pragma once

#include <algorithm>

#include "kommander/types.hpp"

namespace kommander {

class poll_budget {
public:
  /// A poll in time earns one credit, up to this number.
  static constexpr int credits_max = 16;
  /// Credits that a failed poll costs, for each `limit` in its duration. Another thread may have had the processor.
  static constexpr int failure_cost = 2;
  /// Length of a pause, as a multiple of the duration of the failed poll. So an idle writer polls for 1 % of the time.
  static constexpr int pause_factor = 100;
  /// Maximum length of a pause.
  static constexpr duration pause_max = std::chrono::seconds{1};

  /// `limit`: the maximum duration of a poll. 0: no polls.
  explicit poll_budget(duration limit) noexcept : limit_{limit} {}

  /// Returns the end of a poll that begins now. `now`: no poll.
  [[nodiscard]] time_point end_of_poll(time_point now) const noexcept {
    return now < paused_until_ ? now : now + limit_;
  }

  /// Notes a poll that `end_of_poll` has allowed. It has ended because a message has come or its time was over.
  void polled(time_point begun, time_point now) noexcept {
    auto took = now - begun;
    credits_ =
      std::clamp<duration::rep>(credits_ + (took < limit_ ? 1 : -failure_cost * (took / limit_)), 0, credits_max);
    if (credits_ == 0)
      paused_until_ = now + std::min(took * pause_factor, pause_max);
  }

private:
  duration limit_;
  time_point paused_until_{};
  duration::rep credits_ = 0;
};

} // namespace kommander
