/// Clock helpers, and the limit on caller timeouts.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "kommander/types.hpp"

namespace kommander {

/// Upper bound on all timeouts, to prevent overflow.
inline constexpr std::chrono::milliseconds wait_time_max{std::chrono::hours{24}};

/// Clamps a timeout to the valid range.
inline time_span bounded(std::chrono::milliseconds timeout) {
  return std::clamp(timeout, std::chrono::milliseconds{0}, wait_time_max);
}

/// Converts a reading of CAF's clock or of the steady clock.
inline time_point local_time(std::chrono::steady_clock::time_point reading) {
  return time_point{std::chrono::duration_cast<time_span>(reading.time_since_epoch())};
}

/// Returns microseconds since 1970 on the system clock, which may go backwards.
inline std::uint64_t wall_microseconds() {
  auto since_epoch = std::chrono::system_clock::now().time_since_epoch();
  return static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::microseconds>(since_epoch).count());
}

/// Returns milliseconds since 1970 on the system clock.
inline std::uint64_t wall_milliseconds() {
  return wall_microseconds() / 1000;
}

} // namespace kommander
