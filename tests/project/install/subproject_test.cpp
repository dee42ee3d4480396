/// The library as a part of another project, with the CMake code of docs/reference/installing.md. The parents use Makefiles
/// and have no build type. Only the last test compiles the library.
#define CAF_SUITE subproject
#include <caf/test/unit_test.hpp>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <string>
#include <thread>

#include "tests/project/install/scratch_project.hpp"
#include "tests/support/skip.hpp"

namespace fs = std::filesystem;

namespace {

using namespace kommander::test;

const std::string page = "docs/reference/installing.md";
const std::string cmake = "'" CMAKE_PROGRAM "' ";
const std::string checkout = "'" KOMMANDER_SOURCE_DIR "'";

/// A project with the program `app`. Commands run in its build directory.
struct parent : scratch_project {
  explicit parent(const std::string& name) : scratch_project{name} {
    fs::copy_file(KOMMANDER_SOURCE_DIR "/tests/project/install/three_nodes.cpp", path("source/main.cpp"));
    fs::create_directories(path("source/third_party/kommander"));
    for (const std::string part :
         {"CMakeLists.txt", "actors", "cmake", "docs", "examples", "include", "net", "tests", "wal"})
      fs::create_symlink(KOMMANDER_SOURCE_DIR "/" + part, path("source/third_party/kommander/" + part));
  }

  void write(const std::string& lines) {
    std::ofstream{path("source/CMakeLists.txt")} << "cmake_minimum_required(VERSION 4.4)\nproject(app LANGUAGES CXX)\n"
                                                 << "enable_testing()\nadd_executable(app main.cpp)\n"
                                                 << lines;
  }

  static std::string configure(const std::string& options = "", const std::string& source = "../source") {
    return "env -u CMAKE_BUILD_TYPE -u CMAKE_EXPORT_COMPILE_COMMANDS " + cmake
           + "-G 'Unix Makefiles' -DCMAKE_CXX_COMPILER:STRING='" CXX_COMPILER "' -B . -S " + source + " " + options;
  }

  /// Returns the entries of the cache that control the parent's build.
  std::string settings() {
    return run("grep -E '^(CMAKE|BUILD|CPACK|CTEST)_' CMakeCache.txt | grep -vE '^CMAKE_(HAVE|NUMBER_OF)_'");
  }

  /// Returns the names of the cache's entries, in lower case.
  std::string cached_names() {
    return run("grep -E '^\\w' CMakeCache.txt | grep -v ^KOMMANDER_ | cut -d : -f 1 | tr A-Z a-z");
  }
};

struct optional_part {
  std::string option;
  std::string package; ///< In lower case.
};

const optional_part parts[] = {
  {"KOMMANDER_HTTP", "boost"}, {"KOMMANDER_SQLITE", "sqlite"}, {"KOMMANDER_ROCKSDB", "rocksdb"}};

void check_rejections_of_the_compiler(parent& there) {
  std::ofstream{there.path("run/durable.cpp")} << R"(#include <kommander/kommander.hpp>
    void start(caf::actor_system& system) {
      kommander::open_store(system, {}, {});
      kommander::connect_durable(system, {});
      kommander::spawn_durable<struct account>(system, {});
    }
    #include <kommander/testing/durable.hpp>
  )";
  auto errors = there.run("export PKG_CONFIG_PATH=../prefix/lib/pkgconfig; '" CXX_COMPILER
                          "' -std=c++23 -fsyntax-only $(pkg-config --cflags kommander) durable.cpp 2>&1 | grep "
                          "'error.*KOMMANDER_ROCKSDB=OFF'");
  for (const auto* name : {"spawn_durable", "open_store", "connect_durable", "testing/durable.hpp"})
    CAF_CHECK(contains(errors, name));
}

