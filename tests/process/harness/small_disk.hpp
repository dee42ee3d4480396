/// File system that fills up quickly.
#pragma once

#include <string>

namespace process_test {

/// File system of 100 MB in memory, with room for one file of a segment log. It is visible to this process and its
/// children, and ends with the process. The thread that starts the children must create it. Needs the right to mount.
class small_disk {
public:
  small_disk();
  ~small_disk();
  small_disk(const small_disk&) = delete;
  small_disk& operator=(const small_disk&) = delete;

  [[nodiscard]] bool available() const noexcept {
    return problem_.empty();
  }

  /// Returns the reason why there is none.
  [[nodiscard]] const std::string& problem() const noexcept {
    return problem_;
  }

  [[nodiscard]] const std::string& path() const noexcept {
    return path_;
  }

  /// Adds much space. Returns false if this is refused.
  bool grow();

private:
  std::string mount(); ///< Returns the error.

  std::string path_;
  std::string problem_;
};

} // namespace process_test
