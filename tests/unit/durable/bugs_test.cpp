/// Tests find each bug of durable.bugs. This program has copies of the host and the store with these bugs, and all suites
/// of test-durable.
#define CAF_SUITE durable_bugs

#include "tests/unit/durable/bank_run.hpp"

#include <filesystem>

#include <caf/test/unit_test.hpp>
#include <spdlog/fmt/fmt.h>

#include "tests/sim/bugs/active_bug.hpp"
#include "tests/support/shell.hpp"
#include "tests/unit/durable/run_seeds.hpp"

namespace {

/// Returns the error of the first seed that fails with this bug, and with these words. Empty: none does.
std::string first_complaint(const char* bug, std::uint64_t seeds = 100,
                            decltype(&durable_test::run_bank) run = durable_test::run_bank,
                            std::string_view words = {}) {
  kommander::sim::active_bug = bug;
  durable_test::bank_stats ignored;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    try {
      run(seed, ignored);
    } catch (const std::exception& why) {
      CAF_MESSAGE(bug << ", seed " << seed << ": " << why.what());
      if (std::string_view{why.what()}.find(words) != std::string_view::npos)
        return why.what();
    }
  }
  return {};
}

/// Activates the bug that `run_with_bug` passes to its child process.
const std::string_view inherited_bug = [] {
  const auto* name = std::getenv("KOMMANDER_BUG");
  return kommander::sim::active_bug = name != nullptr ? name : "";
}();

/// Runs one test of test-durable in a child process, and returns true if it passes.
bool run_with_bug(std::string_view bug, std::string_view suite, std::string_view test) {
  auto watchdog_seconds = bug.empty() ? 600 : 30; // a bug may hang, but a correct run may just be slow
  auto command = fmt::format("KOMMANDER_BUG={} '{}' -n -v 4 -r {} -s '{}' -t '{}'", bug,
                             std::filesystem::read_symlink("/proc/self/exe").string(), watchdog_seconds, suite, test);
  auto child = kommander::test::run_shell(command);
  if (!child.says(std::string{test}))
    CAF_FAIL("the suite " << suite << " has no test \"" << test << '"');
  return child.status == 0;
}

