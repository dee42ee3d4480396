/// Threads for code of the application that may block. They are detached actors, which start on demand.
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
struct jobs_wait {
  std::shared_ptr<job_queue> queue;
  std::size_t runner = 0;
};

/// For any thread. The runners end after this object and their jobs.
class runners {
public:
  /// `threads_max` 0: each job runs at once, on the caller's thread. `weight_max`: limit of the jobs that wait.
  runners(caf::actor_system& system, std::size_t threads_max, std::size_t weight_max);

  /// Returns false if too many jobs wait. A job must not throw.
  bool run(std::function<void()> job, std::size_t weight = 0);

private:
  using runner = cafx::typed<void(jobs_wait)>;

  caf::actor_system& system_;
  std::size_t threads_max_;
  std::size_t weight_max_;
  std::shared_ptr<job_queue> queue_;
  std::vector<runner> runners_; ///< Guarded by the mutex of the queue.
};

} // namespace kommander::durable

KOMMANDER_LOCAL_MESSAGE(20'880, kommander::durable::jobs_wait)
