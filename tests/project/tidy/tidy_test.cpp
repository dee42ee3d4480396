/// The project follows its own structural rules, and each rule detects a violation.
#include "tests/project/tidy/documents.hpp"
#include "tests/project/tidy/limits.hpp"
#include "tests/project/tidy/rules.hpp"
#include "tests/support/shell.hpp"
#include "tests/support/skip.hpp"

#define CAF_SUITE tidy
#include <caf/test/unit_test.hpp>

#include <unistd.h>

#include <array>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <memory>

using namespace tidy;

namespace {

const source_tree& project() {
  static const source_tree tree = read_sources(KOMMANDER_SOURCE_DIR);
  return tree;
}

void expect_none(const complaints& found) {
  for (const auto& x : found)
    CAF_ERROR(x);
  CAF_CHECK_EQUAL(found.size(), 0u);
}

/// `found` is one error that contains `part`.
void expect_one(const complaints& found, const std::string& part) {
  CAF_REQUIRE_EQUAL(found.size(), 1u);
  CAF_MESSAGE(found.front());
  CAF_CHECK(found.front().find(part) != std::string::npos);
}

using kommander::test::run_shell;

/// Other versions format some things in another way.
bool has_clang_format() {
  auto found = run_shell("clang-format --version").output.find("version 14.") != std::string::npos;
  if (!found)
    kommander::test::skip("clang-format 14 is not installed");
  return found;
}

/// The places in `files` (relative to the project) that clang-format would change.
std::string misformatted(const std::string& files) {
  auto format = "cd '" KOMMANDER_SOURCE_DIR "' && clang-format --dry-run " + files;
  return run_shell("{ " + format + "; } 2>&1 | grep 'error:\\|warning:'").output;
}

} // namespace

// -- the project ----------------------------------------------------------------------------------------------------

CAF_TEST(the sources are found) {
  CAF_CHECK(project().contains("include/kommander/kommander.hpp"));
  CAF_CHECK(project().contains("actors/raft/raft_core.hpp"));
  CAF_CHECK(project().contains("tests/run.sh"));
}

CAF_TEST(each directory includes only what it may) {
  expect_none(check_includes(project()));
}

CAF_TEST(no directories include each other) {
  expect_none(check_cycles(project()));
}

CAF_TEST(an include cycle is found at any depth and through other directories) {
  source_tree tree{{"net/a/x.hpp", "#include \"net/ab/deep/x.hpp\"\n#include \"net/c/x.hpp\"\n"},
                   {"net/ab/deep/x.hpp", "#include \"net/c/x.hpp\"\n"},
                   {"net/c/x.hpp", "#include \"net/x.hpp\"\n#include \"wal/x.hpp\"\n"},
                   {"net/x.hpp", ""},
                   {"net/x.cpp", "#include \"net/a/x.hpp\"\n"},
                   {"wal/x.hpp", ""}};
  expect_none(check_cycles(tree));
  tree["net/c/x.cpp"] = "#include \"net/a/x.hpp\"\n";
  expect_one(check_cycles(tree), "net/ab/deep/x.hpp includes net/c/x.hpp, net/c/x.cpp includes net/a/x.hpp");
  tree.erase("net/c/x.cpp");
  tree["wal/x.cpp"] = "#include \"net/x.hpp\"\n";
  expect_one(check_cycles(tree), "wal/x.cpp includes net/x.hpp");
}

CAF_TEST(the cores have no dependency on the outside world) {
  expect_none(check_purity(project()));
}

CAF_TEST(no code is marked as unfinished) {
  expect_none(check_words(project()));
}

CAF_TEST(the reference has all settings) {
  if (std::getenv("KOMMANDER_UPDATE") != nullptr) {
    for (const auto& [path, advanced] : pages_of_settings) {
      auto updated = with_settings(project().at(path), advanced); // before the file is opened, and empty
      std::ofstream{KOMMANDER_SOURCE_DIR "/" + path} << updated;
    }
  } else {
    expect_none(check_settings(project()));
  }
}

CAF_TEST(each page is reachable and its links lead somewhere) {
  auto tree = read_checkout(KOMMANDER_SOURCE_DIR);
  CAF_CHECK(tree.contains(".github/CONTRIBUTING.md"));
  CAF_CHECK(tree.contains("examples/server/deploy/alerts.yml"));
  expect_none(check_links(tree));
  expect_none(check_named_pages(tree));
  expect_none(check_reachability(tree));
}

CAF_TEST(the sources have each error text that the guide quotes) {
  expect_none(check_quoted_errors(read_checkout(KOMMANDER_SOURCE_DIR)));
}

CAF_TEST(each limit has a row and a test) {
  expect_none(check_tests_of_limits(read_checkout(KOMMANDER_SOURCE_DIR)));
}

CAF_TEST(each limit that is a setting shows its default) {
  expect_none(check_settings_of_limits(project()));
}

CAF_TEST(every header says what it is for) {
  expect_none(check_headers(project()));
}

CAF_TEST(every file with tests checks something) {
  expect_none(check_tests(project()));
}

