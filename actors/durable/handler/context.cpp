// Makes a context that the application has kept fail after its handler. On the stack, it would soon have the address of
// another actor's context. So contexts are never destroyed, and are reused as late as possible.
#include "kommander/durable.hpp"

namespace kommander {

namespace {

/// Far more than handlers can run at once. A stale context escapes detection only during the one handler in this many
/// that reuses it.
constexpr std::size_t context_pool_size = 65'536;

/// The invocation of the handler that runs on this thread, if any.
thread_local detail::invocation* running_handler = nullptr;

} // namespace

detail::context_lease::context_lease(invocation& in) noexcept : outer_{std::exchange(running_handler, &in)} {
  static constinit context pool[context_pool_size];
  static constinit std::atomic<std::size_t> next = 0;
  while (context_ == nullptr) {
    auto& candidate = pool[next.fetch_add(1, std::memory_order_relaxed) % context_pool_size];
    invocation* unused = nullptr;
    if (candidate.invocation_.compare_exchange_strong(unused, &in))
      context_ = &candidate;
  }
}

detail::context_lease::~context_lease() {
  context_->invocation_.store(nullptr, std::memory_order_release);
  running_handler = outer_;
}

/// The number alone would miss that a copy has been settled.
bool detail::promise_base::pending() const {
  return number_ != 0 && (running_handler == nullptr || running_handler->is_pending(number_));
}

void detail::promise_base::reject(std::string_view reason) {
  settle(status::workflow_failed, bytes::copy(reason));
}

void detail::promise_base::abandon(std::string_view reason) {
  settle(status::broken_promise, bytes::copy(reason));
}

void detail::promise_base::settle(status code, bytes result) {
  if (running_handler == nullptr)
    throw std::logic_error{"a kommander::promise is settled outside a handler; do not pass it to a callback or a "
                           "thread, but continue with a message, a timer or an effect"};
  running_handler->settle_promise(number_, code, std::move(result));
  number_ = 0;
}

detail::invocation& context::current() const {
  auto* found = invocation_.load(std::memory_order_acquire);
  if (found == nullptr)
    throw std::logic_error{"a kommander::context is used after its handler has returned; do not keep it in a callback "
                           "or a thread, but continue with a message, a timer or an effect"};
  return *found;
}

} // namespace kommander
