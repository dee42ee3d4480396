/// Parses the types in a schema, such as `map<string, int64>`.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "actors/common/strings.hpp"

namespace kommander::durable {

/// The outermost level of a type: `head<argument, argument>`.
struct type_expression {
  explicit type_expression(const std::string& text) : head{text.substr(0, text.find('<'))} {
    std::size_t depth = 0;
    for (auto start = head.size() + 1, at = start; at < text.size(); ++at) {
      if (depth == 0 && (text[at] == ',' || text[at] == '>')) {
        arguments.push_back(text.substr(start, at - start));
        start = ++at + 1;
      } else if (text[at] == '<' || text[at] == '>') {
        text[at] == '<' ? ++depth : --depth;
      }
    }
  }

  /// Returns 0 unless this is an integer.
  [[nodiscard]] std::uint64_t bits() const {
    auto name = std::string_view{head}.substr(head.starts_with('u') ? 1 : 0);
    return name.starts_with("int") ? parse_number(name.substr(3)).value_or(0) : 0;
  }

  std::string head;
  std::vector<std::string> arguments;
};

} // namespace kommander::durable
