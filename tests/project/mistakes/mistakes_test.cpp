/// Wrong types of requests and events, and what the compiler says about them.
#define CAF_SUITE mistakes

#include <caf/test/unit_test.hpp>

#include <fstream>
#include <set>
#include <sstream>

#include "tests/support/shell.hpp"
#include "tests/support/temporary_directory.hpp"
#include "tests/support/text.hpp"

using namespace kommander;

namespace {

#ifdef __clang__
const std::string all_errors = "-ferror-limit=0";
#else
const std::string all_errors = "-fmax-errors=0";
#endif

std::size_t lines_with(const std::string& text, const std::string& mark, const std::string& words) {
  std::istringstream in{text};
  std::size_t found = 0;
  for (std::string line; std::getline(in, line);)
    found += line.find(mark) != std::string::npos && line.find(words) != std::string::npos ? 1 : 0;
  return found;
}

/// A small application that sends the message `refund`.
struct application {
  explicit application(const std::string& listed_messages) {
    std::ofstream{directory / "app.cpp"} << "#define LISTED " << listed_messages << R"(
      #include <iostream>
      #include <kommander/service.hpp>
      struct payment { std::int64_t cents = 0; std::string note; };
      KOMMANDER_FIELDS(payment, cents, note)
      struct refund { std::int64_t cents = 0; std::string note; };
      KOMMANDER_FIELDS(refund, cents, note)
      struct account {
        std::int64_t balance = 0;
        std::int64_t on(const payment& order) { return balance += order.cents; }
        std::int64_t on(const refund& order) { return balance -= order.cents; }
      };
      KOMMANDER_FIELDS(account, balance)
      KOMMANDER_DURABLE(account, LISTED)
      void run(kommander::service& app) {
        auto ann = app.start_durable<account>().actor<account>("ann");
        std::cout << kommander::or_throw(kommander::call(ann, refund{}));
      }
    )";
  }

  /// `rest` continues the shell command.
  test::shell_result compile(const std::string& rest) const {
    return test::run_shell("cd '" + directory.path() + "' && LC_ALL=C '" CXX_COMPILER "' '@" FLAGS_FILE "' app.cpp "
                           + rest);
  }

  test::temporary_directory directory;
};

} // namespace

CAF_TEST(the error for an unlisted message precedes those about its result) {
  auto first = application{"payment"}.compile("-fsyntax-only 2>&1 | grep -m 1 ' error: '");
  CAF_MESSAGE(first.output);
  CAF_CHECK(first.says("list it in KOMMANDER_DURABLE"));
}

CAF_TEST(a message type adds few functions to an application) {
  auto counted = application{"payment, refund"}.compile("-w -c && nm app.o | grep ' [WT] .*refund' | grep -vc payment");
  CAF_MESSAGE(counted.output);
  CAF_REQUIRE_EQUAL(counted.status, 0);
  CAF_CHECK_LESS(std::stoi(counted.output), 150); // 370 with CAF 0.17's own containers
}

CAF_TEST(an omitted enumerator is an error even if our headers are system headers) {
  test::temporary_directory directory;
  std::string listed = "first";
  for (auto i = 1; i < 256; ++i)
    listed += ", value_" + std::to_string(i);
  std::ofstream{directory / "app.cpp"} << "#include <kommander/encoding.hpp>\n"
                                       << "enum class phase { " << listed << ", frozen };\n"
                                       << "KOMMANDER_ENUM(phase, " << listed << ")\n";
  std::set<std::string> compilers{CXX_COMPILER};
  if (test::run_shell("command -v g++").status == 0)
    compilers.insert("g++");
  for (const auto& compiler : compilers) {
    auto said = test::run_shell("cd '" + directory.path() + "' && LC_ALL=C '" + compiler
                                + "' -std=c++23 -pedantic-errors -fsyntax-only -isystem '" KOMMANDER_SOURCE_DIR
                                  "/include' app.cpp")
                  .output;
    CAF_MESSAGE(said);
    CAF_CHECK_EQUAL(lines_with(said, " error: ", "'frozen' not handled"), 1U);
    CAF_CHECK_EQUAL(lines_with(said, " error: ", ""), 1U);
  }
}

CAF_TEST(each wrong request or event gives one readable error) {
  std::string path = KOMMANDER_SOURCE_DIR "/tests/project/mistakes/mistakes.inc";
  auto said = test::run_shell("LC_ALL=C '" CXX_COMPILER "' '@" FLAGS_FILE "' -w -fsyntax-only " + all_errors
                              + " -x c++ '" + path + "'")
                .output;
  CAF_MESSAGE(said);
  std::size_t all = 0;
  for (const auto* words : {"is not a node event",
                            "is not a request",
                            "does not accept",
                            "is not an actor handle",
                            "has no encoding",
                            "is not a state_machine",
                            "implements only part of",
                            "is untyped",
                            "needs a public handler",
                            "and one without",
                            "needs KOMMANDER_FIELDS",
                            "needs KOMMANDER_ENUM",
                            "a table must be a direct member",
                            "needs a default constructor",
                            "the key of a table",
                            "does not take this message",
                            "is not a durable actor",
                            "is a struct with KOMMANDER_FIELDS",
                            "this is a failure_or",
                            "takes a const reference",
                            "has a mutable member",
                            "cannot handle outcomes",
                            "ask needs on",
                            "cannot return a promise",
                            "an indexed field is an integer",
                            "a lookup needs a KOMMANDER_UNIQUE",
                            "a lookup needs a value for each field",
                            "does not have the type of the indexed field",
                            "more values than the index has fields",
                            "already has a value",
                            "a query takes a read with a result",
                            "has no public apply",
                            "this query cannot be called",
                            "this class cannot be saved",
                            "this digest may change the object",
                            "converts to another one"}) {
    auto mistakes = lines_with(test::read_file(path), " // ", words);
    CAF_CHECK(mistakes > 0);
    CAF_CHECK(lines_with(said, " error: ", words) == mistakes);
    all += mistakes;
  }
  // The compiler has its own words for a member that KOMMANDER_FIELDS lacks.
  CAF_CHECK(lines_with(said, "point", " 2 elements") > 0);
  auto copies = lines_with(test::read_file(path), " // ", "changes a copy");
  CAF_CHECK(lines_with(said, " error: ", "read-only") + lines_with(said, " error: ", "cannot assign") == copies);
  all += copies;
  CAF_CHECK(lines_with(said, ": error: ", "") == all + 1); // GCC 16 nests errors without a location in its explanations
}
