/// Settings of a run, from the environment. docs/internals/soak.md explains the variables.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <string>

namespace soak {

inline constexpr std::uint64_t kibibyte = 1024;
inline constexpr std::uint64_t mebibyte = 1024 * kibibyte;

struct plan {
  std::chrono::seconds duration{45}; ///< No event begins later, except those of the first round.
  std::uint64_t seed = 1;
  std::uint64_t bytes_per_second = 320 * kibibyte; ///< Pace of the files. Half an hour adds 562 MiB.
  std::string files;                               ///< Directory with the values. Empty: random bytes.

  /// Throws if a number is invalid.
  static plan from_environment() {
    plan result;
    if (const auto* text = std::getenv("KOMMANDER_SOAK_SECONDS"))
      result.duration = std::chrono::seconds{std::stoul(text)};
    if (const auto* text = std::getenv("KOMMANDER_SOAK_SEED"))
      result.seed = std::stoull(text);
    if (const auto* text = std::getenv("KOMMANDER_SOAK_KIB"))
      result.bytes_per_second = std::max(std::stoul(text), 1ul) * kibibyte;
    if (const auto* text = std::getenv("KOMMANDER_SOAK_FILES"))
      result.files = text;
    return result;
  }

  /// True if the servers have default settings, and faults last long enough for stalls.
  [[nodiscard]] bool is_long() const noexcept {
    return duration > std::chrono::minutes{2};
  }

  /// Returns the longest wait for a condition. Only a failing run reaches it.
  [[nodiscard]] std::chrono::seconds timeout() const noexcept {
    return std::chrono::minutes{is_long() ? 20 : 2};
  }
};

} // namespace soak
