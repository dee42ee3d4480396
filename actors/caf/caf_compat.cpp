#include "kommander/detail/caf_compat.hpp"

#include <algorithm>
#include <thread>
#include <utility>

#include "actors/caf/caf_generation.hpp"
#include "actors/common/log.hpp"
#include "kommander/state_machine.hpp"

namespace kommander::cafx {

void set_number(caf::actor_system_config& config, std::string_view name, std::size_t value) {
  caf::put(config.content, std::string{setting_prefix}.append(name), value);
}

void prepare(caf::actor_system_config& config) {
  // Work stealing polls, and burns up to 40 % of a core for a single timer. Without a throughput limit, an actor whose
  // mailbox never empties starves the others on its thread. With a low limit, partitions get their proposals one at a
  // time and cannot batch them.
  prepare_generation(config);
  caf::put_missing(config.content, std::string{setting_prefix} + "scheduler.max-threads",
                   std::max<std::size_t>(2, std::thread::hardware_concurrency()));
  caf::put_missing(config.content, std::string{setting_prefix} + "scheduler.max-throughput", 300);
}

static thread_local callback_scope* current_scope = nullptr;

callback_scope::callback_scope(kind running) noexcept : code{running}, outer_{std::exchange(current_scope, this)} {}

callback_scope::~callback_scope() {
  current_scope = outer_;
}

failure_or<done> may_send(std::string_view what) {
  if (current_scope == nullptr || current_scope->code != callback_scope::kind::durable_handler)
    return done{};
  current_scope->violation = std::string{what}
                             + " is not allowed in a durable handler, which may be rolled back or run again; use "
                               "context::send for another durable actor, and an effect for anything else";
  return invalid_argument(current_scope->violation);
}

failure_or<done> may_block(std::string_view function, std::string_view instead) {
  if (current_scope != nullptr) {
    auto name = "`" + std::string{function} + "`";
    if (auto allowed = may_send(name); !allowed)
      return allowed;
    return invalid_argument(name + " would block the state machine, and with it the partition; do that in a worker");
  }
  if (!is_shared_thread)
    return done{};
  return invalid_argument("`" + std::string{function}
                          + "` would block a CAF thread that all actors share. In an actor or an event handler, "
                          + (instead.empty() ? "" : std::string{instead} + ", or ")
                          + "move it to an ordinary thread or to an actor spawned with caf::detached");
}

caf::error reject_message(const caf::scheduled_actor& self, const caf::message& content) {
  // An empty message replaces a forbidden client request. Do not log it, or clients could flood the log.
  if (!content.empty())
    component_logger("actors")->warn("{} (actor {}): unexpected message {}", self.name(), self.id(),
                                     to_string(content));
  return caf::make_error(caf::sec::unexpected_message);
}

std::string status_text(std::uint8_t code, const caf::message& reason) {
  auto text = std::string{to_string(static_cast<status>(code))};
  auto has_reason = reason.match_elements<std::string>() || reason.match_elements<std::string, std::int64_t>();
  return has_reason ? text + ": " + reason.get_as<std::string>(0) : text;
}

caf::error status_error(status code, const std::string& reason) {
  return status_error_with(code, caf::make_message(reason));
}

void pass_response(const response_handler& on_response, message_content& content) {
  if (content.match_elements<caf::error>())
    on_response(nullptr, content.get_as<caf::error>(0));
  else
    on_response(&content, {});
}

namespace {

auto& open_requests(caf::scheduled_actor& self) {
  struct access : caf::scheduled_actor {
    using scheduled_actor::multiplexed_responses_;
  };
  return self.*&access::multiplexed_responses_;
}

std::string message_of_exception(const std::exception_ptr& exception) {
  try {
    std::rethrow_exception(exception);
  } catch (const std::exception& e) {
    return e.what();
  } catch (...) {
    return "an exception that is not a std::exception";
  }
}

} // namespace

caf::error exception_response(const std::exception_ptr& exception) {
  try {
    std::rethrow_exception(exception);
  } catch (const rejection& error) {
    return exception_error(caf::make_message(std::string{error.what()}, true));
  } catch (...) {
    return exception_error(caf::make_message(message_of_exception(exception)));
  }
}

bool is_thrown_rejection(const caf::error& response) {
  return response && response.compare(exception_error({})) == 0
         && response.context().match_elements<std::string, bool>();
}

std::optional<std::string> exception_message(const caf::error& response) {
  auto is_thrown =
    response && response.compare(exception_error({})) == 0 && response.context().match_elements<std::string>();
  return is_thrown || is_thrown_rejection(response) ? std::optional{response.context().get_as<std::string>(0)}
                                                    : std::nullopt;
}

void log_thrown(const std::exception_ptr& exception) {
  component_logger("actors")->error("a state machine threw: {}", message_of_exception(exception));
}

bool has_ended(const caf::strong_actor_ptr& actor) {
  return actor->get()->getf(caf::abstract_actor::is_terminated_flag);
}

void fail_open_requests(caf::scheduled_actor& self) {
  auto& open = open_requests(self);
  auto fail = [](auto& handler) {
    auto reason = caf::make_message(caf::make_error(caf::sec::request_receiver_down));
    if constexpr (requires { handler.first; }) // CAF 1.x stores the timeout with it
      handler.first(reason);
    else
      handler(reason);
  };
  while (!open.empty()) // a handler may send the next request
    for (auto& [id, handler] : std::exchange(open, {}))
      fail(handler);
}

void use_library_handlers(caf::scheduled_actor* self) {
  reject_unexpected_messages(*self);
  self->set_down_handler([](caf::scheduled_actor* me, caf::down_msg& down) {
    component_logger("actors")->info("{} (actor {}): a monitored actor has terminated: {}", me->name(), me->id(),
                                     describe(me->system(), down.reason));
  });
  self->set_error_handler([](caf::scheduled_actor* me, caf::error& reason) {
    component_logger("actors")->error("{} (actor {}): error message: {}", me->name(), me->id(),
                                      describe(me->system(), reason));
  });
  self->set_exception_handler([](caf::scheduled_actor* me, std::exception_ptr& exception) -> caf::error {
    auto text = message_of_exception(exception);
    component_logger("actors")->critical("{} (actor {}) terminated with an exception: {}", me->name(), me->id(), text);
    return caf::make_error(caf::sec::runtime_error, std::move(text));
  });
}

} // namespace kommander::cafx
