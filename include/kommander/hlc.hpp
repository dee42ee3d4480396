/// Hybrid logical clock timestamps (Kulkarni et al., "Logical Physical Clocks", 2014). Free of CAF.
#pragma once

#include <algorithm>
#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "kommander/detail/caf/inspect.hpp"

namespace kommander {

/// Hybrid timestamp: 42 bits of milliseconds since 1970 and 22 bits of counter. The node id makes timestamps of
/// different nodes unique, and orders equal times.
struct hlc_timestamp {
  std::uint64_t time = 0; ///< (milliseconds << 22) | counter
  std::uint64_t node = 0; ///< Id of the node that issued the timestamp.

  static constexpr unsigned counter_bits = 22;

  /// Last valid millisecond, in the year 2107. The two years after it are reserved for timestamps issued from then on.
  static constexpr std::uint64_t milliseconds_max = (std::uint64_t{1} << 42) - (std::uint64_t{1} << 36);

  [[nodiscard]] constexpr std::uint64_t milliseconds() const noexcept {
    return time >> counter_bits;
  }

  [[nodiscard]] constexpr std::uint64_t counter() const noexcept {
    return time & ((std::uint64_t{1} << counter_bits) - 1);
  }

  auto operator<=>(const hlc_timestamp&) const = default;

  template <class Inspector>
  friend auto inspect(Inspector& f, hlc_timestamp& x) {
    return cafx::inspect_each(f, x.time, x.node);
  }
};

/// Returns "milliseconds.counter@node".
std::string to_string(const hlc_timestamp& x);

/// Parses the output of `to_string`; unset if the text is invalid.
std::optional<hlc_timestamp> parse_timestamp(std::string_view text);

/// Clock of a node. Not thread-safe: each actor that issues timestamps has its own clock with its own `node`. The
/// caller passes the wall time, so the clock is deterministic.
class hybrid_clock {
public:
  explicit hybrid_clock(std::uint64_t node) noexcept : node_{node} {
    // nop
  }

  /// Returns a timestamp greater than all issued or observed ones. If the counter overflows, the time advances. A wall
  /// time above `milliseconds_max` is reduced to that limit.
  hlc_timestamp issue(std::uint64_t wall_milliseconds) noexcept {
    auto wall = std::min(wall_milliseconds, hlc_timestamp::milliseconds_max) << hlc_timestamp::counter_bits;
    last_ = wall > last_ ? wall : last_ + 1;
    return {last_, node_};
  }

  /// Takes a received timestamp into account. A timestamp above `milliseconds_max` is damaged or forged, and ignored:
  /// otherwise a forged maximum would leave no later timestamp to issue.
  void observe(const hlc_timestamp& seen) noexcept {
    if (seen.time > last_ && seen.milliseconds() <= hlc_timestamp::milliseconds_max)
      last_ = seen.time;
  }

private:
  std::uint64_t node_;
  std::uint64_t last_ = 0;
};

} // namespace kommander
