#include "tests/bench/cases.hpp"

#include <filesystem>
#include <fstream>
#include <iostream>
#include <map>

#include "tests/bench/cluster.hpp"
#include "tests/bench/load.hpp"
#include "tests/bench/report.hpp"

namespace kommander::bench {

namespace {

const std::map<std::string, load_plan> all_cases{
  {"single", {.payload_bytes = 128, .in_flight = 1}},
  {"busy", {.payload_bytes = 128, .in_flight = 64}},
  {"saturated", {.payload_bytes = 128, .in_flight = 256}},
  {"large", {.payload_bytes = 1024, .in_flight = 256}},
  {"partitions", {.payload_bytes = 128, .in_flight = 256, .partitions = 64}}};

/// Fewer runs would not reveal the noise.
constexpr std::uint32_t turns_min = 3;

/// Largest difference between two turns, relative to their median, on a quiet machine.
constexpr double spread_max = 0.15;

/// Returns the rate of a case in the output of an earlier run. 0: it has none.
double stored_rate(const std::string& path, const std::string& name) {
  const std::string field = "\"committed_per_second\":";
  std::ifstream file{path};
  for (std::string line; std::getline(file, line);)
    if (auto at = line.find(field);
        at != std::string::npos && line.find(R"("bench":"cases","case":")" + name + '"') != std::string::npos)
      return std::strtod(line.c_str() + at + field.size(), nullptr);
  return 0;
}

void print_case(const std::string& name, std::vector<double> rates, double baseline) {
  auto median = quantile(rates, 0.5);
  auto [slowest, fastest] = std::ranges::minmax(rates);
  auto spread = (fastest - slowest) / std::max(median, 1.0);
  json_line line;
  line.add("bench", "cases").add("case", name).add("committed_per_second", median).add("spread", spread);
  if (baseline > 0)
    line.add("ratio", median / baseline);
  if (spread > spread_max)
    line.add("warning", "the machine is too noisy to tell: stop other programs, or raise --seconds");
  line.print();
}

} // namespace

std::vector<std::string> case_names() {
  std::vector<std::string> names;
  for (const auto& [name, plan] : all_cases)
    names.push_back(name);
  return names;
}

int run_cases(bench_options options) {
  if (options.cases.empty())
    options.cases = case_names();
  for (const auto& name : options.cases)
    if (!options.baseline.empty() && stored_rate(options.baseline, name) <= 0) {
      std::cerr << "--baseline: '" << options.baseline << "' has no rate of the case " << name
                << "; give an output of --mode cases, or choose its cases with --case\n";
      return 1;
    }
  options.mode = "processes";
  options.directory += "/case";
  std::map<std::string, std::vector<double>> rates;
  for (std::uint32_t turn = 0; turn < std::max(options.runs, turns_min); ++turn) {
    for (const auto& name : options.cases) {
      auto plan = all_cases.at(name);
      plan.warm_up_seconds = options.warm_up_seconds;
      plan.seconds = options.seconds;
      auto cluster = start_cluster(options, plan.partitions);
      if (!cluster)
        return 1;
      auto got = run_load(*cluster->system, cluster->node, plan, {});
      if (!cluster->check_complete())
        return 1;
      rates[name].push_back(static_cast<double>(got.committed) / got.seconds);
      cluster.reset();
      std::filesystem::remove_all(options.directory);
    }
  }
  for (const auto& [name, turns] : rates)
    print_case(name, turns, stored_rate(options.baseline, name));
  return 0;
}

} // namespace kommander::bench
