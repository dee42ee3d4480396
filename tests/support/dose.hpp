/// Number of seeds in a build with sanitizers.
#pragma once

#include <cstdint>

namespace kommander::test {

/// Returns `seeds`, or a quarter of them with sanitizers. These make a simulation ten times slower, and find their errors
/// in any run of the code. The release build searches all seeds for wrong results.
constexpr std::uint64_t dose(std::uint64_t seeds) noexcept {
#ifdef __SANITIZE_ADDRESS__
  return (seeds + 3) / 4;
#else
  return seeds;
#endif
}

} // namespace kommander::test
