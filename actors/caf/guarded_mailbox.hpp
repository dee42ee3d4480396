/// A base class for actors that must not get messages from durable handlers.
#pragma once

#include "kommander/detail/caf/relay.hpp"

namespace kommander::cafx {

template <class Base>
class guarded_mailbox : public Base {
public:
  explicit guarded_mailbox(caf::actor_config& config) : Base{config} {}

  using Base::enqueue;

  /// Runs on the sender's thread, which is the only place to recognize a durable handler.
  enqueued enqueue(caf::mailbox_element_ptr next, cafx::execution_context* context) override {
    auto allowed = may_send("a message to a node");
    if (allowed)
      return Base::enqueue(std::move(next), context);
    if (next->mid.is_request())
      reply_route{this->ctrl(), next->sender, next->mid}.fail(allowed.error(), {});
    return static_cast<enqueued>(true);
  }
};

} // namespace kommander::cafx
