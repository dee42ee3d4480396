// Virtual time with the test scheduler of CAF 0.17.
#include "actors/caf/virtual_time.hpp"

#include <caf/scheduler/test_coordinator.hpp>

namespace kommander::testing {

namespace {

caf::scheduler::test_coordinator& coordinator_of(caf::actor_system& system) {
  return dynamic_cast<caf::scheduler::test_coordinator&>(system.scheduler());
}

/// Gives access to the protected timers of CAF's clock.
struct timer_access : caf::detail::test_actor_clock {
  static auto& of(caf::detail::test_actor_clock& clock) {
    return clock.*(&timer_access::schedule_);
  }
};

} // namespace

void use_virtual_time(caf::actor_system_config& config) {
  config.set("scheduler.policy", caf::atom("testing"));
}

std::deque<caf::resumable*>& virtual_time::jobs(caf::actor_system& system) {
  return coordinator_of(system).jobs;
}

void virtual_time::run_first(caf::actor_system& system) {
  coordinator_of(system).run_once();
}

bool virtual_time::advance(caf::actor_system& system, caf::actor_clock::time_point end) {
  auto& clock = coordinator_of(system).clock();
  auto& timers = timer_access::of(clock);
  if (timers.empty() || timers.begin()->first > end) {
    clock.current_time = end;
    return false;
  }
  clock.trigger_timeout();
  return true;
}

} // namespace kommander::testing
