/// A delayed action that ends with its actor.
#pragma once

#include <chrono>
#include <functional>

#include "actors/caf/caf_generation.hpp"

namespace kommander::cafx {

/// Runs `action` within `self` after `delay`. A delayed message would keep its content alive after the actor has
/// terminated, so this uses the timeout of a request that is never sent.
inline void run_after(caf::scheduled_actor& self, std::chrono::milliseconds delay, std::function<void()> action) {
  if (delay.count() == 0)
    return action();
  await_response(
    self, self.new_request_id(caf::message_priority::normal),
    [action = std::move(action)](message_content*, const caf::error&) { action(); }, delay);
}

} // namespace kommander::cafx
