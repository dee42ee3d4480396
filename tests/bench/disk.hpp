/// Raw disk speed, the baseline for all other results.
#pragma once

#include <string>

namespace kommander::bench {

struct disk_stats {
  double syncs_per_second = 0;
  double p50_microseconds = 0;
  double p99_microseconds = 0;
};

/// Repeatedly appends `bytes` to a growing file in `directory` and calls fdatasync, for `seconds`.
disk_stats measure_disk(const std::string& directory, std::size_t bytes, double seconds);

} // namespace kommander::bench
