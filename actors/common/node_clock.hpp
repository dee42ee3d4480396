/// A node's log clock. All partitions on the node draw their tickets from it, so tickets stay unique even when they
/// move to another partition. Lock-free and thread-safe.
///
/// It advances with the steady clock, starting from the latest ticket in any local log. Wall clocks count only as a
/// majority (see voter_clocks.hpp), so neither a wrong clock on a minority of nodes nor a request can move it. It never
/// goes backwards but may jump ahead, which is why durations use the steady time instead (see stopwatch.hpp).
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <string>

#include "actors/common/voter_clocks.hpp"
#include "kommander/status.hpp"
#include "kommander/types.hpp"

namespace kommander {

class node_clock {
public:
  /// Wall clocks within this distance count as equal. It allows for the delay in collecting their readings.
  static constexpr std::chrono::milliseconds tolerance{250};

  explicit node_clock(raft_id node) noexcept : node_{node.value()} {}

  /// Returns the log time in milliseconds since 1970. In all functions, `now` is the steady clock time.
  [[nodiscard]] std::uint64_t milliseconds(time_point now) const noexcept {
    return std::min(steady(now) + clock_offset_ms_.load(std::memory_order_relaxed), hlc_timestamp::milliseconds_max);
  }

  /// Returns a timestamp greater than all issued or observed ones.
  hlc_timestamp issue(time_point now) noexcept {
    auto time = milliseconds(now) << hlc_timestamp::counter_bits;
    auto seen = last_timestamp_.load(std::memory_order_relaxed);
    auto next = seen;
    do
      next = std::max(time, seen + 1);
    while (!last_timestamp_.compare_exchange_weak(seen, next, std::memory_order_relaxed));
    return {next, node_};
  }

  /// Observes a ticket from a log. Ignores tickets beyond `milliseconds_max`, which are corrupt or forged.
  void observe(const hlc_timestamp& ticket, time_point now) noexcept {
    if (ticket.milliseconds() > hlc_timestamp::milliseconds_max)
      return;
    raise(last_timestamp_, ticket.time);
    advance(ticket.milliseconds(), now);
  }

  /// Advances the clock to at least this time. Ignores times beyond `milliseconds_max` (a broken clock).
  void advance(std::uint64_t milliseconds, time_point now) noexcept {
    if (milliseconds <= hlc_timestamp::milliseconds_max && milliseconds > steady(now))
      raise(clock_offset_ms_, milliseconds - steady(now));
  }

  /// Adopts the wall clocks of a majority of the cluster.
  void synchronize(const wall_clock_bounds& wall, time_point now) noexcept {
    advance(wall.earliest, now);
    upper_offset_ms_.store(offset_of(wall.latest, now), std::memory_order_relaxed);
    is_synchronized_.store(true, std::memory_order_relaxed);
  }

  /// Records the wall clocks of a partition whose majority is only a minority of the cluster. They merely raise the
  /// uncertainty, which triggers a poll.
  void suggest(std::uint64_t latest, time_point now) noexcept {
    raise(upper_offset_ms_, offset_of(latest, now));
  }

  /// Returns how far real time may be ahead of this clock, or 0 if that is within `tolerance`.
  [[nodiscard]] std::chrono::milliseconds uncertainty() const noexcept {
    auto latest = upper_offset_ms_.load(std::memory_order_relaxed);
    std::chrono::milliseconds gap(latest - std::min(latest, clock_offset_ms_.load(std::memory_order_relaxed)));
    return gap > tolerance ? gap : std::chrono::milliseconds{0};
  }

  /// True if the node should poll the wall clocks of all voters. Otherwise they count only at elections.
  [[nodiscard]] bool needs_poll() const noexcept {
    return !is_synchronized_.load(std::memory_order_relaxed) || uncertainty().count() > 0;
  }

  /// Observes another node's timestamp, unless it is too far ahead. `wall` is in milliseconds since 1970.
  failure_or<done> follow(const hlc_timestamp& seen, std::uint64_t wall, time_point now) {
    if (milliseconds_ahead(seen, wall, now) > ahead_ms_max)
      return too_far_ahead_error(seen, now, "by more than an hour");
    observe(seen, now);
    return done{};
  }

  /// Observes an application timestamp. The limit is cumulative, because small steps would otherwise add up.
  failure_or<done> push(const hlc_timestamp& seen, std::uint64_t wall, time_point now) {
    // The local wall clock is trusted only until this clock has caught up with the node's downtime.
    auto lead = milliseconds_ahead(seen, is_synchronized_.load(std::memory_order_relaxed) ? 0 : wall, now);
    auto used = total_advance_ms_.load(std::memory_order_relaxed);
    do {
      if (lead > ahead_ms_max - used)
        return too_far_ahead_error(seen, now, "and all calls of advance together may move it by at most an hour");
    } while (!total_advance_ms_.compare_exchange_weak(used, used + lead, std::memory_order_relaxed));
    observe(seen, now);
    return done{};
  }

  /// Returns the error for a timestamp that violates `rule`.
  [[nodiscard]] failure too_far_ahead_error(const hlc_timestamp& time, time_point now, const std::string& rule) const {
    return invalid_argument("the time " + to_string(time) + " is ahead of this node's clock, which shows "
                            + std::to_string(milliseconds(now)) + " ms, " + rule
                            + "; pass only timestamps of this cluster, and check the wall clocks of the nodes");
  }

private:
  static constexpr auto ahead_ms_max = static_cast<std::uint64_t>(clock_lead_max.count());

  /// Returns how far `time` is ahead of both this clock and `wall`.
  [[nodiscard]] std::uint64_t milliseconds_ahead(const hlc_timestamp& time, std::uint64_t wall,
                                                 time_point now) const noexcept {
    if (time.milliseconds() > hlc_timestamp::milliseconds_max)
      return UINT64_MAX;
    auto current = std::max(milliseconds(now), wall);
    return time.milliseconds() - std::min(time.milliseconds(), current);
  }

  static std::uint64_t offset_of(std::uint64_t milliseconds, time_point now) noexcept {
    return milliseconds - std::min(milliseconds, steady(now));
  }

  static std::uint64_t steady(time_point now) noexcept {
    return static_cast<std::uint64_t>(
      std::chrono::duration_cast<std::chrono::milliseconds>(now.time_since_epoch()).count());
  }

  static void raise(std::atomic<std::uint64_t>& to, std::uint64_t minimum) noexcept {
    auto seen = to.load(std::memory_order_relaxed);
    while (minimum > seen && !to.compare_exchange_weak(seen, minimum, std::memory_order_relaxed))
      ;
  }

  std::uint64_t node_;
  std::atomic<std::uint64_t> last_timestamp_{0};
  std::atomic<std::uint64_t> clock_offset_ms_{0};  ///< Offset of the log clock from the steady clock, in milliseconds.
  std::atomic<std::uint64_t> upper_offset_ms_{0};  ///< The same offset for the upper bound on real time.
  std::atomic<std::uint64_t> total_advance_ms_{0}; ///< Total advance accepted by `push`, in milliseconds.
  std::atomic<bool> is_synchronized_{false};
};

} // namespace kommander
