/// Child process, and the kernel's information about it. Free of CAF.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace process_test {

/// Longer than any operation on a busy machine. Only a failing test waits this long.
inline constexpr std::chrono::seconds patience{40};

/// End of a process.
struct ending {
  int code = 0;   ///< Exit code, if no signal ended it.
  int signal = 0; ///< Signal that ended the process. 0: none.

  friend bool operator==(const ending&, const ending&) = default;
};

struct child_options {
  std::vector<std::string> arguments; ///< Program and its arguments.
  std::string output;                 ///< File to which both outputs are appended.
  bool without_privilege = false;     ///< True if file permissions apply to the child even if the test runs as root.
  int name_space = -1;                ///< Descriptor of the child's network namespace. -1: that of this thread.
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

  /// Returns true if the process has not ended, also while it is stopped.
  [[nodiscard]] bool alive() const;

  void signal(int number) const;

  /// Sends SIGKILL and waits for the end.
  void kill();

  /// Waits for the end of the process. Unset: it has not ended in time.
  std::optional<ending> await_end(std::chrono::milliseconds timeout);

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

/// Folder that is removed with its content at the end, unless KOMMANDER_KEEP is in the environment.
class scratch_folder {
public:
  scratch_folder();
  ~scratch_folder();
  scratch_folder(const scratch_folder&) = delete;
  scratch_folder& operator=(const scratch_folder&) = delete;

  [[nodiscard]] std::string operator/(const std::string& name) const {
    return path_ + "/" + name;
  }

  /// Lets the folder stay, as KOMMANDER_KEEP does.
  void keep() noexcept {
    is_kept_ = true;
  }

private:
  std::string path_;
  bool is_kept_ = false;
};

/// Returns the path `built` of a program, or that of its copy in the folder KOMMANDER_PROGRAMS of the environment.
std::string program_path(const std::string& built);

/// Returns an address in 127.0.0.0/8 that only this process uses. So its ports are free, and remain free while a node
/// is down.
std::string own_address();

/// Returns a port on `own_address` that this process has not used before.
std::uint16_t next_port();

/// Returns the content of a file, or its last `lines`.
std::string read_file(const std::string& path);
std::string last_lines(const std::string& path, std::size_t lines);

} // namespace process_test
