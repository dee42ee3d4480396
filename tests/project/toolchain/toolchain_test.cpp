// How the scripts in cmake/ and the installed package treat an old toolchain, and a failure to install a new one.
#define CAF_SUITE toolchain
#include <caf/test/unit_test.hpp>

#include <filesystem>
#include <fstream>
#include <regex>
#include <string>

#include "tests/support/shell.hpp"
#include "tests/support/temporary_directory.hpp"

using namespace kommander::test;

namespace {

/// A project with Kommander's presets, which only checks its compiler.
struct empty_project {
  empty_project() {
    std::filesystem::copy(KOMMANDER_SOURCE_DIR "/CMakePresets.json", directory.path());
    std::ofstream{directory / "CMakeLists.txt"} << R"(
      cmake_minimum_required(VERSION 4.4)
      project(empty LANGUAGES CXX)
      include(")" KOMMANDER_SOURCE_DIR R"(/cmake/check_compiler.cmake")
    )";
  }

  void write_script(const std::string& name, const std::string& command) {
    std::ofstream{directory / name} << "#!/bin/sh\n" << command << "\n";
    std::filesystem::permissions(directory / name, std::filesystem::perms::owner_all);
  }

  /// Makes the script `name` a compiler that claims to be this version of GCC.
  void write_compiler(const std::string& name, int version) {
    write_script(name, "exec g++ -U__GNUC__ -D__GNUC__=" + std::to_string(version) + " \"$@\"");
  }

  /// Runs commands with the functions of prepare.sh. The project's scripts come first in PATH.
  shell_result run(const std::string& commands) {
    return run_shell("root='" + directory.path()
                     + "' && PATH=$root:$PATH && . '" KOMMANDER_SOURCE_DIR "/cmake/prepare.sh' && cd \"$root\" && "
                     + commands);
  }

  shell_result configure_with(const std::string& compiler) {
    auto result = run("configure debug -DCMAKE_CXX_COMPILER=\"$root/" + compiler + "\"");
    result.output = std::regex_replace(result.output, std::regex{"\\s+"}, " "); // CMake wraps its messages
    return result;
  }

  /// Makes the project an application that looks for the package, which consists only of its first files.
  void use_package() {
    std::ofstream{directory / "CMakeLists.txt"} << R"(
      cmake_minimum_required(VERSION 4.4)
      project(application LANGUAGES CXX)
      set(scripts ")" KOMMANDER_SOURCE_DIR R"(/cmake")
      configure_file("${scripts}/kommanderConfig.cmake.in" package/kommanderConfig.cmake @ONLY)
      file(COPY "${scripts}/" DESTINATION package FILES_MATCHING PATTERN *.cmake)
      find_package(kommander REQUIRED PATHS "${PROJECT_BINARY_DIR}/package" NO_DEFAULT_PATH)
    )";
  }

  temporary_directory directory;
};

} // namespace

CAF_TEST(an old default compiler or CMake is rejected with its version) {
  empty_project project;
  project.write_script("cmake", "echo cmake version 3.25.1");
  auto old_cmake = project.run("require_toolchain");
  CAF_CHECK_NOT_EQUAL(old_cmake.status, 0);
  CAF_CHECK(old_cmake.says("cmake has version 3.25.1, but Kommander needs 4.4 or newer"));

  project.write_script("cmake", "echo cmake version 4.10.0");
  CAF_CHECK_EQUAL(project.run("require_toolchain").status, 0);

  project.write_script("g++", "echo 9.4.0");
  auto old_gcc = project.run("require_toolchain");
  CAF_CHECK_NOT_EQUAL(old_gcc.status, 0);
  CAF_CHECK(old_gcc.says("g++ has version 9.4.0, but Kommander needs 16 or newer"));
}

CAF_TEST(CMake rejects an old compiler) {
  empty_project project;
  project.write_compiler("old", 12);
  auto result = project.configure_with("old");
  CAF_CHECK_NOT_EQUAL(result.status, 0);
  CAF_CHECK(result.says("has version 12."));
}

CAF_TEST(CMake rejects an old standard library) {
  empty_project project;
  std::ofstream{project.directory / "cstddef"} << "#define _GLIBCXX_RELEASE 12\n";
  project.write_script("mixed", "exec g++ -I'" + project.directory.path() + "' \"$@\"");
  auto result = project.configure_with("mixed");
  CAF_CHECK_NOT_EQUAL(result.status, 0);
  CAF_CHECK(result.says("older libstdc++"));
}

CAF_TEST(the package names GCC 16 to an application with old headers of the standard library) {
  empty_project project;
  project.use_package();
  std::ofstream{project.directory / "cstddef"} << "#define _GLIBCXX_RELEASE 12\n";
  project.write_script("mixed", "exec g++ -I'" + project.directory.path() + "' \"$@\"");
  auto result = project.configure_with("mixed");
  CAF_CHECK_NOT_EQUAL(result.status, 0);
  CAF_CHECK(result.says("mixed uses an older libstdc++, but Kommander needs that of GCC 16"));
}

CAF_TEST(the package names GCC 16 to an application that only links an old standard library) {
  empty_project project;
  project.use_package();
  // An empty archive lacks the new symbols, as an old library does.
  std::ofstream{project.directory / "libstdc++.a"} << "!<arch>\n";
  project.write_script("mixed", "exec g++ -L'" + project.directory.path() + "' \"$@\"");
  auto result = project.configure_with("mixed");
  CAF_CHECK_NOT_EQUAL(result.status, 0);
  CAF_CHECK(result.says("mixed uses an older libstdc++, but Kommander needs that of GCC 16"));
}

CAF_TEST(a failed download of the toolchain shows its cause and the package) {
  empty_project project; // with these scripts in PATH, nothing on this machine changes
  project.write_script("id", "echo 0");
  project.write_script("uname", "echo x86_64");
  project.write_script("apt-get", "true");
  project.write_script("micromamba", "case $* in *--quiet*) ;; *) echo the download broke off ;; esac; exit 1");
  auto result = project.run("sh '" KOMMANDER_SOURCE_DIR "/cmake/install_toolchain.sh'");
  CAF_CHECK_NOT_EQUAL(result.status, 0);
  CAF_CHECK(result.says("the download broke off"));
  CAF_CHECK(result.says("could not install gxx_impl_linux-64=16 from conda-forge"));
}

CAF_TEST(a build directory changes to a new compiler and keeps its preset) {
  for (auto previous_version : {12, 16}) {
    empty_project project;
    project.write_compiler("previous", previous_version);
    CAF_REQUIRE_EQUAL(project.configure_with("previous").status == 0, previous_version == 16);
    project.write_compiler("current", 16);
    CAF_CHECK_EQUAL(project.configure_with("current").status, 0);
    CAF_CHECK(project.run("cat build/debug/CMakeCache.txt").says("CMAKE_BUILD_TYPE:STRING=Debug"));
  }
}
