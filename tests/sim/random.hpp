/// Random numbers of the simulator with their distributions. The seed determines all of them.
#pragma once

#include <cmath>
#include <cstdint>

#include "actors/common/seeded_random.hpp"

namespace kommander::sim {

/// Mixes the bits of `x`, so that neighbouring numbers produce independent streams.
inline std::uint64_t mix(std::uint64_t x) noexcept {
  return seeded_random{x - 0x9e3779b97f4a7c15u}.next(); // `next` first adds this step
}

class random_source : public seeded_random {
public:
  using seeded_random::seeded_random;

  /// Creates a separate stream for a part of the simulator, so that its draws do not change those of other parts.
  random_source(std::uint64_t seed, std::uint64_t stream) noexcept
    : seeded_random{mix(seed + 0x632be59bd9b4e019u * stream)} {
    // nop
  }

  /// Returns a number in [low, high].
  std::uint64_t between(std::uint64_t low, std::uint64_t high) noexcept {
    return low + below(high - low + 1);
  }

  double uniform(double low, double high) noexcept {
    return low + (high - low) * unit();
  }

  /// Returns a number between `low` and `high`. Each order of magnitude has the same probability.
  double log_uniform(double low, double high) noexcept {
    return low * std::exp(std::log(high / low) * unit());
  }

  std::uint64_t log_between(std::uint64_t low, std::uint64_t high) noexcept {
    return static_cast<std::uint64_t>(log_uniform(static_cast<double>(low), static_cast<double>(high) + 0.999));
  }

  /// Returns a waiting time with this mean, rounded down.
  std::uint64_t exponential(double mean) noexcept {
    return mean <= 0 ? 0 : static_cast<std::uint64_t>(-mean * std::log(1.0 - unit()));
  }
};

} // namespace kommander::sim
