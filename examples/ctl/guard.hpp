/// Process that runs the command of `lock`, and ends it before the lease can end. Free of CAF.
/// It is a process of its own, so that it also acts while kommanderctl is stopped, or after it was killed.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace ctl {

/// Returns the time since the start of this machine. Unlike the steady clock, it advances while the machine sleeps.
std::chrono::nanoseconds uptime();

struct command_end {
  int code = 0;             ///< Exit status as a shell reports it: 128 and its number for a signal.
  bool interrupted = false; ///< True if the command was ended or never started, because the lock was not certain.
};

class command_guard {
public:
  /// Starts the guard, but not yet the command. The process must not have threads yet. Throws `std::system_error`.
  command_guard(const std::vector<std::string>& command, std::chrono::milliseconds ttl);
  ~command_guard();
  command_guard(const command_guard&) = delete;
  command_guard& operator=(const command_guard&) = delete;

  /// Starts the command, which gets the signals of this process from now on. `asked`: as in `renewed`.
  void start(std::uint64_t token, std::chrono::nanoseconds asked) const;

  /// Reports that the lease lasts for `ttl` from `asked`, the `uptime` before its request. For any thread.
  void renewed(std::chrono::nanoseconds asked) const;

  /// Reports that the lease has ended. For any thread.
  void lost() const;

  /// Unset: the command still runs after `timeout`.
  std::optional<command_end> await_end(std::chrono::milliseconds timeout) const;

private:
  int socket_ = -1;
  pid_t guard_ = 0;
};

} // namespace ctl
