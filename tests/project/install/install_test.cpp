/// An application elsewhere finds the installed library with find_package, builds, and runs a node. The applications and
/// their CMakeLists.txt are those that README.md shows, so what it tells is true.
#define CAF_SUITE install
#include <caf/test/unit_test.hpp>

#include <filesystem>
#include <fstream>
#include <string>

#include "tests/project/install/scratch_project.hpp"
#include "tests/support/console_page.hpp"

namespace fs = std::filesystem;

namespace {

using namespace kommander::test;

constexpr const char* embedded_node = "A node in your application";

/// Returns a code block of README.md in `language` after a heading.
std::string readme_block(const std::string& language, const std::string& heading = embedded_node,
                         std::size_t number = 0) {
  return block_of("README.md", heading, language, number);
}

/// A new directory for one kind of library.
class elsewhere : public scratch_project {
public:
  explicit elsewhere(const std::string& kind) : scratch_project{kind} {
    std::ofstream{path("source/main.cpp")} << readme_block("cpp", "Durable actors");
    std::ofstream{path("source/votes.cpp")} << readme_block("cpp") << readme_block("cpp", embedded_node, 1);
    std::ofstream{path("source/CMakeLists.txt")} << readme_block("cmake") << "add_executable(votes votes.cpp)\n"
                                                 << "target_link_libraries(votes PRIVATE kommander::kommander)\n";
  }

  void install(const std::string& options) {
    run(CMAKE_PROGRAM " --install '" BUILT_TREE "' --prefix '" + path("prefix") + "' " + options);
  }

  void build() {
    run(CMAKE_PROGRAM " -G Ninja -S '" + path("source") + "' -B '" + path("build")
        + "' -DCMAKE_CXX_COMPILER='" CXX_COMPILER "' -DCMAKE_PREFIX_PATH='" + path("prefix") + "'");
    run(CMAKE_PROGRAM " --build '" + path("build") + "'");
  }
};

void check_application(elsewhere& there) {
  there.build();
  for (const auto* said : {"ann has 500\n", "ann has 1000\n"})
    CAF_CHECK(there.run("'" + there.path("build/app") + "'").find(said) != std::string::npos);
  fs::remove_all(there.path("run/kommander-data")); // a log stays with its state machine
  auto help = there.run("'" + there.path("build/app") + "' --help");
  CAF_CHECK(help.find("--node-name NAME") != std::string::npos);
  CAF_CHECK(help.find("inflight-messages-max") == std::string::npos);
  for (const auto* said : {"ann has 1\n", "ann has 2\n"}) // the second start finds what the first one wrote
    CAF_CHECK(contains(there.run("'" + there.path("build/votes") + "'"), said));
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

CAF_TEST(the cluster test of the readme builds against the installed library and passes) {
  elsewhere there{"test"};
  std::ofstream{there.path("source/main.cpp")} << readme_block("cpp") << readme_block("cpp", "A cluster in a test");
  std::ofstream{there.path("source/CMakeLists.txt")} << readme_block("cmake")
                                                     << "target_link_libraries(app PRIVATE kommander::testing)\n";
  there.install("");
  there.build();
  CAF_CHECK(contains(there.run("../build/app -n"), "success: 100%"));
}

CAF_TEST(the project of the guide builds its test against the installed library) {
  const std::string guide = KOMMANDER_SOURCE_DIR "/examples/guide/";
  const std::string pages = KOMMANDER_SOURCE_DIR "/docs/guide/";
  elsewhere there{"guide"};
  std::ofstream lists{there.path("source/CMakeLists.txt")};
  for (std::string chapter : {"1_one_node", "5_testing", "7_partitions"})
    lists << kommander::test::blocks_in(read_file(pages + chapter + ".md"), "cmake").at(0) << std::flush;
  for (const auto& [from, to] : {std::pair{"1_one_node.cpp", "tickets.cpp"},
                                 {"5_testing.cpp", "tickets_test.cpp"},
                                 {"7_partitions.cpp", "client.cpp"},
                                 {"tickets.hpp", "tickets.hpp"}})
    fs::copy(guide + from, there.path("source/") + to);
  there.install("");
  there.run(CMAKE_PROGRAM " -G Ninja -S ../source -B ../build -DCMAKE_CXX_COMPILER='" CXX_COMPILER
                          "' -DCMAKE_PREFIX_PATH='"
            + there.path("prefix") + "'");
  there.run(CMAKE_PROGRAM
            " --build ../build --target tickets_test"); // the other programs link as those of the readme do
  there.run(CMAKE_PROGRAM " --build ../build --target test");
}

CAF_TEST(the command with pkg config builds the application against both libraries in a prefix that has moved) {
  elsewhere there{"pkg-config"};
  // Both runs compile the same file with the same flags, so ccache has it for the second.
  const std::string shell = R"(c++() { $CMAKE_CXX_COMPILER_LAUNCHER ')" CXX_COMPILER R"(' "$@"; }; )"
                            R"sh(export PKG_CONFIG_PATH="$(dirname "$(find ../moved -name kommander.pc)")"; )sh";
  std::ofstream{there.path("run/build.sh")}
    << shell << block_of("docs/reference/installing.md", "With pkg-config", "sh")
    << R"sh(LD_LIBRARY_PATH=$(pkg-config --libs-only-L kommander | sed 's/ *-L/:/g; s/^://; s/ *$//') ./app)sh";
  fs::copy_file(there.path("source/main.cpp"), there.path("run/main.cpp"));
  for (const auto& [options, said] : {std::pair{"", "ann has 500\n"}, {"--component shared", "ann has 1000\n"}}) {
    there.install(options);
    there.run("rm -rf app ../moved && mv ../prefix ../moved");
    CAF_CHECK(contains(there.run("bash -e build.sh"), said));
  }
  CAF_CHECK(contains(there.run("readelf -d app"), "[libkommander.so." MINOR_VERSION "]"));
}

CAF_TEST(the installed key value store splits and merges partitions under its clients and loses nothing) {
  elsewhere there{"kv"};
  fs::copy(KOMMANDER_SOURCE_DIR "/tests/project/install/kv_counters.cpp", there.path("source/main.cpp"),
           fs::copy_options::overwrite_existing);
  std::ofstream{there.path("source/CMakeLists.txt")}
    << readme_block("cmake") << "target_link_libraries(app PRIVATE kommander::kv kommander::testing)\n";
  there.install("");
  there.build();
  auto output = there.run("../build/app");
  for (const auto* part : {"split partition 1 into 1 and 2: success", "split partition 2 into 2 and 3: success",
                           "merge partition 2 into 1: success", " counted, 0 not;", "; 0 of 600 counters wrong"})
    CAF_CHECK(contains(output, part));
}

#ifdef INSTALLS_PROGRAMS
CAF_TEST(the server and kommanderctl are installed and nothing outside the prefix) {
  elsewhere there{"programs"};
  there.run("DESTDIR=root " CMAKE_PROGRAM " --install '" BUILT_TREE "' --prefix /opt/k");
  CAF_CHECK(there.run("ls root") == "opt\n");
  for (const std::string program : {"kommander-server", "kommanderctl"})
    CAF_CHECK(there.run("root/opt/k/bin/" + program + " --version").starts_with(program));
  CAF_CHECK(fs::exists(there.path("run/root/opt/k/share/doc/kommander-server/deploy/alerts.yml")));
}
#endif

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
