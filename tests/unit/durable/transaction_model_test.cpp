/// The transactions of bank_run.hpp over many seeds, and the checker of their histories.
#define CAF_SUITE durable_transaction_model

#include "tests/support/serializability.hpp"
#include "tests/unit/durable/run_seeds.hpp"

using namespace durable_test;
using kommander::serializability::dependency_graph;

CAF_TEST(the checker finds write skew and stale reads and lost writes) {
  auto check_skew = [](std::size_t seen_by_second) {
    return dependency_graph::check(
      {{{1, {1, 4, {{"b", 0, 0}}}}, {2, {2, 3, {{"a", seen_by_second, seen_by_second}}}}}, {{"a", {1}}, {"b", {2}}}});
  };
  CAF_CHECK_EQUAL(check_skew(1), "");
  CAF_CHECK(check_skew(0).ends_with("the first: 2 1"));
  CAF_CHECK(check_skew(2).ends_with("that is lost"));
  auto check_old_read = [](std::uint64_t invoked) {
    return dependency_graph::check({{{1, {1, 3}}, {2, {invoked, 9, {{"a", 0, 0}}}}, {3, {1, 4}}}, {{"a", {1}}}});
  };
  CAF_CHECK_EQUAL(check_old_read(2), "");
  CAF_CHECK_NOT_EQUAL(check_old_read(5), "");
}

CAF_TEST(transactions are strictly serializable under faults) {
  CAF_CHECK(run_seeds(run_transactions, 20,
                      {{"committed transactions", 400},
                       {"rejected transactions", 30},
                       {"snapshot reads", 40},
                       {"unknown outcomes", 5},
                       {"splits", 5}}));
}

CAF_TEST(a seed reproduces its run at a later date) {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    bank_stats first, second;
    run_transactions(seed, first);
    run_transactions(seed, second);
    CAF_CHECK(first == second);
  }
}

CAF_TEST(a backup has each transaction wholly or not at all) {
  CAF_CHECK(run_seeds(run_transaction_backup, 15, {{"committed transactions", 60}, {"intents in backups", 5}}));
}
