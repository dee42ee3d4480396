#include "kommander/call.hpp"

#include <atomic>
#include <csignal>
#include <future>
#include <memory>
#include <mutex>
#include <thread>
#include <utility>

#include "actors/caf/caf_generation.hpp"
#include "actors/caf/open_request.hpp"
#include "actors/common/times.hpp"
#include "kommander/detail/network_setup.hpp"

namespace kommander::detail {

namespace {

using std::chrono::milliseconds;

/// Extra time for a response to arrive after its request has timed out.
constexpr milliseconds response_grace{2000};

/// Interval and timeout of the scheduler probes, for requests without a timeout.
constexpr milliseconds probe_timeout{10'000};

/// Keeps a late response from touching the stack of a caller that has returned.
struct caller_state {
  std::mutex mutex;
  bool has_returned = false;
  bool has_response = false;
};

/// A remote node may be paused, so its own timeouts are not enough.
milliseconds default_limit(const caf::strong_actor_ptr& receiver, milliseconds timeout) {
  if (receiver->node() == receiver->home_system->node())
    return {};
  return timeout.count() > 0 ? timeout + response_grace : std::chrono::minutes{1};
}

bool is_scheduler_responsive(caf::actor_system& system, milliseconds timeout) {
  auto ran = std::make_shared<std::promise<void>>();
  auto probe = ran->get_future();
  system.spawn([to = std::move(ran)](caf::event_based_actor*) { to->set_value(); });
  return probe.wait_for(timeout) == std::future_status::ready;
}

/// Returns false on timeout. Uses this thread's clock, because CAF's timeouts need a free scheduler thread. Without a
/// `limit`, the receiver times the request out itself, and some of its timeouts restart on progress.
bool await_completion(const std::future<failure>& end, caf::actor_system& system, milliseconds limit,
                      milliseconds timeout) {
  auto completes_within = [&](milliseconds time) { return end.wait_for(time) == std::future_status::ready; };
  if (limit.count() > 0)
    return completes_within(limit);
  for (auto time = timeout.count() > 0 ? timeout : probe_timeout; !completes_within(time);
       time = std::max(time, response_grace))
    if (!is_scheduler_responsive(system, timeout.count() > 0 ? response_grace : probe_timeout))
      return false;
  return true;
}

} // namespace

void send_request(caf::scheduled_actor& self, const caf::strong_actor_ptr& receiver, caf::message request,
                  cafx::response_handler on_response, std::chrono::milliseconds limit) {
  cafx::open_request(self, receiver, std::move(request), std::move(on_response), limit);
}

failure send_and_wait(const caf::strong_actor_ptr& receiver, caf::message request, milliseconds limit,
                      milliseconds timeout, std::function<void(cafx::message_content&)> on_response) {
  if (auto allowed = cafx::may_block("call", "use `ask`"); !allowed)
    return allowed.error();
  auto lost = failure_of(caf::make_error(caf::sec::request_receiver_down));
  if (!receiver)
    return lost;
  timeout = std::min(timeout, wait_time_max);
  limit = limit.count() != 0 ? std::min<milliseconds>(limit, std::chrono::years{1}) : default_limit(receiver, timeout);
  auto caller = std::make_shared<caller_state>();
  auto promise = std::make_shared<std::promise<failure>>();
  auto future = promise->get_future();
  receiver->home_system->spawn([=, to = std::move(promise)](caf::event_based_actor* self) {
    cafx::use_library_handlers(self);
    auto end = [self, to, watched = receiver->address()](failure error) {
      self->demonitor(watched); // or the receiver would pin this actor's memory for its whole lifetime
      to->set_value(std::move(error));
      self->quit();
    };
    self->set_down_handler([end, lost](const caf::down_msg&) { end(lost); }); // CAF never completes lost requests
    auto receive = [end, on_response, caller](cafx::message_content* response, const caf::error& error) {
      if (std::lock_guard guard{caller->mutex}; response != nullptr && !caller->has_returned) {
        on_response(*response);
        caller->has_response = true;
      }
      end(response != nullptr ? failure{status::success, {}} : failure_of(error));
    };
    send_request(*self, receiver, request, receive, limit);
    self->monitor(receiver); // after the request, because a relay responds even once terminated
  });
  if (!await_completion(future, *receiver->home_system, limit, timeout)) {
    std::lock_guard guard{caller->mutex};
    caller->has_returned = true;
    if (caller->has_response)
      return {status::success, {}};
    if (limit.count() > 0)
      return failure_of(caf::make_error(caf::sec::request_timeout));
    return {status::proposal_timeout,
            "all threads of CAF's scheduler are blocked, and the request may still take effect: "
            "spawn actors that block with caf::detached"};
  }
  try {
    return future.get();
  } catch (const std::future_error&) { // the actor system is shutting down
    return lost;
  }
}

event_listener spawn_listener(caf::actor_system& system, const std::type_info& event_type,
                              std::function<void(const void*)> handler) {
  auto on = [&event_type, handler = std::move(handler)]<class Event>(const Event& event) {
    if (typeid(Event) == event_type)
      handler(&event);
  };
  return system.spawn([on](event_listener::pointer self) -> event_listener::behavior_type {
    cafx::use_library_handlers(self);
    return {
      [on](const restore_started& event) { on(event); },       [on](const restore_finished& event) { on(event); },
      [on](const replication_error& event) { on(event); },     [on](const leader_changed& event) { on(event); },
      [on](const partition_failed& event) { on(event); },      [on](const disk_stalled& event) { on(event); },
      [on](const partition_map_changed& event) { on(event); }, [on](const join_progress& event) { on(event); },
    };
  });
}

} // namespace kommander::detail

namespace kommander {

call_result<done> serve_until_signal(const raft_actor& node) {
  static std::atomic<unsigned> stop_signals{0}; // a signal handler can safely do little more than count
  static std::atomic<bool> reload_requested{false};
  if (auto allowed = cafx::may_block("serve_until_signal"); !allowed)
    return allowed;
  auto before = stop_signals.load();
  struct sigaction action {};
  action.sa_handler = [](int) { ++stop_signals; };
  action.sa_flags = static_cast<int>(SA_RESETHAND | SA_RESTART);
  for (auto number : {SIGTERM, SIGINT})
    sigaction(number, &action, nullptr);
  // The diagnosis and kommanderctl recommend SIGHUP for new certificates, which by default would kill the process.
  if (sigaction(SIGHUP, nullptr, &action) == 0 && (action.sa_handler == SIG_DFL || action.sa_handler == SIG_IGN)) {
    action.sa_handler = [](int) { reload_requested = true; };
    action.sa_flags = SA_RESTART;
    sigaction(SIGHUP, &action, nullptr);
  }
  if (!node)
    return failure_or<done>{done{}};
  auto exit_reason = std::make_shared<std::promise<caf::error>>();
  auto exited = exit_reason->get_future().share();
  node->attach_functor([exit_reason](const caf::error& reason) { exit_reason->set_value(reason); });
  while (stop_signals == before) {
    if (exited.wait_for(std::chrono::milliseconds{100}) == std::future_status::ready)
      return cafx::is_status_error(exited.get()) ? failure_of(exited.get()) : failure_or<done>{done{}};
    if (reload_requested.exchange(false))
      static_cast<void>(reload_certificates()); // which logs its outcome
  }
  auto stopped = call(node, stop{});
  return stopped ? failure_or<done>{done{}} : stopped.error();
}

} // namespace kommander

namespace kommander::cafx {

caf::message_id open_request(caf::scheduled_actor& self, const caf::strong_actor_ptr& receiver, caf::message request,
                             response_handler on_response, std::chrono::milliseconds limit) {
  auto id = self.new_request_id(caf::message_priority::normal);
  await_response(self, id, std::move(on_response), limit);
  if (receiver)
    enqueue(receiver, self.ctrl(), std::move(request), self.context(), id);
  else
    abandon_request(self, id);
  return id;
}

void abandon_request(caf::scheduled_actor& self, caf::message_id id) {
  enqueue(self.ctrl(), nullptr, caf::make_message(caf::make_error(caf::sec::request_receiver_down)), self.context(),
          id.response_id());
}

} // namespace kommander::cafx