CAF_TEST(the sources are formatted by clang format 14) {
  std::string files;
  for (const auto& [path, text] : project())
    if (path.ends_with(".hpp") || path.ends_with(".cpp"))
      files += " " + path;
  if (has_clang_format())
    CAF_CHECK_EQUAL(misformatted(files), "");
}

// -- each rule catches what breaks it ---------------------------------------------------------------------------------

CAF_TEST(a missing setting is found) {
  auto tree = project();
  for (const auto& [path, advanced] : pages_of_settings)
    tree.at(path) = with_settings(tree.at(path), advanced);
  expect_none(check_settings(tree));
  auto with = [tree](const std::string& path, const std::string& before, const std::string& text) {
    auto changed = tree;
    changed.at(path).insert(tree.at(path).find(before), text);
    return check_settings(changed);
  };
  expect_one(with("docs/reference/settings.md", "| `port`", "!"), "another table of settings");
  expect_one(with("docs/reference/advanced-settings.md", "| `wal_readers`", "!"), "another table of settings");
  for (const auto* member : {"  std::uint16_t port", "  bool enable_pre_vote", "  auth_mode mode"})
    expect_one(with("include/kommander/config.hpp", member, "  int new_setting = 0;\n"), "new_setting");
}

CAF_TEST(a limit without its row or its test is found) {
  const auto tree = read_checkout(KOMMANDER_SOURCE_DIR);
  auto with = [&](const std::string& path, const std::string& before, const std::string& text) {
    auto changed = tree;
    changed.at(path).insert(tree.at(path).find(before), text);
    return check_tests_of_limits(changed);
  };
  const std::string page = "docs/reference/limits/proposals.md";
  expect_one(with(page, "| entry type", "| a new limit | 7 | an error |\n"), "no test for \"| a new limit");
  expect_one(with(page, "The response to a query", "A name has\n7 bytes. "), "no test for \"A name has 7 bytes.");
  expect_one(with(list_of_limits, "entry type |", "entry type | tidy: no such test\n"), "no such test");
  expect_one(with(list_of_limits, "entry type |", "no such row | tidy: the sources are found\n"), "no such row");
  expect_one(with(list_of_limits, "`join_timeout` |", "# "), "no test for \"`join_timeout`");
}

CAF_TEST(a limit with another default is found) {
  auto tree = project();
  auto& page = tree.at("docs/reference/limits/proposals.md");
  page.insert(page.find("`payload_bytes_max` = ") + 22, "1");
  expect_one(check_settings_of_limits(tree), "payload_bytes_max");
}

CAF_TEST(a link to a missing file or directory or heading is found) {
  auto with = [](const std::string& text) {
    return check_links(
      {{"a/from.md", "# Own\n" + text + "\n"},
       {"b/README.md", "# The `wal`, and [CAF 1.x](c/d.cpp)\n## Twice\n## Twice\n```sh\n# code\n```\n"},
       {"b/c/d.cpp", "# define\n"}});
  };
  expect_none(with("[1](../b/README.md) [2](../b/) [3](../b/c) [4](../b/c/) [`5`](../b/c/d.cpp) [6](#own)"));
  expect_none(with("[1](../b/README.md#the-wal-and-caf-1x) [2](../b#twice) [3](../b/README.md#twice-1)"));
  expect_none(with("[site](https://example.org/x) `[](int x)`\n  ```cpp\n  [](int y) {}\n  ```"));
  for (std::string wrong : {"b/README.md", "../b/c/d", "../b/e/", "../b/c/d.cpp/", "/b/README.md", "#twice",
                            "../b/README.md#twice-2", "../b/README.md#code", "../b/c/d.cpp#define", "../b/c#own"})
    expect_one(with("[right](#own) and [`wrong`](" + wrong + ")"), "a/from.md has a link to " + wrong + ",");
}

CAF_TEST(a missing page in a comment or an error text is found) {
  auto with = [](const std::string& text) {
    return check_named_pages({{"a/b.cpp", text}, {"a/near.md", "# Near\n"}, {"c/far.md", ""}});
  };
  expect_none(with("// See near.md#near, c/far.md and ../c/far.md.\nread(TOP \"/c/far.md\"); // *.md, $folder/x.md\n"));
  expect_none(with("// See a/near.md, c/far.md and far.md.\n"));
  expect_one(with("// See c/far.md.\n// See near.md and far.md.\n"), "a/b.cpp names the page far.md,");
  expect_one(with("fail(\"see a/near.md#other\");\n"), "a/near.md#other");
}

CAF_TEST(a quoted error that no source of the product has is found) {
  auto with = [](const std::string& cell) {
    return check_quoted_errors({{"docs/guide/faq.md", "`prose`\n| " + cell + " | `remedy` |\n"},
                                {"wal/a.cpp", "f(\"the log \"\n  \"of \" + name + \" is full\"); // a comment\n"},
                                {"cmake/b.cmake.in", "message(\"no CAF\")\n"},
                                {"tests/c.cpp", "f(\"only a test\");\n"}});
  };
  expect_none(with("`the log of … is full` `no CAF`"));
  for (std::string wrong :
       {"the log of … is empty", "a log of … is full", "the log of … no CAF", "a comment", "only a test"})
    expect_one(with("`no CAF` `" + wrong + "`"), wrong);
}

