/// A copy of an example outside the checkout, beside an installation of the library.
#pragma once

#include <caf/test/unit_test.hpp>

#include <filesystem>
#include <fstream>
#include <string>

#include "tests/support/console_page.hpp"
#include "tests/support/ports.hpp"
#include "tests/support/shell.hpp"
#include "tests/support/temporary_directory.hpp"

namespace kommander::test {

class copied_example {
public:
  /// Copies `examples/<name>` and the page with its commands into the directory `copy`.
  copied_example(const std::string& name, const std::string& page) {
    CAF_REQUIRE(run(CMAKE_PROGRAM " --install '" BUILT_TREE "' --prefix \"$PWD/prefix\" >/dev/null"));
    CAF_REQUIRE(run("mkdir copy && find '" KOMMANDER_SOURCE_DIR "/examples/" + name
                    + "' -maxdepth 1 -type f -exec cp -t copy {} + && cp '" KOMMANDER_SOURCE_DIR "/" + page
                    + "' page"));
    CAF_REQUIRE(run("sed -i s/127.0.0.1/" + own_address() + "/g page copy/*")); // the page's ports are free there
  }

  /// Runs a command beside the copy.
  bool run(const std::string& command) {
    auto done = run_shell("cd '" + dir_.path() + "' && " + command);
    CAF_MESSAGE(done.output);
    return done.status == 0;
  }

  /// Runs the page's commands in one shell, and compares their output with the page.
  void follow_page() {
    auto commands = commands_in(dir_ / "page");
    CAF_REQUIRE(!commands.empty());
    std::ofstream script{dir_ / "script"};
    script << "export CXX='" CXX_COMPILER "' PATH=$PWD/prefix/bin:$PATH KOMMANDER_CONFIG=/dev/null no_proxy='*'\n"
              "export CMAKE_PREFIX_PATH=$PWD/prefix:$CMAKE_PREFIX_PATH CXXFLAGS=\"$CXXFLAGS -Werror=invalid-pch\"\n"
              "trap 'kill -s KILL $(jobs -p) 2>/dev/null; tail -n 30 trial/*.log 2>/dev/null' EXIT; cd copy\n";
    for (std::size_t i = 0; i < commands.size(); ++i)
      script << "{ " << commands[i].command << "\n} >../" << i << " || exit\n";
    script.close();
    CAF_CHECK(run("timeout 840 bash script </dev/null"));
    for (std::size_t i = 0; i < commands.size() && std::filesystem::exists(dir_ / std::to_string(i)); ++i) {
      auto printed = read_file(dir_ / std::to_string(i));
      CAF_MESSAGE("$ " << commands[i].command << "\n" << printed);
      if (!fits(commands[i].output, printed))
        CAF_ERROR(commands[i].command << " has printed\n" << printed << "but its page shows\n" << commands[i].output);
    }
  }

private:
  temporary_directory dir_;
};

} // namespace kommander::test
