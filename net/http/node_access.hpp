/// Requests of the HTTP port's threads to the node.
#pragma once

#include <chrono>
#include <map>
#include <vector>

#include "actors/caf/copy_messages.hpp"
#include "kommander/call.hpp"
#include "net/http/problem.hpp"

namespace kommander::net {

/// Time for a request that the node answers by itself.
inline constexpr std::chrono::milliseconds answer_time{15'000};

/// Does not keep the node alive: it ends with the last handle of the application.
class node_access {
public:
  node_access(caf::actor_system& system, caf::weak_actor_ptr node) : system_{system}, node_{std::move(node)} {}

  /// Returns the answer. Throws `problem` if the request fails, the node has ended, or `limit` has passed.
  template <class Request>
  answer_of<Request> ask(Request what, std::chrono::milliseconds limit = answer_time) const {
    auto answer = call(handle(), std::move(what), limit);
    if (!answer)
      throw problem_of(answer.error());
    return std::move(answer).value();
  }

  /// The same for requests that only this process may send.
  template <class Request>
  answer_of<Request> copy(Request what, std::chrono::milliseconds limit) const {
    auto answer = call(caf::actor_cast<copy_source>(handle()), std::move(what), limit);
    if (!answer)
      throw problem_of(answer.error());
    return std::move(answer).value();
  }

  /// Asks several members at the same time. Members without an answer within `limit` are missing in the result.
  [[nodiscard]] std::map<node_id, node_status> ask_all(const std::vector<node_id>& members, get_status what,
                                                       std::chrono::milliseconds limit) const;

  /// Throws `problem` if the node has ended.
  [[nodiscard]] raft_actor handle() const;

private:
  caf::actor_system& system_;
  caf::weak_actor_ptr node_;
};

} // namespace kommander::net
