/// A project outside the checkout, made from the code blocks of the documents.
#pragma once

#include <caf/test/unit_test.hpp>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>

#include "tests/support/console_page.hpp"
#include "tests/support/text.hpp"

namespace kommander::test {

/// Returns a code block in `language` after a heading of a page.
inline std::string block_of(const std::string& page, const std::string& heading, const std::string& language,
                            std::size_t number = 0) {
  auto text = read_file(KOMMANDER_SOURCE_DIR "/" + page);
  auto section = text.find("\n## " + heading + "\n");
  CAF_REQUIRE_NOT_EQUAL(section, std::string::npos);
  return blocks_in(text.substr(section), language).at(number);
}

/// A new directory with the directories `source` and `run`.
class scratch_project {
public:
  explicit scratch_project(const std::string& name) : dir_{std::filesystem::path{SCRATCH_DIR} / name} {
    std::filesystem::remove_all(dir_);
    std::filesystem::create_directories(dir_ / "source");
    std::filesystem::create_directories(dir_ / "run");
  }

  /// Runs `command` in the directory `run` and returns its output. It must succeed.
  std::string run(const std::string& command) {
    auto log = path("output.txt");
    auto status = std::system(("cd '" + path("run") + "' && (" + command + "\n) >'" + log + "' 2>&1").c_str());
    auto output = read_file(log);
    CAF_MESSAGE(command << "\n" << output);
    CAF_REQUIRE_EQUAL(status, 0);
    return output;
  }

  [[nodiscard]] std::string path(const std::string& part) const {
    return (dir_ / part).string();
  }

private:
  std::filesystem::path dir_;
};

} // namespace kommander::test
