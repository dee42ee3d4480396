/// A relay: an actor that passes its requests on in the thread of their sender. So they keep their order, also across several relays.
#pragma once

#include <functional>
#include <string_view>

#include "kommander/detail/caf_compat.hpp"

namespace kommander::cafx {

/// Way back to the sender of one message, for any thread. It keeps the relay alive.
struct way_back {
  caf::strong_actor_ptr relay;
  caf::strong_actor_ptr sender; ///< Null: anonymous.
  caf::message_id id;

  /// Sends the answer. As in CAF, the sender of a one-way message gets it too, unless it is empty.
  void answer(caf::message content) const;

  /// Answers a request with the error. A one-way message gets a line in the log instead, because an error would end its sender.
  /// `what` names the message for that line.
  void fail(const failure& why, std::string_view what) const;
};

/// Takes a message, and must not block or throw. False: the message is unknown, and the relay refuses it.
using relay_handler = std::function<bool(message_content& content, const way_back& back)>;

/// Starts a relay. It ends with its last reference, or after `end_relay`. `take` gets messages until the last reference has gone.
caf::strong_actor_ptr spawn_relay(caf::actor_system& system, relay_handler take);

/// Ends a relay, and so informs its monitors.
void end_relay(const caf::strong_actor_ptr& relay);

} // namespace kommander::cafx
