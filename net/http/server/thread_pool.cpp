#include "net/http/server/thread_pool.hpp"

#include <system_error>

namespace kommander::net {

bool thread_pool::add(job next, const std::string& sender) {
  std::vector<job> dropped; // application destructors must run outside the lock
  std::unique_lock lock{mutex_};
  // A job that a free thread will pick up does not count against the queue, even if that thread has not run yet.
  auto free_threads = threads_max_ - (threads_.size() - idle_);
  auto is_full = [&] { return count_ >= free_threads && count_ - free_threads >= waiting_max_; };
  if (count_ >= sweep_at_ || is_full())
    dropped = take_cancelled();
  if (stopping_ || is_full())
    return false;
  if (count_ >= idle_ && threads_.size() < threads_max_)
    try {
      threads_.emplace_back([this] { work(); });
      ++idle_;
    } catch (const std::system_error&) {
      if (threads_.empty())
        return false;
    }
  waiting_[sender].push_back(std::move(next));
  ++count_;
  lock.unlock();
  changed_.notify_one();
  return true;
}

void thread_pool::finish() {
  {
    std::lock_guard guard{mutex_};
    stopping_ = true;
  }
  changed_.notify_all();
  for (auto& thread : threads_)
    if (thread.joinable())
      thread.join();
}

void thread_pool::work() {
  for (std::unique_lock lock{mutex_};; ++idle_) {
    changed_.wait(lock, [this] { return stopping_ || count_ > 0; });
    if (count_ == 0)
      return;
    --idle_;
    auto next = take();
    lock.unlock();
    if (!next.is_needed || next.is_needed())
      next.run();
    next = {};
    lock.lock();
  }
}

thread_pool::job thread_pool::take() {
  auto queue = waiting_.upper_bound(last_sender_);
  if (queue == waiting_.end())
    queue = waiting_.begin();
  last_sender_ = queue->first;
  auto next = std::move(queue->second.front());
  queue->second.pop_front();
  --count_;
  if (queue->second.empty())
    waiting_.erase(queue);
  return next;
}

std::vector<thread_pool::job> thread_pool::take_cancelled() {
  std::vector<job> cancelled;
  for (auto& [sender, queue] : waiting_)
    for (auto& each : std::exchange(queue, {}))
      if (each.is_needed && !each.is_needed())
        cancelled.push_back(std::move(each));
      else
        queue.push_back(std::move(each));
  std::erase_if(waiting_, [](const auto& each) { return each.second.empty(); });
  count_ -= cancelled.size();
  sweep_at_ = 2 * count_ + 64;
  return cancelled;
}

} // namespace kommander::net
