/// The runs of bank_run.hpp find each bug of durable.bugs. This program has copies of the host and the store with these bugs.
#define CAF_SUITE durable_bugs

#include "tests/unit/durable/bank_run.hpp"

#include <caf/test/unit_test.hpp>

#include "tests/sim/bugs/active_bug.hpp"
#include "tests/unit/durable/run_seeds.hpp"

namespace {

/// Returns the error of the first seed that fails with this bug. Empty: none does.
std::string first_complaint(const char* bug, std::uint64_t seeds = 100,
                            decltype(&durable_test::run_bank) run = durable_test::run_bank) {
  kommander::sim::active_bug = bug;
  durable_test::bank_stats ignored;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    try {
      run(seed, ignored);
    } catch (const std::exception& why) {
      CAF_MESSAGE(bug << ", seed " << seed << ": " << why.what());
      return why.what();
    }
  }
  return {};
}

} // namespace

CAF_TEST(the bank finds a missing predecessor check) {
  CAF_CHECK_NOT_EQUAL(first_complaint("no-predecessor-check"), "");
}

CAF_TEST(the bank finds an unknown outcome that is taken as not applied) {
  CAF_CHECK_NOT_EQUAL(first_complaint("unknown-taken-as-not-applied"), "");
}

CAF_TEST(the bank finds a cache that survives a discard) {
  CAF_CHECK_NOT_EQUAL(first_complaint("cache-kept-after-discard"), "");
}

CAF_TEST(the bank finds a local message that survives a discard) {
  CAF_CHECK_NOT_EQUAL(first_complaint("local-inputs-kept-after-discard"), "");
}

CAF_TEST(the bank finds a local message that overtakes an open one) {
  CAF_CHECK_NOT_EQUAL(first_complaint("local-message-overtakes"), "");
}

CAF_TEST(the bank finds a wrong size of a replaced record) {
  CAF_CHECK_NOT_EQUAL(first_complaint("wrong-stated-size"), "");
}

/// `run_seeds` relies on such lines.
CAF_TEST(a wrong size in the sample of a batch is logged as an internal error) {
  std::string lines;
  kommander::test::noting_sink log{"durable", [&](const std::string& line) { lines += line; }};
  first_complaint("sampled-wrong-size", 1);
  CAF_CHECK(lines.find("internal error: the leader has cached a record") != std::string::npos);
}

CAF_TEST(the bank finds receipts that a split has not copied) {
  CAF_CHECK_NOT_EQUAL(first_complaint("receipts-not-copied"), "");
}

CAF_TEST(the bank finds a response before the commit) {
  CAF_CHECK_NOT_EQUAL(first_complaint("response-before-commit"), "");
}

CAF_TEST(the bank finds a receipt of a message that is dropped early) {
  CAF_CHECK_NOT_EQUAL(first_complaint("inbox-receipt-dropped-early"), "");
}

CAF_TEST(the bank finds inherited staging rows that are not spilled) {
  CAF_CHECK_NOT_EQUAL(first_complaint("inherited-rows-not-spilled"), "");
}

CAF_TEST(the bank finds a receipt check that ignores staged messages) {
  CAF_CHECK_NOT_EQUAL(first_complaint("check-ignores-staged-messages"), "");
}

CAF_TEST(the bank finds a staged receipt that is ignored) {
  CAF_CHECK_NOT_EQUAL(first_complaint("staged-receipt-ignored"), "");
}

CAF_TEST(the bank finds a staged message that overtakes a stored one) {
  CAF_CHECK_NOT_EQUAL(first_complaint("staged-message-overtakes"), "");
}

CAF_TEST(the bank finds a copy of a staging row that ignores its lower bound) {
  CAF_CHECK_NOT_EQUAL(first_complaint("copy-ignores-lower-bound"), "");
}

CAF_TEST(the bank finds a receipt of a batch that is dropped early) {
  CAF_CHECK_NOT_EQUAL(first_complaint("batch-receipt-dropped-early"), "");
}

CAF_TEST(the bank finds a host that outlives its generation) {
  CAF_CHECK_NOT_EQUAL(first_complaint("host-outlives-its-generation"), "");
}

CAF_TEST(the bank finds a timer that has not moved) {
  CAF_CHECK_EQUAL(first_complaint("timer-not-moved"), "a timer does not fire");
}

CAF_TEST(a backup finds a message with an earlier time than its cause) {
  CAF_CHECK_NOT_EQUAL(first_complaint("effect-before-its-cause", 100, durable_test::run_bank_backup), "");
}

CAF_TEST(the orders find bugs in effects and waits) {
  auto finds = [](const char* bug, const char* words) {
    return first_complaint(bug, 40, durable_test::run_orders).find(words) != std::string::npos;
  };
  CAF_CHECK(finds("used-up-attempts-reject", "but the provider holds"));
  CAF_CHECK(finds("waiting-ask-not-rechecked", "has no outcome"));
  CAF_CHECK(finds("ordered-effect-starts-early", "before its predecessor"));
  CAF_CHECK_NOT_EQUAL(first_complaint("lost-wakeup", 200, durable_test::run_orders), "");
}

/// It also shows that the copies are sound without a bug.
CAF_TEST(the fence protects against a host that outlives its generation) {
  CAF_CHECK_EQUAL(first_complaint("outlived-host", 8), "");
}

CAF_TEST(discarded batches alone do no harm) {
  kommander::sim::active_bug = "harmless-discard";
  CAF_CHECK(durable_test::run_seeds(durable_test::run_bank, 6, {}));
  CAF_CHECK(durable_test::run_seeds(durable_test::run_orders, 3, {}));
}
