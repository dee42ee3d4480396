/// Functions between caf_compat.cpp and the file of CAF's generation, caf_v0_17.cpp or caf_v1.cpp.
#pragma once

#include "kommander/detail/caf_compat.hpp"

namespace kommander::cafx {

/// True on the threads of CAF's scheduler and network, and while virtual time runs an actor.
inline thread_local bool is_shared_thread = false;

/// Registers the library's errors, selects the scheduler with one shared queue, and lets its threads set `is_shared_thread`.
void prepare_generation(caf::actor_system_config& config);

/// Makes `self` answer each message without a handler with the result of `refuse_message`.
void refuse_unexpected_messages(caf::scheduled_actor& self);

/// Logs a message without a handler, and returns the answer.
caf::error refuse_message(const caf::scheduled_actor& self, const caf::message& content);

/// Returns an error with a text, and with a code that no handler returns by itself.
caf::error exception_error(caf::message context);

/// Returns the text of an error of the category `kommander::status`.
std::string status_text(std::uint8_t code, const caf::message& reason);

/// Makes `self` give the answer to its request `id` to `answered`. `limit` 0: no timeout.
void await_answer(caf::scheduled_actor& self, caf::message_id id, answer_handler answered,
                  std::chrono::milliseconds limit);

/// Gives an answer or an error to `answered`.
void pass_answer(const answer_handler& answered, message_content& content);

} // namespace kommander::cafx
