#include "actors/caf/blocking_pool.hpp"

#include <condition_variable>
#include <deque>
#include <list>
#include <map>
#include <mutex>
#include <system_error>
#include <thread>

#include "actors/caf/caf_generation.hpp"
#include "actors/common/log.hpp"

namespace kommander {

/// Shared with the threads, which may outlive the pool. Jobs hold application objects, so they are always destroyed
/// outside the lock.
class blocking_pool::state : public std::enable_shared_from_this<state> {
public:
  explicit state(pool_options options) : options_{options} {}

  bool submit(pool_job& job) {
    std::list<pool_job> cancelled;
    std::unique_lock lock{mutex_};
    if (is_finished_)
      return false;
    auto must_wait = (options_.serial_by_key && queues_.contains(job.key)) || (idle_.empty() && !add_runner());
    auto is_full = [&] { return must_wait && queued_weight_ + job.weight > options_.queued_weight_max; };
    if (cancellable_ >= sweep_at_ || (cancellable_ > 0 && is_full()))
      cancelled = take_cancelled();
    if (runners_.empty() || is_full())
      return false;
    queued_weight_ += job.weight;
    cancellable_ += job.is_needed ? 1U : 0U;
    auto [queue, is_new] = queues_.try_emplace(job.key);
    queue->second.push_back(std::move(job));
    if (is_new)
      ready_.push_back(queue);
    if (!must_wait) {
      auto& next = *idle_.back();
      idle_.pop_back();
      assign_job(next, lock);
    }
    return true;
  }

  void abandon(std::thread::id id) {
    std::shared_ptr<void> resource;
    std::unique_lock lock{mutex_};
    auto stuck = std::ranges::find(runners_, id, [](const runner& each) { return each.thread.get_id(); });
    if (stuck == runners_.end())
      return;
    stuck->thread.detach();
    stuck->is_abandoned = true;
    resource = std::move(stuck->job->resource);
    abandoned_.splice(abandoned_.end(), runners_, stuck);
    if (!ready_.empty() && add_runner()) {
      idle_.pop_back();
      assign_job(runners_.back(), lock);
    }
  }

  void finish() {
    std::unique_lock lock{mutex_};
    is_finished_ = true;
    for (auto* each : idle_)
      each->wakeup.notify_one();
    std::vector<std::thread> threads;
    for (auto& each : runners_)
      if (each.thread.joinable())
        threads.push_back(std::move(each.thread));
    lock.unlock();
    for (auto& each : threads)
      each.join();
  }

private:
  using queue_map = std::map<std::string, std::list<pool_job>>;

  /// One thread, or its stand-in on the scheduler.
  struct runner {
    std::condition_variable wakeup;
    std::optional<pool_job> job;
    std::thread thread; ///< Only without a system.
    bool is_abandoned = false;
  };

  bool add_runner() {
    if (runners_.size() == options_.threads_max)
      return false;
    auto* added = &runners_.emplace_back();
    try {
      if (options_.system == nullptr)
        added->thread = std::thread{[pool = shared_from_this(), added] { pool->serve(*added); }};
      else if (options_.dedicated_threads)
        options_.system->spawn<caf::detached>(
          [pool = shared_from_this(), added](caf::blocking_actor*) { pool->serve(*added); });
    } catch (const std::system_error&) { // out of threads: make do with the existing ones
      runners_.pop_back();
      return false;
    }
    idle_.push_back(added);
    return true;
  }

  void serve(runner& self) {
    for (;;) {
      std::unique_lock lock{mutex_};
      if (self.is_abandoned)
        return void(abandoned_.remove_if([&](const runner& each) { return &each == &self; }));
      self.wakeup.wait(lock, [&] { return self.job || is_finished_; });
      if (!self.job)
        return;
      lock.unlock();
      run_job(self);
    }
  }

  /// Releases `lock`.
  void assign_job(runner& to, std::unique_lock<std::mutex>& lock) {
    auto queue = ready_.front();
    ready_.pop_front();
    uncount(to.job.emplace(std::move(queue->second.front())));
    queue->second.pop_front();
    if (!options_.serial_by_key)
      release_key(queue);
    auto pool = shared_from_this(); // the job may destroy its pool
    lock.unlock();
    if (options_.dedicated_threads)
      to.wakeup.notify_one();
    else
      options_.system->spawn([pool, &to](caf::event_based_actor*) { pool->run_job(to); });
  }

