/// Tracks the sender of a pending request, so that the request can be dropped once the sender is gone.
#pragma once

#include <utility>

#include "kommander/detail/caf_compat.hpp"

namespace kommander {

/// Owners poll this on their ticks, because each monitor would cost time linear in the number of existing ones.
class request_sender {
public:
  request_sender() = default;

  /// Pass `current_sender()` before making a promise, which moves the sender out of the message.
  explicit request_sender(caf::strong_actor_ptr sender) : sender_{std::move(sender)} {}

  /// True if the sender has terminated or its process has disconnected.
  [[nodiscard]] bool is_gone() const {
    return sender_ && cafx::has_ended(sender_);
  }

private:
  caf::strong_actor_ptr sender_; ///< Null if anonymous.
};

} // namespace kommander
