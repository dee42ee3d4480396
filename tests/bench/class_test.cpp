/// The mode `class` of the benchmark, with a small state.
#define CAF_SUITE bench_class

#include "tests/bench/run.hpp"

using namespace kommander;

CAF_TEST(both kinds of class keep their records through a save and a restart and a lost disk) {
  auto run = test::run_bench({"--mode", "class", "--megabytes", "2"});
  CAF_REQUIRE(run.end == test::ending{});
  CAF_CHECK_EQUAL(run.rows.size(), 8U);
  CAF_CHECK(run.rows["streams: lost disk"].at("peak_resident_mebibytes").get<double>() > 2);
}
