/// The HTTP port of a node, which `spawn_raft` opens if `http_port` is set.
#pragma once

#include <cstddef>

#include "kommander/config.hpp"
#include "kommander/http.hpp"
#include "kommander/messages.hpp"
#include "kommander/status.hpp"

namespace kommander {

/// Checks the routes of the application. An error names the route, the rule and the remedy.
failure_or<done> check_http_routes(const raft_config& config, const std::vector<http_route>& routes);

/// True if the node has an HTTP port, and it uses TLS. Blocks to resolve a host name.
bool encrypts_http(const raft_config& config);

/// Opens the port `http_port` at `host`, and returns its address. It closes with the node, and does not keep the node
/// alive. An error names the wrong setting, the file or the address. `has_private_log`: see `key_confinement::is_exclusive`.
failure_or<endpoint> open_http_port(caf::actor_system& system, const raft_actor& node, const raft_config& config,
                                    std::vector<http_route> routes, bool has_private_log);

} // namespace kommander
