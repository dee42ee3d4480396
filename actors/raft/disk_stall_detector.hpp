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
  static constexpr int recovery_timeout_factor = 10;
  /// Limit on probes per stall, so that a partition on a slow disk can still quiesce.
  static constexpr unsigned probes_max = 40;

  explicit disk_stall_detector(time_span stall_timeout) noexcept : stall_timeout_{stall_timeout} {}

  /// Write sequences must be ascending.
  void on_write_started(write_sequence write, time_point now) {
    pending_writes_.push_back({write, now});
  }

  /// All writes up to `write` are durable.
  void on_write_durable(write_sequence write, time_point now) {
    while (!pending_writes_.empty() && pending_writes_.front().write <= write) {
      auto started_at = pending_writes_.front().started_at;
      auto latency = now - started_at;
      pending_writes_.pop_front();
      if (latency >= stall_timeout_) {
        stalled_ = true;
        slow_write_latency_ = latency;
        slow_write_ended_at_ = now;
      }
      // A write that was queued behind a slow one says nothing about the current disk latency.
      auto is_fast = latency * fast_write_divisor <= stall_timeout_ && started_at >= slow_write_ended_at_;
      fast_write_streak_ = is_fast ? fast_write_streak_ + 1 : 0;
    }
    if (fast_write_streak_ >= fast_writes_min)
      stalled_ = false;
  }

  /// Updates the state. Returns true if the disk has stalled or recovered since the last call.
  bool update(time_point now) {
    if (!pending_writes_.empty() && now - pending_writes_.front().started_at >= stall_timeout_) {
      stalled_ = true;
      fast_write_streak_ = 0;
    } else if (pending_writes_.empty() && now - slow_write_ended_at_ >= stall_timeout_ * recovery_timeout_factor) {
      stalled_ = false;
    }
    return std::exchange(stall_reported_, stalled_) != stalled_;
  }

  /// True if the owner must step a `disk_probe_input`. Call this once per tick, after `look`.
  bool try_start_probe() noexcept {
    if (!stalled_)
      probe_count_ = 0;
    if (!stalled_ || !pending_writes_.empty() || probe_count_ == probes_max)
      return false;
    ++probe_count_;
    return true;
  }

  [[nodiscard]] time_span timeout() const noexcept {
    return stall_timeout_;
  }

  [[nodiscard]] bool stalled() const noexcept {
    return stalled_;
  }

  /// True if no write is in progress, and the disk is fast and reported as such.
  [[nodiscard]] bool is_idle() const noexcept {
    return pending_writes_.empty() && !stalled_ && !stall_reported_;
  }

  /// Returns the age of the oldest pending write or, if there is none, the latency of the last slow write.
  [[nodiscard]] time_span slowest(time_point now) const noexcept {
    return pending_writes_.empty() ? slow_write_latency_ : now - pending_writes_.front().started_at;
  }

  /// Releases unused queue memory.
  void shrink() {
    pending_writes_.shrink();
  }

private:
  struct pending {
    write_sequence write;
    time_point started_at;
  };

  time_span stall_timeout_;
  ring_queue<pending> pending_writes_;
  time_span slow_write_latency_{0};  ///< Duration of the last slow write.
  time_point slow_write_ended_at_{}; ///< End of the last slow write.
  unsigned fast_write_streak_ = 0;   ///< Fast writes since the last slow one.
  unsigned probe_count_ = 0;         ///< Probes issued during the current stall.
  bool stalled_ = false;
  bool stall_reported_ = false; ///< Last reported state.
};

} // namespace kommander
