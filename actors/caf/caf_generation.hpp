/// Interface between caf_compat.cpp and the version-specific caf_v0_17.cpp or caf_v1.cpp.
#pragma once

#include "kommander/detail/caf_compat.hpp"

namespace kommander::cafx {

/// True on CAF's scheduler and network threads, and while the virtual scheduler runs an actor.
inline thread_local bool is_shared_thread = false;

/// Registers the library's errors, selects the work-sharing scheduler, and makes its threads set `is_shared_thread`.
void prepare_generation(caf::actor_system_config& config);

/// Makes `self` respond to unhandled messages with `reject_message`.
void reject_unexpected_messages(caf::scheduled_actor& self);

/// Logs an unhandled message and returns the error response.
caf::error reject_message(const caf::scheduled_actor& self, const caf::message& content);

/// Wraps `context` in an error whose code no handler would return on its own.
caf::error exception_error(caf::message context);

/// Formats an error of the category `kommander::status`.
std::string status_text(std::uint8_t code, const caf::message& reason);

/// Returns a status error whose context is the reason, optionally followed by `retry_after` in milliseconds.
caf::error status_error_with(status code, caf::message context);

/// Registers `on_response` for request `id` of `self`. A `limit` of 0 means no timeout.
void await_response(caf::scheduled_actor& self, caf::message_id id, response_handler on_response,
                    std::chrono::milliseconds limit);

/// Dispatches a response or an error to `on_response`.
void pass_response(const response_handler& on_response, message_content& content);

} // namespace kommander::cafx
