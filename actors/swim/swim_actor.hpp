/// Runs a node's failure detector. All logic is in swim_core.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "actors/common/node_counters.hpp"
#include "actors/swim/gossip_received.hpp"
#include "actors/swim/liveness_message.hpp"
#include "actors/swim/swim_core.hpp"
#include "kommander/detail/caf_compat.hpp"
#include "kommander/transport.hpp"

namespace kommander {

/// Members of the committed roster; the node itself may be among them.
struct swim_members {
  std::vector<raft_id> members;
};

/// Committed roster, to be sent to members with an older one. Only the owner knows the encoding of `content`.
struct swim_roster {
  std::uint64_t version = 0;
  bytes content;
};

/// Timer message.
struct swim_tick {};

using swim_actor = cafx::typed<void(gossip_received), void(swim_members), void(swim_roster), void(swim_tick)>;

/// Committed roster from another node, newer than the last `swim_roster`.
struct roster_received {
  std::uint64_t version = 0;
  bytes content;
};

/// Owner of a failure detector.
using swim_observer = cafx::typed<void(liveness_changed), void(roster_received)>;

struct swim_parts {
  swim_options options; ///< The actor sets `incarnation` and `now`.
  std::vector<raft_id> members;
  /// Returns the link to a node, or an invalid handle. Called from any scheduler thread, but never concurrently.
  std::function<peer_link(raft_id)> link;
  caf::weak_actor_ptr observer; ///< A `swim_observer`.
  /// Returns a node's name for logging. Called from any scheduler thread, but never concurrently.
  std::function<std::string(raft_id)> name_of = [](raft_id id) { return "node " + to_string(without_disk(id)); };
  std::shared_ptr<node_counters> counters = std::make_shared<node_counters>();
};

/// The actor quits on an exit message.
swim_actor spawn_swim(caf::actor_system& system, swim_parts parts);

} // namespace kommander

KOMMANDER_LOCAL_MESSAGE(20'430, kommander::swim_members)
KOMMANDER_LOCAL_MESSAGE(20'431, kommander::swim_roster)
KOMMANDER_LOCAL_MESSAGE(20'432, kommander::swim_tick)
KOMMANDER_LOCAL_MESSAGE(20'433, kommander::roster_received)
