/// Makes every attempt to open a file block, as on a network file system whose server is down.
#pragma once

#include <fcntl.h>
#include <unistd.h>

#include <csignal>
#include <string>

namespace kommander::test {

/// Holds a write lease. Linux revokes it 45 s after the first attempt.
class hanging_file {
public:
  explicit hanging_file(const std::string& path) : descriptor_{::open(path.c_str(), O_RDWR | O_CLOEXEC)} {
    // The default signal for an attempt, SIGIO, would end the process.
    if (::fcntl(descriptor_, F_SETSIG, SIGURG) != 0 || ::fcntl(descriptor_, F_SETLEASE, F_WRLCK) != 0)
      skip_reason = "the file system has no leases";
  }

  hanging_file(const hanging_file&) = delete;

  ~hanging_file() {
    ::close(descriptor_);
  }

  std::string skip_reason;

private:
  int descriptor_;
};

} // namespace kommander::test
