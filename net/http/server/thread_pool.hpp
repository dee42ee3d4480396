/// Thread pool with a fair queue. Each kind of HTTP work has its own pool, so it cannot delay the others.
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

/// Thread-safe. Threads start on demand.
class thread_pool {
public:
  struct job {
    std::function<void()> run;            ///< Must not throw.
    std::function<bool()> is_needed = {}; ///< Optional. The pool drops the job if this returns false.
  };

  /// Without `waiting_max`, only the connection count bounds the queue: each connection has at most one live job.
  explicit thread_pool(std::size_t threads_max = 1, std::size_t waiting_max = SIZE_MAX)
    : threads_max_{threads_max},
      waiting_max_{waiting_max} {}

  ~thread_pool() {
    finish();
  }

  /// Jobs start in FIFO order per `sender`, round-robin across senders. False if the pool is full or has finished.
  bool add(job next, const std::string& sender = {});

  /// Drains the queue and joins the threads. Only the owner may call it.
  void finish();

private:
  void work();
  job take();
  std::vector<job> take_cancelled();

  const std::size_t threads_max_;
  const std::size_t waiting_max_;
  std::mutex mutex_; ///< Protects the fields below.
  std::condition_variable changed_;
  std::map<std::string, std::deque<job>> waiting_; ///< By sender. No queue is empty.
  std::string last_sender_;
  std::size_t count_ = 0;     ///< Number of waiting jobs.
  std::size_t sweep_at_ = 64; ///< Queue length at which cancelled jobs are purged.
  std::size_t idle_ = 0;      ///< Number of threads without a job.
  std::vector<std::thread> threads_;
  bool stopping_ = false;
};

} // namespace kommander::net
