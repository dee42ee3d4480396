/// The sender of a request that waits. The request need not outlive it.
#pragma once

#include <utility>

#include "kommander/detail/caf_compat.hpp"

namespace kommander {

/// Owners look at their callers with their ticks. A monitor for each request would cost time for each earlier one.
class request_sender {
public:
  request_sender() = default;

  /// Call it with `current_sender()` before a promise is made, which takes the sender out of the message.
  explicit request_sender(caf::strong_actor_ptr sender) : sender_{std::move(sender)} {}

  /// True if the sender has ended, or its process has lost its connection.
  [[nodiscard]] bool is_gone() const {
    return sender_ && cafx::has_ended(sender_);
  }

private:
  caf::strong_actor_ptr sender_; ///< Null: anonymous.
};

} // namespace kommander
