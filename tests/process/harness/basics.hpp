/// Helpers and the timeout that all process tests share. Free of CAF.
#pragma once

#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <string>

#include "tests/support/child.hpp"
#include "tests/support/ports.hpp"
#include "tests/support/skip.hpp"
#include "tests/support/temporary_directory.hpp"
#include "tests/support/text.hpp"

namespace process_test {

using kommander::test::child;
using kommander::test::child_options;
using kommander::test::contains;
using kommander::test::ending;
using kommander::test::last_lines;
using kommander::test::next_port;
using kommander::test::own_address;
using kommander::test::read_file;
using kommander::test::skipped;
using kommander::test::temporary_directory;

/// Longer than any operation on a busy machine. Only a failing test waits this long.
inline constexpr std::chrono::seconds timeout{40};

/// Returns the path `built` of a program, or that of its copy in the directory KOMMANDER_PROGRAMS of the environment.
inline std::string program_path(const std::string& built) {
  const auto* directory = std::getenv("KOMMANDER_PROGRAMS");
  return directory != nullptr ? (directory / std::filesystem::path{built}.filename()).string() : built;
}

} // namespace process_test
