/// Slow answers of the state machines in tests.
#pragma once

#include <chrono>
#include <utility>

#include "actors/caf/caf_generation.hpp"
#include "kommander/call.hpp"

namespace cluster_test {

/// Answers the present request of `self` after `time`. The actor handles other messages meanwhile.
template <class Self, class Answer>
caf::result<Answer> answer_after(Self* self, std::chrono::milliseconds time, Answer answer) {
  auto promise = self->template make_response_promise<Answer>();
  auto timeout = [=](kommander::cafx::message_content*, const caf::error&) mutable { promise.deliver(answer); };
  kommander::cafx::await_answer(*self, self->new_request_id(caf::message_priority::normal), timeout, time);
  return promise;
}

} // namespace cluster_test
