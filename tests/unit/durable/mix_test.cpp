/// The mixed workload of tests/support/mix over many seeds.
#define CAF_SUITE durable_mix

#include "tests/unit/durable/run_seeds.hpp"

using namespace durable_test;

CAF_TEST(the guarantees hold when all features meet at a few slow actors) {
  CAF_CHECK(run_seeds(run_mix, 48,
                      {{"transactions of requests", 30},
                       {"transactions of messages", 15},
                       {"transactions of timers", 2},
                       {"transactions of outcomes", 10},
                       {"second messages for a participant", 30},
                       {"conditions", 10},
                       {"waiting asks", 30},
                       {"promises", 30},
                       {"new aliases", 30},
                       {"rejected messages", 30},
                       {"rejected requests", 30},
                       {"snapshot reads", 10},
                       {"splits", 1}}));
}

CAF_TEST(a seed reproduces its run with slow handlers) {
  for (std::uint64_t seed = 1; seed <= 2; ++seed) {
    bank_stats first, second;
    run_mix(seed, first);
    run_mix(seed, second);
    CAF_CHECK(first == second);
  }
}
