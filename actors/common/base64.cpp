#include "kommander/detail/base64.hpp"

#include <algorithm>
#include <array>
#include <cstdint>

namespace kommander {

namespace {

constexpr std::string_view base64_digits = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/// Maps each character to its value, or to 64 if it is not a base64 digit.
constexpr std::array<std::uint8_t, 256> base64_values = [] {
  std::array<std::uint8_t, 256> result{};
  result.fill(64);
  for (std::size_t i = 0; i < base64_digits.size(); ++i)
    result[static_cast<std::uint8_t>(base64_digits[i])] = static_cast<std::uint8_t>(i);
  return result;
}();

} // namespace

std::string to_base64(std::string_view content) {
  std::string result;
  result.reserve((content.size() + 2) / 3 * 4);
  for (std::size_t i = 0; i < content.size(); i += 3) {
    auto count = std::min<std::size_t>(3, content.size() - i);
    std::uint32_t group = 0;
    for (std::size_t k = 0; k < 3; ++k)
      group = group << 8 | (k < count ? static_cast<std::uint8_t>(content[i + k]) : 0u);
    for (std::size_t k = 0; k < 4; ++k)
      result.push_back(k <= count ? base64_digits[group >> (18 - 6 * k) & 63] : '=');
  }
  return result;
}

std::optional<std::string> from_base64(std::string_view text) {
  if (text.size() % 4 != 0)
    return std::nullopt;
  auto padding = text.ends_with("==") ? 2u : text.ends_with('=') ? 1u : 0u;
  std::string result;
  result.reserve(text.size() / 4 * 3);
  for (std::size_t i = 0; i < text.size(); i += 4) {
    auto missing = i + 4 == text.size() ? padding : 0;
    std::uint32_t group = 0;
    for (std::size_t k = 0; k < 4; ++k) {
      auto value = k < 4 - missing ? base64_values[static_cast<std::uint8_t>(text[i + k])] : std::uint8_t{0};
      if (value > 63)
        return std::nullopt;
      group = group << 6 | value;
    }
    for (std::size_t k = 0; k < 3 - missing; ++k)
      result.push_back(static_cast<char>(group >> (16 - 8 * k) & 255));
  }
  return result;
}

} // namespace kommander
