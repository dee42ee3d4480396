/// Clock of the log on one node. All partitions of the node take their tickets from it, so its tickets are unique, also
/// when they move to another partition. Lock-free and thread-safe.
///
/// It follows the steady clock, from the latest ticket of any log on this node. Wall clocks count only as a majority, see
/// voter_clocks.hpp. A wall clock that is wrong on a minority of the nodes changes nothing, and neither does a request.
/// It never goes back, but it may jump ahead. So durations use the steady time instead, see stopwatch.hpp.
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
  /// Wall clocks that differ by at most this count as equal. It covers the delay of their readings.
  static constexpr std::chrono::milliseconds tolerance{250};

  explicit node_clock(raft_id node) noexcept : node_{node.value()} {}

  /// Returns milliseconds since 1970 by the log's clock. In all functions, `now` is the time of the steady clock.
  [[nodiscard]] std::uint64_t milliseconds(time_point now) const noexcept {
    return std::min(steady(now) + ahead_.load(std::memory_order_relaxed), hlc_timestamp::milliseconds_max);
  }

  /// Returns a timestamp greater than all issued or observed ones.
  hlc_timestamp issue(time_point now) noexcept {
    auto time = milliseconds(now) << hlc_timestamp::counter_bits;
    auto seen = last_.load(std::memory_order_relaxed);
    auto next = seen;
    do
      next = std::max(time, seen + 1);
    while (!last_.compare_exchange_weak(seen, next, std::memory_order_relaxed));
    return {next, node_};
  }

  /// Observes a ticket of a log. Ignores tickets beyond `milliseconds_max`, which are damaged or forged.
  void observe(const hlc_timestamp& ticket, time_point now) noexcept {
    if (ticket.milliseconds() > hlc_timestamp::milliseconds_max)
      return;
    raise(last_, ticket.time);
    advance(ticket.milliseconds(), now);
  }

  /// Moves the clock forward to this time at least. Ignores times beyond `milliseconds_max` (a broken clock).
  void advance(std::uint64_t milliseconds, time_point now) noexcept {
    if (milliseconds <= hlc_timestamp::milliseconds_max && milliseconds > steady(now))
      raise(ahead_, milliseconds - steady(now));
  }

  /// Adopts the wall clocks of a majority of the cluster.
  void synchronize(const time_bounds& wall, time_point now) noexcept {
    advance(wall.earliest, now);
    latest_.store(offset_of(wall.latest, now), std::memory_order_relaxed);
    is_synchronized_.store(true, std::memory_order_relaxed);
  }

  /// Takes the wall clocks of a partition with so few voters that its majority is a minority of the cluster. They only
  /// raise the uncertainty, which causes a poll.
  void suggest(std::uint64_t latest, time_point now) noexcept {
    raise(latest_, offset_of(latest, now));
  }

  /// Returns how far the real time may be ahead of this clock. 0: by at most `tolerance`.
  [[nodiscard]] std::chrono::milliseconds uncertainty() const noexcept {
    auto latest = latest_.load(std::memory_order_relaxed);
    std::chrono::milliseconds gap(latest - std::min(latest, ahead_.load(std::memory_order_relaxed)));
    return gap > tolerance ? gap : std::chrono::milliseconds{0};
  }

  /// True if the node should poll the wall clocks of all voters. Otherwise they count only at elections.
  [[nodiscard]] bool needs_poll() const noexcept {
    return !is_synchronized_.load(std::memory_order_relaxed) || uncertainty().count() > 0;
  }

  /// Observes a timestamp of another node, unless it is too far ahead. `wall`: milliseconds since 1970.
  failure_or<done> follow(const hlc_timestamp& seen, std::uint64_t wall, time_point now) {
    if (lead_of(seen, wall, now) > lead_max)
      return too_far_ahead(seen, now, "by more than an hour");
    observe(seen, now);
    return done{};
  }

  /// Observes a timestamp of the application. The limit applies to the sum of all leads, or small steps would add up.
  failure_or<done> push(const hlc_timestamp& seen, std::uint64_t wall, time_point now) {
    // A single wall clock counts only while this clock still lacks the downtime of its node.
    auto lead = lead_of(seen, is_synchronized_.load(std::memory_order_relaxed) ? 0 : wall, now);
    auto used = pushed_.load(std::memory_order_relaxed);
    do {
      if (lead > lead_max - used)
        return too_far_ahead(seen, now, "and all calls of advance together may move it by at most an hour");
    } while (!pushed_.compare_exchange_weak(used, used + lead, std::memory_order_relaxed));
    observe(seen, now);
    return done{};
  }

  /// Returns the error for a timestamp that violates `rule`.
  [[nodiscard]] failure too_far_ahead(const hlc_timestamp& time, time_point now, const std::string& rule) const {
    return invalid_argument("the time " + to_string(time) + " is ahead of this node's clock, which shows "
                            + std::to_string(milliseconds(now)) + " ms, " + rule
                            + "; pass only timestamps of this cluster, and check the wall clocks of the nodes");
  }

private:
  static constexpr auto lead_max = static_cast<std::uint64_t>(clock_lead_max.count());

  /// Returns how far `time` is ahead of both this clock and `wall`.
  [[nodiscard]] std::uint64_t lead_of(const hlc_timestamp& time, std::uint64_t wall, time_point now) const noexcept {
    if (time.milliseconds() > hlc_timestamp::milliseconds_max)
      return UINT64_MAX;
    auto present = std::max(milliseconds(now), wall);
    return time.milliseconds() - std::min(time.milliseconds(), present);
  }

  static std::uint64_t offset_of(std::uint64_t milliseconds, time_point now) noexcept {
    return milliseconds - std::min(milliseconds, steady(now));
  }

  static std::uint64_t steady(time_point now) noexcept {
    return static_cast<std::uint64_t>(
      std::chrono::duration_cast<std::chrono::milliseconds>(now.time_since_epoch()).count());
  }

  static void raise(std::atomic<std::uint64_t>& to, std::uint64_t least) noexcept {
    auto seen = to.load(std::memory_order_relaxed);
    while (least > seen && !to.compare_exchange_weak(seen, least, std::memory_order_relaxed))
      ;
  }

  std::uint64_t node_;
  std::atomic<std::uint64_t> last_{0};
  std::atomic<std::uint64_t> ahead_{0};  ///< Milliseconds by which the log's clock is ahead of the steady clock.
  std::atomic<std::uint64_t> latest_{0}; ///< The same for the upper bound of the real time.
  std::atomic<std::uint64_t> pushed_{0}; ///< Sum of the leads that `push` has accepted, in milliseconds.
  std::atomic<bool> is_synchronized_{false};
};

} // namespace kommander
