/// An application elsewhere finds the installed library with find_package, builds, and runs a node. The applications and
/// their CMakeLists.txt are those that README.md shows, so what it tells is true.
#define CAF_SUITE install
#include <caf/test/unit_test.hpp>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <string>

#include "tests/support/text.hpp"

namespace fs = std::filesystem;

namespace {

using kommander::test::read_file;

/// Returns the first code block of README.md in `language` after a heading.
std::string readme_block(const std::string& language, const std::string& heading = "The smallest application") {
  auto text = read_file(fs::path{KOMMANDER_SOURCE_DIR} / "README.md");
  auto open = "\n```" + language + "\n";
  auto first = text.find(open, text.find("\n## " + heading + "\n"));
  CAF_REQUIRE_NOT_EQUAL(first, std::string::npos);
  first += open.size();
  return text.substr(first, text.find("\n```\n", first) - first + 1);
}

/// A new folder for one kind of library.
class elsewhere {
public:
  explicit elsewhere(const std::string& kind) : dir_{fs::path{SCRATCH_DIR} / kind} {
    fs::remove_all(dir_);
    fs::create_directories(dir_ / "source");
    fs::create_directories(dir_ / "run");
    std::ofstream{dir_ / "source" / "main.cpp"} << readme_block("cpp");
    std::ofstream{dir_ / "source" / "orders.cpp"} << readme_block("cpp", "The log itself");
    std::ofstream{dir_ / "source" / "CMakeLists.txt"} << readme_block("cmake") << "add_executable(orders orders.cpp)\n"
                                                      << "target_link_libraries(orders PRIVATE kommander::kommander)\n";
  }

  /// Runs `command` in the folder's `run` and returns its output. It must succeed.
  std::string run(const std::string& command) {
    auto log = dir_ / "output.txt";
    auto status = std::system(("cd '" + path("run") + "' && " + command + " >'" + log.string() + "' 2>&1").c_str());
    auto output = read_file(log);
    CAF_MESSAGE(command << "\n" << output);
    CAF_REQUIRE_EQUAL(status, 0);
    return output;
  }

  void install(const std::string& options) {
    run(CMAKE_PROGRAM " --install '" BUILT_TREE "' --prefix '" + path("prefix") + "' " + options);
  }

  void build() {
    run(CMAKE_PROGRAM " -G Ninja -S '" + path("source") + "' -B '" + path("build")
        + "' -DCMAKE_CXX_COMPILER='" CXX_COMPILER "' -DCMAKE_PREFIX_PATH='" + path("prefix") + "'");
    run(CMAKE_PROGRAM " --build '" + path("build") + "'");
  }

  [[nodiscard]] std::string path(const std::string& part) const {
    return (dir_ / part).string();
  }

private:
  fs::path dir_;
};

void check_application(elsewhere& there) {
  there.build();
  for (const auto* said : {"ann has 500\n", "ann has 1000\n"})
    CAF_CHECK(there.run("'" + there.path("build/app") + "'").find(said) != std::string::npos);
  fs::remove_all(there.path("run/kommander-data")); // a log stays with its state machine
  auto output = there.run("'" + there.path("build/orders") + "'");
  CAF_CHECK(output.find("apples: 42 \n") != std::string::npos);
  auto help = there.run("'" + there.path("build/orders") + "' --help");
  CAF_CHECK(help.find("\n  Timing and limits:\n    heartbeat-interval: ") != std::string::npos);
  // CAF 1.x then lists all options of the application by itself.
  CAF_CHECK(help.find("inflight-messages-max") > (LISTS_ALL_OPTIONS ? help.find("--long-help explains") : help.size()));
  // A second start finds what the first one wrote.
  output = there.run("'" + there.path("build/orders") + "'");
  CAF_CHECK(output.find("apples: 42 42 \n") != std::string::npos);
}

} // namespace

CAF_TEST(the application of the readme builds against the installed library and runs) {
  elsewhere there{"default"};
  there.install("");
  CAF_CHECK(fs::exists(there.path("prefix/include/kommander/kommander.hpp")));
  check_application(there);
}

CAF_TEST(the same application builds against the shared library and runs) {
  elsewhere there{"shared"};
  there.install("--component shared");
  check_application(there);
}

#ifdef CXX_LAUNCHER // GCC with ccache
CAF_TEST(a precompiled header follows a changed comment and is found again in the cache) {
  elsewhere there{"precompiled"};
  std::ofstream{there.path("run/all.hxx")} << "#include <point.hpp>\n";
  std::ofstream{there.path("run/all.cxx")} << "\n";
  std::ofstream{there.path("run/user.cpp")} << "#include \"./point.hpp\"\n";
  auto checksum_with = [&](const std::string& comment) {
    std::ofstream{there.path("run/point.hpp")} << "#pragma once\nstruct point {}; // " << comment << "\n";
    fs::remove(there.path("run/all.hxx.gch")); // as in another checkout
    there.run("CCACHE_DIR=cache " CXX_LAUNCHER " '" CXX_COMPILER
              "' -I. -x c++-header -include all.hxx -MD -MF all.d -o all.hxx.gch -c all.cxx");
    there.run("'" CXX_COMPILER "' -I. -include all.hxx -c user.cpp");
    return there.run("md5sum all.hxx.gch");
  };
  auto first = checksum_with("first");
  CAF_CHECK_NOT_EQUAL(checksum_with("second"), first);
  CAF_CHECK_EQUAL(checksum_with("first"), first);
}
#endif
