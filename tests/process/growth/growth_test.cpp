/// The growth benchmark, with little data and small partitions.
#define CAF_SUITE process_growth

#include <caf/test/unit_test.hpp>

#include <map>

#include "tests/process/growth/runs.hpp"
#include "tests/process/harness/basics.hpp"

namespace {

constexpr std::uint64_t mebibyte = 1 << 20;

template <class Run>
std::map<std::string, growth::step> current_phase_steps(Run run, growth::plan plan) {
  process_test::temporary_directory scratch;
  plan.directory = scratch / "growth";
  plan.timeout = 3 * process_test::timeout;
  std::map<std::string, growth::step> steps;
  try {
    run(plan, [&](const growth::step& done) {
      CAF_MESSAGE(done.name << ": " << done.seconds << " s, " << done.writes << " writes " << done.last_failure);
      steps[done.name] = done;
    });
  } catch (const std::exception& x) {
    scratch.keep();
    CAF_FAIL(x.what() << "; see " << plan.directory);
  }
  return steps;
}

} // namespace

CAF_TEST(a store splits by itself and keeps its data through two joins and a new disk and a restore) {
  auto steps = current_phase_steps(
    growth::grow, {.bytes = 24 * mebibyte,
                   .value_bytes = 8192,
                   .split_bytes = 2 * mebibyte,
                   .replication_factor = 3,
                   .arguments = {"--compact-every-bytes=262144", "--replica-balancer-interval=1000ms"}});
  CAF_CHECK(steps["restore"].partitions >= 12);
  CAF_CHECK_EQUAL(steps["fill"].last_failure + steps["last splits"].last_failure, "");
  CAF_CHECK(steps["replaced disk"].writes > 0);
  CAF_CHECK(steps["comparison"].peak_bytes > 0 && steps["comparison"].peak_bytes < 1024 * mebibyte);
}

CAF_TEST(no write fails while a partition of the store is split and merged) {
  auto steps = current_phase_steps(growth::move, {.bytes = 48 * mebibyte});
  CAF_CHECK(steps["split"].writes + steps["merge"].writes > 0);
  CAF_CHECK_EQUAL(steps["split"].last_failure + steps["merge"].last_failure, "");
}
