/// Runs shell commands.
#pragma once

#include <array>
#include <cstdio>
#include <string>

namespace kommander::test {

struct shell_result {
  int status = -1;    ///< As `waitpid` reports it. 0: success.
  std::string output; ///< Both outputs.

  [[nodiscard]] bool says(const std::string& text) const {
    return output.find(text) != std::string::npos;
  }
};

/// Runs a command, and waits for its end.
inline shell_result run_shell(const std::string& command) {
  shell_result done;
  auto* pipe = ::popen(("{ " + command + "\n} 2>&1").c_str(), "r");
  if (pipe == nullptr)
    return done;
  std::array<char, 4096> chunk{};
  while (auto size = std::fread(chunk.data(), 1, chunk.size(), pipe))
    done.output.append(chunk.data(), size);
  done.status = ::pclose(pipe);
  return done;
}

/// Returns the reason why a program cannot run, for `skipped`. Empty: it is installed.
inline std::string missing_program(const std::string& name) {
  return run_shell("command -v " + name).status == 0 ? "" : name + " is not installed";
}

} // namespace kommander::test
