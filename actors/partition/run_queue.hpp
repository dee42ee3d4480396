/// The partitions of a node that have messages and wait for a thread. One job of CAF's scheduler runs many of them, because
/// each job costs about as much as a handler.
///
/// While a partition waits here, such a job waits in the scheduler. So every idle thread helps, and a slow partition holds up
/// no other one. A job runs at most as many partitions as it has found, so the other actors get their threads too.
#pragma once

#include <mutex>

#include "actors/common/ring_queue.hpp"
#include "kommander/detail/caf_compat.hpp"

namespace kommander {

/// Thread-safe. It is the context for the `enqueue` of a partition.
class run_queue final : public cafx::job, public cafx::job_sink {
public:
  explicit run_queue(caf::actor_system& system) : scheduler_{*cafx::scheduler_of(system)} {}

private:
  void take_job(caf::resumable* partition) override;
  resume_result resume(cafx::execution_context* context, std::size_t messages_max) override;
  void unlock_and_schedule(std::unique_lock<std::mutex>& guard);

  cafx::execution_context& scheduler_;
  std::mutex mutex_;                    ///< Guards the following fields.
  ring_queue<caf::resumable*> waiting_; ///< Each partition at most once, with one reference.
  bool is_scheduled_ = false;           ///< True while this job waits in the scheduler.
};

} // namespace kommander
