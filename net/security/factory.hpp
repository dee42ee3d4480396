/// Builds the security layer for a port's connections from the settings.
#pragma once

#include <string>
#include <vector>

#include "kommander/config.hpp"
#include "net/security/local_users.hpp"
#include "net/security/secret_layer.hpp"

namespace kommander::net {

/// Where layers are used: on a listening port, or by a dialing client.
struct layer_endpoint {
  layer_purpose purpose = layer_purpose::nodes;
  raft_id self; ///< 0 for a client.
  std::string cluster;
  endpoint where;      ///< The port's local address, or the address that a client dials.
  bool listens = true; ///< False for a client.
  bool sends_token = false;
};

struct protection {
  layer_factory_ptr layers;                 ///< Null: no protection.
  std::string description;                  ///< One line for the log.
  std::vector<std::string> warnings;        ///< For the administrator, one sentence each.
  std::shared_ptr<const local_users> users; ///< Set for a port that admits only some users of this machine.
};

/// An error names the wrong setting or file, and the remedy. Listening beyond loopback without authentication is an
/// error, unless the settings allow it explicitly.
failure_or<protection> make_layer_factory(const security_config& config, const layer_endpoint& site);

/// Logs the protection of a port, and its warnings.
void log_protection(const protection& chosen, const std::string& port);

} // namespace kommander::net
