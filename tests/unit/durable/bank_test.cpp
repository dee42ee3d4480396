/// The bank of bank_run.hpp over many seeds.
#define CAF_SUITE durable_bank

#include "tests/unit/durable/run_seeds.hpp"

using namespace durable_test;

CAF_TEST(the bank keeps all promises under faults) {
  CAF_CHECK(run_seeds(run_bank, 40,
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
                       {"joins", 1}}));
}

CAF_TEST(suspensions and erasures under faults break no promise) {
  CAF_CHECK(run_seeds(run_bank_with_operator, 15, {{"responses", 500}, {"suspended requests", 30}, {"erasures", 10}}));
}

CAF_TEST(a backup under load with skewed clocks has all the money) {
  CAF_CHECK(run_seeds(run_bank_backup, 15, {{"orders in backups", 300}, {"exported messages", 10}}));
}

CAF_TEST(an archive has all the money at any time through splits and merges) {
  CAF_CHECK(run_seeds(run_bank_archive, 15,
                      {{"splits", 5},
                       {"merges", 5},
                       {"cuts in phase rolling_back", 2},
                       {"cuts in phase committed", 2},
                       {"earlier cuts", 1},
                       {"exported messages", 10}}));
}
