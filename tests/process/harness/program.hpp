/// Programs that end by themselves, and kommanderctl in particular.
#pragma once

#include "tests/process/harness/cluster.hpp"

#include <optional>
#include <string>
#include <vector>

namespace process_test {

/// Exit status and complete output of a program.
struct finished_program {
  std::optional<ending> end; ///< Unset: the program did not end in time.
  std::string output;

  [[nodiscard]] bool says(const std::string& words) const {
    return output.find(words) != std::string::npos;
  }
};

/// Runs a program without a terminal, and waits for its end.
finished_program run_program(const temporary_directory& scratch, std::vector<std::string> arguments);

/// Returns the command line of kommanderctl with the client ports of these nodes.
std::vector<std::string> ctl_line(const cluster& servers, const std::set<std::size_t>& nodes,
                                  const std::vector<std::string>& arguments);

/// Runs kommanderctl with the client ports of these nodes.
finished_program run_ctl(const cluster& servers, const std::set<std::size_t>& nodes,
                         const std::vector<std::string>& arguments);

/// Returns the path of kommander-server.
std::string server_path();

/// Returns the path of kommanderctl.
std::string ctl_path();

} // namespace process_test
