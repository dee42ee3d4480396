/// Runs Spin on each model. The searches are exhaustive over small configurations, so their work is fixed.
#define CAF_SUITE models
#include <caf/test/unit_test.hpp>

#include <string>

#include "tests/support/shell.hpp"
#include "tests/support/skip.hpp"

using namespace kommander::test;

namespace {

void check_model(const std::string& name) {
  if (skipped(missing_program("spin")))
    return;
  // Below the test's own timeout, which would leave the search running.
  auto search = run_shell("timeout --verbose 1450 sh '" KOMMANDER_SOURCE_DIR "/tests/model/run.sh' " + name);
  CAF_MESSAGE(search.output);
  CAF_CHECK_EQUAL(search.status, 0);
  CAF_CHECK(search.says(": errors 0\n"));
  CAF_CHECK(search.says(": found\n")); // a seeded bug
}

} // namespace

CAF_TEST(the initial members bootstrap exactly one cluster) {
  check_model("bootstrap");
}

CAF_TEST(a stale copy of a disk never votes) {
  check_model("disks");
}

CAF_TEST(a split loses no acknowledged write) {
  check_model("split");
}

CAF_TEST(requests and timers of durable actors take effect exactly once) {
  check_model("processor");
}

CAF_TEST(channels and local delivery handle each message once and in order) {
  check_model("messages");
}

CAF_TEST(staged messages are handled once and in order) {
  check_model("staging");
}

CAF_TEST(transactions are atomic and serializable and leave no lock) {
  check_model("transactions");
}
