/// Messages to systemd, which may have started this process as a service with `Type=notify`.
#pragma once

#include <kommander/kommander.hpp>

namespace server {

/// Tells systemd when this node has joined and its replicas have caught up, as `/readyz` does.
/// Without systemd, this does nothing.
void report_readiness(caf::actor_system& system, const kommander::raft_actor& node);

/// Tells systemd that the node hands over its leaderships and stops.
void report_stop();

} // namespace server
