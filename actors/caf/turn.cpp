#include "kommander/detail/turn.hpp"

#include <algorithm>

namespace kommander::detail {

namespace {

/// Maximum number of messages that an actor handles in a turn. The scheduler continues with the others.
constexpr std::size_t turn_messages_max = 300;

thread_local turn* present_turn = nullptr;

} // namespace

void run_job(caf::resumable* job, cafx::execution_context& scheduler, std::size_t messages_max) {
  if (job->resume(&scheduler, messages_max) == caf::resumable::resume_later)
    cafx::schedule(scheduler, job);
  else
    intrusive_ptr_release(job);
}

turn::turn(caf::actor_system& system) noexcept : scheduler_{cafx::scheduler_of(system)} {
  if (present_turn == nullptr)
    present_turn = this;
}

turn::~turn() {
  if (present_turn != this)
    return;
  while (next_ < end_)
    run_job(jobs_[next_++], *scheduler_, turn_messages_max);
  present_turn = nullptr;
  for (auto* job : deferred_.jobs)
    cafx::schedule(*scheduler_, job);
}

cafx::execution_context* turn::context_for(caf::local_actor& sender) noexcept {
  return present_turn != nullptr && present_turn->serves(sender.system()) ? &present_turn->deferred_ : sender.context();
}

cafx::execution_context* turn::current_or(caf::actor_system& system, cafx::execution_context* other) noexcept {
  return present_turn != nullptr && present_turn->serves(system) ? present_turn : other;
}

bool turn::serves(caf::actor_system& system) const noexcept {
  return cafx::scheduler_of(system) == scheduler_;
}

void turn::take_job(caf::resumable* job) {
  if (end_ < jobs_max + std::min(next_, later_jobs_max))
    jobs_[end_++] = job;
  else
    cafx::schedule(*scheduler_, job);
}

} // namespace kommander::detail
