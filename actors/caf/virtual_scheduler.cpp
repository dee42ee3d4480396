#include "kommander/testing/virtual_scheduler.hpp"

#include <algorithm>

#include "actors/caf/caf_generation.hpp"
#include "actors/caf/virtual_time.hpp"

namespace kommander::testing {

bool virtual_time::is_detached(const caf::strong_actor_ptr& actor) {
  return actor && actor->get()->getf(caf::abstract_actor::is_detached_flag);
}

virtual_scheduler::virtual_scheduler(caf::actor_system& system, std::uint64_t seed)
  : system_{system},
    random_{seed},
    start_{system.clock().now()} {}

std::chrono::milliseconds virtual_scheduler::now() {
  return std::chrono::duration_cast<std::chrono::milliseconds>(system_.clock().now() - start_);
}

bool virtual_scheduler::step() {
  auto& jobs = virtual_time::jobs(system_);
  if (jobs.empty())
    return false;
  auto choice = static_cast<std::ptrdiff_t>(random_() % jobs.size());
  std::rotate(jobs.begin(), jobs.begin() + choice, jobs.begin() + choice + 1);
  struct shared_scope { // makes blocking calls in actors fail, as on the real scheduler
    bool before = std::exchange(cafx::is_shared_thread, true);

    ~shared_scope() {
      cafx::is_shared_thread = before;
    }
  } scope;
  virtual_time::run_first(system_);
  ++steps_;
  return true;
}

void virtual_scheduler::settle() {
  while (step()) {
    // nop
  }
}

bool virtual_scheduler::run_until(const std::function<bool()>& condition, caf::timespan limit) {
  auto end = system_.clock().now() + limit;
  while (!condition())
    if (!step() && !virtual_time::advance(system_, end))
      return condition();
  return true;
}

void virtual_scheduler::run_for(caf::timespan time) {
  run_until([] { return false; }, time);
}

} // namespace kommander::testing
