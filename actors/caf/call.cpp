#include "kommander/call.hpp"

#include <future>
#include <memory>
#include <utility>

#include "actors/caf/caf_generation.hpp"
#include "actors/common/times.hpp"

namespace kommander::detail {

namespace {

/// True while the thread handles an event for `listen`. A blocked thread of CAF could stop all actors.
thread_local bool handles_event = false;

struct event_scope {
  event_scope() {
    handles_event = true;
  }

  ~event_scope() {
    handles_event = false;
  }
};

} // namespace

void send_request(caf::scheduled_actor& self, const caf::strong_actor_ptr& receiver, caf::message request,
                  cafx::answer_handler answered, std::chrono::milliseconds limit) {
  auto id = self.new_request_id(caf::message_priority::normal);
  cafx::await_answer(self, id, std::move(answered), limit);
  if (receiver)
    cafx::enqueue(receiver, self.ctrl(), std::move(request), self.context(), id);
  else
    cafx::enqueue(self.ctrl(), nullptr, caf::make_message(caf::make_error(caf::sec::request_receiver_down)),
                  self.context(), id.response_id());
}

failure send_and_wait(const caf::strong_actor_ptr& receiver, caf::message request, std::chrono::milliseconds limit,
                      std::function<void(cafx::message_content&)> answered) {
  if (handles_event)
    return {status::invalid_argument, "`call` would block a thread of CAF in a handler of events: "
                                      "use `ask` in an actor, or call from another thread"};
  auto lost = failure_of(caf::make_error(caf::sec::request_receiver_down));
  if (!receiver)
    return lost;
  auto ended = std::make_shared<std::promise<failure>>();
  auto waiting = ended->get_future();
  receiver->home_system->spawn([=, to = std::move(ended)](caf::event_based_actor* self) {
    cafx::use_library_handlers(self);
    auto end = [self, to](failure why) {
      to->set_value(std::move(why));
      self->quit();
    };
    self->monitor(receiver);
    self->set_down_handler([end, lost](const caf::down_msg&) { end(lost); }); // CAF does not answer lost requests
    auto take = [end, answered](cafx::message_content* answer, const caf::error& why) {
      if (answer != nullptr)
        answered(*answer);
      end(answer != nullptr ? failure{status::success, {}} : failure_of(why));
    };
    send_request(*self, receiver, request, take, limit);
  });
  try {
    return waiting.get();
  } catch (const std::future_error&) { // the actor system ends
    return lost;
  }
}

std::chrono::milliseconds default_limit(const caf::strong_actor_ptr& receiver, std::chrono::milliseconds timeout) {
  if (!receiver || receiver->node() == receiver->home_system->node())
    return {};
  return timeout.count() > 0 ? std::min(timeout, wait_time_max) + std::chrono::seconds{2} : std::chrono::minutes{1};
}

event_listener spawn_listener(caf::actor_system& system, const std::type_info& wanted,
                              std::function<void(const void*)> handler) {
  auto on = [&wanted, handler = std::move(handler)]<class Event>(const Event& event) {
    if (typeid(Event) != wanted)
      return;
    event_scope scope;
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
