// The quick tier's simulation: a few seeds that the suite `sim` does not run.
#define CAF_SUITE sim_short
#include <caf/test/unit_test.hpp>

#include "tests/sim/workers.hpp"
#include "tests/support/seeds.hpp"

using namespace kommander::sim;

CAF_TEST(all invariants hold in a short series of seeds) {
  std::vector<seed_job> jobs;
  for (std::uint64_t i = 0; i < kommander::test::seeds_of(50); ++i)
    jobs.push_back({1001 + i, 6000, {}});
  auto result = run_series(jobs, 2, [](std::size_t, const series_result&) {});
  for (const auto& x : result.failures)
    CAF_ERROR("seed " << x.job.seed << ", " << x.why << "; replay: tests/sim/run " << replay_arguments(x.job));
  CAF_CHECK_EQUAL(result.counts.runs, jobs.size());
  CAF_CHECK(result.counts.acknowledged > 0);
}
