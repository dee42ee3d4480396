/// The public headers: their names beside those of CAF, and the API reference that Doxygen makes from them.
#define CAF_SUITE headers

#include <caf/test/unit_test.hpp>

#include <algorithm>
#include <cctype>
#include <filesystem>
#include <fstream>
#include <set>
#include <sstream>

#include "tests/support/shell.hpp"
#include "tests/support/skip.hpp"
#include "tests/support/temporary_directory.hpp"
#include "tests/support/text.hpp"

using namespace kommander;

namespace {

namespace fs = std::filesystem;

/// Adds each word in the code of a header that may be a name. Macros and template parameters have capitals.
void add_words(std::set<std::string>& words, const fs::path& header) {
  std::ifstream in{header};
  for (std::string line; std::getline(in, line);) {
    line = line.substr(0, line.find("//"));
    std::ranges::replace_if(
      line, [](unsigned char x) { return std::isalnum(x) == 0 && x != '_'; }, ' ');
    std::istringstream parts{line};
    for (std::string word; parts >> word;)
      if (std::islower(static_cast<unsigned char>(word[0])) != 0)
        words.insert(word);
  }
}

/// Returns an application that uses both namespaces before it includes all headers. Its part "words" then names each word of
/// the headers once. Most words are no names, and give other errors.
std::string program_with_all_words() {
  std::string text = "namespace caf {} namespace kommander::testing {}\n"
                     "using namespace caf; using namespace kommander; using namespace kommander::testing;\n"
                     "#include <caf/all.hpp>\n#include <caf/io/all.hpp>\n";
  std::set<std::string> words{"join"};
  for (const auto& file : fs::recursive_directory_iterator{KOMMANDER_SOURCE_DIR "/include/kommander"}) {
    add_words(words, file.path());
    auto name = file.path().lexically_relative(KOMMANDER_SOURCE_DIR "/include").string();
    if (name.ends_with(".hpp") && !name.starts_with("kommander/detail/"))
      text += "#include <" + name + ">\n";
  }
  text += "struct add { int n = 0; }; KOMMANDER_FIELDS(add, n)\n"
          "struct sum { int n = 0; int on(const add& x) { return n += x.n; } };\n"
          "KOMMANDER_FIELDS(sum, n) KOMMANDER_DURABLE(sum, add)\n"
          "auto overloads() { return to_string(raft_id{1} + 1) + to_string(endpoint{}) + to_string(node_id{}); }\n"
          "namespace kommander { struct join; struct typed_actor; }\n" // the test must find these two
          "namespace both { using namespace caf; using namespace kommander; using namespace kommander::testing; }\n"
          "#line 1 \"words\"\n";
  for (const auto& word : words)
    text += "void uses_" + word + "() { both::" + word + "; }\n";
  return text;
}

/// Runs Doxygen as the target kommander_api does.
test::shell_result run_doxygen(const std::string& checkout, const std::string& output) {
  return test::run_shell("cd '" + checkout + "' && KOMMANDER_API='" + output + "' doxygen cmake/Doxyfile");
}

} // namespace

CAF_TEST(no name is ambiguous if an application uses the namespaces caf and kommander) {
  test::temporary_directory directory;
  std::ofstream{directory / "both.cpp"} << program_with_all_words();
  std::string all_errors = test::contains(__VERSION__, "Clang") ? " -ferror-limit=0 -fno-spell-checking" : "";
  std::istringstream said{test::run_shell("LC_ALL=C '" CXX_COMPILER "' '@" FLAGS_FILE "' -w -fsyntax-only" + all_errors
                                          + " '" + directory / "both.cpp" + "'")
                            .output};
  std::string ambiguous, other_errors;
  for (std::string line; std::getline(said, line);) {
    if (!test::contains(line, " error: "))
      continue;
    if (!line.starts_with("words:"))
      other_errors += line + "\n";
    else if (auto end = line.find("' is ambiguous"); end != std::string::npos)
      ambiguous += line.substr(line.find('\'') + 1, end - line.find('\'') - 1) + " ";
  }
  CAF_CHECK_EQUAL(other_errors, "");
  CAF_CHECK_EQUAL(ambiguous, "detail join typed_actor "); // no application names `detail`
}

CAF_TEST(the API reference has no warning and shows the comments) {
  if (test::skipped(test::missing_program("doxygen")))
    return;
  test::temporary_directory directory;
  auto made = run_doxygen(KOMMANDER_SOURCE_DIR, directory.path());
  CAF_CHECK_EQUAL(made.output, "");
  CAF_CHECK_EQUAL(made.status, 0);
  auto shows = [&](const std::string& page, const std::string& text) {
    return test::contains(test::read_file(directory / page), text);
  };
  CAF_CHECK(shows("index.html", "structkommander_1_1raft__config.html"));
  CAF_CHECK(shows("kommander_8hpp.html", "Everything that an application needs."));
  CAF_CHECK(shows("durable_8hpp.html", "class=\"fragment\"")); // the example is code
  CAF_CHECK(shows("structkommander_1_1propose.html", "Key that the entries change."));
  CAF_CHECK(shows("structkommander_1_1raft__config.html", "Values: 0 to 65535. Default: 0."));
}

CAF_TEST(a public name without a comment fails the API reference) {
  if (test::skipped(test::missing_program("doxygen")))
    return;
  test::temporary_directory directory;
  for (const auto* part : {"cmake", "include"})
    fs::copy(fs::path{KOMMANDER_SOURCE_DIR} / part, directory / part, fs::copy_options::recursive);
  std::ofstream{directory / "include/kommander/types.hpp", std::ios::app}
    << "namespace kommander {\nvoid new_function();\n/// A type.\nstruct new_type {\n  int new_field;\n};\n}\n";
  auto made = run_doxygen(directory.path(), directory / "api");
  CAF_CHECK(made.status != 0);
  CAF_CHECK(made.says("new_function") && made.says("new_field"));
}
