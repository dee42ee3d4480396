/// A shorter way from the mailbox to the handler, for the actors that each commit passes. The loop of CAF 0.17 reads the
/// clock and serves streams after every three messages, and makes a promise for each one. CAF 1.x keeps its own loop.
#pragma once

#include <optional>
#include <typeinfo>

#include "kommander/detail/caf_compat.hpp"

namespace kommander::cafx {

/// The next message of an actor, before CAF searches its handler. Only an answer may share its value with other messages.
class next_message {
public:
  next_message(caf::mailbox_element_ptr& element, const std::type_info* type, void* value) noexcept
    : element_{element},
      type_{type},
      value_{value} {}

  /// Returns the value if it is a `T`, or null. Its handler must make a promise, or pass the message on.
  template <class T>
  [[nodiscard]] T* request() const noexcept {
    return type_ == &typeid(T) && !element_->mid.is_response() ? static_cast<T*>(value_) : nullptr;
  }

  /// Returns the value if it is a `T` and needs no answer, or null.
  template <class T>
  [[nodiscard]] T* notice() const noexcept {
    return element_->mid.is_async() ? request<T>() : nullptr;
  }

  /// Returns the value if it is a `T` and answers the open request `id` of `self`, or null. With a value, the request is closed
  /// without a call of its handler.
  template <class T>
  [[nodiscard]] const T* take_answer(caf::scheduled_actor& self, caf::message_id id) const {
    auto is_taken = type_ == &typeid(T) && element_->mid == id.response_id() && forget_request(self, id);
    return is_taken ? static_cast<const T*>(value_) : nullptr;
  }

  /// Like `delegate`, but without a new message. This object and its value are invalid afterwards.
  template <class Handle>
  void pass_on(caf::scheduled_actor& self, const Handle& receiver) {
    self.current_mailbox_element(nullptr);
    caf::actor_cast<caf::abstract_actor*>(receiver)->enqueue(std::move(element_), self.context());
  }

private:
  caf::mailbox_element_ptr& element_;
  const std::type_info* type_;
  void* value_;
};

/// The part of `busy_actor` that does not depend on the actor's interface.
class busy_loop {
protected:
  ~busy_loop() = default;

  /// Handles a frequent message, and returns true. False: the behavior handles it. The behavior needs a handler with the
  /// same effect, because any message may go there.
  virtual bool take_frequent(next_message&) {
    return false;
  }

  /// Handles up to `messages_max` messages in CAF's order. Unset: CAF's loop must continue.
  std::optional<caf::resumable::resume_result> run(caf::scheduled_actor& self, execution_context* context,
                                                   std::size_t messages_max);

  bool runs_ = false;                   ///< True while `run` handles a message.
  caf::actor_clock::time_point time_{}; ///< Time of this message. 0: the clock was not read yet.

private:
  bool take_directly(caf::scheduled_actor& self, caf::mailbox_element_ptr& next);
};

/// Base of actors with one behavior that use neither `await`, `caf::skip`, `caf::after` nor streams. The loop would
/// drop a skipped message.
template <class Base>
class busy_actor : public Base, protected busy_loop {
public:
  using Base::Base;

  caf::resumable::resume_result resume(execution_context* context, std::size_t messages_max) override {
    auto outcome = busy_loop::run(*this, context, messages_max);
    return outcome ? *outcome : Base::resume(context, messages_max);
  }

  /// Returns a time of the actor's clock since the start of the present handler.
  caf::actor_clock::time_point message_time() {
    if (!runs_ || time_ == caf::actor_clock::time_point{})
      time_ = this->clock().now();
    return time_;
  }
};

} // namespace kommander::cafx
