/// The thread that drives a node's `supervisor`, and has its incidents committed.
#pragma once

#include "actors/caf/blocking_pool.hpp"
#include "actors/durable/supervision/supervisor.hpp"

namespace kommander::durable {

/// Runs until the result is released, and then joins the threads of `pools`. The actor system awaits the watchdog, and
/// therefore every handler and effect except the abandoned ones.
[[nodiscard]] std::shared_ptr<void> start_watchdog(const raft_actor& node, std::shared_ptr<supervisor> supervision,
                                                   std::vector<std::shared_ptr<blocking_pool>> pools);

} // namespace kommander::durable
