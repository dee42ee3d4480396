#include "tests/project/tidy/limits.hpp"

#include <algorithm>
#include <regex>
#include <set>
#include <sstream>

#include "kommander/config.hpp"
#include "tests/project/tidy/scan.hpp"

namespace tidy {

namespace {

constexpr const char* limits_directory = "docs/reference/limits/";

struct listed_limit {
  std::string page;
  std::string words;
  std::string test;
};

std::vector<listed_limit> listed_limits(const source_tree& tree) {
  std::vector<listed_limit> limits;
  std::string page;
  for (const auto& line : lines_of(tree.at(list_of_limits)))
    if (line.starts_with('['))
      page = line.substr(1, line.size() - 2);
    else if (auto bar = line.find(" | "); !line.empty() && !line.starts_with('#'))
      limits.push_back({page, line.substr(0, bar), bar == std::string::npos ? "" : line.substr(bar + 3)});
  return limits;
}

/// Joins the lines that an author or the formatter has wrapped.
std::string in_one_line(const std::string& text) {
  std::string result;
  std::istringstream in{text};
  for (std::string word; in >> word;)
    result += (result.empty() ? "" : " ") + word;
  return result;
}

/// Returns the rows and the sentences of a page that have a digit.
std::vector<std::string> statements_with_numbers(const std::string& page) {
  std::vector<std::string> statements{""};
  for (const auto& line : lines_of(page)) {
    if (line.empty() || line.starts_with('|')) {
      statements.insert(statements.end(), {line, ""});
      continue;
    }
    std::istringstream in{line};
    for (std::string word; in >> word;) {
      statements.back() += word + " ";
      if (word.ends_with('.'))
        statements.emplace_back();
    }
  }
  std::erase_if(statements, [](const auto& each) { return each.find_first_of("0123456789") == std::string::npos; });
  return statements;
}

/// Returns all tests and stories as "suite: name".
std::set<std::string> test_names(const source_tree& tree) {
  const std::string suite_mark = "#define CAF_SUITE ";
  const std::string test_mark = "\nCAF_TEST" + std::string{"("}; // in parts, because this file has no test
  std::set<std::string> names;
  for (const auto& [path, text] : tree) {
    auto after = [&whole = text](std::size_t begin, char end) {
      return in_one_line(whole.substr(begin, whole.find(end, begin) - begin));
    };
    if (path.ends_with(".story")) {
      auto name = path.substr(path.rfind('/') + 1);
      std::ranges::replace(name, '_', ' ');
      names.insert("stories: " + name.substr(0, name.rfind('.')));
    } else if (auto suite = text.find(suite_mark); path.ends_with(".cpp") && suite != std::string::npos) {
      for (auto at = text.find(test_mark); at != std::string::npos; at = text.find(test_mark, at + 1))
        names.insert(after(suite + suite_mark.size(), '\n') + ": " + after(at + test_mark.size(), ')'));
    }
  }
  return names;
}

} // namespace

complaints check_tests_of_limits(const source_tree& tree) {
  static const std::regex name_of_a_limit{"max|timeout|grace|window_bytes|reserve|per_second|_min"};
  const std::string list = list_of_limits;
  const auto limits = listed_limits(tree);
  const auto tests = test_names(tree);
  complaints out;
  for (const auto& [page, words, test] : limits) {
    if (!tree.contains(page) || !in_one_line(tree.at(page)).contains(words))
      out.push_back(page + " lacks \"" + words + "\"; state that limit there, or correct " + list);
    if (test != "none" && !tests.contains(test))
      out.push_back(list + " names the test \"" + test + "\" for \"" + words + "\", which does not exist");
  }
  auto expect_entry = [&](const std::string& limit, auto is_its_entry) {
    if (std::ranges::none_of(limits, is_its_entry))
      out.push_back(list + " has no test for \"" + limit + "\"; write one that exceeds the limit, and list it");
  };
  for (const auto& [path, text] : tree)
    if (path.starts_with(limits_directory))
      for (const auto& statement : statements_with_numbers(text))
        expect_entry(statement, [&](const auto& each) { return each.page == path && statement.contains(each.words); });
  for (const auto& setting : kommander::all_settings())
    if (auto name = "`" + std::string{setting.name} + "`"; std::regex_search(name, name_of_a_limit))
      expect_entry(name, [&](const auto& each) { return each.words == name; });
  return out;
}

complaints check_settings_of_limits(const source_tree& tree) {
  static const std::regex quoted_default{R"(`([\w.]+)`\s=\s(\w+(?:\.\w+)?))"};
  const auto& settings = kommander::all_settings();
  complaints out;
  for (const auto& [path, text] : tree) {
    if (!path.starts_with(limits_directory))
      continue;
    for (std::sregex_iterator i{text.begin(), text.end(), quoted_default}, end; i != end; ++i) {
      const auto name = i->str(1);
      const auto setting = std::ranges::find(settings, std::string_view{name}, &kommander::setting_info::name);
      if (setting == settings.end())
        out.push_back(path + " has " + i->str() + ", but there is no such setting");
      else if (setting->value({}) != i->str(2))
        out.push_back(path + " has " + i->str() + ", but the default is " + setting->value({}));
    }
  }
  return out;
}

} // namespace tidy
