/// Threads with a queue, for one kind of work of the HTTP port. Each kind has its own lane, so it delays no other kind.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

namespace kommander::net {

/// Thread-safe. A thread starts when it is first needed.
class work_lane {
public:
  struct job {
    std::function<void()> run;            ///< Must not throw.
    std::function<bool()> is_wanted = {}; ///< False: the lane drops the job. Unset: always true.
  };

  /// Without `waiting_max`, only the connections bound the queue: each has at most one wanted job.
  explicit work_lane(std::size_t threads_max = 1, std::size_t waiting_max = SIZE_MAX)
    : threads_max_{threads_max},
      waiting_max_{waiting_max} {}

  ~work_lane() {
    finish();
  }

  /// Jobs of one `sender` begin in their order, and senders take turns. False: the lane is full, or has finished.
  bool add(job next, const std::string& sender = {});

  /// Runs the waiting jobs, and ends the threads. Only for the owner.
  void finish();

private:
  void work();
  job take();
  std::vector<job> take_unwanted();

  const std::size_t threads_max_;
  const std::size_t waiting_max_;
  std::mutex mutex_; ///< Protects the fields below.
  std::condition_variable changed_;
  std::map<std::string, std::deque<job>> waiting_; ///< By sender. No queue is empty.
  std::string last_sender_;
  std::size_t count_ = 0;     ///< Number of waiting jobs.
  std::size_t sweep_at_ = 64; ///< Number of waiting jobs at which the unwanted ones are dropped.
  std::size_t idle_ = 0;      ///< Number of threads without a job.
  std::vector<std::thread> threads_;
  bool finishes_ = false;
};

} // namespace kommander::net
