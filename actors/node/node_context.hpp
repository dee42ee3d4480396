/// What each part of the raft actor knows: the node, the actor that runs the part, and how far its stop has come.
#pragma once

#include "actors/common/log.hpp"
#include "actors/common/times.hpp"
#include "actors/node/raft_actor.hpp"

namespace kommander {

using operation_promise = caf::typed_response_promise<operation_result>;

enum class node_phase { running, ending_partitions, ending_logs, ending_links, ended };

/// Only for handlers of `actor`. Answers to the requests of a part, and the ends of watched actors, arrive there.
struct node_context : node_basics {
  node_actor::pointer actor = nullptr;
  node_phase phase = node_phase::running; ///< Only `stop_order` changes it.
  std::shared_ptr<spdlog::logger> logger = component_logger("raft");
  std::shared_ptr<node_counters> counters = std::make_shared<node_counters>();

  [[nodiscard]] bool runs() const noexcept {
    return phase == node_phase::running;
  }

  [[nodiscard]] time_point now() const {
    return local_time(actor->clock().now());
  }

  [[nodiscard]] caf::actor_system& system() const {
    return actor->system();
  }

  [[nodiscard]] caf::weak_actor_ptr weak() const {
    return caf::weak_actor_ptr{actor->ctrl()};
  }

  template <class Handle, class Message>
  void send(const Handle& receiver, Message&& message) const {
    actor->send(receiver, std::forward<Message>(message));
  }

  template <class Answer>
  [[nodiscard]] caf::typed_response_promise<Answer> promise() const {
    return actor->make_response_promise<caf::typed_response_promise<Answer>>();
  }

  template <class Handle>
  Handle watch(Handle other) const {
    actor->monitor(other);
    return other;
  }
};

/// Sends no message from the raft actor, so `on_exit` may call it.
template <class... Handles>
void shut_down(const Handles&... actors) {
  (caf::anon_send_exit(actors, caf::exit_reason::user_shutdown), ...);
}

template <class Answer>
Answer refused_with(status code, std::string reason, Answer answer = {}) {
  answer.code = code;
  answer.reason = std::move(reason);
  return answer;
}

template <class Answer>
Answer stopping(Answer answer = {}) {
  return refused_with(status::stopping, "this node is stopping", std::move(answer));
}

} // namespace kommander
