/// The mode `durable` of the benchmark, with few actors and short runs.
#define CAF_SUITE bench_durable

#include <caf/test/unit_test.hpp>

#include <nlohmann/json.hpp>

#include <fstream>
#include <map>

#include "tests/support/child.hpp"
#include "tests/support/temporary_directory.hpp"

using namespace kommander;

CAF_TEST(each row prints its figures beside its goal) {
  test::temporary_directory folder{true};
  test::child bench{
    {.arguments = {KOMMANDER_BENCH, "--mode", "durable", "--directory", folder / "nodes", "--actors", "50", "--seconds",
                   "0.1", "--warm-up", "0", "--trials", "1", "--row", "single", "transfers", "idle", "many"},
     .output = folder / "output"}};
  auto ending = bench.await_end(std::chrono::seconds{250});
  std::map<std::string, nlohmann::json> rows;
  std::ifstream output{folder / "output"};
  for (std::string line; std::getline(output, line);) {
    CAF_MESSAGE(line);
    if (auto fields = nlohmann::json::parse(line, nullptr, false); fields.contains("row"))
      rows[fields["row"].get<std::string>()] = fields;
  }
  CAF_REQUIRE(ending == test::ending{});
  CAF_CHECK(rows["single"].contains("time_ratio") && rows["transfers"].contains("rate_ratio"));
  CAF_CHECK(rows["idle"].at("timers").get<int>() == 50);
  CAF_CHECK(rows["many"].at("peak_resident_mebibytes").get<double>() > 0);
}
