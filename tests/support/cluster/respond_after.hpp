/// Slow responses of the state machines in tests.
#pragma once

#include <algorithm>
#include <chrono>
#include <utility>

#include "actors/caf/caf_generation.hpp"
#include "kommander/call.hpp"

namespace cluster_test {

/// Responds to the current request of `self` after `time`. The actor handles other messages meanwhile.
template <class Self, class Response>
caf::result<Response> respond_after(Self* self, std::chrono::milliseconds time, Response response) {
  auto promise = self->template make_response_promise<Response>();
  auto timeout = [=](kommander::cafx::message_content*, const caf::error&) mutable { promise.deliver(response); };
  kommander::cafx::await_response(*self, self->new_request_id(caf::message_priority::normal), timeout, time);
  return promise;
}

/// Imitates handlers that block their actor in virtual time: each response waits for the earlier ones.
class blocking_handlers {
public:
  template <class Self, class Response>
  caf::result<Response> respond(Self* self, std::chrono::milliseconds time, Response response) {
    auto now = self->clock().now();
    if (time.count() == 0 && busy_until_ < now)
      return response;
    busy_until_ = std::max(busy_until_, now) + time + std::chrono::milliseconds{1};
    return respond_after(self, std::chrono::ceil<std::chrono::milliseconds>(busy_until_ - now), std::move(response));
  }

private:
  caf::actor_clock::time_point busy_until_ = caf::actor_clock::time_point::min();
};

} // namespace cluster_test
