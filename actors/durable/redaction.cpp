#include "actors/durable/redaction.hpp"

#include <spdlog/fmt/fmt.h>

#include "actors/common/exception_text.hpp"
#include "actors/durable/protocol.hpp"
#include "actors/durable/wire_status.hpp"

namespace kommander::durable {

namespace {

/// Null if the caller may read the error's own text.
const char* harmless_text_of(const failure& error) {
  switch (error.code) {
    case status::handler_failed: return "a handler has failed";
    case status::suspended: return "the actor or its type is suspended, or the cluster is paused";
    case status::broken_promise: return "the request was applied, but its workflow has ended without a result";
    case status::lock_conflict: return "other transactions have locked an actor that this request needs";
    case status::rejected:
    case status::workflow_failed: // `promise::deliver` passes on a callee's exception with this code
      return error.message.starts_with(with_cause(status::handler_failed, "")) ? "handler_failed: a handler has failed"
                                                                               : nullptr;
    default: return nullptr;
  }
}

/// Returns true if it has changed the response. The status stays that on the wire.
bool redact_response(actor_response& response) {
  if (response.code == status::success || response.code == status::accepted)
    return false;
  auto error = reveal_cause(response.result().error());
  if (harmless_text_of(error) == nullptr)
    return false;
  auto text = redact_error(error).message;
  response.payload = bytes{error.code == response.code ? text : with_cause(error.code, text)};
  return true;
}

/// `Result` is the type that `response.payload` encodes after a success.
template <class Result>
bool redact_result_in(actor_response& response) {
  if (response.code != status::success)
    return redact_response(response);
  auto decoded = decode<Result>(response.payload);
  if (!decoded) { // from a newer leader, whose texts could be anywhere
    response = {status::result_lost, bytes{"this node cannot read the leader's response: finish the upgrade"}};
    return true;
  }
  auto result = *std::move(decoded);
  auto is_changed = false;
  for (auto& each : result.responses) {
    if constexpr (std::is_same_v<Result, bundle_result>)
      is_changed |= redact_result_in<request_batch_result>(each);
    else
      is_changed |= redact_response(each);
  }
  if constexpr (std::is_same_v<Result, request_batch_result>)
    is_changed |= redact_response(result.error);
  if (is_changed)
    response.payload = encode(result);
  return is_changed;
}

template <class Task>
bool is_task(const bytes& payload) {
  static const auto alternative = encode(host_task{Task{}}).view().front();
  return payload.view().starts_with(alternative);
}

} // namespace

failure redact_error(failure error) {
  if (const auto* text = harmless_text_of(error))
    error.message = fmt::format("{}; the details are in the log of this node, {}", text, refer_to_log(error.message));
  else if (error.code == status::errored) // the store has thrown
    error.message = move_exceptions_to_log(error.message);
  return error;
}

void redact_task_result(const worker_request& request, worker_result& result) {
  auto is_success = result.code == status::success;
  actor_response response{result.code, is_success ? result.response : bytes::copy(result.reason)};
  auto is_changed = is_task<bundle>(request.payload)
                      ? redact_result_in<bundle_result>(response)
                      : is_task<request_batch>(request.payload) && redact_result_in<request_batch_result>(response);
  if (!is_changed)
    return;
  result.code = response.code;
  result.response = response.code == status::success ? response.payload : bytes{};
  result.reason = response.code == status::success ? "" : response.payload.view();
}

} // namespace kommander::durable
