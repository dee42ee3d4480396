/// A relay is an actor that forwards requests on the sender's thread, which keeps them in order even across relays.
#pragma once

#include <functional>
#include <string_view>

#include "kommander/detail/caf_compat.hpp"

namespace kommander::cafx {

/// The result of an actor's `enqueue`: `void` in CAF 0.17, `bool` in CAF 1.x.
using enqueued = decltype(std::declval<caf::event_based_actor&>().enqueue(caf::mailbox_element_ptr{}, nullptr));

/// Where to send the response to one message. Usable from any thread; keeps the relay alive.
struct reply_route {
  caf::strong_actor_ptr relay;
  caf::strong_actor_ptr sender; ///< Null if anonymous.
  caf::message_id id;

  /// Sends the response. As in CAF, the sender of a one-way message gets it too, unless it is empty.
  void respond(caf::message content) const;

  /// Fails a request. For a one-way message, logs the error under the name `what` instead, because an error message
  /// would terminate the sender.
  void fail(const failure& error, std::string_view what) const;
};

/// Handles a message without blocking or throwing. Returns false for an unknown one, which the relay then rejects.
using relay_handler = std::function<bool(message_content& content, const reply_route& route)>;

/// Spawns a relay that lives until `end_relay` or its last reference. `handler` is called as long as references exist.
caf::strong_actor_ptr spawn_relay(caf::actor_system& system, relay_handler handler);

/// Terminates a relay, which notifies its monitors.
void end_relay(const caf::strong_actor_ptr& relay);

} // namespace kommander::cafx
