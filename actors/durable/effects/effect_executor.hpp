/// The actor that runs a node's effect attempts within their policies, and reports each result (docs/internals/durable-actors.md). It outlives
/// the hosts, so that a split or a leader change does not lose the result of a running attempt.
#pragma once

#include "actors/caf/blocking_pool.hpp"
#include "actors/durable/host_context.hpp"

namespace kommander::durable {

/// Tells a host that one of its jobs will have no `effect_result`.
struct effect_lost {
  std::string row;
  std::string id;
  std::uint64_t attempt = 0;
};

/// Queues a job. The executor stops when the last copy of this function is destroyed.
using effect_submitter = std::function<void(effect_job job, caf::actor_addr host)>;

/// `threads` must start each job at once, or reject it.
effect_submitter spawn_effect_executor(const raft_actor& node, const application& app,
                                       std::shared_ptr<host_metrics> counters, std::shared_ptr<blocking_pool> threads);

} // namespace kommander::durable

KOMMANDER_LOCAL_MESSAGE(20'882, kommander::durable::effect_lost)
