// Escapes untrusted strings for logs and terminals.
#include "kommander/types.hpp"

namespace kommander {

namespace {

/// True for control characters, line separators and bidirectional marks.
bool is_unsafe_char(char32_t x) {
  return x < 0x20 || (x >= 0x7f && x <= 0x9f) || x == 0x61c || x == 0x200e || x == 0x200f
         || (x >= 0x2028 && x <= 0x202e) || (x >= 0x2066 && x <= 0x2069);
}

/// Returns the length of the first UTF-8 character (RFC 3629) of `text`, or 0 if it is invalid or unsafe.
std::size_t safe_char_length(std::string_view text) {
  constexpr char32_t lowest[] = {0, 0, 0x80, 0x800, 0x10000}; // overlong encodings are invalid
  auto first = static_cast<unsigned char>(text[0]);
  std::size_t size = first < 0x80 ? 1 : first < 0xc0 ? 0 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : first < 0xf8 ? 4 : 0;
  if (size == 0 || size > text.size())
    return 0;
  char32_t value = size == 1 ? first : first & (0x7fU >> size);
  for (auto next : text.substr(1, size - 1)) {
    if ((next & 0xc0) != 0x80)
      return 0;
    value = value << 6 | static_cast<char32_t>(next & 0x3f);
  }
  auto is_valid = value >= lowest[size] && value <= 0x10ffff && (value < 0xd800 || value > 0xdfff);
  return is_valid && !is_unsafe_char(value) ? size : 0;
}

} // namespace

std::string escaped(std::string_view text) {
  constexpr std::string_view digits = "0123456789abcdef";
  std::string safe;
  safe.reserve(text.size());
  while (!text.empty()) {
    auto size = safe_char_length(text);
    auto first = static_cast<unsigned char>(text[0]);
    if (size > 0)
      safe += text.substr(0, size);
    else
      safe += {'\\', 'x', digits[first >> 4], digits[first & 15]};
    text.remove_prefix(size > 0 ? size : 1);
  }
  return safe;
}

} // namespace kommander
