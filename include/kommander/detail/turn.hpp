/// Fewer changes of threads on the way of a proposal. The network's thread and the log's writer run the links and
/// partitions that they wake, when their own work is done. Actors of the application always run on CAF's scheduler,
/// because they may block.
#pragma once

#include <array>
#include <cstddef>
#include <vector>

#include "kommander/detail/busy_actor.hpp"

namespace kommander::detail {

/// Runs `job` as a scheduler does, and takes over one reference. A job that is not complete goes to `scheduler`.
void run_job(caf::resumable* job, cafx::execution_context& scheduler, std::size_t messages_max);

/// Collects the `prompt_actor`s that this thread wakes during its lifetime, and runs them at its end. So the thread must
/// hold no lock then. Within another turn, it has no effect.
class turn final : public cafx::job_sink {
public:
  /// Maximum number of actors that wait in a turn. The scheduler runs the others.
  static constexpr std::size_t jobs_max = 128;

  /// Further places, which open as the first actors run. The links and collectors of a full round need them.
  static constexpr std::size_t later_jobs_max = 16;

  explicit turn(caf::actor_system& system) noexcept;
  turn(const turn&) = delete;
  ~turn() override;

  /// Returns the turn of this thread if it belongs to `system`, or else `other`. A process may have several systems.
  static cafx::execution_context* current_or(caf::actor_system& system, cafx::execution_context* other) noexcept;

  /// Returns the context for a message from `sender` to an actor of the application. Within a turn, that actor wakes only at
  /// its end, and finds the messages of all partitions.
  static cafx::execution_context* context_for(caf::local_actor& sender) noexcept;

private:
  /// Actors that go to the scheduler at the end.
  struct deferred_jobs final : cafx::job_sink {
    void take_job(caf::resumable* job) override {
      jobs.push_back(job);
    }

    std::vector<caf::resumable*> jobs;
  };

  [[nodiscard]] bool serves(caf::actor_system& system) const noexcept;
  void take_job(caf::resumable* job) override;

  cafx::execution_context* scheduler_;
  std::array<caf::resumable*, jobs_max + later_jobs_max> jobs_;
  std::size_t next_ = 0; ///< Position of the first job that has not run.
  std::size_t end_ = 0;
  deferred_jobs deferred_;
};

/// Base of actors that never block, and may therefore run in a `turn`.
template <class Base>
class prompt_actor : public cafx::busy_actor<Base> {
public:
  using cafx::busy_actor<Base>::busy_actor;
  using Base::enqueue;

  cafx::enqueue_result enqueue(caf::mailbox_element_ptr message, cafx::execution_context* from) override {
    return Base::enqueue(std::move(message), turn::current_or(this->system(), from));
  }
};

} // namespace kommander::detail
