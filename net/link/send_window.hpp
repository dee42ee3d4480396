/// Adaptive limit on a link's in-flight bytes. A heartbeat queues behind all of them, so they must drain from the
/// socket within a fraction of a second at any network speed. No thread, clock or socket.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "kommander/types.hpp"

namespace kommander::net {

/// The window equals the bytes acknowledged in the last one or two periods. A period is longer than an unloaded round
/// trip, so the window doubles every round trip until a queue builds up, and then levels off.
class send_window {
public:
  /// Window of an idle link, in bytes.
  static constexpr std::size_t window_min = std::size_t{32} << 10;

  /// Lower bound of the body size limit, and the amount that a receiver acknowledges immediately.
  static constexpr std::size_t step_bytes = window_min / 2;

  /// Records that the link has sent `total` bytes in this epoch.
  void on_sent(std::uint64_t total, time_point now) noexcept {
    if (!rtt_sample_ && total > acked_bytes_)
      rtt_sample_ = {total, now};
  }

  /// Records that the peer has acknowledged `total` bytes in this epoch.
  void on_acked(std::uint64_t total, time_point now) noexcept {
    if (rtt_sample_ && total >= rtt_sample_->first) {
      min_rtt_ = std::min(min_rtt_, now - rtt_sample_->second);
      rtt_sample_.reset();
    }
    advance(now);
    current_period_bytes_ += total - acked_bytes_;
    acked_bytes_ = total;
  }

  /// Returns how many bytes may be unacknowledged before entries must wait.
  std::size_t window(time_point now) noexcept {
    advance(now);
    return std::max<std::size_t>(window_min, previous_period_bytes_ + current_period_bytes_);
  }

  /// Returns the maximum size of the next body.
  std::size_t body_bytes(time_point now) noexcept {
    return std::max(step_bytes, window(now) / 4);
  }

private:
  static constexpr time_span target_queue_delay = std::chrono::milliseconds{125};

  void advance(time_point now) noexcept {
    auto period = min_rtt_ + target_queue_delay;
    if (now - period_start_ < period)
      return;
    auto is_next = now - period_start_ < 2 * period;
    previous_period_bytes_ = is_next ? current_period_bytes_ : 0;
    current_period_bytes_ = 0;
    period_start_ = is_next ? period_start_ + period : now;
  }

  time_span min_rtt_ = std::chrono::milliseconds{500};             ///< Minimum observed round-trip time.
  std::optional<std::pair<std::uint64_t, time_point>> rtt_sample_; ///< Offset and send time of the timed frame.
  std::uint64_t acked_bytes_ = 0;
  time_point period_start_{};
  std::uint64_t current_period_bytes_ = 0;  ///< Bytes acknowledged in this period.
  std::uint64_t previous_period_bytes_ = 0; ///< Bytes acknowledged in the previous period.
};

} // namespace kommander::net
