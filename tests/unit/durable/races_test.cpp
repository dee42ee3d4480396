/// The racing callers of bank_run.hpp over many seeds.
#define CAF_SUITE durable_races

#include "tests/unit/durable/run_seeds.hpp"

using namespace durable_test;

CAF_TEST(racing callers each get their own result under faults) {
  CAF_CHECK(run_seeds(run_races, 20,
                      {{"first success", 60},
                       {"first workflow_failed", 40},
                       {"first broken_promise", 40},
                       {"first accepted", 60},
                       {"repeated success", 60},
                       {"repeated workflow_failed", 40},
                       {"repeated broken_promise", 40},
                       {"outcomes", 60},
                       {"restarts", 3},
                       {"splits", 3}}));
}