CAF_TEST(a page that no link reaches is found) {
  source_tree tree{{"README.md", "[a](a/)"}, {"a/README.md", "[b](b.md#b)"}, {"a/b.md", "[top](../README.md)"}};
  expect_none(check_reachability(tree));
  tree["a/c.md"] = "[itself](c.md) [b](b.md)";
  expect_one(check_reachability(tree), "a/c.md");
}

CAF_TEST(a forbidden include is found) {
  source_tree tree{
    {"include/kommander/a.hpp", "#include \"wal/b.hpp\"\n"},
    {"wal/b.hpp", "#include \"kommander/a.hpp\"\n#include <vector>\n"},
  };
  expect_one(check_includes(tree), "include/ must not know wal/");
  tree = {{"actors/raft/c.cpp", "#include \"net/d.hpp\"\n"}, {"net/d.hpp", ""}};
  expect_one(check_includes(tree), "raft/ must not know net/");
  tree = {{"actors/raft/c.cpp", "#include \"actors/node/d.hpp\"\n"}, {"actors/node/d.hpp", ""}};
  expect_one(check_includes(tree), "raft/ must not know node/");
  tree = {{"examples/e.cpp", "// #include \"net/d.hpp\"\n#include \"kommander/nowhere.hpp\"\n"}, {"net/d.hpp", ""}};
  expect_one(check_includes(tree), "no file of ours");
  tree = {{"examples/e.cpp", "#include <kommander/detail/f.hpp>\n"}, {"include/kommander/detail/f.hpp", ""}};
  expect_one(check_includes(tree), "only the public headers");
  expect_one(check_includes({{"examples/e.cpp", "byte_writer out{data};\n"}}), "only the public interface");
}

CAF_TEST(a core that reaches a clock or CAF through another header is found) {
  source_tree tree{
    {"actors/x/x_core.cpp", "#include \"actors/x/x_core.hpp\"\n"},
    {"actors/x/x_core.hpp", "#include \"kommander/helper.hpp\"\n"},
    {"include/kommander/helper.hpp", "#include <vector>\n"},
  };
  expect_none(check_purity(tree));
  tree["include/kommander/helper.hpp"] = "#include <caf/all.hpp>\n";
  CAF_CHECK_EQUAL(check_purity(tree).size(), 2u);
  tree["include/kommander/helper.hpp"] = "auto x = std::chrono::steady_clock::now();\n";
  CAF_CHECK_EQUAL(check_purity(tree).size(), 2u);
  expect_one(check_purity({{"actors/raft/quorum.cpp", "#include <random>\n"}}), "<random>");
}

CAF_TEST(a marker of unfinished work is found) {
  auto word = std::string{"TO"} + "DO";
  expect_one(check_words({{"wal/a.cpp", "int x;\n// " + word + ": all of it\n"}}), "wal/a.cpp:2");
  expect_none(check_words({{"wal/a.cpp", "// a stubborn case\n"}, {"wal/b.cpp", "// to do so\n"}}));
}

CAF_TEST(a header without a comment is found) {
  expect_one(check_headers({{"wal/a.hpp", "#pragma once\n"}}), "wal/a.hpp");
}

CAF_TEST(code specific to a CAF version stays in its own files) {
  expect_none(check_caf_spellings(project()));
  expect_one(check_caf_spellings({{"net/a.cpp", "#if CAF_VERSION\n"}, {"net/a_v0_17.cpp", "caf::atom"}}), "net/a.cpp");
}

CAF_TEST(the internals of CAF stay in their directories) {
  expect_none(check_caf_internals(project()));
  expect_one(check_caf_internals({{"wal/a.cpp", "x->enqueue(y)"}, {"actors/caf/a.cpp", "caf::detail"}}), "wal/a.cpp");
}

CAF_TEST(each local message has its own id) {
  expect_none(check_message_ids(project()));
  expect_one(check_message_ids(
               {{"a.hpp", "\nKOMMANDER_LOCAL_MESSAGE(20'200, a)"}, {"b.hpp", "\nKOMMANDER_LOCAL_MESSAGE(20200, b)"}}),
             "a.hpp has already");
}

CAF_TEST(tests that check nothing are found) {
  expect_one(check_tests({{"tests/a.cpp", "CAF_TEST"
                                          "(nothing) { f(); }\n"}}),
             "tests/a.cpp");
}

CAF_TEST(a file that is not formatted is found) {
  auto path = std::filesystem::temp_directory_path() / ("kommander-tidy-" + std::to_string(getpid()) + ".cpp");
  std::ofstream{path} << "int   x ;\n";
  if (has_clang_format())
    CAF_CHECK(misformatted("--style=file:.clang-format " + path.string()).find("code should be clang-formatted")
              != std::string::npos);
  std::filesystem::remove(path);
}
