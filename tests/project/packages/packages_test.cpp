/// The Debian packages, and the operator's handbook (examples/server/handbook/). Its commands run unchanged
/// on machines with these packages.
#define CAF_SUITE packages
#include <caf/test/unit_test.hpp>

#include <string>

#include "tests/support/shell.hpp"
#include "tests/support/skip.hpp"

namespace {

const std::string scripts = KOMMANDER_SOURCE_DIR "/tests/project/packages/";

kommander::test::shell_result run(const std::string& command) {
  auto result = kommander::test::run_shell(command);
  CAF_MESSAGE(command << "\n" << result.output);
  return result;
}

/// Makes the packages once and returns their folder.
const std::string& packages() {
  static const auto folder = [] {
    const std::string made = BUILT_TREE "/packages";
    CAF_REQUIRE_EQUAL(run("rm -rf " + made + " && cd " BUILT_TREE " && " CPACK " -G DEB").status, 0);
    return made;
  }();
  return folder;
}

/// Runs a script as the first process of its own process namespace. So all its machines end with it. The output
/// goes to the log, so a line "SKIPPED: reason" of the script marks the test as skipped.
void run_on_machines(const std::string& script) {
  auto result = run("unshare --mount --uts --net --pid --fork --kill-child --mount-proc sh " + scripts + script + " "
                    + packages() + " " KOMMANDER_SOURCE_DIR);
  if (result.says("unshare failed"))
    kommander::test::skip("the test needs the right to make namespaces");
  else
    CAF_CHECK_EQUAL(result.status, 0);
}

} // namespace

CAF_TEST(the packages name what they need and what they contain) {
  auto fields = run("for p in " + packages() + "/*.deb; do dpkg-deb --field $p Package Version Depends; done");
  for (const auto* part : {"Package: libkommander-dev", "Package: kommander-server", "Package: kommanderctl",
                           "libcaf-dev", "libcaf-io0.17", "adduser"})
    CAF_CHECK(fields.says(part));
  CAF_CHECK(fields.says("librocksdb7") || fields.says("librocksdb9")); // Debian 12, 13
  auto server =
    run("p=$(ls " + packages() + "/kommander-server*.deb); dpkg-deb --field $p Depends; dpkg-deb --contents $p");
  CAF_CHECK(server.says("librocksdb")); // so the server gets the updates of the system
  auto files = run("for p in " + packages() + "/*.deb; do dpkg-deb --contents $p; done");
  for (const auto* part :
       {"./usr/lib/libkommander.a", "./usr/include/kommander/kommander.hpp", "./usr/lib/cmake/kommander/",
        "./usr/bin/kommander-server", "./usr/share/man/man8/kommander-server.8", "./usr/lib/systemd/system/",
        "./etc/kommander/server.conf", "./usr/bin/kommanderctl", "./usr/share/man/man1/kommanderctl.1",
        "./usr/share/bash-completion/completions/kommanderctl"})
    CAF_CHECK(files.says(part));
}

CAF_TEST(the packages install and are removed without a trace) {
  run_on_machines("install.sh");
}

CAF_TEST(the commands of the handbook work) {
  run_on_machines("handbook.sh");
}

CAF_TEST(the example for Kubernetes begins a cluster) {
  run_on_machines("pods.sh");
}
