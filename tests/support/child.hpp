/// Child process, and the kernel's information about it. Free of CAF.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace kommander::test {

/// Exit status of a process.
struct ending {
  int code = 0;   ///< Exit code, if no signal ended it.
  int signal = 0; ///< Signal that ended the process. 0: none.

  friend bool operator==(const ending&, const ending&) = default;
};

struct child_options {
  std::vector<std::string> arguments; ///< Program and its arguments.
  std::string output;                 ///< File to which both outputs are appended. Empty: those of this process.
  bool without_privilege = false;     ///< True if file permissions apply to the child even if the test runs as root.
  int name_space = -1;                ///< Descriptor of the child's network namespace. -1: that of this thread.
  std::vector<std::string> environment = {}; ///< NAME=VALUE, in addition to the variables of this process.
  /// How far the child's monotonic clock is ahead. Ignored without the permission to create a time namespace.
  std::chrono::nanoseconds clock_offset{};
};

/// Child process. SIGKILL ends it at the end of this object. The kernel ends it if the thread that started it ends.
class child {
public:
  child() = default;
  explicit child(const child_options& options); ///< Throws if no process can be created.
  child(child&& other) noexcept;
  child& operator=(child&& other) noexcept;
  ~child();

  /// Returns true until `await_end` or `kill` has seen the end.
  [[nodiscard]] bool started() const noexcept {
    return pid_ > 0;
  }

  [[nodiscard]] pid_t pid() const noexcept {
    return pid_;
  }

  /// Returns true if the process has not ended, even while it is stopped.
  [[nodiscard]] bool alive() const;

  void signal(int number) const;

  /// Sends SIGKILL and waits for the end.
  void kill();

  /// Waits for the end of the process. Unset: it has not ended in time.
  std::optional<ending> await_end(std::chrono::milliseconds limit);

  /// Returns the private memory of the process without files, in bytes (RssAnon of /proc/PID/status).
  [[nodiscard]] std::size_t resident_bytes() const;

  /// Returns the number of open file descriptors.
  [[nodiscard]] std::size_t descriptors() const;

  /// Returns true when all threads are stopped (state T of /proc/PID/status).
  [[nodiscard]] bool stopped() const;

private:
  [[nodiscard]] std::string status_line(const std::string& key) const;

  pid_t pid_ = 0;
};

} // namespace kommander::test
