// The counts that tests/run.sh and .ci/run print (tests/support/counts.sh).
#define CAF_SUITE counts
#include <caf/test/unit_test.hpp>

#include <filesystem>
#include <fstream>
#include <string>

#include "tests/support/shell.hpp"
#include "tests/support/skip.hpp"
#include "tests/support/temporary_directory.hpp"

using namespace kommander::test;

namespace {

/// Runs commands with the functions of counts.sh, in a directory with this file "input".
shell_result run_on(const std::string& input, const std::string& commands) {
  temporary_directory directory;
  std::ofstream{directory / "input"} << input;
  return run_shell(". '" KOMMANDER_SOURCE_DIR "/tests/support/counts.sh' && cd '" + directory.path() + "' && "
                   + commands);
}

std::string count_of(const std::string& log, int exit_status = 0) {
  return run_on(log, "count_tests input " + std::to_string(exit_status)).output;
}

/// Returns the part of a log for one test that has ended.
std::string test_log(const std::string& name, const std::string& lines = {}) {
  return "- " + name + "\n" + lines + "  -> 2 checks took 5 us\n";
}

const std::string failed_check = " (1/1)\n";

} // namespace

// Only the next test runs these samples, by their names.
CAF_TEST_DISABLED(sample that passes) {
  CAF_CHECK(!skipped("a thing", ""));
}

CAF_TEST_DISABLED(sample that is skipped) {
  if (skipped("a thing", "two\nlines"))
    return;
  CAF_ERROR("a skipped test continues");
}

CAF_TEST_DISABLED(sample that fails) {
  skip("a part");
  CAF_ERROR("on purpose");
}

CAF_TEST(the log of a real program is counted) {
  auto program = std::filesystem::read_symlink("/proc/self/exe").string();
  auto done = run_shell("'" + program + "' -n -v 4 -t 'sample that passes|sample that is skipped|sample that fails'");
  CAF_CHECK(count_of(done.output, 1)
            == "1 passed, 1 failed, 1 skipped\n"
               "      skipped: sample that is skipped: the test needs a thing (two lines)\n");
}

CAF_TEST(a skipped test counts once and shows each reason once) {
  auto log = test_log("a") + test_log("b", "SKIPPED: x\nSKIPPED: y\nSKIPPED: x\n") + test_log("c");
  CAF_CHECK(count_of(log) == "2 passed, 0 failed, 1 skipped\n      skipped: b: x\n      skipped: b: y\n");
}

CAF_TEST(a test that skips a part and fails or never ends has failed) {
  CAF_CHECK(count_of(test_log("a", "SKIPPED: x\n") + failed_check, 1) == "0 passed, 1 failed, 0 skipped\n");
  CAF_CHECK(count_of(test_log("a") + "- b\nSKIPPED: x\n", 1) == "1 passed, 1 failed, 0 skipped\n");
}

CAF_TEST(a difference that a test prints begins no other test) {
  auto log = test_log("a", "- expected\n+ found\n") + failed_check + test_log("b");
  CAF_CHECK(count_of(log, 1) == "1 passed, 1 failed, 0 skipped\n");
}

CAF_TEST(a suite that is not built is one skipped test) {
  CAF_CHECK(count_of("Test command: cmake -E echo SKIPPED: x\nSKIPPED: x\n")
            == "0 passed, 0 failed, 1 skipped\n      skipped: the suite: x\n");
}

CAF_TEST(a program that ends badly or runs no test has failed) {
  CAF_CHECK(count_of(test_log("a"), 8) == "1 passed, 1 failed, 0 skipped\n");
  CAF_CHECK(count_of("") == "0 passed, 1 failed, 0 skipped\n");
}

CAF_TEST(a sum fails only for failed tests) {
  auto good = run_on("3 passed, 0 failed, 1 skipped\n10 passed, 0 failed, 2 skipped\n", "add_counts <input");
  CAF_CHECK(good.output == "13 passed, 0 failed, 3 skipped\n");
  CAF_CHECK_EQUAL(good.status, 0);
  auto bad = run_on("3 passed, 2 failed, 1 skipped\n1 passed, 0 failed, 0 skipped\n", "add_counts <input");
  CAF_CHECK(bad.output == "4 passed, 2 failed, 1 skipped\n");
  CAF_CHECK_NOT_EQUAL(bad.status, 0);
}

CAF_TEST(an aborted run counts as one failed test) {
  auto sum_with = [](const std::string& second_run) {
    return run_on("text\n5 passed, 0 failed, 1 skipped\n", "{ run_counted sums cat input; run_counted sums sh -c '"
                                                             + second_run + "'; } >/dev/null; add_counts <sums")
      .output;
  };
  CAF_CHECK(sum_with("cat input") == "10 passed, 0 failed, 2 skipped\n");
  CAF_CHECK(sum_with("echo 0 passed, 2 failed, 0 skipped; exit 1") == "5 passed, 2 failed, 1 skipped\n");
  CAF_CHECK(sum_with("echo the build has failed; exit 1") == "5 passed, 1 failed, 1 skipped\n");
  CAF_CHECK(sum_with("true") == "5 passed, 1 failed, 1 skipped\n");
  CAF_CHECK(sum_with("cat input; exit 1") == "10 passed, 1 failed, 2 skipped\n");
}

CAF_TEST(the failures of a run are kept without its other lines) {
  const std::string failure =
    "  two   0 passed, 1 FAILED (3 s)\n      failed: a test\n      | !! file.cpp:64   x == y\n";
  auto kept = run_on("  one   5 passed (1 s)\n" + failure + "      | other text\n5 passed, 1 failed, 0 skipped\n",
                     "{ run_counted sums true; run_counted sums cat input; } >/dev/null; cat sums.failures");
  CAF_CHECK(kept.output == "Failed in: cat input\n" + failure);
}
