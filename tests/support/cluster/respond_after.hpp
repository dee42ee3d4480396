/// Slow responses of the state machines in tests.
#pragma once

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

} // namespace cluster_test
