/// The store's values as JSON. docs/reference/kv-http.md describes the formats.
#pragma once

#include "kommander/kv.hpp"

#include <string_view>

#include <nlohmann/json.hpp>

namespace kommander::kv::web {

using json = nlohmann::ordered_json;

/// True for UTF-8 in which tabs and line ends are the only control characters. Other values appear in base64.
bool is_text(std::string_view value);

json json_of(const item& found, bool with_value = true);
json json_of(const committed& written);
json json_of(const lease_info& lease, bool with_keys);

/// The JSON line of an item without the characters of its value, for a stream that inserts them in slices.
struct value_frame {
  std::string before;
  std::string after;
  bool is_text = false; ///< False if the value needs base64.
};

value_frame frame_of(const item& found);

/// Serializes to a single line, without a trailing newline.
std::string to_json_line(const json& content);

// The following functions parse user input. They throw a `failure` that names the remedy.

[[noreturn]] inline void reject(std::string reason) {
  throw invalid_argument(std::move(reason));
}

/// Parses a lease TTL in seconds, such as "10" or "0.5".
std::chrono::milliseconds read_ttl(std::string_view seconds);

transaction read_transaction(std::string_view text);

/// Parses a lease grant request: any key in the lease's key group, and the TTL.
std::pair<std::string, std::chrono::milliseconds> read_grant(std::string_view text);

/// Quotes input for an error message, truncating it if it is long.
std::string quote_input(std::string_view input);

} // namespace kommander::kv::web
