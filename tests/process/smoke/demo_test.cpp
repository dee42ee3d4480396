/// examples/run.sh, with the bank of this build. It is also the quick tier's smoke test on real processes.
#define CAF_SUITE demo
#include <caf/test/unit_test.hpp>

#include <csignal>
#include <filesystem>
#include <sstream>
#include <string>
#include <vector>

#include "tests/support/child.hpp"
#include "tests/support/eventually.hpp"
#include "tests/support/shell.hpp"
#include "tests/support/skip.hpp"
#include "tests/support/temporary_directory.hpp"
#include "tests/support/text.hpp"

using namespace kommander::test;
using namespace std::chrono_literals;

namespace {

const std::string script = KOMMANDER_SOURCE_DIR "/examples/run.sh";
const std::string built_bank = "KOMMANDER_BANK=" PROGRAMS "/bank";

/// Returns the rest of each line that starts with `prefix`.
std::vector<std::string> lines_after(const std::string& text, const std::string& prefix) {
  std::vector<std::string> found;
  std::istringstream in{text};
  for (std::string line; std::getline(in, line);)
    if (line.starts_with(prefix))
      found.push_back(line.substr(prefix.size()));
  return found;
}

/// `examples/run.sh --stay`, running in the background.
struct staying_demo {
  temporary_directory logs, data;
  child shell{{.arguments = {"/usr/bin/env", built_bank, "TMPDIR=" + data.path(), "sh", script, "--stay"},
               .output = logs / "output"}};

  ~staying_demo() {
    if (shell.started()) // SIGKILL would leave the nodes running
      stop();
  }

  std::string output() const {
    return read_file(logs / "output");
  }

  bool stop() {
    shell.signal(SIGTERM);
    auto end = shell.await_end(30s);
    return end && end->code == 0 && end->signal == 0;
  }
};

} // namespace

CAF_TEST(the bank loses a node under load and keeps its money) {
  if (skipped(missing_program("curl")))
    return;
  auto demo = run_shell("env '" + built_bank + "' sh '" + script + "'");
  CAF_MESSAGE(demo.output);
  CAF_CHECK_EQUAL(demo.status, 0);
  CAF_CHECK(demo.says("before: 5000000 cents in 50 accounts"));
  CAF_CHECK(demo.says("after: 5000000 cents in 50 accounts"));
  CAF_CHECK(demo.output.ends_with("6 passed, 0 failed\n"));
}

CAF_TEST(a bank that stays serves its console and the printed commands and leaves nothing behind) {
  if (skipped(missing_program("curl")))
    return;
  staying_demo demo;
  eventually([&] { return contains(demo.output(), "Ctrl-C") || !demo.shell.alive(); }, 240s, 50ms);
  auto output = demo.output();
  CAF_MESSAGE(output);
  CAF_REQUIRE(contains(output, "Ctrl-C"));
  const std::string curl = "curl --silent --show-error --fail-with-body --noproxy '*' ";
  auto console = curl + lines_after(output, "Console: ").at(0);
  auto requests = lines_after(output, "  curl ");
  CAF_REQUIRE(requests.size() == 3);
  CAF_CHECK(run_shell(curl + requests[0]).says("500"));
  CAF_CHECK(run_shell(curl + requests[1]).says("300"));
  CAF_CHECK(run_shell("kill " + lines_after(output, "  kill ").at(0)).status == 0);
  auto account = run_shell(curl + requests[2]);
  CAF_MESSAGE(account.output);
  CAF_CHECK(account.status == 0 && account.says("300"));
  CAF_CHECK(run_shell(console).says("<title>"));
  CAF_CHECK(demo.stop());
  CAF_CHECK(run_shell(console).status != 0);
  CAF_CHECK(std::filesystem::is_empty(demo.data.path()));
}

CAF_TEST(the demo configures without the other dependencies and the tests reuse its objects) {
  if (skipped(missing_program("ninja")))
    return;
  temporary_directory build;
  auto commands_with = [&](const std::string& options) {
    auto configured =
      run_shell("cmake -S '" KOMMANDER_SOURCE_DIR "' --preset dev -DCMAKE_CXX_COMPILER='" CXX_COMPILER "' -B '"
                + build.path() + "' " + options);
    if (configured.status != 0)
      CAF_FAIL(configured.output);
    return run_shell("ninja -C '" + build.path() + "' -t commands bank | sort").output;
  };
  const std::string options = "-DKOMMANDER_TESTS=OFF -DKOMMANDER_SERVER=OFF";
  CAF_CHECK(contains(read_file(script), "configure dev " + options + "\n"));
  auto for_demo =
    commands_with(options + " -DCMAKE_DISABLE_FIND_PACKAGE_CLI11=ON -DCMAKE_DISABLE_FIND_PACKAGE_CppHttplib=ON");
  CAF_CHECK(contains(for_demo, "-o examples/bank"));
  CAF_CHECK(!contains(for_demo, "kommander_kv"));
  CAF_CHECK(for_demo == commands_with("-U 'CMAKE_DISABLE_FIND_PACKAGE_*'"));
  CAF_CHECK(contains(read_file(build / "suites.txt"), " test-demo"));
}