  void run_job(runner& self) {
    try {
      if (!self.job->is_needed || self.job->is_needed())
        self.job->run();
    } catch (...) {
      auto thrown = cafx::exception_message(cafx::exception_response(std::current_exception()));
      component_logger("actors")->error("a job in a thread pool threw an exception: {}", thrown.value_or(""));
    }
    auto key = std::move(self.job->key);
    self.job.reset();
    std::unique_lock lock{mutex_};
    if (options_.serial_by_key)
      release_key(queues_.find(key));
    if (self.is_abandoned)
      return;
    if (ready_.empty())
      idle_.push_back(&self);
    else
      assign_job(self, lock);
  }

  void release_key(queue_map::iterator queue) {
    if (queue->second.empty())
      queues_.erase(queue);
    else
      ready_.push_back(queue);
  }

  void uncount(const pool_job& job) {
    queued_weight_ -= job.weight;
    cancellable_ -= job.is_needed ? 1U : 0U;
  }

  std::list<pool_job> take_cancelled() {
    std::list<pool_job> cancelled;
    for (auto& [key, jobs] : queues_)
      for (auto next = jobs.begin(); next != jobs.end();)
        if (auto job = next++; job->is_needed && !job->is_needed()) {
          uncount(*job);
          cancelled.splice(cancelled.end(), jobs, job);
        }
    for (auto queue : std::exchange(ready_, {}))
      release_key(queue);
    sweep_at_ = 2 * cancellable_ + 64; // amortizes the scan
    return cancelled;
  }

  const pool_options options_;
  std::mutex mutex_;                      ///< Protects the fields below, except for the job of a busy runner.
  queue_map queues_;                      ///< Waiting jobs. A serial key stays here while its job runs.
  std::deque<queue_map::iterator> ready_; ///< Keys whose first job needs only a runner.
  std::list<runner> runners_, abandoned_;
  std::vector<runner*> idle_; ///< A stack, so that a light load stays on one warm thread.
  std::size_t queued_weight_ = 0;
  std::size_t cancellable_ = 0; ///< Number of waiting jobs with `is_needed`.
  std::size_t sweep_at_ = 64;   ///< Value of `cancellable_` at which cancelled jobs are purged.
  bool is_finished_ = false;
};

blocking_pool::blocking_pool(pool_options options) : state_{std::make_shared<state>(options)} {}

blocking_pool::~blocking_pool() {
  if (state_)
    finish();
}

bool blocking_pool::submit(pool_job job) {
  return state_->submit(job);
}

void blocking_pool::request(caf::scheduled_actor& self, std::string key, std::function<void()> work,
                            std::function<void(const caf::error&)> on_done, std::chrono::milliseconds timeout,
                            std::shared_ptr<void> resource) {
  auto id = self.new_request_id(caf::message_priority::normal);
  cafx::await_response(
    self, id, [on_done = std::move(on_done)](cafx::message_content*, const caf::error& error) { on_done(error); },
    timeout);
  auto requester =
    std::make_shared<std::pair<caf::strong_actor_ptr, std::shared_ptr<void>>>(self.ctrl(), std::move(resource));
  auto respond = [weak = std::weak_ptr{requester}, id](auto response) {
    if (auto to = weak.lock())
      cafx::enqueue(to->first, nullptr, caf::make_message(std::move(response)), nullptr, id.response_id());
  };
  auto run = [respond, work = std::move(work)]() mutable {
    try {
      std::exchange(work, {})();
      respond(true);
    } catch (...) {
      respond(cafx::exception_response(std::current_exception()));
    }
  };
  if (!submit({.key = std::move(key), .run = std::move(run), .resource = requester}))
    respond(cafx::status_error(status::errored,
                               "a thread pool is full or cannot start a thread: check the process's thread limit"));
}

void blocking_pool::abandon(std::thread::id thread) {
  state_->abandon(thread);
}

void blocking_pool::finish() {
  state_->finish();
}

} // namespace kommander
