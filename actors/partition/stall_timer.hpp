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
    if (!waits || !waits_ || progress > progress_)
      since_ = now;
    waits_ = waits;
    progress_ = progress;
  }

  [[nodiscard]] std::chrono::milliseconds stalled_for(time_point now) const noexcept {
    return std::chrono::duration_cast<std::chrono::milliseconds>(waits_ && now > since_ ? now - since_ : time_span{0});
  }

private:
  time_point since_{};
  std::uint64_t progress_ = 0;
  bool waits_ = false;
};

} // namespace kommander
