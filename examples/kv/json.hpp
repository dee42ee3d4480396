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

/// Returns the JSON in one line, without a line end.
std::string line_of(const json& content);

/// Returns the revision with exactly these digits. Unset: no key can have such a revision.
std::optional<revision> revision_of(std::string_view digits);

// The following functions read the input of a user. They throw a `kommander::failure` that names the remedy.

/// Reads the length of a lease in seconds, such as "10" or "0.5".
std::chrono::milliseconds read_ttl(std::string_view seconds);

transaction read_transaction(std::string_view text);

/// Reads the request for a lease: a key of its folder, and its length.
std::pair<std::string, std::chrono::milliseconds> read_grant(std::string_view text);

/// Returns the input in quotes for an error. A long input is cut.
std::string cited(std::string_view input);

} // namespace kv::web
