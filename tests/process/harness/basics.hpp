/// The shared helpers that each process test uses, and its limit of time. Free of CAF.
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
inline constexpr std::chrono::seconds patience{40};

/// Returns the path `built` of a program, or that of its copy in the folder KOMMANDER_PROGRAMS of the environment.
inline std::string program_path(const std::string& built) {
  const auto* folder = std::getenv("KOMMANDER_PROGRAMS");
  return folder != nullptr ? (folder / std::filesystem::path{built}.filename()).string() : built;
}

} // namespace process_test
