/// Integers in JSON that JavaScript and jq would round.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "actors/common/strings.hpp"

namespace kommander {

inline constexpr std::uint64_t exact_integer_max = (std::uint64_t{1} << 53) - 1;

/// Turns the integers beyond `exact_integer_max` in valid JSON into strings. A client would otherwise send back another id.
inline std::string quote_large_integers(std::string_view document) {
  std::string result;
  for (std::size_t size = 0; !document.empty(); document.remove_prefix(size)) {
    size = document.find_first_of("\",:[]{} ", 1);
    if (std::string_view{",:[]{} "}.contains(document.front()))
      size = 1;
    if (document.front() == '"') {
      for (size = 1; size < document.size() && document[size] != '"';)
        size += document[size] == '\\' ? 2 : 1;
      ++size;
    }
    auto token = document.substr(0, size);
    size = token.size();
    auto is_inexact = parse_number(token.substr(token.starts_with('-') ? 1 : 0)) > exact_integer_max;
    is_inexact ? result.append("\"").append(token).append("\"") : result.append(token);
  }
  return result;
}

} // namespace kommander
