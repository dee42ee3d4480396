/// A node's log clock. All partitions on the node draw their tickets from it, so tickets stay unique even when they
/// move to another partition. Thread-safe.
///
/// It starts from the latest ticket in any local log, and never goes back. Every node follows the latest ticket that it
/// sees, so a gain on one node spreads to all. Three rules therefore hold the clock back:
///  - Time counts only once both the monotonic clock and the wall clock of the node show it.
///  - Dates count only as a majority of the wall clocks (see voter_clocks.hpp).
///  - While the clock is ahead of that majority, it runs slower.
///
/// It may jump ahead, which is why durations use the steady time instead (see stopwatch.hpp).
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <string>

#include "actors/common/voter_clocks.hpp"
#include "kommander/status.hpp"
#include "kommander/types.hpp"

namespace kommander {

/// The `clock_source` of a real machine.
clock_readings read_system_clocks(time_point);

/// The result of asking all members for their clocks.
struct clock_poll {
  wall_clock_bounds wall;
  time_span round_trip{};      ///< The longest one. The readings were at most this old when they arrived.
  std::uint64_t log_clock = 0; ///< The latest log clock of any member, in milliseconds since 1970.
};

/// In all functions, `now` is the time of the actor clock.
class node_clock {
public:
  /// Wall clocks within this distance count as equal. It allows for the delay in collecting their readings.
  static constexpr std::chrono::milliseconds tolerance{250};

  /// Without a source, the clock advances with `now` alone. That is for virtual time outside the test kit.
  /// A step of more than `step_max` between two readings counts only after a poll: it may be a pause, or a jump.
  explicit node_clock(raft_id node, clock_source source = {}, time_span step_max = time_span::max())
    : node_{node.value()},
      source_{std::move(source)},
      step_max_{step_max} {}

  // -- readings ---------------------------------------------------------------------------------------------------

  /// Returns the log time in milliseconds since 1970.
  [[nodiscard]] std::uint64_t milliseconds(time_point now);

  /// Issues `count` consecutive timestamps that are greater than all issued or observed ones, and returns the first.
  hlc_timestamp issue(time_point now, std::uint64_t count = 1);

  /// True if `wall_clock` is on the same time scale as `now`.
  [[nodiscard]] bool has_wall_clock() const noexcept {
    return static_cast<bool>(source_);
  }

  /// Returns this node's wall clock in milliseconds since 1970.
  [[nodiscard]] std::uint64_t wall_clock(time_point now) const;

  /// Reads a monotonic clock that only counts the time that both local clocks show.
  [[nodiscard]] time_point confirmed_time(time_point now);

  /// Reads the clock for stopwatches. It never runs faster than the monotonic clock, and stays behind it if the wall
  /// clock or the majority shows that it is too fast.
  [[nodiscard]] time_point steady_now(time_point now);

  /// Compares the local clocks. Call this regularly, so that `uncertainty` is current on an idle node too.
  void tick(time_point now);

  /// Returns how far real time may be ahead of this clock, or 0 if that is within `tolerance`.
  [[nodiscard]] std::chrono::milliseconds uncertainty() const;

  /// Like `uncertainty`, but allows for a majority that is wrong: if its wall clocks are corrected, the clock regains the
  /// time that it has lost by running slower.
  [[nodiscard]] std::chrono::milliseconds possible_jump() const;

  // -- timestamps of others ---------------------------------------------------------------------------------------

  /// Observes a ticket from a log. Ignores tickets beyond `milliseconds_max`, which are corrupt or forged.
  void observe(const hlc_timestamp& ticket, time_point now);

  /// Advances the clock to at least this time. Ignores times beyond `milliseconds_max` (a broken clock).
  void advance(std::uint64_t milliseconds, time_point now);

  /// Observes another node's timestamp, unless it is too far ahead. `wall` is in milliseconds since 1970.
  failure_or<done> follow(const hlc_timestamp& seen, std::uint64_t wall, time_point now);

  /// Observes an application timestamp. The limit is cumulative, because small steps would otherwise add up.
  failure_or<done> push(const hlc_timestamp& seen, std::uint64_t wall, time_point now);

  /// Returns the error for a timestamp that violates `rule`.
  [[nodiscard]] failure too_far_ahead_error(const hlc_timestamp& time, time_point now, const std::string& rule);

  // -- wall clocks of the cluster ---------------------------------------------------------------------------------

  /// Adopts the wall clocks of a majority after a start or an election. They may be far ahead, because of downtime.
  void synchronize(const wall_clock_bounds& wall, time_point now);

  /// Records the wall clocks of a partition whose majority is only a minority of the cluster. They merely raise the
  /// uncertainty, which triggers a poll.
  void suggest(std::uint64_t latest, time_point now);

  /// True until a majority of the wall clocks has agreed since the last start or election. A poll must `synchronize`.
  [[nodiscard]] bool needs_poll() const;

  /// Steers the clock towards the majority. It never jumps past all other log clocks, because a bad time server can step
  /// all wall clocks at once. Returns true if the next poll should come soon, to measure or correct a drift.
  bool slew(const clock_poll& poll, time_point now);

private:
  /// Finer than the readings, so that a rate also applies to a single microsecond.
  using nanoseconds = std::chrono::nanoseconds;
  using lock = std::unique_lock<std::mutex>;

  /// A duration by the slower of the two local clocks, by the faster one, and by the monotonic one.
  struct elapsed_bounds {
    time_span least{};
    time_span most{};
    time_span monotonic{};
  };

  struct rate_sample {
    time_point local;
    nanoseconds majority;
  };

  lock update(time_point now);
  elapsed_bounds take_elapsed(const clock_readings& readings);
  void confirm_monotonic_clock(nanoseconds correction);
  void measure_rate();
  void raise_time(std::uint64_t milliseconds);
  [[nodiscard]] std::chrono::milliseconds lag() const;
  [[nodiscard]] std::uint64_t milliseconds_ahead(const hlc_timestamp& time, std::uint64_t wall, time_point now);

  const std::uint64_t node_;
  const clock_source source_;
  const time_span step_max_;
  std::atomic<std::uint64_t> last_timestamp_{0};   ///< Written under the mutex.
  std::atomic<std::uint64_t> total_advance_ms_{0}; ///< Total advance accepted by `push`, in milliseconds.
  std::atomic<bool> is_synchronized_{false};

  mutable std::mutex mutex_;             ///< Guards the fields below.
  std::optional<clock_readings> origin_; ///< The readings from which `counted_` is measured.
  elapsed_bounds counted_;
  time_point confirmed_time_{};
  nanoseconds corrected_time_{}; ///< Like `confirmed_time_`, but at `rate_`.
  nanoseconds steady_time_{};    ///< At most `corrected_time_`.
  nanoseconds slowed_by_{};      ///< Time lost since the clock was last level with the majority.
  time_span unconfirmed_{};      ///< What only the monotonic clock has shown since the last poll.
  double rate_ = 1;              ///< Below 1 if both local clocks run faster than the majority.
  std::optional<rate_sample> rate_sample_;

  // Times since 1970, as of the last update.
  nanoseconds time_{};
  nanoseconds earliest_{};             ///< A majority of the wall clocks has reached it. The clock hurries towards it.
  nanoseconds latest_{};               ///< A majority has not passed it, apart from the delay of the readings.
  std::optional<nanoseconds> ceiling_; ///< `latest_` with that delay. The clock slows beyond it. Unset before a poll.
  bool is_disputed_ = false;           ///< True if the last start, election or pause left the time uncertain.
};

} // namespace kommander
