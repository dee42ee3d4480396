/// Measures how long pending work has made no progress. Pure.
#pragma once

#include <chrono>
#include <cstdint>

#include "kommander/types.hpp"

namespace kommander {

/// Timing starts at the first update that finds pending work, so an idle partition needs no updates.
class stall_timer {
public:
  /// `progress` rises whenever the work advances.
  void update(bool waits, std::uint64_t progress, time_point now) noexcept {
    if (!waits || !has_pending_work_ || progress > progress_)
      last_progress_at_ = now;
    has_pending_work_ = waits;
    progress_ = progress;
  }

  [[nodiscard]] std::chrono::milliseconds stalled_for(time_point now) const noexcept {
    return std::chrono::duration_cast<std::chrono::milliseconds>(
      has_pending_work_ && now > last_progress_at_ ? now - last_progress_at_ : time_span{0});
  }

private:
  time_point last_progress_at_{};
  std::uint64_t progress_ = 0;
  bool has_pending_work_ = false;
};

} // namespace kommander
