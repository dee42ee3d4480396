/// The mode `durable` of the benchmark, with few actors and short runs.
#define CAF_SUITE bench_durable

#include "tests/bench/run.hpp"

using namespace kommander;

CAF_TEST(each row prints its results next to its target) {
  auto run = test::run_bench(
    {"--mode", "durable", "--actors", "50", "--trials", "1", "--row", "single", "transfers", "http", "idle", "many"});
  auto& rows = run.rows;
  CAF_REQUIRE(run.end == test::ending{});
  CAF_CHECK(rows["single"].contains("time_ratio") && rows["transfers"].contains("rate_ratio"));
  CAF_CHECK(rows["http"].at("per_second").get<double>() > 0);
  CAF_CHECK(rows["idle"].at("timers").get<int>() == 50);
  CAF_CHECK(rows["many"].at("peak_resident_mebibytes").get<double>() > 0);
}
