/// Runs each report function of `raft_parts` on its own thread, so that one that blocks or throws affects no other.
#pragma once

#include <functional>

#include "kommander/messages.hpp"

namespace kommander {

using report_function = std::function<application_report()>;

struct get_report {};

struct report_result {
  application_report content; ///< Already checked against the limits.
};

using reporter_actor = cafx::typed<report_result(get_report)>;

/// `has_thread`: false in virtual time. An exit message stops the actor, which then releases `reports`.
reporter_actor spawn_reporter(caf::actor_system& system, std::vector<report_function> reports, bool has_thread);

} // namespace kommander

KOMMANDER_LOCAL_MESSAGE(20'893, kommander::get_report)
KOMMANDER_LOCAL_MESSAGE(20'894, kommander::report_result)
