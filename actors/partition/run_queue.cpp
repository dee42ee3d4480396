#include "actors/partition/run_queue.hpp"

#include <utility>

#include "kommander/detail/turn.hpp"

namespace kommander {

void run_queue::take_job(caf::resumable* partition) {
  std::unique_lock guard{mutex_};
  waiting_.emplace_back(partition);
  unlock_and_schedule(guard);
}

/// Several threads may run this at the same time.
caf::resumable::resume_result run_queue::resume(cafx::execution_context* context, std::size_t messages_max) {
  std::unique_lock guard{mutex_};
  is_scheduled_ = false;
  for (auto left = waiting_.size(); left > 0 && !waiting_.empty(); --left) {
    auto* partition = waiting_.front();
    waiting_.pop_front();
    unlock_and_schedule(guard);
    if (messages_max == 1) // the scheduler of a test, which chooses the order of all messages
      cafx::schedule(*context, partition);
    else
      detail::run_job(partition, *context, messages_max);
    guard.lock();
  }
  return awaiting_message;
}

void run_queue::unlock_and_schedule(std::unique_lock<std::mutex>& guard) {
  if (waiting_.empty() || std::exchange(is_scheduled_, true))
    return guard.unlock();
  ref(); // under the lock, because another thread could end the last partition
  guard.unlock();
  cafx::schedule(scheduler_, this);
}

} // namespace kommander
