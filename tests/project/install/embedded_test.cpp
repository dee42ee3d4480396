/// Copies examples/embedded out of the checkout, and follows its page in the guide with the installed library.
#define CAF_SUITE embedded
#include <caf/test/unit_test.hpp>

#include <regex>

#include "tests/project/install/copied_example.hpp"
#include "tests/support/skip.hpp"

using namespace kommander::test;

namespace {

const std::string page = "docs/guide/embedded.md";

std::string without_indentation(const std::string& text) {
  return std::regex_replace(text, std::regex{"\n +"}, "\n");
}

} // namespace

CAF_TEST(the page shows the code of the example) {
  std::string files;
  for (const std::string name : {"stock.hpp", "main.cpp", "stock_test.cpp"})
    files += without_indentation(read_file(KOMMANDER_SOURCE_DIR "/examples/embedded/" + name));
  auto blocks = blocks_in(read_file(KOMMANDER_SOURCE_DIR "/" + page), "cpp");
  CAF_CHECK(!blocks.empty());
  for (const auto& block : blocks)
    if (!contains(files, without_indentation(block)))
      CAF_ERROR("the example lacks this block of its page:\n" << block);
}

CAF_TEST(the warehouse survives a lost disk and a restore and its own test passes) {
  if (!skipped(missing_program("curl")))
    copied_example{"embedded", page}.follow_page();
}
