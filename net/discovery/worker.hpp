/// Threads for tasks that block on packets or a name server. Each is a detached actor, so that the actor system waits
/// for it on shutdown.
#pragma once

#include <chrono>
#include <memory>

#include "kommander/detail/caf_compat.hpp"
#include "kommander/status.hpp"

namespace kommander::net {

/// Wakes a waiting thread, and remains set.
class stop_signal {
public:
  /// Returns an error if the process has no free file descriptor.
  static failure_or<std::shared_ptr<stop_signal>> make();

  explicit stop_signal(int descriptor) noexcept;
  ~stop_signal();
  stop_signal(const stop_signal&) = delete;
  stop_signal& operator=(const stop_signal&) = delete;

  /// May be called by any thread.
  void raise() noexcept;

  /// Waits until the signal is raised, the socket `other` is readable (-1: none), or the timeout expires. Returns true
  /// if the signal is raised.
  [[nodiscard]] bool wait(std::chrono::microseconds timeout, int other = -1) const noexcept;

private:
  int descriptor_; ///< Readable once the signal is raised.
};

/// A task that occupies a thread until `stop` is raised.
class discovery_task {
public:
  virtual ~discovery_task() = default;
  virtual void run(const stop_signal& stop) = 0;
};

/// Runs `work` on its own thread, and releases both objects when it returns.
void spawn_worker(caf::actor_system& system, std::shared_ptr<discovery_task> work, std::shared_ptr<stop_signal> stop);

} // namespace kommander::net
