/// Runs a host's jobs on a pool. Most take microseconds, less than waking a thread, so they run in groups. If a group is
/// not done within a few milliseconds, its remaining jobs move to other threads: a slow handler delays only its own actor.
/// A group has the jobs of one actor type, so that its thread counts toward that type's share of the pool.
#pragma once

#include <atomic>

#include "actors/durable/host_context.hpp"

namespace kommander::durable {

class job_runner {
public:
  /// Runs `work` on any thread, and then `on_done` on the host's.
  using executor = std::function<void(job_kind kind, std::string_view type, std::function<void()> work,
                                      std::function<void()> on_done)>;

  explicit job_runner(executor execute) : execute_{std::move(execute)} {}

  void start(job_kind kind, std::vector<host_job> jobs, millis now);

  /// Call it again within `check_interval`.
  void split_slow_groups(millis now);
  [[nodiscard]] millis check_interval() const noexcept;

  /// Drops all jobs that have not started. No completion handler may run afterwards.
  void cancel();

private:
  struct group {
    std::vector<host_job> jobs;
    std::atomic<std::size_t> claimed = 0, finished = 0; ///< Shared with the group's thread.
    std::size_t reported = 0;
    job_kind kind = {};
    std::string_view type;
    std::optional<millis> split_at;

    void run();
    void report();
  };

  /// Jobs of one type must be adjacent.
  void start_groups(job_kind kind, std::vector<host_job> jobs, millis now, std::size_t group_size);

  executor execute_;
  std::map<std::uint64_t, std::shared_ptr<group>> groups_;
  std::uint64_t last_group_ = 0;
};

} // namespace kommander::durable
