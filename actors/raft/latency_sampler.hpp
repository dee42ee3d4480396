/// Measures how long one replica takes to store the leader's entries, one entry at a time. Pure.
#pragma once

#include <algorithm>

#include "kommander/types.hpp"

namespace kommander {

class latency_sampler {
public:
  /// Call on every tick. The replica has entries up to `stored`, and the leader's log ends at `last`.
  void update(log_index stored, log_index last, time_point now) noexcept {
    if (stored < awaited_) {
      pending_for_ = now - started_at_;
      return;
    }
    if (stored > stored_at_start_)
      last_latency_ = pending_for_;
    stored_at_start_ = stored;
    awaited_ = last;
    started_at_ = now;
    pending_for_ = {};
  }

  /// Replaces the last sample with one that was measured elsewhere.
  void record(time_span latency) noexcept {
    last_latency_ = latency;
  }

  /// Returns the last sample, or the age of the current one if that is longer.
  [[nodiscard]] time_span latency() const noexcept {
    return std::max(last_latency_, pending_for_);
  }

private:
  log_index awaited_; ///< The current sample ends when the replica has this entry.
  log_index stored_at_start_;
  time_point started_at_{};
  time_span pending_for_{};
  time_span last_latency_{};
};

} // namespace kommander
