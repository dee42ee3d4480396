/// Runs the benchmark for a test, and reads its lines.
#pragma once

#include <caf/test/unit_test.hpp>

#include <nlohmann/json.hpp>

#include <filesystem>
#include <fstream>
#include <map>

#include "tests/support/child.hpp"
#include "tests/support/temporary_directory.hpp"

namespace kommander::test {

struct bench_run {
  std::optional<ending> end;
  std::string output;
  std::map<std::string, nlohmann::json> rows; ///< By their field `row`.
};

inline bench_run run_bench(std::vector<std::string> arguments) {
  temporary_directory directory{true};
  // Under root, PostgreSQL runs as another user.
  std::filesystem::permissions(directory / ".", std::filesystem::perms::others_exec,
                               std::filesystem::perm_options::add);
  arguments.insert(arguments.begin(),
                   {KOMMANDER_BENCH, "--directory", directory / "nodes", "--seconds", "0.1", "--warm-up", "0"});
  child bench{{.arguments = std::move(arguments), .output = directory / "output"}};
  bench_run result;
  result.end = bench.await_end(std::chrono::seconds{250});
  std::ifstream output{directory / "output"};
  for (std::string line; std::getline(output, line);) {
    CAF_MESSAGE(line);
    result.output += line + '\n';
    if (auto fields = nlohmann::json::parse(line, nullptr, false); fields.contains("row"))
      result.rows[fields["row"].get<std::string>()] = fields;
  }
  return result;
}

} // namespace kommander::test
