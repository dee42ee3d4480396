/// Temporary directories for tests and benchmarks.
#pragma once

#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <string>
#include <system_error>

namespace kommander::test {

/// Creates a directory in `parent` and returns its path: `name` and random letters. Throws `std::system_error`.
inline std::string make_directory(const std::string& name,
                                  const std::filesystem::path& parent = std::filesystem::temp_directory_path()) {
  auto path = (parent / (name + "-XXXXXX")).string();
  if (::mkdtemp(path.data()) == nullptr)
    throw std::system_error{errno, std::system_category(), "no directory can be made like " + path};
  return path;
}

/// A new, empty directory. The destructor removes it with its content, unless KOMMANDER_KEEP is in the environment.
class temporary_directory {
public:
  /// `in_memory`: uses a file system in memory, if there is one. Its syncs are fast, for tests that open hundreds of
  /// logs.
  explicit temporary_directory(bool in_memory = false)
    : path_{in_memory && ::access("/dev/shm", W_OK | X_OK) == 0 ? make_directory("kommander-test", "/dev/shm")
                                                                : make_directory("kommander-test")} {
    // nop
  }

  temporary_directory(const temporary_directory&) = delete;
  temporary_directory& operator=(const temporary_directory&) = delete;

  ~temporary_directory() {
    if (is_kept_ || std::getenv("KOMMANDER_KEEP") != nullptr) {
      std::fprintf(stderr, "kept: %s\n", path_.c_str());
      return;
    }
    std::error_code ignored;
    std::filesystem::remove_all(path_, ignored);
  }

  [[nodiscard]] const std::string& path() const noexcept {
    return path_;
  }

  /// Returns a path in the directory.
  [[nodiscard]] std::string operator/(const std::string& name) const {
    return path_ + "/" + name;
  }

  /// Lets the directory stay, as KOMMANDER_KEEP does.
  void keep() noexcept {
    is_kept_ = true;
  }

private:
  std::string path_;
  bool is_kept_ = false;
};

} // namespace kommander::test
