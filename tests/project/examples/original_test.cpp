/// The page for users of Kommander for .NET lists each of its names once, and each of our names in it exists.
#include "actors/service/options.hpp"
#include "examples/server/definition.hpp"
#include "tests/support/text.hpp"

#define CAF_SUITE original_names
#include <caf/test/unit_test.hpp>

#include <algorithm>
#include <cctype>
#include <filesystem>
#include <regex>
#include <set>
#include <sstream>
#include <string>
#include <utility>
#include <variant>
#include <vector>

using namespace kommander;

namespace {

using texts = std::vector<std::string>;

texts pieces(const std::string& text, char separator) {
  texts all;
  std::istringstream in{text};
  for (std::string piece; std::getline(in, piece, separator);)
    all.push_back(piece);
  return all;
}

texts found_in(const std::string& text, const std::regex& form) {
  return {std::sregex_token_iterator{text.begin(), text.end(), form, 1}, {}};
}

texts quoted_in(const std::string& text) {
  static const std::regex quoted{"`([^`]+)`"};
  return found_in(text, quoted);
}

std::string page() {
  return test::read_file(KOMMANDER_SOURCE_DIR "/docs/reference/original.md");
}

/// Returns the part of the page from a heading to the next one.
std::string section(const std::string& heading) {
  auto text = page();
  auto begin = text.find("## " + heading);
  CAF_REQUIRE(begin != std::string::npos);
  return text.substr(begin, text.find("\n## ", begin) - begin);
}

/// Returns the server's error about an option, or its help. Empty: the server would run.
std::string response_to(const std::string& option) try {
  kommander::server::parse({"kommander-server", option}, server_definition());
  return {};
} catch (const kommander::server::early_exit& end) {
  return end.message;
}

/// Adds each word of a header's code, alone and as `type::word` for the type with the word directly in its body.
void add_words(const std::string& header, std::set<std::string>& to) {
  texts scopes{""};
  std::string word, previous, next_scope;
  for (const auto& line : pieces(header, '\n'))
    for (auto c : line.substr(0, line.find("//")) + ' ') {
      if (std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '_') {
        word += c;
        continue;
      }
      if (!word.empty()) {
        to.insert({word, scopes.back() + "::" + word});
        if (previous == "struct" || previous == "class")
          next_scope = word;
        previous = std::exchange(word, {});
      }
      if (c == '{')
        scopes.push_back(next_scope);
      else if (c == '}' && scopes.size() > 1)
        scopes.pop_back();
      if (c == '{' || c == ';')
        next_scope.clear();
    }
}

/// Returns the words of the public headers, the settings, and the options in the server's help.
const std::set<std::string>& our_names() {
  static const auto all = [] {
    std::set<std::string> names;
    for (const auto& file : std::filesystem::recursive_directory_iterator{KOMMANDER_SOURCE_DIR "/include/kommander"})
      if (file.is_regular_file())
        add_words(test::read_file(file.path()), names);
    for (const auto& setting : all_settings())
      names.emplace(setting.name);
    for (const auto& option : found_in(response_to("--help-all"), std::regex{"\n  (?:-h, )?(--[a-z-]+)"}))
      names.insert(option);
    return names;
  }();
  return all;
}

/// Cells of a table with the head `original | here | difference and reason`.
struct mapping {
  texts theirs;
  texts ours;
  std::string reason;
};

std::vector<mapping> mappings_in(const std::string& text) {
  std::vector<mapping> rows;
  for (const auto& line : pieces(text, '\n'))
    if (auto cells = pieces(line, '|'); line.starts_with("| `") && cells.size() == 4)
      rows.push_back({quoted_in(cells[1]), quoted_in(cells[2]), cells[3]});
  return rows;
}

/// Returns the quoted names that do not exist. Names with a capital letter, and those of a first column, are the original's.
texts unknown_names(const std::string& text) {
  static const std::regex name{R"((?:^|[ <])((?:--)?[a-z][\w.:-]*))"};
  std::set<std::string> theirs;
  for (const auto& row : mappings_in(text))
    theirs.insert(row.theirs.begin(), row.theirs.end());
  texts unknown;
  auto check = [&](const std::string& quoted) {
    for (const auto& each : found_in(quoted, name))
      if (!our_names().contains(each) && std::ranges::count(unknown, each) == 0)
        unknown.push_back(each);
  };
  for (const auto& quoted : quoted_in(text))
    if (!theirs.contains(quoted))
      check(quoted);
  for (const auto& row : mappings_in(text))
    std::ranges::for_each(row.ours, check);
  return unknown;
}

/// Checks that the tables in `text` have `count` different names of the original, and that the page says so.
void check_complete(const std::string& text, std::size_t count, const std::string& kind) {
  std::set<std::string> seen;
  for (const auto& row : mappings_in(text)) {
    if (row.ours.empty() && row.reason == " ")
      CAF_ERROR(row.theirs.front() << " has neither a counterpart nor a reason");
    for (const auto& name : row.theirs)
      if (!seen.insert(name).second)
        CAF_ERROR(name << " has two rows");
  }
  CAF_CHECK_EQUAL(seen.size(), count);
  CAF_CHECK(test::contains(page(), "[all " + std::to_string(count) + " " + kind + "]"));
}

} // namespace

// The numbers are those of version 1.2.12: different names in IRaft.cs, properties with a setter, and declared options.
CAF_TEST(the page has each name of the original once) {
  check_complete(section("Members of IRaft"), 77, "members");
  check_complete(section("Settings of RaftConfiguration"), 98, "settings");
  check_complete(section("Security settings"), 11, "security settings");
  check_complete(section("Options of the server"), 26, "options");
}

CAF_TEST(each of our names in the page exists) {
  CAF_CHECK_EQUAL(unknown_names(page()), texts{});
}

CAF_TEST(a name that does not exist is found) {
  auto found =
    unknown_names("`propose::key` `propose::stable_for` `lose<pulse>()` `security.moda` `--prot 1` `Theirs`\n"
                  "| `--raft-port` | `--raft-port` | |\n");
  CAF_CHECK_EQUAL(found, (texts{"propose::stable_for", "pulse", "security.moda", "--prot", "--raft-port"}));
}

CAF_TEST(the counterpart of a setting is a setting unless it names its type) {
  auto text = section("Settings of RaftConfiguration") + section("Security settings");
  for (const auto& row : mappings_in(text))
    for (const auto& name : row.ours)
      if (!test::contains(name, "::") && std::ranges::count(all_settings(), name, &setting_info::name) == 0)
        CAF_ERROR(name << " is no setting");
}

CAF_TEST(the server knows each option of the original) {
  CAF_CHECK(test::contains(response_to("--raft-prot=1"), "is not an option"));
  for (const auto& row : mappings_in(section("Options of the server")))
    for (const auto& option : row.theirs)
      if (test::contains(response_to(option + "=1"), "is not an option"))
        CAF_ERROR("the server does not know " << option);
}
