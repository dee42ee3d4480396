/// Notifications to systemd, for a process that runs as a `Type=notify` service.
#pragma once

#include "kommander/kommander.hpp"

#include <thread>

namespace kommander::server {

/// Notifies systemd once this node has joined and its replicas have caught up, the same condition as `/readyz`. Does
/// nothing without systemd.
void report_readiness(caf::actor_system& system, const raft_actor& node);

/// Starts a thread that polls the node four times per `WatchdogSec` and feeds the systemd watchdog on each response.
/// The node responds even without a majority or while its state machine restores. No watchdog, no thread.
[[nodiscard]] std::jthread feed_watchdog(const raft_actor& node);

/// Notifies systemd that the node is transferring leadership and stopping.
void report_stop();

} // namespace kommander::server
