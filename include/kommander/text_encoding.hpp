/// Conversions between bytes and text, for binary data in JSON and URLs. Independent of CAF.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace kommander {

/// Returns base64 with padding (RFC 4648, section 4).
std::string to_base64(std::string_view content);

/// Accepts only what `to_base64` produces: unset for whitespace, missing padding or stray trailing bits.
std::optional<std::string> from_base64(std::string_view text);

/// Returns two lower-case hex digits for each byte.
std::string to_hex(std::string_view content);

/// Accepts only what `to_hex` produces: unset for an odd length, upper case or any other character.
std::optional<std::string> from_hex(std::string_view text);

/// Percent-encodes all but the unreserved characters of RFC 3986, for a path segment or a query parameter.
std::string url_encode(std::string_view text);

/// Returns the length in bytes of the first character, and stores its code point in `code`. Returns 0 if `text` does
/// not begin with valid UTF-8 (RFC 3629).
std::size_t decode_utf8(std::string_view text, char32_t& code) noexcept;

/// True if `text` is valid UTF-8, which a JSON string requires.
bool is_utf8(std::string_view text) noexcept;

} // namespace kommander
