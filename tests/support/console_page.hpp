/// Commands that a page shows with their output.
#pragma once

#include <sstream>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

#include "tests/support/text.hpp"

namespace kommander::test {

struct shown_command {
  std::string command;
  std::string output = {}; ///< "…" stands for any text.
  bool is_endless = false; ///< True if the page ends it with ^C.
};

/// Returns the commands of the blocks "console". An indented line directly after a command continues it.
/// With a `section`, only the part of the page under this second-level heading counts.
inline std::vector<shown_command> commands_in(const std::string& path, const std::string& section = {}) {
  std::vector<shown_command> all;
  std::string page = read_file(path);
  if (!section.empty()) {
    auto begin = page.find("\n## " + section + "\n");
    if (begin == std::string::npos)
      throw std::runtime_error{path + " has no section " + section};
    page = page.substr(begin, page.find("\n## ", begin + 1) - begin);
  }
  std::istringstream in{page};
  auto inside = false;
  for (std::string line; std::getline(in, line);)
    if (line.starts_with("```"))
      inside = line == "```console";
    else if (inside && line.starts_with("$ "))
      all.push_back({line.substr(2)});
    else if (inside && line.starts_with(' ') && all.back().output.empty())
      all.back().command += '\n' + line;
    else if (inside && line == "^C")
      all.back().is_endless = true;
    else if (inside)
      all.back().output += line + '\n';
  return all;
}

/// Returns the content of each block of a page that begins with "```" and `language`.
inline std::vector<std::string> blocks_in(const std::string& page, const std::string& language) {
  std::vector<std::string> all;
  auto open = "\n```" + language + "\n";
  for (auto at = page.find(open); at != std::string::npos; at = page.find(open, at + 1))
    all.push_back(page.substr(at + open.size(), page.find("\n```\n", at) + 1 - at - open.size()));
  return all;
}

/// True if a command has printed what its page shows.
inline bool fits(std::string_view shown, std::string_view printed) {
  const std::string_view gap = "…";
  for (auto* text : {&shown, &printed})
    *text = text->substr(0, text->find_last_not_of('\n') + 1);
  auto at = shown.find(gap);
  if (at == std::string_view::npos || !printed.starts_with(shown.substr(0, at)))
    return shown == printed;
  for (auto rest = at + 1; rest <= printed.size(); ++rest)
    if (fits(shown.substr(at + gap.size()), printed.substr(rest)))
      return true;
  return false;
}

} // namespace kommander::test
