/// What nodes, replicas and stores agree on during an erasure (docs/internals/erasure.md).
#pragma once

#include <chrono>
#include <cstdint>

namespace kommander {

/// One round of work on all replicas. Each includes the ones before it. The numbers are part of the wire format.
enum class erasure_pass : std::uint8_t {
  unknown,      ///< No pass has been requested.
  settle,       ///< Waits for work in flight, which may still copy deleted data to another partition.
  keep_results, ///< Compacts the log, and reports stored results as survivors.
  drop_results, ///< Drops them instead.
};

/// How long an erasure leaves a result to its caller's retries before it drops it.
inline constexpr std::chrono::seconds erasure_grace_period{60};

} // namespace kommander
