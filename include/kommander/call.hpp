/// Requests to a node or a client with one kind of error: `call` for ordinary threads, `ask` for actors. `listen` and
/// `subscribe_to` do the same for one kind of event.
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
#include "kommander/result.hpp"
#include "kommander/status.hpp"

namespace kommander {

// Type of the answer to each request. Only declared, for `answer_of`.
propose_result answer_to(const propose&);
propose_batch_result answer_to(const propose_batch&);
propose_result answer_to(const commit_proposal&);
propose_result answer_to(const rollback_proposal&);
propose_result answer_to(const checkpoint&);
query_result answer_to(const query&);
pending_tickets answer_to(const get_pending_tickets&);
read_result answer_to(const read_barrier&);
leader_result answer_to(const wait_for_leader&);
leader_result answer_to(const get_leader&);
leader_result answer_to(const is_leader&);
operation_result answer_to(const transfer_leadership&);
operation_result answer_to(const step_down&);
operation_result answer_to(const join&);
operation_result answer_to(const stop&);
operation_result answer_to(const retain&);
operation_result answer_to(const release&);
node_status answer_to(const get_status&);
partition_status answer_to(const get_partition_status&);
node_settings answer_to(const get_settings&);
diagnosis answer_to(const get_diagnosis&);
node_metrics answer_to(const get_metrics&);
partition_map answer_to(const get_partition_map&);
change_result answer_to(const change_partitions&);
membership answer_to(const get_membership&);
membership_result answer_to(const change_membership&);

template <class Request>
using answer_of = decltype(answer_to(std::declval<const Request&>()));

/// Returns an error of CAF with the status and the reason, which `to_string` shows. The category is `kommander`.
caf::error error_of(const failure& why);

/// Reverses `error_of`. For other errors of CAF, returns their meaning for a request.
failure failure_of(const caf::error& why);

/// Returns the outcome for the entry of a failed request. Errors of other categories: unknown.
proposal_outcome outcome(const caf::error& why) noexcept;

/// A batch has failed if none of its entries has succeeded. The outcome is then unknown if that of any entry is.
failure failure_of(const propose_batch_result& batch);

inline failure failure_of(const partition_status& replica) {
  return {replica.code, replica.failure};
}

/// Returns the status and the reason of a result. Results without a status are successful.
template <class Result>
failure failure_of(const Result& from) {
  if constexpr (requires { from.result; })
    return failure_of(from.result); // of a client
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

/// Returns the answer, or the reason why the request has failed.
template <class Answer>
result<Answer> checked(Answer answer) {
  auto why = failure_of(answer);
  if (why.code == status::success)
    return answer;
  if (why.message.empty())
    why.message = to_string(why.code);
  return why;
}

/// Result of `call`. Unlike other results, it may be ignored.
template <class Answer>
class call_result : public result<Answer> {
public:
  call_result(result<Answer> from) : result<Answer>{std::move(from)} {} // NOLINT: implicit on purpose
};

// The functions below send and receive messages without their types. So each request costs little time to compile.
namespace detail {

/// Sends a request from an actor. A null receiver counts as an actor that has ended. `limit` 0: no timeout.
void send_request(caf::scheduled_actor& self, const caf::strong_actor_ptr& receiver, caf::message request,
                  cafx::answer_handler answered, std::chrono::milliseconds limit = {});

/// Sends a request and blocks until `answered` has taken its answer, on another thread. Returns the reason if there is no
/// answer.
failure send_and_wait(const caf::strong_actor_ptr& receiver, caf::message request, std::chrono::milliseconds limit,
                      std::function<void(cafx::message_content&)> answered);

/// Returns the limit of a call without one. A node in another process may be paused, so its own timeouts are not enough.
std::chrono::milliseconds default_limit(const caf::strong_actor_ptr& receiver, std::chrono::milliseconds timeout);

/// Spawns a listener that gives all events of the type `wanted` to the handler.
event_listener spawn_listener(caf::actor_system& system, const std::type_info& wanted,
                              std::function<void(const void*)> handler);

} // namespace detail

/// As `call`, but returns each answer, also one with an error status.
template <class Handle, class Request, class Answer = answer_of<Request>>
result<Answer> call_unchecked(const Handle& receiver, Request request, std::chrono::milliseconds limit = {}) {
  static_assert(cafx::accepts<Handle, Request>, "the receiver does not accept this request");
  result<Answer> received{failure{status::errored, "the receiver has sent an answer of another type"}};
  auto target = caf::actor_cast<caf::strong_actor_ptr>(receiver);
  std::chrono::milliseconds timeout{0};
  if constexpr (requires { request.timeout; })
    timeout = request.timeout;
  if (limit.count() == 0)
    limit = detail::default_limit(target, timeout);
  auto why =
    detail::send_and_wait(target, caf::make_message(std::move(request)), limit, [&](cafx::message_content& content) {
      if (auto answer = cafx::take<Answer>(content))
        received = *std::move(answer);
    });
  if (why.code != status::success)
    return why;
  return received;
}

/// Sends a request and blocks until its answer. Only for ordinary threads: an actor and a handler of events use `ask`, or
/// another thread. Each request ends in bounded time. If the receiver has ended, or the connection to it is lost, the
/// outcome is unknown (`replication_failed`). After `limit`, the thread stops waiting, and the outcome is unknown as well
/// (`proposal_timeout`). 0: no limit in this process; for a node in another one, the `timeout` of the request and 2 s, or
/// a minute if it has none.
template <class Handle, class Request>
call_result<answer_of<Request>> call(const Handle& receiver, Request request, std::chrono::milliseconds limit = {}) {
  auto answer = call_unchecked(receiver, std::move(request), limit);
  return answer ? checked(*std::move(answer)) : std::move(answer);
}

/// Sends a request from an actor. `success` receives the answer of a successful request, and `failed` each
/// `caf::error`; see `outcome`. If the connection to a node in another process is lost, CAF answers neither: monitor the
/// handle, or use the client of kommander/client.hpp.
template <class Self, class Handle, class Request, class Success, class Failed>
void ask(Self* self, const Handle& receiver, Request request, Success success, Failed failed) {
  static_assert(cafx::accepts<Handle, Request>, "the receiver does not accept this request");
  detail::send_request(*self, caf::actor_cast<caf::strong_actor_ptr>(receiver), caf::make_message(std::move(request)),
                       [=](cafx::message_content* received, const caf::error& why) mutable {
                         auto fail = [&](caf::error reason) { failed(reason); }; // handlers may take `caf::error&`
                         if (received == nullptr)
                           return fail(why);
                         auto content = cafx::take<answer_of<Request>>(*received);
                         if (!content)
                           return fail(caf::make_error(caf::sec::unexpected_response));
                         if (auto answer = checked(*std::move(content)))
                           success(*answer);
                         else
                           fail(error_of(answer.error()));
                       });
}

/// Returns a listener that calls `handler` with each event of type `Event`, one after the other, on a thread of CAF. The
/// handler must not block, so it cannot use `call`. The listener ends with the last node that it is subscribed to. Pass it
/// to `spawn_raft` to miss no event.
template <class Event, class Handler>
event_listener listen(caf::actor_system& system, Handler handler) {
  return detail::spawn_listener(system, typeid(Event),
                                [=](const void* event) mutable { handler(*static_cast<const Event*>(event)); });
}

/// Calls `handler` with each event of type `Event` of a node in this process, from now on. Returns the listener for
/// `unsubscribe`.
///
///   kommander::subscribe_to<kommander::leader_changed>(node, [](const auto& news) { … });
template <class Event, class Handler>
event_listener subscribe_to(const status_actor& node, Handler handler) {
  auto listener = listen<Event>(*caf::actor_cast<caf::strong_actor_ptr>(node)->home_system, std::move(handler));
  cafx::enqueue(caf::actor_cast<caf::strong_actor_ptr>(node), nullptr, caf::make_message(subscribe{listener}), nullptr);
  return listener;
}

} // namespace kommander
