/// How the CAF actors of this directory reach a host, and schedule their own work.
#pragma once

#include "actors/caf/checked_request.hpp"
#include "actors/durable/protocol.hpp"

namespace kommander::durable {

/// Runs in the actor that receives it: after a delay, or on behalf of another thread.
struct local_task {
  std::function<void()> run;
};

/// Returns the request that takes an encoded `host_task` to the host that serves `key_hash`.
inline worker_request request_to_host(std::uint32_t key_hash, bytes task, millis timeout) {
  return {.name = host_name, .payload = std::move(task), .key = request_key::of_hash(key_hash), .timeout = timeout};
}

/// Sends it through a node or a client. `on_done` gets a `failure_or<bytes>`. See `request_checked` for `limit`.
template <class Done>
void call_host(caf::scheduled_actor& self, const auto& through, worker_request request, Done on_done, millis limit) {
  auto on_result = [then = std::move(on_done)](const failure_or<worker_result>& result) {
    then(result ? failure_or<bytes>{result->response} : result.error());
  };
  request_checked(self, through, std::move(request), std::move(on_result), limit);
}

template <class Done>
void call_host(caf::scheduled_actor& self, const auto& through, std::uint32_t key_hash, bytes task, millis timeout,
               Done on_done, millis limit = {}) {
  call_host(self, through, request_to_host(key_hash, std::move(task), timeout), std::move(on_done), limit);
}

} // namespace kommander::durable

KOMMANDER_LOCAL_MESSAGE(20'883, kommander::durable::local_task)
