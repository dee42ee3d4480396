/// The help of kommanderctl at all levels, and the commands that the texts of the repository name.
#define CAF_SUITE ctl

#include <caf/test/unit_test.hpp>

#include "tests/process/harness/program.hpp"

#include <filesystem>
#include <map>
#include <regex>
#include <sstream>

using namespace process_test;

namespace {

struct level {
  std::string help;
  std::set<std::string> commands;
};

/// The key has the words after the program's name, each after a blank.
using level_map = std::map<std::string, level>;

void read_levels(level_map& all, const std::vector<std::string>& line, const std::string& name) {
  auto asking = line;
  asking.emplace_back("--help");
  auto result = run_program(temporary_directory{}, asking);
  CAF_REQUIRE(result.end == ending{});
  auto& own = all[name] = {result.output, {}};
  std::istringstream in{own.help};
  for (std::string row;
       std::getline(in, row) && row != "Options:" && row != "Arguments:" && !row.starts_with("Example");)
    if (row.starts_with("  ") && std::islower(static_cast<unsigned char>(row[2])) != 0)
      own.commands.insert(row.substr(2, row.find(' ', 2) - 2));
  for (const auto& command : own.commands) {
    auto longer = line;
    longer.push_back(command);
    read_levels(all, longer, name + " " + command);
  }
}

level_map all_levels() {
  level_map all;
  read_levels(all, {ctl_path()}, "");
  return all;
}

/// True if a word after the program's name is a command without its object, and not the next word of a sentence.
bool lacks_object(const level_map& all, const std::string& word) {
  return word == "members" || word == "partitions" || word.find('-') != std::string::npos
         || std::ranges::any_of(all, [&](const auto& each) { return each.second.commands.contains(word); });
}

/// Returns the first word after the program's name that is no command or option there. Empty: there is none.
std::string wrong_word_in(const level_map& all, const std::string& rest, bool is_quoted) {
  static const std::regex plain{"^-{0,2}[a-z][a-z-]*"};
  std::istringstream words{rest.substr(0, std::min(rest.find_first_of("`|#;&)\"'"), rest.find(" -- ")))};
  std::string name;
  auto follows_option = false;
  for (std::string whole; words >> whole; follows_option = whole.starts_with("--")) {
    std::smatch found;
    auto word = std::regex_search(whole, found, plain) ? found.str() : "";
    const auto& here = all.at(name);
    auto lists = [&](const level& where) { return where.help.find(" " + word + " ") != std::string::npos; };
    if (word.starts_with("--") && !lists(here) && !lists(all.at("")))
      return word;
    if (here.commands.contains(word))
      name += " " + word;
    else if (!here.commands.empty() && !word.starts_with('-') && !follows_option)
      return !name.empty()                          ? (whole == "COMMAND" || whole == "…" ? "" : whole)
             : is_quoted || lacks_object(all, word) ? word
                                                    : "";
    if (whole.ends_with('.') || whole.ends_with(',') || whole.ends_with(':'))
      break;
  }
  return {};
}

std::string wrong_word_in_line(const level_map& all, const std::string& line) {
  const std::string program = "kommanderctl ";
  for (auto at = line.find(program); at != std::string::npos; at = line.find(program, at + 1)) {
    auto before = line.substr(0, at);
    auto is_quoted = before.ends_with('`') || before.ends_with("$ ") || before.ends_with("sudo ");
    if (auto word = wrong_word_in(all, line.substr(at + program.size()), is_quoted); !word.empty())
      return word;
  }
  return {};
}

} // namespace

CAF_TEST(each help level fits 100 columns and shows no parser types) {
  auto all = all_levels();
  CAF_CHECK(all.contains(" partition split") && all.contains(" member can-stop") && all.contains(" status"));
  for (const auto& [name, each] : all) {
    CAF_MESSAGE(each.help);
    CAF_CHECK(each.help.find("Usage: kommanderctl" + name + " ") != std::string::npos);
    std::istringstream in{each.help};
    for (std::string row; std::getline(in, row);)
      if (row.size() > 100)
        CAF_ERROR("too wide: " << row);
    for (const auto* noise :
         {"UINT", "FLOAT", "TEXT:", "REQUIRED", "Env:", "Excludes:", "SUBCOMMAND", " in [", "SECONDS"})
      if (each.help.find(noise) != std::string::npos)
        CAF_ERROR("the help of" << name << " has " << noise);
  }
}

CAF_TEST(each command and option mentioned in the repository exists) {
  namespace fs = std::filesystem;
  auto all = all_levels();
  CAF_CHECK_EQUAL(wrong_word_in_line(all, "then: kommanderctl split 1"), "split");
  CAF_CHECK_EQUAL(wrong_word_in_line(all, "kommanderctl --node a:1 log 1"), "1");
  CAF_CHECK_EQUAL(wrong_word_in_line(all, "`kommanderctl stats`"), "stats");
  CAF_CHECK_EQUAL(wrong_word_in_line(all, "kommanderctl partition split 1 --in 2"), "--in");
  const fs::path root{KOMMANDER_SOURCE_DIR};
  const std::set<fs::path> with_mistakes{"help_test.cpp", "usage_test.cpp"};
  std::vector<fs::path> files{root / "README.md"};
  for (const auto* directory : {".github", "actors", "cmake", "docs", "examples", "include", "net", "tests", "wal"})
    for (const auto& entry : fs::recursive_directory_iterator{root / directory})
      if (entry.is_regular_file() && !with_mistakes.contains(entry.path().filename()))
        files.push_back(entry.path());
  std::size_t lines = 0;
  for (const auto& file : files) {
    auto content = read_file(file);
    std::istringstream in{content.find("kommanderctl ") != std::string::npos ? content : ""};
    for (std::string line; std::getline(in, line); ++lines)
      if (auto word = wrong_word_in_line(all, line); !word.empty())
        CAF_ERROR(file.string() << ": \"" << word << "\" does not exist in: " << line);
  }
  CAF_CHECK_GREATER(lines, 1000u);
}
