#include "tests/project/tidy/documents.hpp"

#include <algorithm>
#include <cctype>
#include <filesystem>
#include <fstream>
#include <regex>
#include <set>
#include <sstream>

#include "tests/project/tidy/scan.hpp"

namespace tidy {

namespace {

constexpr const char* front_page = "README.md";

bool is_page(const std::string& path) {
  return path.ends_with(".md");
}

/// Returns the lines of a page outside its blocks of code.
std::vector<std::string> prose_of(const std::string& page) {
  std::vector<std::string> prose;
  auto is_code = false;
  for (auto& line : lines_of(page))
    if (auto first = line.find_first_not_of(' '); first != std::string::npos && line.compare(first, 3, "```") == 0)
      is_code = !is_code;
    else if (!is_code)
      prose.push_back(std::move(line));
  return prose;
}

/// Returns the anchors that GitHub gives to the headings of a page.
std::set<std::string> anchors_of(const std::string& page) {
  static const std::regex dropped{R"(^#+ |\]\([^)]*\)|[^\w -])"};
  std::set<std::string> anchors;
  for (const auto& line : prose_of(page)) {
    if (!line.starts_with('#'))
      continue;
    auto name = std::regex_replace(line, dropped, "");
    for (auto& letter : name)
      letter = letter == ' ' ? '-' : static_cast<char>(std::tolower(static_cast<unsigned char>(letter)));
    auto anchor = name;
    for (auto repetition = 1; !anchors.insert(anchor).second; ++repetition)
      anchor = name + "-" + std::to_string(repetition);
  }
  return anchors;
}

/// Returns the links of a page as they are written, without those to other sites.
std::vector<std::string> links_of(const std::string& page) {
  static const std::regex code{"`[^`]*`"};
  static const std::regex link_form{R"(\]\((?!\w+:)([^)]*)\))"};
  std::vector<std::string> links;
  for (const auto& line : prose_of(page)) {
    auto text = line.find("](") == std::string::npos ? std::string{} : std::regex_replace(line, code, "");
    for (std::sregex_iterator i{text.begin(), text.end(), link_form}, end; i != end; ++i)
      links.push_back((*i)[1].str());
  }
  return links;
}

struct link_target {
  std::string path; ///< Path from the top of the project. A directory with a README.md stands for that page.
  std::string anchor;
};

link_target target_of(const source_tree& tree, const std::string& from, const std::string& text) {
  auto mark = text.find('#');
  auto anchor = mark == std::string::npos ? std::string{} : text.substr(mark + 1);
  if (mark == 0)
    return {from, anchor};
  auto path = (std::filesystem::path{from}.parent_path() / text.substr(0, mark)).lexically_normal();
  auto index = (path / front_page).lexically_normal().string();
  return {tree.contains(index) ? index : path.string(), anchor};
}

bool is_in_tree(const source_tree& tree, const link_target& target) {
  if (auto file = tree.find(target.path); file != tree.end())
    return target.anchor.empty() || (is_page(target.path) && anchors_of(file->second).contains(target.anchor));
  auto directory = target.path.ends_with('/') ? target.path : target.path + "/";
  auto first = tree.lower_bound(directory);
  return target.anchor.empty() && first != tree.end() && first->first.starts_with(directory);
}

/// Returns the code of each source file of the product, with adjacent string literals joined.
std::vector<std::string> code_of_product(const source_tree& tree) {
  std::vector<std::string> files;
  for (const auto& [path, text] : tree) {
    auto is_cpp = path.ends_with(".cpp") || path.ends_with(".hpp");
    auto is_cmake = path.ends_with("CMakeLists.txt") || path.find(".cmake") != std::string::npos;
    if (path.starts_with("tests/") || !(is_cpp || is_cmake))
      continue;
    auto code = is_cpp ? blank(text, false) : text;
    auto& joined = files.emplace_back();
    for (std::size_t at = 0; at < code.size(); ++at)
      if (auto next = code[at] == '"' ? code.find_first_not_of(" \n", at + 1) : at;
          next != at && next != std::string::npos && code[next] == '"')
        at = next;
      else
        joined += code[at];
  }
  return files;
}

/// True if `code` has all parts of `quoted` between its "…".
bool has_parts(const std::string& code, std::string_view quoted) {
  constexpr std::string_view gap = "…";
  auto end = quoted.find(gap);
  return code.find(quoted.substr(0, end)) != std::string::npos
         && (end == std::string_view::npos || has_parts(code, quoted.substr(end + gap.size())));
}

} // namespace

source_tree read_checkout(const std::string& root) {
  source_tree tree;
  auto add = [&](const std::filesystem::directory_entry& file) {
    if (!file.is_regular_file())
      return;
    std::ostringstream text;
    text << std::ifstream{file.path(), std::ios::binary}.rdbuf();
    tree.emplace(file.path().lexically_relative(root).string(), text.str());
  };
  std::ranges::for_each(std::filesystem::directory_iterator{root}, add);
  for (const auto* directory : project_directories)
    std::ranges::for_each(std::filesystem::recursive_directory_iterator{std::filesystem::path{root} / directory}, add);
  return tree;
}

complaints check_links(const source_tree& tree) {
  complaints out;
  for (const auto& [path, text] : tree)
    if (is_page(path))
      for (const auto& each : links_of(text))
        if (!is_in_tree(tree, target_of(tree, path, each)))
          out.push_back(path + " has a link to " + each + ", which does not exist; correct the path or the anchor");
  return out;
}

complaints check_named_pages(const source_tree& tree) {
  static const std::regex name_form{R"(/?([\w./$-]*\w\.md\b(#[\w-]+)?))"};
  complaints out;
  for (const auto& [path, text] : tree) {
    if (is_page(path) || path == "tests/project/tidy/tidy_test.cpp") // its small trees have pages of their own
      continue;
    for (const auto& line : lines_of(text)) {
      if (line.find(".md") == std::string::npos)
        continue;
      std::vector<std::string> neighbours{path, front_page};
      for (std::sregex_iterator i{line.begin(), line.end(), name_form}, end; i != end; ++i) {
        auto name = (*i)[1].str();
        auto is_beside = [&](const std::string& file) { return is_in_tree(tree, target_of(tree, file, name)); };
        if (name.find('$') == std::string::npos && std::ranges::none_of(neighbours, is_beside))
          out.push_back(path + " names the page " + name + ", which does not exist; correct the path or the anchor");
        neighbours.push_back(name);
      }
    }
  }
  return out;
}

complaints check_reachability(const source_tree& tree) {
  std::set<std::string> seen{front_page};
  for (std::vector<std::string> unread{front_page}; !unread.empty();) {
    auto page = unread.back();
    unread.pop_back();
    for (const auto& each : links_of(tree.at(page)))
      if (auto next = target_of(tree, page, each).path;
          is_page(next) && tree.contains(next) && seen.insert(next).second)
        unread.push_back(next);
  }
  complaints out;
  for (const auto& [path, text] : tree)
    if (is_page(path) && !seen.contains(path))
      out.push_back("no links lead from README.md to " + path + "; add the page to the index of its directory");
  return out;
}

complaints check_quoted_errors(const source_tree& tree) {
  static const std::regex quote{"`([^`]+)`"};
  const std::string page = "docs/guide/faq.md";
  auto files = code_of_product(tree);
  complaints out;
  for (const auto& line : prose_of(tree.at(page))) {
    auto cell = line.starts_with('|') ? line.substr(0, line.find('|', 1)) : std::string{};
    for (std::sregex_iterator i{cell.begin(), cell.end(), quote}, end; i != end; ++i)
      if (auto text = (*i)[1].str();
          std::ranges::none_of(files, [&](const auto& code) { return has_parts(code, text); }))
        out.push_back(page + " quotes the error \"" + text + "\", which no source has; quote the present text");
  }
  return out;
}

} // namespace tidy
