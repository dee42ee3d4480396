/// Reads how busy the CPUs of this process are. It uses only /proc and /sys, so it never waits for a disk.
#pragma once

#include <sched.h>

#include <functional>
#include <string>

#include "actors/rpc/node_request.hpp"

namespace kommander {

struct cpu_counters {
  std::uint64_t capacity = 0; ///< The allowed cores or the cgroup's quota, in thousandths of a core. 0 if unknown.
  time_span used{0};          ///< CPU time of this process.
  time_span idle{0};          ///< Idle time of the allowed cores, summed.
};

cpu_counters read_cpu_counters();

/// Reads the capacity and the idle time of `cores`. `root` is the directory that has proc/ and sys/.
cpu_counters read_machine_counters(const std::string& root, const cpu_set_t& cores);

/// Returns the average load between two readings.
cpu_load cpu_load_between(const cpu_counters& earlier, const cpu_counters& later, time_span elapsed) noexcept;

/// Where a node gets its counters. It has none in virtual time, unless a test supplies them through `node_local`.
struct cpu_source {
  std::function<cpu_counters()> read = [] { return cpu_counters{}; };
};

} // namespace kommander
