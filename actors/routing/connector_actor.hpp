/// Connects the client to one node in another process.
#pragma once

#include <chrono>
#include <string>

#include "kommander/call.hpp"
#include "kommander/raft.hpp"

namespace kommander {

/// Request to a connector.
struct connector_request {
  endpoint address;
};

struct connector_result {
  raft_actor handle;                  ///< Invalid after a failure.
  std::string problem = {};           ///< Cause of the failure.
  node_info found = {};               ///< Identity reported by the node. Id 0: not requested.
  bool is_rejected = false;           ///< True if the node is reachable but rejects the client's credential.
  std::string random_cluster_id = {}; ///< Empty after a failure, and for a node without a cluster.
};

} // namespace kommander

KOMMANDER_LOCAL_MESSAGE(20'272, kommander::connector_request)
KOMMANDER_LOCAL_MESSAGE(20'273, kommander::connector_result)

namespace kommander {

using connector_actor = cafx::typed<connector_result(connector_request)>;

/// Fetches the identity of the node and of its cluster.
inline connector_result identify(const raft_actor& node, const endpoint& address, std::chrono::milliseconds timeout,
                                 const client_security& expected) {
  auto checks_cluster = expected.cluster_id != client_security{}.cluster_id;
  auto state = call(node, get_status{{system_partition}}, timeout);
  if (!state && state.error().code == status::unauthorized)
    return {{}, state.error().message, {}, true};
  if (!state && state.error().code == status::proposal_queue_full)
    return {{}, state.error().message};
  if (!state)
    return {{}, to_string(address) + " accepts connections, but does not respond"};
  if (checks_cluster && state->cluster_id != expected.cluster_id)
    return {{},
            to_string(address) + " belongs to cluster \"" + state->cluster_id + "\", not to \"" + expected.cluster_id
              + "\""};
  if (state->random_cluster_id.empty() && state->partitions.empty())
    return {{}, to_string(address) + " is still starting, or does not belong to a cluster yet"};
  return {node, {}, expected.node ? node_info{} : state->self, false, state->random_cluster_id};
}

/// Connecting blocks, so each remote node gets a connector with its own thread.
inline connector_actor::behavior_type connector(connector_actor::pointer self, std::chrono::milliseconds timeout,
                                                const client_security& security) {
  cafx::use_library_handlers(self);
  return {
    [=](const connector_request& request) {
      const auto& [address] = request;
      auto found = connect(self->system(), address, timeout, security);
      if (found)
        return identify(*found, address, timeout, security);
      return connector_result{{}, found.error().message, {}, found.error().code == status::unauthorized};
    },
  };
}

} // namespace kommander
