/// Number parsing, and the formatting of lists and sizes.
#pragma once

#include <charconv>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

namespace kommander {

/// Parses all of `text` as a decimal number. Returns nothing if it is malformed or does not fit into `Number`.
template <class Number = std::uint64_t>
std::optional<Number> parse_number(std::string_view text) {
  Number number = 0;
  auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  return error == std::errc{} && end == text.data() + text.size() ? std::optional{number} : std::nullopt;
}

/// Joins the elements' strings. Empty strings at the front get no separator.
template <class Range, class Projection = std::identity>
std::string join_with(const Range& elements, std::string_view separator, Projection to_text = {}) {
  std::string text;
  for (const auto& each : elements)
    text.append(text.empty() ? "" : separator).append(std::invoke(to_text, each));
  return text;
}

/// Returns "a, b or c" for the conjunction " or ".
std::string join_as_prose(const auto& names, const char* conjunction) {
  std::string text;
  for (const auto& name : names)
    text.append(text.empty() ? "" : &name == &names.back() ? conjunction : ", ").append(name);
  return text;
}

/// Rounds down to KiB, or to MiB from 10 MiB on. `size_text` is exact.
inline std::string format_rounded_size(std::uint64_t size) {
  return size >= std::uint64_t{10} << 20 ? std::to_string(size >> 20) + " MiB" : std::to_string(size >> 10) + " KiB";
}

} // namespace kommander
