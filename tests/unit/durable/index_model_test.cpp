/// The queries of bank_run.hpp over many seeds.
#define CAF_SUITE durable_index_model

#include "tests/unit/durable/run_seeds.hpp"

using namespace durable_test;

CAF_TEST(queries match a model through faults and releases and a restore) {
  CAF_CHECK(run_seeds(run_indexes, 20,
                      {{"checked queries", 300}, {"rollbacks", 5}, {"drops", 5}, {"restores", 5}, {"splits", 3}}));
}
