/// Detects a state machine that has stopped applying committed entries. Pure.
#pragma once

#include <utility>

#include "kommander/types.hpp"

namespace kommander {

/// The state machine is stalled if committed entries have been waiting for `timeout` and it has applied none of them.
/// It recovers once it has applied everything that was committed at the previous check. A slow state machine that still
/// makes progress is not stalled.
class apply_stall_detector {
public:
  apply_stall_detector(time_span timeout, time_point now) noexcept : timeout_{timeout}, last_progress_{now} {}

  /// Returns true if the state machine has stalled or recovered since the last call.
  bool update(log_index applied, log_index committed, time_point now) noexcept {
    if (applied != applied_index_ || applied >= commit_index_)
      last_progress_ = now; // an entry was applied, or none was waiting at the last check
    auto is_stalled = now - last_progress_ >= timeout_ || (stalled_ && applied < commit_index_);
    applied_index_ = applied;
    commit_index_ = committed;
    return std::exchange(stalled_, is_stalled) != is_stalled;
  }

  [[nodiscard]] bool stalled() const noexcept {
    return stalled_;
  }

  [[nodiscard]] time_span timeout() const noexcept {
    return timeout_;
  }

  /// Returns the time since the last applied entry, or since no entry was waiting.
  [[nodiscard]] time_span stalled_for(time_point now) const noexcept {
    return now - last_progress_;
  }

private:
  time_span timeout_;
  time_point last_progress_;
  log_index applied_index_;
  log_index commit_index_;
  bool stalled_ = false;
};

} // namespace kommander
