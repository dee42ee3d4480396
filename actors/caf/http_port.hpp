/// The HTTP port of a node, which `spawn_raft` opens if `http_port` is set.
#pragma once

#include <cstddef>

#include "kommander/config.hpp"
#include "kommander/messages.hpp"
#include "kommander/status.hpp"

namespace kommander {

/// Maximum number of connections. Further ones replace idle ones.
inline constexpr std::size_t http_connections_max = 64;

/// Opens the port `http_port` at `host`, and returns its address. It closes with the node, and does not keep the node
/// alive. An error names the wrong setting, the file or the address.
result<endpoint> open_http_port(caf::actor_system& system, const raft_actor& node, const raft_config& config);

} // namespace kommander
