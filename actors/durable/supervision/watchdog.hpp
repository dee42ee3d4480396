/// The thread that drives a node's `supervisor`, and has its incidents committed.
#pragma once

#include "actors/caf/blocking_pool.hpp"
#include "actors/durable/supervision/supervisor.hpp"

namespace kommander::durable {

/// Runs until the result is released, and then joins the threads of `handlers`. The actor system awaits the watchdog, and
/// therefore every handler except the abandoned ones.
[[nodiscard]] std::shared_ptr<void> start_watchdog(const raft_actor& node, std::shared_ptr<supervisor> supervision,
                                                   std::shared_ptr<blocking_pool> handlers);

} // namespace kommander::durable
