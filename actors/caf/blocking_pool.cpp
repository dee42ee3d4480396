#include "actors/caf/blocking_pool.hpp"

#include <algorithm>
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
    auto* share = share_of(job);
    auto is_key_busy = options_.serial_by_key && queues_.contains(job.key);
    auto must_wait = is_key_busy || !may_take_thread(share) || !ensure_idle_runner();
    auto is_full = [&] { return must_wait && queued_weight_ + job.weight > options_.queued_weight_max; };
    if (cancellable_ >= sweep_at_ || (cancellable_ > 0 && is_full()))
      cancelled = take_cancelled();
    if (runners_.empty() || is_full())
      return false;
    queued_weight_ += job.weight;
    cancellable_ += job.is_needed ? 1U : 0U;
    if (share != nullptr)
      share->on_queued(must_wait);
    auto [queue, is_new] = queues_.try_emplace(job.key);
    queue->second.push_back(std::move(job));
    if (is_new)
      ready_.push_back(queue);
    if (!must_wait)
      dispatch(lock);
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
    release_share(*stuck);
    dispatch(lock);
  }

  std::map<std::string, saturated_share> saturated_shares() {
    std::map<std::string, saturated_share> result;
    std::scoped_lock lock{mutex_};
    for (const auto& [name, share] : shares_)
      if (share.is_saturated)
        result[name] = {share.threads, share.saturated_at};
    return result;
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

  struct share_state {
    /// Slow jobs tend to finish in waves, which drain the queue until their submitter refills it.
    static constexpr std::chrono::milliseconds refill_time_max{250};

    std::size_t threads = 0;
    std::size_t queued = 0;
    bool is_saturated = false;
    std::chrono::steady_clock::time_point saturated_at;
    std::chrono::steady_clock::time_point drained_at;

    void on_queued(bool must_wait) {
      ++queued;
      if (!must_wait || is_saturated)
        return;
      is_saturated = true;
      if (auto now = std::chrono::steady_clock::now(); now - drained_at > refill_time_max)
        saturated_at = now;
    }

    void on_dequeued() {
      --queued;
      if (queued > 0 || !is_saturated)
        return;
      is_saturated = false;
      drained_at = std::chrono::steady_clock::now();
    }
  };

  /// One thread, or its stand-in on the scheduler.
  struct runner {
    std::condition_variable wakeup;
    std::optional<pool_job> job;
    std::thread thread;           ///< Only without a system.
    share_state* share = nullptr; ///< The share that it counts toward, if any.
    bool is_abandoned = false;
  };

  share_state* share_of(const pool_job& job) {
    return job.share.empty() ? nullptr : &shares_[job.share];
  }

  /// The dynamic threshold of Choudhury and Hahne, "Dynamic queue length thresholds for shared-memory packet switches".
  bool may_take_thread(const share_state* share) const {
    auto free_threads = options_.threads_max - runners_.size() + idle_.size();
    return share == nullptr || share->threads / 2 < free_threads;
  }

  static void release_share(runner& from) {
    if (auto* share = std::exchange(from.share, nullptr))
      --share->threads;
  }

  bool ensure_idle_runner() {
    if (!idle_.empty())
      return true;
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
      if (self.is_abandoned) {
        abandoned_.remove_if([&](const runner& each) { return &each == &self; });
        return;
      }
      self.wakeup.wait(lock, [&] { return self.job || is_finished_; });
      if (!self.job)
        return;
      lock.unlock();
      run_job(self);
    }
  }

  /// Starts all jobs that may start: one freed thread raises the limit of every share. May release `lock`.
  void dispatch(std::unique_lock<std::mutex>& lock) {
    auto pool = shared_from_this(); // a job may destroy its pool
    std::vector<runner*> others;
    auto* first = assign_job();
    if (first == nullptr)
      return;
    while (!is_finished_) { // afterwards the idle threads have exited, and only the calling one takes jobs
      auto* next = assign_job();
      if (next == nullptr)
        break;
      others.push_back(next);
    }
    lock.unlock();
    wake(*first);
    for (auto* each : others)
      wake(*each);
  }

  /// Returns the runner to wake, or null if no job may start.
  runner* assign_job() {
    auto may_start = [this](queue_map::iterator each) { return may_take_thread(share_of(each->second.front())); };
    auto next = std::ranges::find_if(ready_, may_start);
    if (next == ready_.end() || !ensure_idle_runner())
      return nullptr;
    auto queue = *next;
    ready_.erase(next);
    auto& to = *idle_.back();
    idle_.pop_back();
    uncount(to.job.emplace(std::move(queue->second.front())));
    queue->second.pop_front();
    if (!options_.serial_by_key)
      release_key(queue);
    to.share = share_of(*to.job);
    if (to.share != nullptr)
      ++to.share->threads;
    return &to;
  }

  void wake(runner& to) {
    if (options_.dedicated_threads)
      to.wakeup.notify_one();
    else
      options_.system->spawn([pool = shared_from_this(), &to](caf::event_based_actor*) { pool->run_job(to); });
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
    release_share(self);
    idle_.push_back(&self);
    dispatch(lock);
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
    if (auto* share = share_of(job))
      share->on_dequeued();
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
  std::deque<queue_map::iterator> ready_; ///< Keys whose first job needs only a runner within its share.
  std::map<std::string, share_state> shares_;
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
                            std::shared_ptr<void> resource, std::string share) {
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
  if (!submit({.key = std::move(key), .run = std::move(run), .resource = requester, .share = std::move(share)}))
    respond(cafx::status_error(status::errored,
                               "a thread pool is full or cannot start a thread: check the process's thread limit"));
}

std::map<std::string, saturated_share> blocking_pool::saturated_shares() const {
  return state_->saturated_shares();
}

void blocking_pool::abandon(std::thread::id thread) {
  state_->abandon(thread);
}

void blocking_pool::finish() {
  state_->finish();
}

} // namespace kommander
