/// The HTTP port of a node, which `spawn_raft` opens if `http_port` is set.
#pragma once

#include <cstddef>

#include "kommander/config.hpp"
#include "kommander/http.hpp"
#include "kommander/messages.hpp"
#include "kommander/status.hpp"

namespace kommander {

/// Validates the application's routes. An error names the route, the rule and the remedy.
failure_or<done> check_http_routes(const raft_config& config, const std::vector<http_route>& routes);

/// True if the node has an HTTP port, and it uses TLS. Blocks to resolve a host name.
bool encrypts_http(const raft_config& config);

/// Listens on `host` and `http_port` and returns the address. The port closes with the node and does not keep it alive.
/// An error names the setting, file or address. For `has_private_log`, see `key_confinement::is_exclusive`.
/// `listed_host` is the node's own host in the list of members, or empty.
failure_or<endpoint> open_http_port(caf::actor_system& system, const raft_actor& node, const raft_config& config,
                                    std::vector<http_route> routes, bool has_private_log,
                                    const std::string& listed_host);

} // namespace kommander
