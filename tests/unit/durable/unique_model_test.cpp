/// The unique keys of bank_run.hpp over many seeds.
#define CAF_SUITE durable_unique_model

#include "tests/unit/durable/run_seeds.hpp"

using namespace durable_test;

CAF_TEST(a value has one owner under faults) {
  CAF_CHECK(
    run_seeds(run_unique_keys, 24, {{"writes", 300}, {"violations", 200}, {"lookups", 200}, {"duplicates", 5}}));
}

CAF_TEST(a backup has the claims of its states) {
  CAF_CHECK(run_seeds(run_unique_key_backup, 8, {}));
}
