/// Sends the status of a node to listeners at intervals. A listener gets the next status only when it has answered the
/// last one, so a slow listener gets the newest status and causes no queue.
#pragma once

#include "kommander/messages.hpp"

namespace kommander {

/// Timer message to itself.
struct feed_tick {};

using status_feed = cafx::typed<void(subscribe_status), void(unsubscribe_status), void(feed_tick)>;

/// Starts a feed for `node`, a `raft_actor` that is held weakly. The feed ends with an exit message.
status_feed spawn_status_feed(caf::actor_system& system, caf::weak_actor_ptr node);

} // namespace kommander

KOMMANDER_LOCAL_MESSAGE(20'340, kommander::feed_tick)
