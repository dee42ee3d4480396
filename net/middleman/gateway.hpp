/// The only actor that other nodes can reach on the Raft port. It routes each frame to the link for its sender.
#pragma once

#include <set>
#include <string>

#include "kommander/transport.hpp"
#include "net/codec/frame.hpp"

namespace kommander::net {

/// The interface that CAF reports to nodes connecting to a Raft port. Any other interface means the port is wrong.
std::set<std::string> gateway_interface();

/// Routes frames from `peer` to the sender of this message, until that actor terminates.
struct attach_link {
  raft_id peer;
};

/// Routes rejections with this epoch to the sender of this message. They carry the probed node's id.
struct attach_probe {
  std::uint64_t epoch = 0;
};

/// Spawns the gateway in a system with networking; stop it with an exit message. It trusts a frame's sender field,
/// because the scribe has verified it.
caf::actor spawn_gateway(caf::actor_system& system, const transport_context& context);

} // namespace kommander::net

KOMMANDER_LOCAL_MESSAGE(20'514, kommander::net::attach_link)
KOMMANDER_LOCAL_MESSAGE(20'515, kommander::net::attach_probe)
