/// The bank of bank_run.hpp over many seeds. `KOMMANDER_BANK_SEEDS="1000 5000"` selects the first seed and their number.
#define CAF_SUITE durable_bank

#include "tests/unit/durable/bank_run.hpp"

#include <caf/test/unit_test.hpp>

#include <cstdlib>
#include <sstream>

#include "tests/support/seeds.hpp"

using namespace durable_test;

namespace {

/// `wanted`: statistics that 30 seeds must reach.
void run_seeds(void (*run)(std::uint64_t, bank_stats&), std::uint64_t usual, const bank_stats& wanted) {
  std::uint64_t first = 1, seeds = kommander::test::seeds_of(usual);
  if (const auto* wish = std::getenv("KOMMANDER_BANK_SEEDS"))
    std::istringstream{wish} >> first >> seeds;
  bank_stats sum;
  for (auto seed = first; seed < first + seeds; ++seed) {
    try {
      run(seed, sum);
    } catch (const std::exception& why) {
      CAF_ERROR("KOMMANDER_BANK_SEEDS=\"" << seed << " 1\": " << why.what());
    }
  }
  for (const auto& [name, number] : sum)
    CAF_MESSAGE(name << ": " << number);
  for (const auto& [name, least] : wanted)
    if (seeds >= 15 && sum[name] * 30 < least * seeds)
      CAF_ERROR("the runs have too few " << name);
  CAF_CHECK(!sum.empty());
}

} // namespace

CAF_TEST(the bank keeps all promises under faults) {
  run_seeds(run_bank, 40,
            {{"responses", 1000},
             {"rejections", 30},
             {"unknown outcomes", 30},
             {"repetitions", 30},
             {"timers fired", 50},
             {"restarts", 10},
             {"hosts crashed", 10},
             {"splits", 10},
             {"merges", 5},
             {"partitions with moved replicas", 2},
             {"joins", 1}});
}

CAF_TEST(suspensions and erasures under faults break no promise) {
  run_seeds(run_bank_with_operator, 15, {{"responses", 500}, {"suspended requests", 30}, {"erasures", 10}});
}

CAF_TEST(a backup under load with skewed clocks has all the money) {
  run_seeds(run_bank_backup, 15, {{"orders in backups", 300}});
}
