/// Lets a test give the jobs of a node a duration. In virtual time they would otherwise take none, so no timeout, commit or
/// message could ever fall between the start and the end of a run.
#pragma once

#include <functional>

#include "actors/durable/host_context.hpp"

namespace kommander::durable {

struct job_delays {
  millis before{0}; ///< Until the job runs, which it does at one instant.
  millis after{0};  ///< From then until its host gets the result.
};

/// A test finds the instance of a node through `node_local`. A node with real threads has none.
struct job_timing {
  std::function<job_delays(job_kind)> next; ///< Called for each job. Unset: no delays.
};

} // namespace kommander::durable
