/// The orders of bank_run.hpp over many seeds.
#define CAF_SUITE durable_orders

#include "tests/unit/durable/run_seeds.hpp"

using namespace durable_test;

CAF_TEST(the orders agree with the books of the provider under faults) {
  CAF_CHECK(run_seeds(run_orders, 20,
                      {{"orders delivered", 60},
                       {"orders refunded", 15},
                       {"orders unknown", 1},
                       {"orders cancelled: declined", 8},
                       {"orders cancelled: timed out", 15},
                       {"orders cancelled: out of stock", 8},
                       {"results awaited", 40},
                       {"results by key", 15},
                       {"results by read", 15},
                       {"placements accepted", 40},
                       {"placements not applied", 3},
                       {"outcomes at the parent", 60},
                       {"watches converged", 200},
                       {"stale cart writes", 3},
                       {"long waits woken", 80},
                       {"restarts", 3},
                       {"splits", 3}}));
}
