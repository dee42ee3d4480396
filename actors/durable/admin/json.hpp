/// Converts JSON to the encoded bytes of the application's types, and describes it in OpenAPI. The shapes are those of
/// kommander/detail/shape.hpp, and the rules are in docs/reference/encoding.md.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "kommander/detail/durable_type.hpp"

namespace kommander::durable {

/// Converts a JSON document to a trimmed encoding. Fails with `invalid_argument`, naming the field, the rule and the
/// remedy, or with `payload_too_large` above `bytes_max` encoded bytes.
failure_or<bytes> encode_from_json(detail::shape_source type, std::string_view text, std::size_t bytes_max);

/// Converts encoded data to JSON. Fails like `decode`. A null `type` stands for `void`, and gives "null".
failure_or<std::string> json_of_shape(detail::shape_source type, const bytes& data);

/// Converts the order-preserving encoding of a table key to JSON.
failure_or<std::string> json_of_key(detail::shape_source type, std::string_view key);

struct stored_table {
  std::string name; ///< Of the field.
  const detail::shape* type;
  detail::table_head head = {};
};

/// Returns the tables in an actor's state. Fails like `json_of_shape`.
failure_or<std::vector<stored_table>> tables_of(const detail::durable_type& type, const bytes& state);

/// Overwrites the fields that the JSON object names, also in nested structs. It may name a table only with its current size.
failure_or<bytes> patch_state(const detail::durable_type& type, const std::optional<bytes>& current,
                              std::string_view text);

/// A request may omit fields. A response has them all, and may contain strings that are not UTF-8.
enum class schema_use { request, response };

/// Returns an OpenAPI 3.0 Schema Object as JSON. It uses no references, so a recursive struct becomes a plain object.
std::string schema_of_shape(detail::shape_source type, schema_use use);

/// Returns the document without whitespace. Fails if it is invalid, too deep, or has a name twice in one object.
failure_or<std::string> canonical_json(std::string_view text);

/// Rounds a time up to the precision of `type`, which leaves the same values before it. Any other text is unchanged.
std::string round_up_time(const detail::shape& type, const std::string& text);

/// Returns a JSON string, or `{"base64": …}` if `text` is not UTF-8.
std::string json_string(std::string_view text);

} // namespace kommander::durable
