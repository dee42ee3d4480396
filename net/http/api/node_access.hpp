/// Lets the HTTP threads send requests to the node.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <vector>

#include "actors/caf/copy_messages.hpp"
#include "kommander/call.hpp"
#include "net/http/server/problem.hpp"

namespace kommander::net {

/// Timeout for requests that the node serves locally.
inline constexpr std::chrono::milliseconds node_call_timeout{15'000};

/// Task for the actor that sends the port's asynchronous requests.
struct http_task {
  std::function<void(caf::event_based_actor*)> run;
};

} // namespace kommander::net

KOMMANDER_LOCAL_MESSAGE(20'845, kommander::net::http_task)

namespace kommander::net {

/// Holds only a weak reference, so the node stops when the application drops its last handle.
class node_access {
public:
  node_access(caf::actor_system& system, const raft_actor& node);

  /// Blocks for the response. Throws `problem` if the request fails, the node has stopped, or `limit` expires.
  template <class Request>
  response_of<Request> ask(Request message, std::chrono::milliseconds limit = node_call_timeout) const {
    auto response = call(handle(), std::move(message), limit);
    if (!response)
      throw problem_of(response.error());
    return std::move(response).value();
  }

  /// Like `ask`, for the copy requests that only this process may send.
  template <class Request>
  response_of<Request> copy(Request message, std::chrono::milliseconds limit) const {
    auto response = call(caf::actor_cast<copy_source>(handle()), std::move(message), limit);
    if (!response)
      throw problem_of(response.error());
    return std::move(response).value();
  }

  /// Calls `on_response` on a CAF thread with any response, even an error. Never calls it if the node stops.
  template <class Request, class Callback>
  void ask_async(Request message, std::chrono::milliseconds limit, Callback on_response) const {
    using response = response_of<Request>;
    auto take = [on_response = std::move(on_response)](cafx::message_content* content, const caf::error& cause) {
      auto found = content != nullptr ? cafx::take<response>(*content) : std::nullopt;
      on_response(found ? failure_or<response>{*std::move(found)} : failure_or<response>{failure_of(cause)});
    };
    auto node = caf::actor_cast<caf::strong_actor_ptr>(handle());
    caf::anon_send(requester_, http_task{[node, request = caf::make_message(std::move(message)), take,
                                          limit](caf::event_based_actor* self) mutable {
                     detail::send_request(*self, node, std::move(request), std::move(take), limit);
                   }});
  }

  /// Fetches the status of several members in parallel, omitting those that do not respond within `limit`.
  [[nodiscard]] std::map<raft_id, node_status> ask_all(const std::vector<raft_id>& members, get_status message,
                                                       std::chrono::milliseconds limit) const;

  /// Throws `problem` if the node has stopped.
  [[nodiscard]] raft_actor handle() const;

private:
  caf::actor_system& system_;
  caf::weak_actor_ptr node_;
  caf::actor requester_; ///< Exits with the node.
};

} // namespace kommander::net
