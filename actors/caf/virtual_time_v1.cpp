// Virtual time for CAF 1.x, which does not export its test scheduler.
#include "actors/caf/virtual_time.hpp"

#include <map>

#include <caf/detail/actor_system_access.hpp>

namespace kommander::testing {

namespace {

struct manual_clock final : caf::actor_clock {
  time_point now() const noexcept override {
    return current;
  }

  caf::disposable schedule(time_point due, caf::action what) override {
    timers.emplace(due, what);
    return std::move(what).as_disposable();
  }

  time_point current{duration_type{1}}; ///< Not 0, which stands for "never" in many places.
  std::multimap<time_point, caf::action> timers;
};

struct manual_scheduler final : caf::scheduler {
  explicit manual_scheduler(manual_clock& own_clock) : clock{own_clock} {}

  void schedule(caf::resumable* job) override {
    jobs.push_back(job);
  }

  void delay(caf::resumable* job) override {
    jobs.push_back(job);
  }

  void start() override {}

  /// A timer may hold an actor's last handle, and the actor may send messages as it terminates.
  void stop() override {
    while (!jobs.empty() || !std::exchange(clock.timers, {}).empty())
      if (!jobs.empty())
        run_first();
  }

  void run_first() {
    auto* job = jobs.front();
    jobs.pop_front();
    if (job->resume(this, 1) == caf::resumable::resume_later)
      jobs.push_front(job);
    else
      intrusive_ptr_release(job);
  }

  manual_clock& clock;
  std::deque<caf::resumable*> jobs;
};

/// CAF creates its own scheduler and clock only if the system has none after the hooks.
struct virtual_time_hook final : cafx::start_hook {
  void init(caf::actor_system& system) override {
    caf::detail::actor_system_access access{system};
    auto clock = std::make_unique<manual_clock>();
    access.scheduler(std::make_unique<manual_scheduler>(*clock));
    access.clock(std::move(clock));
  }
};

manual_scheduler& scheduler_of(caf::actor_system& system) {
  return dynamic_cast<manual_scheduler&>(system.scheduler());
}

} // namespace

void use_virtual_time(caf::actor_system_config& config) {
  cafx::prepare_type_table();
  config.add_thread_hook<virtual_time_hook>();
}

std::deque<caf::resumable*>& virtual_time::jobs(caf::actor_system& system) {
  return scheduler_of(system).jobs;
}

void virtual_time::run_first(caf::actor_system& system) {
  scheduler_of(system).run_first();
}

bool virtual_time::advance(caf::actor_system& system, caf::actor_clock::time_point end) {
  auto& clock = scheduler_of(system).clock;
  if (clock.timers.empty() || clock.timers.begin()->first > end) {
    clock.current = end;
    return false;
  }
  auto timer = clock.timers.extract(clock.timers.begin());
  clock.current = std::max(clock.current, timer.key());
  timer.mapped().run(); // does nothing if the timer was cancelled
  return true;
}

} // namespace kommander::testing
