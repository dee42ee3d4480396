/// The Debian packages, and the operator's handbook (docs/operations/). Its commands run unchanged
/// on machines with these packages.
#define CAF_SUITE packages
#include <caf/test/unit_test.hpp>

#include <filesystem>
#include <regex>
#include <string>

#include "tests/support/shell.hpp"
#include "tests/support/skip.hpp"
#include "tests/support/temporary_directory.hpp"
#include "tests/support/text.hpp"

namespace {

const std::string scripts = KOMMANDER_SOURCE_DIR "/tests/project/packages/";

kommander::test::shell_result run(const std::string& command) {
  auto result = kommander::test::run_shell(command);
  CAF_MESSAGE(command << "\n" << result.output);
  return result;
}

/// Makes the packages once and returns their directory.
const std::string& packages() {
  static const auto directory = [] {
    const std::string made = BUILT_TREE "/packages";
    CAF_REQUIRE_EQUAL(run("rm -rf " + made + " && cd " BUILT_TREE " && " CPACK " -G DEB").status, 0);
    return made;
  }();
  return directory;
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
        "/pkgconfig/kommander.pc", "./usr/bin/kommander-server", "./usr/share/man/man8/kommander-server.8",
        "./usr/lib/systemd/system/", "./etc/kommander/server.conf", "./usr/bin/kommanderctl",
        "./usr/share/man/man1/kommanderctl.1", "./usr/share/bash-completion/completions/kommanderctl"})
    CAF_CHECK(files.says(part));
}

CAF_TEST(the packages pass lintian and their programs are hardened) {
  if (auto missing = kommander::test::missing_program("lintian"); !missing.empty())
    return kommander::test::skip(missing);
  // lintian takes more than a minute for the sections of the static libraries, so it gets that package without them.
  kommander::test::temporary_directory scratch;
  auto found =
    run("cd " + scratch.path() + " && dpkg-deb --raw-extract " + packages() + R"(/libkommander-dev*.deb files \
    && rm files/usr/lib/*.a && sed -i '/[.]a$/d' files/DEBIAN/md5sums && dpkg-deb --root-owner-group --build files . \
    && lintian --allow-root --display-info --fail-on error,warning *.deb )"
        + packages() + "/kommander*.deb");
  CAF_CHECK_EQUAL(found.status, 0);
  if (IS_RELEASE == 0)
    return kommander::test::skip("only a release build is hardened");
  // The compiler's runtime libraries come prebuilt, and Debian's own copies are not hardened either.
  CAF_CHECK(!std::regex_search(found.output, std::regex{"hardening-no-(?!.*/runtime/lib)"}));
  for (const std::string program : {"kommander-server", "kommanderctl"}) // lintian does not check this
    CAF_CHECK_EQUAL(run("grep -q __stack_chk_fail " BUILT_TREE "/examples/" + program).status, 0);
}

CAF_TEST(the installed handbook has no dead link and the copyright file names the chart library) {
  namespace fs = std::filesystem;
  kommander::test::temporary_directory root;
  CAF_REQUIRE_EQUAL(run("dpkg-deb --extract " + packages() + "/kommander-server*.deb " + root.path()).status, 0);
  const fs::path directory = root / "usr/share/doc/kommander-server";
  const std::regex link{R"(\]\(([\w./-]+)(#[\w-]*)?\))"};
  std::size_t links = 0;
  for (const auto& file : fs::recursive_directory_iterator{directory}) {
    auto text = file.path().extension() == ".md" ? kommander::test::read_file(file.path()) : "";
    for (std::sregex_iterator next{text.begin(), text.end(), link}, end; next != end; ++next, ++links)
      if (!fs::exists(file.path().parent_path() / next->str(1)))
        CAF_ERROR(file.path().string() << " has a dead link to " << next->str(1));
  }
  CAF_CHECK_GREATER(links, 100u);
  CAF_CHECK(fs::exists(directory / "deploy/chart/templates/statefulset.yaml"));
  for (const auto& page : fs::directory_iterator{KOMMANDER_SOURCE_DIR "/docs/operations"})
    if (auto name = page.path().filename(); name != "README.md")
      CAF_CHECK(fs::exists(directory / "handbook" / name));
  for (const auto* part : {"uPlot", "Leon Sorokin", "the Kommander for CAF authors", "Permission is hereby granted"})
    CAF_CHECK(kommander::test::read_file(directory / "copyright").find(part) != std::string::npos);
}

CAF_TEST(the packages install and are removed without a trace) {
  run_on_machines("install.sh");
}

CAF_TEST(the commands of the handbook work) {
  run_on_machines("handbook.sh");
}

CAF_TEST(the pods of the Helm chart bootstrap a cluster and its check protects the members) {
  run_on_machines("pods.sh");
}
