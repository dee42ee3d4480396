/// Number of seeds for the long seeded tests.
#pragma once

#include <cstdint>
#include <cstdlib>

namespace kommander::test {

/// Returns the number of seeds for a long test: a fifth with KOMMANDER_FEW_SEEDS in the environment, otherwise all.
inline std::uint64_t seeds_of(std::uint64_t full) {
  return std::getenv("KOMMANDER_FEW_SEEDS") != nullptr ? (full + 4) / 5 : full;
}

} // namespace kommander::test
