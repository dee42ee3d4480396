/// Periodically sends the node status to listeners. Each must acknowledge a status before it gets the next, so a slow
/// listener always gets the newest one and builds no backlog.
#pragma once

#include "kommander/messages.hpp"

namespace kommander {

/// Timer message.
struct feed_tick {};

using status_feed = cafx::typed<void(subscribe_status), void(unsubscribe_status), void(feed_tick)>;

/// Spawns a feed for `node`, a weakly held `raft_actor`. An exit message stops it.
status_feed spawn_status_feed(caf::actor_system& system, caf::weak_actor_ptr node);

} // namespace kommander

KOMMANDER_LOCAL_MESSAGE(20'340, kommander::feed_tick)