/// Repacks the system's CAF as a mirror in `run`. Its checksums differ from the pinned ones.
const std::string make_mirror = R"sh(set -e
  mkdir -p pool/main/a/actor-framework && cd pool/main/a/actor-framework
  (cd / && XZ_OPT=-0 tar cJ usr/include/caf usr/lib/*/libcaf_* usr/share/doc/libcaf-dev/copyright) >data.tar.xz
  ar rc all.deb data.tar.xz
  for package in dev core0.17 io0.17; do
    cp all.deb "libcaf-${package}_0.17.6-2.1+b1_$(dpkg --print-architecture).deb"
  done)sh";

/// Pins that mirror's checksum in a copy of cmake/.
const std::string pin_mirror = R"sh(set -e
  sum=$(sha256sum pool/main/a/actor-framework/all.deb | cut -c 1-64)
  cd ../source/third_party/kommander
  mv cmake original
  cp -RL original cmake
  sed -i -E "s/[0-9a-f]{64}/$sum/" cmake/fetch_caf.cmake)sh";

} // namespace

CAF_TEST(a subdirectory changes no setting of its parent and adds no tests or examples or installed files) {
  parent there{"subdirectory"};
  there.write("");
  there.run("unset CMAKE_CXX_COMPILER_LAUNCHER; " + parent::configure());
  auto before = there.settings();
  there.write(block_of(page, "As a subdirectory", "cmake"));
  there.run("unset CMAKE_CXX_COMPILER_LAUNCHER; " + parent::configure());
  CAF_CHECK_EQUAL(there.settings(), before);
  CAF_CHECK(!fs::exists(there.path("run/compile_commands.json")));
  auto own_flags = there.run("grep -E '^CXX_(FLAGS|DEFINES)' CMakeFiles/app.dir/flags.make");
  // CMake passes no -std flag to a compiler that defaults to C++23.
  auto standard = there.run("echo __cplusplus | '" CXX_COMPILER
                            "' $(sed -n 's/^CXX_FLAGS =//p' CMakeFiles/app.dir/flags.make) -x c++ -E -P -");
  CAF_CHECK_GREATER_OR_EQUAL(std::stol(standard), 202302L);
  for (const auto* flag : {"NDEBUG", " -O", " -W", " -f"})
    CAF_CHECK(!contains(own_flags, flag));
  auto rules = " --include=flags.make --include=build.make --include=link.txt .";
  there.run(std::string{"grep -rqe -Wshadow"} + rules);
  there.run(std::string{"! grep -rE -e '-Werror|ccache |-fuse-ld'"} + rules);
  CAF_CHECK_EQUAL(there.run("find . -name '*.dir' ! -name 'kommander_*.dir' ! -name kommander.dir"),
                  "./CMakeFiles/app.dir\n");
  CAF_CHECK(!fs::exists(there.path("run/third_party/kommander/tests")));
  CAF_CHECK(!fs::exists(there.path("run/third_party/kommander/examples")));
  there.run("! grep '^all: third_party' CMakeFiles/Makefile2"); // only `app` needs its targets
  there.run(cmake + "--install . --prefix ../prefix");
  CAF_CHECK(!fs::exists(there.path("prefix")));
}

CAF_TEST(a parent can ask for a shared library and for its installation) {
  parent there{"installing"};
  there.write(block_of(page, "As a subdirectory", "cmake"));
  there.run(parent::configure("-DBUILD_SHARED_LIBS=ON -DKOMMANDER_INSTALL=ON"));
  there.run("grep -q 'include(.*/third_party/kommander/cmake_install.cmake' cmake_install.cmake");
  there.run("grep -qF libkommander.so." KOMMANDER_VERSION " third_party/kommander/cmake_install.cmake");
}

CAF_TEST(a parent may bring its own packages and hide its own symbols) {
  parent there{"own"};
  there.write("add_library(spdlog::spdlog INTERFACE IMPORTED)\n"
              "add_library(nlohmann_json::nlohmann_json INTERFACE IMPORTED)\n"
              + block_of(page, "As a subdirectory", "cmake"));
  there.run(parent::configure("-DCMAKE_DISABLE_FIND_PACKAGE_spdlog=ON -DCMAKE_DISABLE_FIND_PACKAGE_nlohmann_json=ON "
                              "-DBUILD_SHARED_LIBS=ON -DCMAKE_CXX_VISIBILITY_PRESET=hidden"));
  there.run("grep -q visibility=hidden CMakeFiles/app.dir/flags.make");
  there.run("! grep -r --include=flags.make visibility=hidden third_party");
}

CAF_TEST(each option stops the search for its package and only for that one) {
  for (const auto& off : parts) {
    parent there{"option"};
    there.write(block_of(page, "As a subdirectory", "cmake"));
    there.run(parent::configure("-D" + off.option + "=OFF"));
    auto names = there.cached_names();
    for (const auto& part : parts)
      CAF_CHECK_EQUAL(contains(names, part.package), &part != &off);
  }
}

CAF_TEST(tests and examples reject a build without a part and name the option) {
  parent there{"rejection"};
  for (const auto& off : parts)
    for (const std::string other : {"TESTS", "EXAMPLES"}) {
      auto error = there.run(
        "! " + parent::configure("-U 'KOMMANDER_*' -DKOMMANDER_" + other + "=OFF -D" + off.option + "=OFF", checkout));
      CAF_CHECK(contains(error, off.option + " is OFF, but the tests and the examples need"));
    }
}

