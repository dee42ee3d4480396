/// Runs the command of `lock` and terminates it before the lease can expire. Does not depend on CAF. The guard is a
/// separate process, so it still works if kommanderctl is suspended or killed.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace ctl {

/// Returns the time since boot. Unlike the steady clock, it includes time spent in suspend.
std::chrono::nanoseconds uptime();

struct command_result {
  int code = 0;             ///< Exit status as a shell reports it: 128 + N for signal N.
  bool interrupted = false; ///< True if the command was terminated or never started, as the lock may have been lost.
};

class command_guard {
public:
  /// Forks the guard, but does not start the command. Call it before any thread exists. Throws `std::system_error`.
  command_guard(const std::vector<std::string>& command, std::chrono::milliseconds ttl);
  ~command_guard();
  command_guard(const command_guard&) = delete;
  command_guard& operator=(const command_guard&) = delete;

  /// Starts the command and forwards this process's signals to it. The lease lasts for `ttl` from `requested_at`.
  void start(std::uint64_t token, std::chrono::nanoseconds requested_at) const;

  /// Reports that the lease lasts for `ttl` from `requested_at`, the `uptime` before the request. Thread-safe.
  void renewed(std::chrono::nanoseconds requested_at) const;

  /// Reports that the lease is lost. Thread-safe.
  void lost() const;

  /// Returns nothing if the command is still running after `timeout`.
  std::optional<command_result> await_exit(std::chrono::milliseconds timeout) const;

private:
  int socket_ = -1;
  pid_t guard_ = 0;
};

} // namespace ctl
