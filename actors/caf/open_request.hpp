/// A request that its sender can give up. CAF 0.17 never answers a request if the receiver ends with the promise.
#pragma once

#include <chrono>

#include "kommander/detail/caf_compat.hpp"

namespace kommander::cafx {

/// Sends a request as `detail::send_request` does, and returns its id.
caf::message_id open_request(caf::scheduled_actor& self, const caf::strong_actor_ptr& receiver, caf::message request,
                             answer_handler answered, std::chrono::milliseconds limit = {});

/// Gives the error `request_receiver_down` to the handler of the request, unless its answer comes first.
void give_up_request(caf::scheduled_actor& self, caf::message_id id);

} // namespace kommander::cafx
