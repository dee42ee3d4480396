/// Proposals in flight, and their results.
#pragma once

#include <string>
#include <vector>

#include "kommander/kommander.hpp"

namespace kommander::bench {

struct load_plan {
  std::size_t payload_bytes = 128;
  std::size_t in_flight = 1;
  std::uint32_t partitions = 1;
  double warm_up_seconds = 1;
  double seconds = 3;
  std::size_t batch = 1; ///< Number of payloads per proposal.
  std::string type = "bench";
};

struct load_stats {
  std::uint64_t committed = 0;      ///< Committed proposals.
  std::uint64_t rejected = 0;       ///< Proposals with another status. They are retried.
  double seconds = 0;               ///< Time from the first to the last counted response.
  std::vector<double> microseconds; ///< Duration of each counted proposal.
  double cpu_seconds = 0;           ///< CPU time of the named processes during the measurement.
  std::uint64_t syncs = 0;          ///< Syncs on the loaded node during the measurement.
  std::uint64_t group_writes = 0;
  std::uint64_t writes = 0;
};

/// Keeps `plan.in_flight` proposals in flight to `node`, to the partitions 1 … n in turn. Counts after the warm-up.
load_stats run_load(caf::actor_system& system, const raft_actor& node, const load_plan& plan,
                    const std::vector<int>& processes);

} // namespace kommander::bench
