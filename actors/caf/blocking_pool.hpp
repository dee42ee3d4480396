/// The thread pool for blocking work. Each kind of work has its own instance, so that it cannot starve another kind.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <thread>

#include <caf/fwd.hpp>

namespace kommander {

struct pool_options {
  std::size_t threads_max = 1; ///< At least 1. Threads start on demand.
  /// Limit on the total weight of waiting jobs. A job that gets a thread at once does not count. Keep the default only
  /// if the submitters bound their own jobs.
  std::size_t queued_weight_max = SIZE_MAX;
  bool serial_by_key = true; ///< True if a job waits until the previous one with its key has finished.
  /// If set, the threads are detached actors, which this system awaits on shutdown. Otherwise `finish` joins them.
  caf::actor_system* system = nullptr;
  /// If false, each job runs as an actor on the scheduler of `system`, so that in virtual time the seed orders the jobs.
  bool dedicated_threads = true;
};

struct pool_job {
  std::string key;
  std::function<void()> run; ///< The pool logs its exceptions.
  /// Optional. The pool drops the job if this returns false. It may run under the pool's lock, and must not throw.
  std::function<bool()> is_needed = {};
  std::size_t weight = 1;
  std::shared_ptr<void> resource = {}; ///< Released when the job has finished, or when its thread is abandoned.
  /// Optional. The jobs of a share get another thread only while they hold fewer than twice the free ones, so they leave
  /// a third to others. Jobs with one key should have one share. The pool remembers each name.
  std::string share = {};
};

/// A share whose jobs are waiting for threads.
struct saturated_share {
  std::size_t threads = 0;                     ///< How many it holds.
  std::chrono::steady_clock::time_point since; ///< Since then, its queue has been empty only for moments.
};

/// Jobs start in FIFO order per key, round-robin across keys. Any thread may submit them, including the pool's own.
class blocking_pool {
public:
  explicit blocking_pool(pool_options options = {});
  blocking_pool(blocking_pool&&) noexcept = default;
  ~blocking_pool();

  /// Returns false if the queue is full, the pool has finished, or it cannot start its first thread.
  bool submit(pool_job job);

  /// Runs `work` on the pool, destroys it, and then runs `on_done` in `self`, like the response handler of a request.
  /// The error is set if the job is rejected, throws, or exceeds `timeout` (0: none), which does not cancel it.
  void request(caf::scheduled_actor& self, std::string key, std::function<void()> work,
               std::function<void(const caf::error&)> on_done, std::chrono::milliseconds timeout = {},
               std::shared_ptr<void> resource = {}, std::string share = {});

  [[nodiscard]] std::map<std::string, saturated_share> saturated_shares() const;

  /// Replaces a thread that is stuck in a job, in a pool without a `system` or serial keys. `finish` does not wait for it, its `request`
  /// gets no response, and it exits if the job ever returns. The caller must know that the job is still running.
  /// The thread no longer counts toward its share.
  void abandon(std::thread::id thread);

  /// Rejects further jobs. The threads run the accepted ones and exit. With a `system` this never blocks, so an actor
  /// or a job may call it. The destructor calls it too.
  void finish();

private:
  class state;
  std::shared_ptr<state> state_;
};

} // namespace kommander
