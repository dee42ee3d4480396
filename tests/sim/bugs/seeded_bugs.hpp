/// Tables of seeded bugs: changes of the library's code in core.bugs and map.bugs, and broken promises of an owner or a
/// disk.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "tests/sim/plan.hpp"

namespace kommander::sim {

struct seeded_bug {
  const char* name;
  const char* what;
};

/// Returns at least 30 bugs of the core and its owners.
const std::vector<seeded_bug>& seeded_bugs();

/// Returns at least 18 bugs in the creation, split, merge and removal of partitions. The search uses elastic clusters.
const std::vector<seeded_bug>& seeded_map_bugs();

struct hunt_result {
  std::uint64_t seeds = 0; ///< Seed that has failed. 0: the bug was not found.
  std::uint64_t tick = 0;
  std::string violation;
};

/// Runs the seeds 1 to `seeds_max` with `bug` until one fails. Begins at `first`.
hunt_result hunt(const seeded_bug& bug, std::uint64_t seeds_max, std::uint64_t ticks,
                 const plan_overrides& overrides = {}, std::uint64_t first = 1);

} // namespace kommander::sim
