/// Conversions between bytes and text, for binary data in JSON and URLs, and readers of text input. Independent of CAF.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <iosfwd>
#include <optional>
#include <string>
#include <string_view>

#include "kommander/status.hpp"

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

// -- input as people save and type it ---------------------------------------------------------------------------------

/// Calls `visit` for each line of a UTF-8 text, without the byte order mark and the line end, which may be LF, CRLF or CR.
/// Returns true if the last line has an end. As in the next two functions, an error message is meant to follow the name of
/// the input: "is not UTF-8 text …".
failure_or<bool> read_lines(std::istream& in, std::size_t bytes_max,
                            const std::function<void(const std::string& line)>& visit);

/// Returns the lines of a file, each followed by LF.
failure_or<std::string> read_text_file(const std::string& path, std::size_t bytes_max);

/// Returns the first line of a file with a secret, such as a password or a token. Fails if that line is empty.
failure_or<std::string> read_first_line(const std::string& path);

/// Fails unless `text` is one JSON document. Unlike a parser, it also fails where a part would be ignored: at a zero byte,
/// and if an object has a name twice. The depth is limited to 1,024 levels.
failure_or<done> check_json(std::string_view text);

/// A time, split so that it has the range of seconds and the precision of nanoseconds.
struct parsed_time {
  std::chrono::sys_seconds seconds;  ///< Since 1970, rounded down.
  std::chrono::nanoseconds fraction; ///< The rest, below one second.
};

/// Parses a date and a time with a zone, such as "2030-01-31T12:00:00.25Z", "2030-01-31 12:00 UTC" or
/// "2030-01-31 13:00:00+0100". Unset for anything else, because machines differ in their local zone.
std::optional<parsed_time> parse_time(std::string_view text);

} // namespace kommander
