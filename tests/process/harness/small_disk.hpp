/// File system that fills up quickly.
#pragma once

#include <cstdint>
#include <string>

namespace process_test {

/// File system of 100 MB in memory, with space for one file of a segment log. It is visible to this process and its
/// children, and ends with the process. The thread that starts the children must create it. Needs permission to mount.
class small_disk {
public:
  small_disk();

  /// Makes an ext4 file system of this size instead, in the sparse file `image`. Also needs a loop device.
  small_disk(const std::string& image, std::uint64_t bytes);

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

  /// Adds much space to a file system in memory. Returns false if this is rejected.
  bool grow();

  /// Takes all free space except `left` bytes with a file, as another program would. Throws if the file cannot be made.
  void fill(std::uint64_t left);

  /// Deletes this file.
  void release();

  /// Makes an ext4 file system fail all writes, as after a device error. Returns false if the kernel does not allow it.
  bool abort();

private:
  // These functions return the error.
  std::string prepare();
  std::string mount();
  std::string mount(const std::string& image, std::uint64_t bytes);

  std::string path_;
  std::string problem_;
};

} // namespace process_test
