/// The store's values as JSON and text, for the HTTP routes and for kommanderctl. http.md describes the formats.
#pragma once

#include "kv.hpp"

#include <string_view>

#include <nlohmann/json.hpp>

namespace kv::web {

using json = nlohmann::ordered_json;

/// Maximum size of a transaction in JSON. Escapes and base64 make it longer than its keys and values.
inline constexpr std::size_t json_bytes_max = 2 * transaction_bytes_max + (std::size_t{256} << 10);

/// True for UTF-8 in which tabs and line ends are the only control characters. Other values appear in base64.
bool is_text(std::string_view value);

json json_of(const item& found, bool with_value = true);
json json_of(const committed& written);
json json_of(const lease_info& lease, bool with_keys);

/// Serializes to a single line, without a trailing newline.
std::string to_json_line(const json& content);

/// Parses a revision in canonical decimal form. Unset if no key can have it.
std::optional<revision> revision_of(std::string_view digits);

// The following functions parse user input. They throw a `kommander::failure` that names the remedy.

/// Parses a lease TTL in seconds, such as "10" or "0.5".
std::chrono::milliseconds read_ttl(std::string_view seconds);

transaction read_transaction(std::string_view text);

/// Parses a lease grant request: any key in the lease's key group, and the TTL.
std::pair<std::string, std::chrono::milliseconds> read_grant(std::string_view text);

/// Quotes input for an error message, truncating it if it is long.
std::string quote_input(std::string_view input);

} // namespace kv::web
