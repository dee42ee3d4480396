/// Requests that the sender can abandon. CAF 0.17 never responds if the receiver terminates while holding the promise.
#pragma once

#include <chrono>

#include "kommander/detail/caf_compat.hpp"

namespace kommander::cafx {

/// Like `detail::send_request`, but returns the request id.
caf::message_id open_request(caf::scheduled_actor& self, const caf::strong_actor_ptr& receiver, caf::message request,
                             response_handler on_response, std::chrono::milliseconds limit = {});

/// Fails the request with `request_receiver_down`, unless its response arrives first.
void abandon_request(caf::scheduled_actor& self, caf::message_id id);

} // namespace kommander::cafx
