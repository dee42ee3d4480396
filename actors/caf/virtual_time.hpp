/// Scheduler and clock of an actor system in virtual time. virtual_time_v0_17.cpp and virtual_time_v1.cpp implement it.
#pragma once

#include <deque>

#include "kommander/testing/virtual_scheduler.hpp"

namespace kommander::testing::virtual_time {

/// Returns the runnable actors.
std::deque<caf::resumable*>& jobs(caf::actor_system& system);

/// Lets the first of them handle one message.
void run_first(caf::actor_system& system);

/// Advances the clock to the next timer and runs it. If there is none up to `end`, advances to `end` and returns false.
bool advance(caf::actor_system& system, caf::actor_clock::time_point end);

/// True if the actor has its own thread, which virtual time does not control.
bool is_detached(const caf::strong_actor_ptr& actor);

} // namespace kommander::testing::virtual_time