/// For sequences that random runs seldom reach.
void check_found_by(std::string_view bug, std::string_view suite, std::string_view test) {
  CAF_REQUIRE(inherited_bug.empty());
  CAF_CHECK(run_with_bug("", suite, test));
  if (run_with_bug(bug, suite, test))
    CAF_ERROR("the test \"" << test << "\" passes with the bug " << bug);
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

CAF_TEST(a test finds a local message that runs after its own push) {
  check_found_by("push-overtakes-local-message", "durable_local_delivery",
                 "a local message that its own push has overtaken is handled once");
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

CAF_TEST(a backup finds a message that is removed before it is handled) {
  CAF_CHECK_NOT_EQUAL(first_complaint("removal-before-receipt", 100, durable_test::run_bank_backup), "");
}

CAF_TEST(tests find staged messages that a split or merge loses or doubles) {
  check_found_by("fenced-rows-dropped", "durable_staging",
                 "the source of a split keeps the messages behind its fence for a rollback");
  check_found_by("staging-limit-ignored", "durable_staging",
                 "a merge does not revive the messages above the limit of a staging row");
}

CAF_TEST(tests find staged messages that are overlooked) {
  check_found_by("idle-partition-keeps-payloads", "durable_staging",
                 "a message that is acknowledged in time never gets a row of its own");
  check_found_by("staged-messages-unlimited", "durable_staging", "the outbox limit counts staged messages");
  check_found_by("purge-misses-staged-messages", "durable_staging",
                 "a purge waits for the spill of staged and uncommitted messages");
  check_found_by("spill-during-run-ignored", "durable_staging",
                 "a message does not overtake one that is spilled while its handler runs");
}

CAF_TEST(a test finds a full disk that fails a whole batch) {
  for (const auto* bug : {"full-disk-fails-removals", "growth-joins-removals"})
    check_found_by(bug, "durable_commits", "a full disk fails only the runs that need space");
}

CAF_TEST(a test finds a slow type that stops all timers) {
  check_found_by("full-type-stops-all-timers", "durable_commits",
                 "the due timers of a slow type delay no other type and keep their order");
}

CAF_TEST(tests find missing bounds) {
  check_found_by("cleanup-starves", "durable_staging", "a series of oversized runs does not starve the removals");
  check_found_by("runs-unbounded", "durable_commits",
                 "runs with large states are deferred without delaying another type");
  check_found_by("queued-records-unbounded", "durable_commits",
                 "actors that wait for a run keep their records only within the cache limit");
  check_found_by("endless-local-chain", "durable_local_delivery",
                 "actors that keep each other busy do not hold a batch open");
  check_found_by("oversized-batch", "durable_commits",
                 "large runs that finish together get batches that fit into a payload");
  check_found_by("receipts-unbounded", "durable_receipts",
                 "receipts beyond the limit go to their actors and are found after the index has shrunk");
  check_found_by("small-batch-starves", "durable_commits",
                 "a small batch waits only briefly for a larger one in flight");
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

CAF_TEST(the races find a mixed up or missing result) {
  auto finds = [](const char* bug, const char* words) {
    return first_complaint(bug, 10, durable_test::run_races).find(words) != std::string::npos;
  };
  CAF_CHECK(finds("latest-result-returned", "has got another result"));
  CAF_CHECK(finds("dropped-promise-stays-pending", "does not end"));
  check_found_by("key-expires-before-result", "durable_promises",
                 "a key lasts as long as its workflow and then for its retention");
}

CAF_TEST(the model finds bugs in indexes and queries) {
  for (const auto* bug :
       {"stale-index-entries", "backfill-ends-early", "undeclared-index-not-maintained", "read-not-rechecked"})
    CAF_CHECK_NOT_EQUAL(first_complaint(bug, 60, durable_test::run_indexes), "");
}

CAF_TEST(tests find actors that an index or a query misses) {
  check_found_by("outdated-run-commits", "durable_index_builder", "a run that began before the index runs again");
  check_found_by("backfill-overtakes-runs", "durable_index_builder",
                 "a backfill begins after the runs that had finished without the index");
  check_found_by("fenced-index-state-dropped", "durable_index_builder",
                 "the source of a split keeps the state of the keys behind its fence");
  check_found_by("merge-trusts-ready-half", "durable_index_builder",
                 "a merge with keys that lack the index builds it for them");
  check_found_by("query-omits-split-range", "durable_index_builder", "a query with a stale map covers each key once");
}

CAF_TEST(the histories show bugs in transactions) {
  for (const auto* bug : {"lost-intent", "lost-decision", "stale-vote", "enlisted-message-overtakes"})
    CAF_CHECK_NOT_EQUAL(first_complaint(bug, 150, durable_test::run_transactions), "");
  for (const auto* bug : {"read-past-lock", "write-skew"})
    CAF_CHECK_NOT_EQUAL(first_complaint(bug, 150, durable_test::run_transactions, "not strictly serializable"), "");
  CAF_CHECK_NOT_EQUAL(first_complaint("decision-before-its-commit", 100, durable_test::run_transaction_backup), "");
}

CAF_TEST(tests find transactions that messages block or starve) {
  check_found_by("messages-never-overtake", "durable_transactions",
                 "crossing transactions that also send messages do not block each other");
  check_found_by("later-messages-overtake", "durable_transactions",
                 "a stream of messages through the coordinator does not starve its transaction");
  check_found_by("awaited-channel-stays-open", "durable_transactions",
                 "transactions that make the coordinator send messages do not starve its own");
  check_found_by("cutoff-never-moves", "durable_transactions",
                 "a transaction lets later work pass if the message that it waits for needs that");
}

CAF_TEST(the mixed workload finds bugs where features meet) {
  CAF_CHECK_NOT_EQUAL(first_complaint("asks-rechecked-within-transaction", 100, durable_test::run_mix, "half of"), "");
  // About one seed in a hundred has the timing. A repeated outcome shows as a dead letter.
  CAF_CHECK_NOT_EQUAL(first_complaint("push-overtakes-local-message", 1000, durable_test::run_mix), "");
}

CAF_TEST(tests find bugs in unique keys) {
  for (const auto* bug : {"participant-claims-nothing", "repair-keeps-claims", "lookup-past-intent"})
    CAF_CHECK_NOT_EQUAL(first_complaint(bug, 60, durable_test::run_unique_keys), "");
  check_found_by("write-before-adoption", "durable_unique_keys", "a write waits until its partition has the key");
  check_found_by("lookup-before-completion", "durable_unique_keys",
                 "a lookup fails until each partition has backfilled the key");
  check_found_by("claims-kept-after-salvage", "durable_salvage", "a salvage rebuilds the claims of a unique key");
}

/// It also shows that the copies are sound without a bug.
CAF_TEST(the fence protects against a host that outlives its generation) {
  CAF_CHECK_EQUAL(first_complaint("outlived-host", 8), "");
}

CAF_TEST(discarded batches alone do no harm) {
  kommander::sim::active_bug = "harmless-discard";
  CAF_CHECK(durable_test::run_seeds(durable_test::run_bank, 6, {}));
  CAF_CHECK(durable_test::run_seeds(durable_test::run_orders, 3, {}));
  CAF_CHECK(durable_test::run_seeds(durable_test::run_transactions, 6, {}));
}

CAF_TEST(deferred runs and dropped records do no harm) {
  kommander::sim::active_bug = "harmless-deferral";
  CAF_CHECK(durable_test::run_seeds(durable_test::run_bank, 6, {}));
  CAF_CHECK(durable_test::run_seeds(durable_test::run_orders, 3, {}));
  CAF_CHECK(durable_test::run_seeds(durable_test::run_transactions, 6, {}));
}
