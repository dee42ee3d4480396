#include "actors/partition/send_queue.hpp"

#include "kommander/detail/turn.hpp"

namespace kommander {

void send_queue::send(std::vector<raft_message>&& messages) {
  auto* turn = detail::turn::current_or(system_, nullptr);
  std::unique_lock guard{mutex_};
  // A turn runs this job itself, once. Without a turn, waiting messages mean that the job is scheduled already.
  auto needs_job = turn != nullptr ? !std::exchange(is_in_turn_, true) : waiting_.empty();
  for (auto& message : messages) {
    auto peer = without_disk(message.to);
    auto& open = waiting_[peer];
    open.bytes += message.weight();
    open.messages.reserve(last_size_);
    open.messages.push_back(std::move(message));
    if (open.messages.size() == messages_max || open.bytes >= bytes_max)
      pass_on(peer, open);
  }
  guard.unlock();
  if (!needs_job)
    return;
  ref();
  cafx::schedule(turn != nullptr ? *turn : *cafx::scheduler_of(system_), this);
}

void send_queue::flush() {
  std::lock_guard guard{mutex_};
  for (auto& [peer, open] : waiting_)
    if (!open.messages.empty())
      pass_on(peer, open);
  waiting_.clear();
  is_in_turn_ = false;
}

caf::resumable::resume_result send_queue::resume(cafx::execution_context*, std::size_t) {
  detail::turn woken{system_}; // the links need no further change of threads
  flush();
  return awaiting_message;
}

void send_queue::pass_on(node_id peer, batch& full) {
  last_size_ = full.messages.size();
  caf::anon_send(links_->find(peer), link_send{std::exchange(full, {}).messages});
}

} // namespace kommander
