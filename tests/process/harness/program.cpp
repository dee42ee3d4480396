#include "tests/process/harness/program.hpp"

#include <filesystem>

namespace process_test {

finished_program run_program(const temporary_directory& scratch, std::vector<std::string> arguments) {
  auto output = scratch / "program-output";
  std::filesystem::remove(output);
  child process{{std::move(arguments), output}};
  auto end = process.await_end(timeout);
  return {end, read_file(output)};
}

std::vector<std::string> ctl_line(const cluster& servers, const std::set<std::size_t>& nodes,
                                  const std::vector<std::string>& arguments) {
  std::vector<std::string> words{ctl_path()};
  for (auto node : nodes)
    words.push_back("--node=" + to_string(servers.client_address(node)));
  words.insert(words.end(), arguments.begin(), arguments.end());
  return words;
}

finished_program run_ctl(const cluster& servers, const std::set<std::size_t>& nodes,
                         const std::vector<std::string>& arguments) {
  return run_program(servers.scratch(), ctl_line(servers, nodes, arguments));
}

std::string server_path() {
  return program_path(KOMMANDER_SERVER);
}

std::string ctl_path() {
  return program_path(KOMMANDER_CTL);
}

} // namespace process_test
