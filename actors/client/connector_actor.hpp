/// Connects the client to one node in another process.
#pragma once

#include <chrono>
#include <string>

#include "kommander/call.hpp"
#include "kommander/raft.hpp"

namespace kommander {

/// Request to a connector.
struct connect_now {
  endpoint where;
};

struct connect_outcome {
  raft_actor handle;        ///< Invalid after a failure.
  std::string problem = {}; ///< Cause of the failure.
  node_info found = {};     ///< Node that has answered. Id 0: not asked.
  bool is_refused = false;  ///< True if the node answers, but refuses the client's credential.
};

} // namespace kommander

KOMMANDER_LOCAL_MESSAGE(20'272, kommander::connect_now)
KOMMANDER_LOCAL_MESSAGE(20'273, kommander::connect_outcome)

namespace kommander {

using connector_actor = cafx::typed<connect_outcome(connect_now)>;

/// Asks the node for its identity, unless the configuration has its id and names no cluster.
inline connect_outcome identify(const raft_actor& node, const endpoint& where, std::chrono::milliseconds timeout,
                                const client_security& wanted) {
  auto names_cluster = wanted.cluster_id != client_security{}.cluster_id;
  if (wanted.node && !names_cluster)
    return {node};
  auto state = call(node, get_status{{system_partition}}, timeout);
  if (!state && state.error().code == status::unauthorized)
    return {{}, state.error().message, {}, true};
  if (!state && state.error().code == status::proposal_queue_full)
    return {{}, state.error().message};
  if (!state)
    return {{}, to_string(where) + " accepts connections, but does not answer"};
  if (names_cluster && state->cluster_id != wanted.cluster_id)
    return {
      {}, to_string(where) + " belongs to cluster \"" + state->cluster_id + "\", not to \"" + wanted.cluster_id + "\""};
  return {node, {}, wanted.node ? node_info{} : state->self};
}

/// Connecting blocks, so each remote node has a connector with a thread of its own.
inline connector_actor::behavior_type connector(connector_actor::pointer self, std::chrono::milliseconds timeout,
                                                const client_security& security) {
  cafx::use_library_handlers(self);
  return {
    [=](const connect_now& order) {
      const auto& [where] = order;
      auto found = connect(self->system(), where, timeout, security);
      if (found)
        return identify(*found, where, timeout, security);
      return connect_outcome{{}, found.error().message, {}, found.error().code == status::unauthorized};
    },
  };
}

} // namespace kommander
