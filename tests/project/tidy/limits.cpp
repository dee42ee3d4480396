#include "tests/project/tidy/limits.hpp"

#include <algorithm>
#include <set>
#include <sstream>

#include "kommander/config.hpp"
#include "tests/project/tidy/scan.hpp"

namespace tidy {

namespace {

constexpr const char* limits_directory = "docs/reference/limits/";

std::vector<std::string> split_at(const std::string& text, char separator) {
  std::vector<std::string> parts;
  std::istringstream in{text};
  for (std::string part; std::getline(in, part, separator);)
    parts.push_back(part);
  return parts;
}

/// Returns the cells of each row, without the heads of the tables.
std::vector<std::vector<std::string>> rows_of_limits(const source_tree& tree) {
  std::vector<std::vector<std::string>> rows;
  std::string pages;
  for (const auto& [path, text] : tree)
    if (path.starts_with(limits_directory))
      pages += text;
  for (const auto& line : lines_of(pages))
    if (line.starts_with("|---") && !rows.empty())
      rows.pop_back();
    else if (line.starts_with("| "))
      rows.push_back(split_at(line.substr(1), '|'));
  return rows;
}

/// Joins the lines of a name that the formatter has wrapped.
std::string in_one_line(const std::string& text) {
  std::string result;
  std::istringstream in{text};
  for (std::string word; in >> word;)
    result += (result.empty() ? "" : " ") + word;
  return result;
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

bool is_name_of_a_limit(std::string_view name) {
  auto has = [name](std::string_view word) { return name.find(word) != std::string_view::npos; };
  return std::ranges::any_of(
    std::initializer_list<std::string_view>{"max", "timeout", "grace", "window_bytes", "reserve", "per_second", "_min"},
    has);
}

} // namespace

complaints check_tests_of_limits(const source_tree& tree) {
  complaints out;
  auto known = test_names(tree);
  for (const auto& row : rows_of_limits(tree)) {
    auto parts = split_at(row.back(), '`');
    if (parts.size() < 2)
      out.push_back(std::string{limits_directory} + " has no test for" + row.front()
                    + "; write one that exceeds the limit");
    for (std::size_t i = 1; i < parts.size(); i += 2)
      if (!known.contains(parts[i]))
        out.push_back(std::string{limits_directory} + " names the test \"" + parts[i] + "\", which does not exist");
  }
  return out;
}

complaints check_settings_of_limits(const source_tree& tree) {
  complaints out;
  auto rows = rows_of_limits(tree);
  for (const auto& setting : kommander::all_settings()) {
    auto text = "`" + std::string{setting.name} + "` = " + setting.value({});
    auto has_it = [&](const auto& row) {
      return row.size() > 1
             && (row[1].find(text + " ") != std::string::npos || row[1].find(text + ",") != std::string::npos);
    };
    if (is_name_of_a_limit(setting.name) && std::ranges::none_of(rows, has_it))
      out.push_back(std::string{limits_directory} + " has no row with the value " + text + "; add or correct it");
  }
  return out;
}

} // namespace tidy