CAF_TEST(warnings are errors only on request) {
  parent there{"warnings"};
  const std::string search = "grep -rqe -Werror --include=flags.make .";
  there.run(parent::configure("-DKOMMANDER_TESTS=OFF -DKOMMANDER_EXAMPLES=OFF", checkout) + " && ! " + search);
  there.run(parent::configure("-DKOMMANDER_WERROR=ON", checkout) + " && " + search);
}

CAF_TEST(a fetched CAF must match its checksums and then serves the parent without the mirror) {
  if (!fs::exists("/usr/share/doc/libcaf-dev/copyright"))
    return skip("the test makes its mirror from Debian's libcaf-dev, which is not installed");
  parent there{"fetched_caf"};
  std::ofstream{there.path("source/main.cpp")} << "#include <caf/error.hpp>\n"
                                                  "int main() { return to_string(caf::error{}).empty(); }\n";
  there.write("add_subdirectory(third_party/kommander)\ntarget_link_libraries(app PRIVATE CAF::io)\n");
  CAF_CHECK(contains(there.run("! " + parent::configure("-DKOMMANDER_FETCH_CAF=ON")), "must be the URL"));
  auto fetch = parent::configure("-DKOMMANDER_FETCH_CAF='file://" + there.path("run") + "'");
  CAF_CHECK(contains(there.run("! " + fetch), "Cannot download"));
  there.run(make_mirror);
  CAF_CHECK(contains(there.run("! " + fetch), "Wrong checksum"));
  CAF_CHECK_EQUAL(there.run("find third_party -name 'libcaf_*'"), "");
  there.run(pin_mirror);
  there.run(fetch + " && rm -r pool && " + fetch + " && " + cmake + "--build . && ./app");
  CAF_CHECK(contains(there.run("ldd app"), "third_party/kommander/caf/lib/libcaf_core.so"));
}

CAF_TEST(the vcpkg port has this version and a feature for each option) {
  auto port = KOMMANDER_SOURCE_DIR "/cmake/vcpkg/kommander/";
  auto manifest = read_file(port + std::string{"vcpkg.json"});
  CAF_CHECK(contains(manifest, "\"version\": \"" KOMMANDER_VERSION "\""));
  for (const auto& part : parts) {
    auto feature = part.package == "boost" ? "http" : part.package;
    CAF_CHECK(contains(manifest, "\"" + feature + "\": {"));
    CAF_CHECK(contains(read_file(port + std::string{"portfile.cmake"}), feature + " " + part.option));
  }
}

CAF_TEST(a fetched library without its optional parts runs three nodes and names the option of each missing part) {
  parent there{"fetched"};
  there.run("cd " + checkout + " && " + cmake + "-E tar czf '"
            + there.path("source/third_party/kommander-" KOMMANDER_VERSION ".tar.gz")
            + "' CMakeLists.txt actors cmake include net wal");
  there.write(block_of(page, "With FetchContent", "cmake") + "target_link_libraries(app PRIVATE kommander::testing)\n");
  there.run(parent::configure());
  for (const auto& part : parts)
    CAF_CHECK(!contains(there.cached_names(), part.package));
  auto jobs = std::to_string(std::clamp(std::thread::hardware_concurrency(), 1u, 8u));
  CAF_CHECK(
    !contains(there.run(cmake + "--build . --parallel ${CMAKE_BUILD_PARALLEL_LEVEL:-" + jobs + "}"), "warning"));
  auto output = there.run("./app");
  for (const auto* line : {"assertions are on\n", "journal: before after \n", "a route answers 400\n"})
    CAF_CHECK(contains(output, line));
  for (const auto& part : parts)
    CAF_CHECK(contains(output, "was built with " + part.option + "=OFF"));

  // The installed library does not need these packages either.
  there.run(parent::configure("-DKOMMANDER_INSTALL=ON -DCMAKE_INSTALL_LIBDIR=lib"));
  there.run(cmake + "--build ."); // the libraries that `app` does not link
  there.run(cmake + "--install . --prefix ../prefix");
  parent user{"user"};
  user.write("find_package(kommander " MINOR_VERSION
             " REQUIRED)\ntarget_link_libraries(app PRIVATE kommander::testing)\n");
  user.run(parent::configure("-DCMAKE_PREFIX_PATH='" + there.path("prefix") + "'"));
  user.run("grep -q KOMMANDER_WITHOUT_ROCKSDB CMakeFiles/app.dir/flags.make");
  auto needed = user.cached_names() + there.run("grep ^Requires ../prefix/lib/pkgconfig/kommander.pc");
  for (const auto& part : parts)
    CAF_CHECK(!contains(needed, part.package));
  check_rejections_of_the_compiler(there);
}
