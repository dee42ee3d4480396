/// Random numbers for election timeouts. Pure.
#pragma once

#include <cstdint>

namespace kommander {

/// Generator for election jitter (SplitMix64). The seed determines the whole run.
class jitter_source {
public:
  explicit jitter_source(std::uint64_t seed) noexcept : state_{seed} {}

  /// Returns a number in [low, high], or `low` if the range is empty.
  std::int64_t between(std::int64_t low, std::int64_t high) noexcept;

private:
  std::uint64_t state_;
};

} // namespace kommander
