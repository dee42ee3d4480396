/// Thread pool for application code that may block. Its runners are detached actors, started on demand.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <vector>

#include "kommander/detail/caf_compat.hpp"

namespace kommander::durable {

struct job_queue;

/// Wakes an idle runner.
struct jobs_available {
  std::shared_ptr<job_queue> queue;
  std::size_t runner = 0;
};

/// Thread-safe. The runners exit once the pool is destroyed and their jobs are done.
class runner_pool {
public:
  /// If `threads_max` is 0, jobs run inline on the caller's thread. `weight_max` limits the total weight of queued
  /// jobs.
  runner_pool(caf::actor_system& system, std::size_t threads_max, std::size_t weight_max);

  /// Returns false if the queue is full. A job must not throw.
  bool run(std::function<void()> job, std::size_t weight = 0);

private:
  using runner = cafx::typed<void(jobs_available)>;

  caf::actor_system& system_;
  std::size_t threads_max_;
  std::size_t weight_max_;
  std::shared_ptr<job_queue> queue_;
  std::vector<runner> runners_; ///< Guarded by the queue's mutex.
};

} // namespace kommander::durable

KOMMANDER_LOCAL_MESSAGE(20'880, kommander::durable::jobs_available)
