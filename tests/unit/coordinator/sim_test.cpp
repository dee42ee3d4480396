/// Operations end, and no write is lost or applied twice, with any faults of nodes and messages. Another range of
/// seeds: KOMMANDER_COORDINATOR_SEEDS="1000 5000" (first seed and number of seeds).
#include "tests/unit/coordinator/model_cluster.hpp"

#define CAF_SUITE coordinator_sim
#include <caf/test/unit_test.hpp>

#include <cstdlib>
#include <sstream>

#include "tests/support/seeds.hpp"

using namespace kommander::test;

CAF_TEST(each operation ends and each write is in one partition) {
  std::uint64_t first = 1, count = seeds_of(300);
  if (const auto* wish = std::getenv("KOMMANDER_COORDINATOR_SEEDS"))
    std::istringstream{wish} >> first >> count;
  std::map<std::string, std::size_t> counts;
  std::size_t failures = 0;
  for (auto seed = first; seed < first + count && failures < 5; ++seed) {
    auto report = model_cluster{seed}.run(2000);
    if (!report.wrong.empty()) {
      CAF_ERROR("seed " << seed << ", " << report.wrong);
      ++failures;
    }
    for (const auto& [what, n] : report.counts)
      counts[what] += n;
  }
  for (const auto& [what, n] : counts)
    CAF_MESSAGE(n << " " << what);
  // Without these events, the run would test nothing.
  for (const auto* what :
       {"split done", "split cancelled", "split failed", "split unrouted done", "merge done", "merge cancelled",
        "merge failed", "merge unrouted done", "remove done", "remove unrouted done", "create done",
        "create unrouted done", "exports lost", "crashes", "writes rejected", "writes acknowledged"})
    if (count >= seeds_of(300) && counts[what] < seeds_of(10))
      CAF_ERROR("too few: " << what);
  CAF_CHECK_EQUAL(failures, 0u);
}
