/// String and file helpers.
#pragma once

#include <fstream>
#include <sstream>
#include <string>

namespace kommander::test {

inline bool contains(const std::string& text, const std::string& part) {
  return text.find(part) != std::string::npos;
}

/// Returns the content of a file. Empty: it cannot be read.
inline std::string read_file(const std::string& path) {
  std::ifstream in{path, std::ios::binary};
  std::ostringstream out;
  out << in.rdbuf();
  return out.str();
}

inline std::string last_lines(const std::string& path, std::size_t lines) {
  auto content = read_file(path);
  auto begin = content.size();
  while (begin > 0 && lines > 0)
    if (content[--begin] == '\n' && begin + 1 < content.size())
      --lines;
  return content.substr(begin > 0 ? begin + 1 : 0);
}

} // namespace kommander::test
