/// Detects a disk stall from the latency of a partition's writes. Pure.
#pragma once

#include <utility>

#include "actors/common/ring_queue.hpp"
#include "kommander/types.hpp"

namespace kommander {

/// The disk is stalled once a write has taken `stall_timeout`, even if it is still pending. It recovers after several
/// consecutive fast writes, or after a long time without a slow one. An idle partition issues probes: writes whose only
/// purpose is to measure the disk.
class disk_stall_detector {
public:
  /// Consecutive fast writes that end a stall.
  static constexpr unsigned fast_writes_min = 3;
  /// A write is fast if it completes within the stall timeout divided by this number.
  static constexpr int fast_write_divisor = 4;
  /// A stall also ends this many timeouts after the last slow write.
  static constexpr int recovery_timeouts = 10;
  /// Limit on probes per stall, so that a partition on a slow disk can still quiesce.
  static constexpr unsigned probes_max = 40;

  explicit disk_stall_detector(time_span stall_timeout) noexcept : stall_timeout_{stall_timeout} {}

  /// Write sequences must be ascending.
  void on_write_started(write_sequence write, time_point now) {
    pending_.push_back({write, now});
  }

  /// All writes up to `write` are durable.
  void on_write_durable(write_sequence write, time_point now) {
    while (!pending_.empty() && pending_.front().write <= write) {
      auto started_at = pending_.front().started_at;
      auto latency = now - started_at;
      pending_.pop_front();
      if (latency >= stall_timeout_) {
        stalled_ = true;
        slow_latency_ = latency;
        slow_ended_at_ = now;
      }
      // A write that was queued behind a slow one says nothing about the current disk latency.
      auto is_fast = latency * fast_write_divisor <= stall_timeout_ && started_at >= slow_ended_at_;
      fast_writes_ = is_fast ? fast_writes_ + 1 : 0;
    }
    if (fast_writes_ >= fast_writes_min)
      stalled_ = false;
  }

  /// Updates the state. Returns true if the disk has stalled or recovered since the last call.
  bool update(time_point now) {
    if (!pending_.empty() && now - pending_.front().started_at >= stall_timeout_) {
      stalled_ = true;
      fast_writes_ = 0;
    } else if (pending_.empty() && now - slow_ended_at_ >= stall_timeout_ * recovery_timeouts) {
      stalled_ = false;
    }
    return std::exchange(reported_, stalled_) != stalled_;
  }

  /// True if the owner must step a `disk_probe_input`. Call this once per tick, after `look`.
  bool try_start_probe() noexcept {
    if (!stalled_)
      probes_ = 0;
    if (!stalled_ || !pending_.empty() || probes_ == probes_max)
      return false;
    ++probes_;
    return true;
  }

  [[nodiscard]] bool stalled() const noexcept {
    return stalled_;
  }

  /// True if no write is in progress, and the disk is fast and reported as such.
  [[nodiscard]] bool is_idle() const noexcept {
    return pending_.empty() && !stalled_ && !reported_;
  }

  /// Returns the age of the oldest pending write or, if there is none, the latency of the last slow write.
  [[nodiscard]] time_span slowest(time_point now) const noexcept {
    return pending_.empty() ? slow_latency_ : now - pending_.front().started_at;
  }

  /// Releases unused queue memory.
  void shrink() {
    pending_.shrink();
  }

private:
  struct pending {
    write_sequence write;
    time_point started_at;
  };

  time_span stall_timeout_;
  ring_queue<pending> pending_;
  time_span slow_latency_{0};  ///< Duration of the last slow write.
  time_point slow_ended_at_{}; ///< End of the last slow write.
  unsigned fast_writes_ = 0;   ///< Fast writes since the last slow one.
  unsigned probes_ = 0;        ///< Probes issued during the current stall.
  bool stalled_ = false;
  bool reported_ = false; ///< Last reported state.
};

} // namespace kommander
