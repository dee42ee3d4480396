// Each linter rejects a planted fault in a new file, old files are left alone, and the cache hides no fault.
#define CAF_SUITE lint
#include <caf/test/unit_test.hpp>

#include <filesystem>
#include <fstream>
#include <string>

#include "tests/support/shell.hpp"
#include "tests/support/skip.hpp"
#include "tests/support/temporary_directory.hpp"

using namespace kommander::test;

namespace {

const std::string faulty_script = "#!/bin/sh\ncat $1\n";
const std::string faulty_function = "inline bool same(int x) {\n  return x == x;\n}\n";

/// A repository with a copy of the linter and the faulty script old.sh, in a commit with the tag `old`.
class repository {
public:
  repository() {
    write(".gitignore", "/build/\n");
    write("old.sh", faulty_script);
    write("build/dev/unity.cxx", "#include \"" + directory_ / "part/user.cpp" + "\"\n");
    write("build/dev/compile_commands.json",
          R"([{"file": ")" + directory_ / "build/dev/unity.cxx" + R"(", "command": "c++ -DFROM_THE_BUILD=1"}])");
    // The tools of the checkout are shared, so that each is downloaded only once.
    run("top='" KOMMANDER_SOURCE_DIR R"('
      mkdir -p cmake tests build/lint "$top/build/lint/tools" && ln -s "$top/build/lint/tools" build/lint &&
      cp -R "$top/tests/lint" tests && cp "$top/cmake/prepare.sh" cmake && git init -q)");
    commit();
    run("git tag old");
  }

  void write(const std::string& path, const std::string& text) {
    std::filesystem::create_directories(std::filesystem::path{directory_ / path}.parent_path());
    std::ofstream{directory_ / path} << text;
  }

  void run(const std::string& command) {
    CAF_REQUIRE_EQUAL(shell(command).status, 0);
  }

  void commit() {
    run("git add . && git -c user.name=test -c user.email=test@example.org commit -q -m test");
  }

  shell_result lint(const std::string& arguments = "--since old") {
    return shell("sh tests/lint/run.sh " + arguments);
  }

  void check_finding(const std::string& text) {
    auto result = lint();
    CAF_CHECK_NOT_EQUAL(result.status, 0);
    CAF_CHECK(result.says(text));
  }

private:
  shell_result shell(const std::string& command) {
    auto result = run_shell("cd '" + directory_.path() + "' && export GIT_CONFIG_GLOBAL=/dev/null && " + command);
    CAF_MESSAGE(result.output);
    return result;
  }

  temporary_directory directory_;
};

} // namespace

CAF_TEST(added and untracked scripts are checked and moved ones only on request) {
  if (skipped(missing_program("micromamba")))
    return;
  repository there;
  there.run("git mv old.sh moved.sh");
  there.commit();
  CAF_CHECK_EQUAL(there.lint().status, 0);
  CAF_CHECK(there.lint("moved.sh").says("SC2086"));
  there.write("without_suffix", "#!/bin/sh\ncd \"$1\"\nls\n");
  there.check_finding("SC2164");
  there.commit();
  there.check_finding("SC2164");
}

CAF_TEST(a missing commit or file is named) {
  repository there;
  auto result = there.lint("");
  CAF_CHECK_NOT_EQUAL(result.status, 0);
  CAF_CHECK(result.says("38a9a8c1 is not in this checkout") && result.says("git fetch --unshallow"));
  CAF_CHECK(there.lint("absent.cpp").says("absent.cpp is no C++"));
}

CAF_TEST(faults in sources and headers are found with the flags of their unity file) {
  repository there;
  there.write("part/user.cpp", "#if FROM_THE_BUILD\n" + faulty_function + "#endif\n");
  there.write("part/unused.hpp", faulty_function);
  auto result = there.lint();
  CAF_CHECK_NOT_EQUAL(result.status, 0);
  CAF_CHECK(result.says("user.cpp:3:12: error: both sides of operator are equivalent"));
  CAF_CHECK(result.says("unused.hpp:2:12: error: both sides of operator are equivalent"));
}

CAF_TEST(a cached result ends with a change of an included file or of the configuration) {
  repository there;
  there.write("part/old.hpp", "#define IS_FAULTY 0\n" + faulty_function);
  there.commit();
  there.run("git tag --force old");
  there.write("part/user.cpp", "#include \"part/old.hpp\"\n#if IS_FAULTY\nbool f(int x) { return x != x; }\n#endif\n");
  CAF_CHECK(there.lint().says("1 checked, 0 from the cache, 0 with findings"));
  CAF_CHECK(there.lint().says("1 checked, 1 from the cache, 0 with findings"));
  there.run("echo '# changed' >>tests/lint/clang-tidy.yml");
  CAF_CHECK(there.lint().says("1 checked, 0 from the cache, 0 with findings"));
  there.write("part/old.hpp", "#define IS_FAULTY 1\n");
  there.check_finding("misc-redundant-expression");
  there.check_finding("misc-redundant-expression"); // a failure is not cached
}

CAF_TEST(Python is linted everywhere and its types are checked outside the tests) {
  if (skipped(missing_program("micromamba")))
    return;
  repository there;
  there.write("tests/types.py", "count: int = 'one'\n");
  CAF_CHECK_EQUAL(there.lint().status, 0);
  there.write("tests/unused.py", "import os\n");
  there.check_finding("F401");
  there.run("rm tests/unused.py && mv tests/types.py wrong.py");
  there.check_finding("wrong.py:1: error: Incompatible types");
}

CAF_TEST(JavaScript is linted everywhere and its types are checked outside the tests) {
  if (skipped(missing_program("npm")))
    return;
  repository there;
  there.write("old.mjs", "export const size = 'text'.size;\n");
  there.commit();
  there.run("git tag --force old");
  there.write("importer.mjs", "import { size } from './old.mjs';\nconsole.log(size, process.argv);\n");
  there.write("tests/types.mjs", "console.log(Math.round('one'));\n");
  CAF_CHECK_EQUAL(there.lint().status, 0);
  there.write("tests/unused.mjs", "const unused = 1;\n");
  there.check_finding("no-unused-vars");
  there.run("rm tests/unused.mjs && mv tests/types.mjs wrong.mjs");
  there.check_finding("wrong.mjs(1,24): error TS2345");
}
