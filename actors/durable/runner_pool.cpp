#include "actors/durable/runner_pool.hpp"

namespace kommander::durable {

struct job_queue {
  std::mutex mutex;
  std::deque<std::pair<std::function<void()>, std::size_t>> jobs; ///< With their weights.
  std::size_t weight = 0;
  std::vector<std::size_t> idle;

  /// Marks the runner idle if there is no job.
  std::function<void()> next_for(std::size_t runner) {
    std::scoped_lock lock{mutex};
    if (jobs.empty()) {
      idle.push_back(runner);
      return {};
    }
    auto next = std::move(jobs.front());
    jobs.pop_front();
    weight -= next.second;
    return std::move(next.first);
  }
};

namespace {

cafx::typed<void(jobs_available)>::behavior_type run_jobs() {
  return {[](const jobs_available& woken) {
    while (auto job = woken.queue->next_for(woken.runner))
      job();
  }};
}

} // namespace

runner_pool::runner_pool(caf::actor_system& system, std::size_t threads_max, std::size_t weight_max)
  : system_{system},
    threads_max_{threads_max},
    weight_max_{weight_max},
    queue_{std::make_shared<job_queue>()} {}

bool runner_pool::run(std::function<void()> job, std::size_t weight) {
  if (threads_max_ == 0) {
    job();
    return true;
  }
  std::unique_lock lock{queue_->mutex};
  if (queue_->weight + weight > weight_max_)
    return false;
  queue_->weight += weight;
  queue_->jobs.emplace_back(std::move(job), weight);
  if (queue_->idle.empty() && runners_.size() < threads_max_) {
    runners_.push_back(system_.spawn<caf::detached>(run_jobs));
    queue_->idle.push_back(runners_.size() - 1);
  }
  if (queue_->idle.empty())
    return true;
  auto number = queue_->idle.back();
  queue_->idle.pop_back();
  auto woken = runners_[number];
  lock.unlock();
  caf::anon_send(woken, jobs_available{queue_, number});
  return true;
}

} // namespace kommander::durable
