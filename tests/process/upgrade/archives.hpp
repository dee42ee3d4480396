/// The archives in golden/. Must be included after caf-test.
///
/// An archive shows what a release has written, so it never changes. `KOMMANDER_UPDATE=1` writes only missing ones.
#pragma once

#include <cstdlib>
#include <filesystem>
#include <string>

#include "tests/process/kv/shell.hpp"

namespace process_test {

inline std::string archive_of(const std::string& name) {
  return KOMMANDER_SOURCE_DIR "/tests/process/upgrade/golden/" + name + ".tar.xz";
}

inline bool must_write(const std::string& name) {
  return std::getenv("KOMMANDER_UPDATE") != nullptr && !std::filesystem::exists(archive_of(name));
}

inline void run_to_success(const std::vector<std::string>& command) {
  temporary_directory scratch;
  if (auto done = run_program(scratch, command); done.end != ending{})
    CAF_FAIL(command.front() << " has failed: " << done.output);
}

inline void pack_archive(const std::string& name, const std::string& directory) {
  run_to_success({"/bin/tar", "-cJf", archive_of(name), "--owner=0", "--group=0", "-C", directory, "."});
}

inline void unpack_archive(const std::string& name, const std::string& directory) {
  std::filesystem::create_directories(directory);
  run_to_success({"/bin/tar", "-xf", archive_of(name), "--no-same-owner", "--touch", "-C", directory});
}

/// The node then applies its whole log again.
inline void empty_the_store(const std::string& data_dir) {
  CAF_REQUIRE(std::filesystem::remove_all(data_dir + "/store") > 1u);
  std::filesystem::create_directory(data_dir + "/store");
}

} // namespace process_test
