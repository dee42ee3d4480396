/// Request helpers that report all failures the same way: `call` blocks an ordinary thread, and `ask` is for actors.
/// `listen` and `subscribe_to` attach a callback to one event type.
///
///   auto written = kommander::call(node, kommander::propose{partition, "Said", "hello"});
///   if (!written)
///     std::cerr << written.error().message << std::endl;
#pragma once

#include <chrono>
#include <functional>
#include <string>
#include <type_traits>
#include <typeinfo>
#include <utility>

#include "kommander/messages.hpp"
#include "kommander/status.hpp"

namespace kommander {

// Maps each request to its response type. Never defined; only `response_of` uses the declarations.
propose_result response_to(const propose&);
propose_batch_result response_to(const propose_batch&);
propose_result response_to(const commit_proposal&);
propose_result response_to(const rollback_proposal&);
propose_result response_to(const checkpoint&);
query_result response_to(const query&);
worker_result response_to(const worker_request&);
pending_tickets response_to(const get_pending_tickets&);
read_result response_to(const read_barrier&);
leader_result response_to(const wait_for_leader&);
leader_result response_to(const get_leader&);
leader_result response_to(const is_leader&);
operation_result response_to(const transfer_leadership&);
operation_result response_to(const step_down&);
operation_result response_to(const reseed&);
operation_result response_to(const erase_deleted&);
operation_result response_to(const wait_for_join&);
operation_result response_to(const stop&);
operation_result response_to(const retain&);
operation_result response_to(const release&);
node_status response_to(const get_status&);
partition_status response_to(const get_partition_status&);
hybrid_clock response_to(const get_clock&);
node_settings response_to(const get_settings&);
diagnosis response_to(const get_diagnosis&);
node_metrics response_to(const get_metrics&);
partition_map response_to(const get_partition_map&);
change_result response_to(const change_partitions&);
membership response_to(const get_membership&);
membership_result response_to(const change_membership&);

/// The response type of a request.
template <class Request>
using response_of = decltype(response_to(std::declval<const Request&>()));

/// Wraps a status and its reason in a CAF error of the category `kommander`. `to_string` shows both.
caf::error error_of(const failure& error);

/// The inverse of `error_of`. Other CAF errors map to the status that describes their effect on a request.
failure failure_of(const caf::error& error);

/// Returns whether the failed request took effect. Errors of other categories give `unknown`.
proposal_outcome outcome(const caf::error& error) noexcept;

/// A batch fails unless all of its entries succeed. The outcome is `unknown` if any entry's outcome is, and
/// `not_applied` only if nothing was appended. Use `call_unchecked` to get per-entry results.
failure failure_of(const propose_batch_result& batch);

/// Returns the replica's status code and failure message.
inline failure failure_of(const partition_status& replica) {
  return {replica.code, replica.failure};
}

/// Extracts the status and reason from a response. A response without a status counts as success.
template <class Result>
failure failure_of(const Result& from) {
  if constexpr (requires { from.result; })
    return failure_of(from.result); // of a client
  else if constexpr (requires { from.retry_after; })
    return {from.code, from.reason, from.retry_after};
  else if constexpr (requires {
                       from.code;
                       from.reason;
                     })
    return {from.code, from.reason};
  else if constexpr (requires { from.code; })
    return {from.code, {}};
  else
    return {status::success, {}};
}

/// Returns the response if its status is `success`, and its failure otherwise.
template <class Response>
failure_or<Response> checked(Response response) {
  auto error = failure_of(response);
  if (error.code == status::success)
    return response;
  if (error.message.empty())
    error.message = to_string(error.code);
  return error;
}

/// The result of `call`: a `failure_or` that the caller may discard.
template <class Response>
class call_result : public failure_or<Response> {
public:
  /// Wraps a response or an error.
  call_result(failure_or<Response> from) : failure_or<Response>{std::move(from)} {} // NOLINT: implicit on purpose
};

// These functions are type-erased to keep the compile time per request type low.
namespace detail {

/// Sends a request from an actor. A null receiver counts as terminated. A `limit` of 0 means no timeout.
void send_request(caf::scheduled_actor& self, const caf::strong_actor_ptr& receiver, caf::message request,
                  cafx::response_handler on_response, std::chrono::milliseconds limit = {});

/// Sends a request and blocks until `on_response` has run on another thread. If no response arrives, returns the reason
/// and never calls it. See `call` for `limit`; `timeout` is the request's own, or 0 if it has none.
failure send_and_wait(const caf::strong_actor_ptr& receiver, caf::message request, std::chrono::milliseconds limit,
                      std::chrono::milliseconds timeout, std::function<void(cafx::message_content&)> on_response);

/// Like `response_of`, but with a fallback for other types, so that `report_misuse` gives the only compiler error.
template <class Request>
auto response_or_fallback() {
  if constexpr (requires { typename response_of<Request>; })
    return std::type_identity<response_of<Request>>{};
  else
    return std::type_identity<propose_result>{};
}

template <class Request>
using reply_type = typename decltype(response_or_fallback<Request>())::type;

enum class misuse { none, no_handle, no_request, not_accepted };

template <class Handle, class Request>
constexpr misuse misuse_in() {
  if constexpr (!requires { typename Handle::signatures; })
    return misuse::no_handle;
  else if constexpr (!requires { typename response_of<Request>; })
    return misuse::no_request;
  else
    return cafx::accepts<Handle, Request> ? misuse::none : misuse::not_accepted;
}

/// Whether the request may be sent. If not, callers instantiate only `report_misuse`, to avoid follow-up errors.
template <class Handle, class Request>
inline constexpr bool is_sendable = misuse_in<Handle, Request>() == misuse::none;

template <class Handle, class Request, misuse Found = misuse_in<Handle, Request>()>
failure report_misuse() {
  static_assert(Found != misuse::no_handle, "the receiver is not an actor handle: for a failure_or, write *node");
  static_assert(Found != misuse::no_request,
                "this type is not a request: send your data as the payload of propose, query or client_write");
  static_assert(
    Found != misuse::not_accepted,
    "the receiver does not accept this request: a node takes those of messages.hpp, a client those of client.hpp");
  return {};
}

/// Spawns a listener that passes all events of `event_type` to the handler.
event_listener spawn_listener(caf::actor_system& system, const std::type_info& event_type,
                              std::function<void(const void*)> handler);

} // namespace detail

/// Like `call`, but returns the response even if it carries an error status.
template <class Handle, class Request, class Response = detail::reply_type<Request>>
failure_or<Response> call_unchecked(const Handle& receiver, Request request, std::chrono::milliseconds limit = {}) {
  if constexpr (!detail::is_sendable<Handle, Request>) {
    return detail::report_misuse<Handle, Request>();
  } else {
    failure_or<Response> received{failure{status::errored, "the receiver sent a response of the wrong type"}};
    std::chrono::milliseconds timeout{0};
    if constexpr (requires { request.timeout; })
      timeout = request.timeout;
    auto receive = [&](cafx::message_content& content) {
      if (auto response = cafx::take<Response>(content))
        received = *std::move(response);
    };
    auto error = detail::send_and_wait(caf::actor_cast<caf::strong_actor_ptr>(receiver),
                                       caf::make_message(std::move(request)), limit, timeout, receive);
    if (error.code != status::success)
      return error;
    return received;
  }
}

/// Sends a request and blocks until the response arrives. Use it on ordinary threads and in detached or blocking
/// actors. Other actors and event handlers share CAF's threads, so they get `invalid_argument` and must use `ask`. If
/// the receiver terminates or the connection drops, the outcome is unknown (`replication_failed`).
///
/// `apply_each` and store rules get `invalid_argument` on any thread. A durable handler that uses `call` fails.
///
/// The call gives up after `limit`, also with an unknown outcome (`proposal_timeout`). With the default of 0, the
/// request's `timeout` applies. For a remote node, the call waits 2 s longer than that, or a minute if there is none.
/// For a local node, it gives up only if all of CAF's scheduler threads are blocked (without a `timeout`, after 20 s).
template <class Handle, class Request>
call_result<detail::reply_type<Request>> call(const Handle& receiver, Request request,
                                              std::chrono::milliseconds limit = {}) {
  auto response = call_unchecked(receiver, std::move(request), limit);
  return response ? checked(*std::move(response)) : std::move(response);
}

/// Blocks until SIGTERM or SIGINT and then stops the node gracefully. Also returns if the node terminates, with an
/// error such as `schema_conflict` if that was the cause. Replaces the handlers of both signals; a second signal kills
/// the process. SIGHUP calls `reload_certificates` unless the application handles it. Like `call`, it fails with
/// `invalid_argument` on a thread that actors share.
call_result<done> serve_until_signal(const raft_actor& node);

/// Sends a request from an actor. Calls `on_success` with the response, or `on_error` with a `caf::error`; see
/// `outcome`. CAF calls neither if the connection to a remote node drops, so monitor the handle or use the client in
/// kommander/client.hpp.
template <class Self, class Handle, class Request, class OnSuccess, class OnError>
void ask(Self* self, const Handle& receiver, Request request, OnSuccess on_success, OnError on_error) {
  if constexpr (!detail::is_sendable<Handle, Request>)
    detail::report_misuse<Handle, Request>();
  else
    detail::send_request(*self, caf::actor_cast<caf::strong_actor_ptr>(receiver), caf::make_message(std::move(request)),
                         [=](cafx::message_content* received, const caf::error& error) mutable {
                           auto fail = [&](caf::error reason) { on_error(reason); }; // handlers may take `caf::error&`
                           if (received == nullptr)
                             return fail(error);
                           auto content = cafx::take<response_of<Request>>(*received);
                           if (!content)
                             return fail(caf::make_error(caf::sec::unexpected_response));
                           if (auto response = checked(*std::move(content)))
                             on_success(*response);
                           else
                             fail(error_of(response.error()));
                         });
}

/// Returns a listener that calls `handler` for each event of type `Event`, one at a time, on a CAF thread. The handler
/// must not block, so it cannot use `call`. The listener lives until the last node that it subscribes to stops. Pass it
/// to `spawn_raft` to receive events from the very start.
template <class Event, class Handler>
event_listener listen(caf::actor_system& system, Handler handler) {
  constexpr bool is_event = cafx::accepts<event_listener, Event>;
  static_assert(is_event, "this type is not a node event: event_listener in messages.hpp lists the events. Committed "
                          "entries reach the state machine, and actors that follow the log");
  if constexpr (is_event)
    return detail::spawn_listener(system, typeid(Event),
                                  [=](const void* event) mutable { handler(*static_cast<const Event*>(event)); });
  else
    return {};
}

/// Calls `handler` for each future event of type `Event` from a node in this process. Returns the listener, for use
/// with `unsubscribe`.
///
///   kommander::subscribe_to<kommander::leader_changed>(node, [](const auto& event) { … });
template <class Event, class Handler>
event_listener subscribe_to(const status_actor& node, Handler handler) {
  auto listener = listen<Event>(*caf::actor_cast<caf::strong_actor_ptr>(node)->home_system, std::move(handler));
  cafx::enqueue(caf::actor_cast<caf::strong_actor_ptr>(node), nullptr, caf::make_message(subscribe{listener}), nullptr);
  return listener;
}

} // namespace kommander
