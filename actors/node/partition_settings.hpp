/// Values derived from a node's settings.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>

#include <caf/fwd.hpp>

#include "kommander/config.hpp"

namespace kommander {

/// Returns the node's tick interval, chosen so that timeouts fire at most an eighth late.
std::chrono::milliseconds tick_interval(const raft_config& config);

/// Returns a different seed for each node and partition, so that their election timeouts differ.
std::uint64_t mixed_seed(std::uint64_t seed, raft_id node, partition_id partition);

/// Returns the first settings error found in the CAF configuration (see setup.cpp). Empty: none.
std::string config_error(const caf::actor_system_config& config);

} // namespace kommander
