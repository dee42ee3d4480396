/// Runs `raft_parts::report` on a thread of its own, so that a function that blocks or throws costs only the report.
#pragma once

#include <functional>

#include "kommander/messages.hpp"

namespace kommander {

struct get_report {};

struct made_report {
  application_report content; ///< Within its limits.
};

using reporter_actor = cafx::typed<made_report(get_report)>;

/// `has_thread`: false in virtual time. An exit message ends the actor, which then releases `report`.
reporter_actor spawn_reporter(caf::actor_system& system, std::function<application_report()> report, bool has_thread);

} // namespace kommander

KOMMANDER_LOCAL_MESSAGE(20'893, kommander::get_report)
KOMMANDER_LOCAL_MESSAGE(20'894, kommander::made_report)
