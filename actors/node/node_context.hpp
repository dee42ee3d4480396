/// Context shared by the raft actor's components: the node, the hosting actor and the shutdown phase.
#pragma once

#include "actors/common/log.hpp"
#include "actors/common/times.hpp"
#include "actors/node/raft_actor.hpp"

namespace kommander {

using operation_promise = caf::typed_response_promise<operation_result>;

enum class node_phase { running, stopping_partitions, stopping_logs, stopping_links, ended };

/// Use only in handlers of `actor`, which receives the responses and down messages for all components.
struct node_context : node_environment {
  node_actor::pointer actor = nullptr;
  node_phase phase = node_phase::running;           ///< Only `shutdown_sequence` changes it.
  std::optional<time_point> stop_requested_at = {}; ///< Likewise.
  std::string restart_reason = {};                  ///< Fails `/livez` unless empty. Only `restart_advisor` changes it.
  std::shared_ptr<spdlog::logger> logger = component_logger("raft");
  std::shared_ptr<node_counters> counters = std::make_shared<node_counters>();

  [[nodiscard]] bool is_running() const noexcept {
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

  template <class Response>
  [[nodiscard]] caf::typed_response_promise<Response> promise() const {
    return actor->make_response_promise<caf::typed_response_promise<Response>>();
  }

  template <class Handle>
  Handle monitored(Handle other) const {
    actor->monitor(other);
    return other;
  }
};

/// Sends anonymously, so it is safe to call from `on_exit`.
template <class... Handles>
void shut_down(const Handles&... actors) {
  (caf::anon_send_exit(actors, caf::exit_reason::user_shutdown), ...);
}

template <class Response>
Response error_response_of(status code, std::string reason, Response response = {}) {
  response.code = code;
  response.reason = std::move(reason);
  return response;
}

template <class Response>
Response stopping(Response response = {}) {
  return error_response_of(status::stopping, "this node is stopping", std::move(response));
}

} // namespace kommander
