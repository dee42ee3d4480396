#include "kommander/text_encoding.hpp"

#include <algorithm>
#include <iterator>

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <spdlog/fmt/fmt.h>

#include "kommander/types.hpp"

namespace kommander {

/// Applies one of OpenSSL's base64 functions, which turns each `in` bytes into `out` bytes. Its lengths are `int`.
static std::string convert_base64(decltype(EVP_EncodeBlock)& convert, std::string_view from, std::size_t in,
                                  std::size_t out) {
  std::string to((from.size() + in - 1) / in * out, '\0');
  for (std::size_t at = 0, chunk = in << 16; at < from.size(); at += chunk)
    convert(reinterpret_cast<unsigned char*>(&to[at / in * out]), reinterpret_cast<const unsigned char*>(&from[at]),
            static_cast<int>(std::min(chunk, from.size() - at)));
  return to;
}

std::string to_base64(std::string_view content) {
  return convert_base64(EVP_EncodeBlock, content, 3, 4);
}

std::optional<std::string> from_base64(std::string_view text) {
  auto content = convert_base64(EVP_DecodeBlock, text, 4, 3);
  content.resize(content.size() - (text.ends_with("==") ? 2 : text.ends_with('=') ? 1 : 0));
  // OpenSSL tolerates whitespace and misplaced padding. The round trip catches those, and all that it rejects.
  return to_base64(content) == text ? std::optional{std::move(content)} : std::nullopt;
}

std::string to_hex(std::string_view content) {
  std::string text;
  for (auto byte : content)
    fmt::format_to(std::back_inserter(text), "{:02x}", static_cast<unsigned char>(byte));
  return text;
}

std::optional<std::string> from_hex(std::string_view text) {
  auto digit = [&](std::size_t at) { return OPENSSL_hexchar2int(static_cast<unsigned char>(text[at])); };
  std::string content;
  for (std::size_t at = 0; at + 1 < text.size(); at += 2)
    content += static_cast<char>(digit(at) * 16 + digit(at + 1));
  return to_hex(content) == text ? std::optional{std::move(content)} : std::nullopt;
}

std::string url_encode(std::string_view text) {
  constexpr std::string_view plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.~";
  std::string encoded;
  for (auto c : text)
    encoded += plain.contains(c) ? std::string{c} : fmt::format("%{:02X}", static_cast<unsigned char>(c));
  return encoded;
}

std::size_t decode_utf8(std::string_view text, char32_t& code) noexcept {
  constexpr char32_t lowest[] = {0, 0, 0x80, 0x800, 0x10000}; // overlong encodings are invalid
  auto first = static_cast<unsigned char>(text.empty() ? 0 : text[0]);
  std::size_t size = first < 0x80 ? 1 : first < 0xc0 ? 0 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : first < 0xf8 ? 4 : 0;
  if (size == 0 || size > text.size())
    return 0;
  code = size == 1 ? first : first & (0x7fU >> size);
  for (auto next : text.substr(1, size - 1)) {
    if ((next & 0xc0) != 0x80)
      return 0;
    code = code << 6 | static_cast<char32_t>(next & 0x3f);
  }
  return code >= lowest[size] && code <= 0x10ffff && (code < 0xd800 || code > 0xdfff) ? size : 0;
}

bool is_utf8(std::string_view text) noexcept {
  char32_t code = 0;
  for (std::size_t at = 0, size = 0; at < text.size(); at += size)
    if (size = (text[at] & 0x80) == 0 ? 1 : decode_utf8(text.substr(at), code); size == 0)
      return false;
  return true;
}

/// True for control characters, line separators and bidirectional marks.
static bool is_unsafe_char(char32_t x) {
  return x < 0x20 || (x >= 0x7f && x <= 0x9f) || x == 0x61c || x == 0x200e || x == 0x200f
         || (x >= 0x2028 && x <= 0x202e) || (x >= 0x2066 && x <= 0x2069);
}

std::string escaped(std::string_view text) {
  std::string safe;
  safe.reserve(text.size());
  for (char32_t code = 0; !text.empty();) {
    auto ascii = std::ranges::find_if(text, [](char c) { return c < ' ' || c > '~'; }) - text.begin();
    auto size = ascii > 0 ? static_cast<std::size_t>(ascii) : decode_utf8(text, code);
    auto is_safe = ascii > 0 || (size > 0 && !is_unsafe_char(code));
    is_safe ? safe.append(text, 0, size) : safe.append("\\x" + to_hex(text.substr(0, 1)));
    text.remove_prefix(is_safe ? size : 1);
  }
  return safe;
}

} // namespace kommander
