/// Converts JSON to the encoded bytes of the application's types, and describes it in OpenAPI. The shapes are those of
/// kommander/detail/durable_json.hpp, and the rules are in include/reference/durable-json.md.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "kommander/detail/durable_json.hpp"

namespace kommander::durable {

/// Converts a JSON document to an encoded value. Fails with `invalid_argument`, naming the field, the rule and the
/// remedy, or with `payload_too_large` above `bytes_max` encoded bytes.
failure_or<bytes> encode_from_json(detail::shape_source type, std::string_view text, std::size_t bytes_max);

/// A request may omit fields. A response has them all, and may contain strings that are not UTF-8.
enum class schema_use { request, response };

/// Returns an OpenAPI 3.0 Schema Object as JSON. It uses no references, so a recursive struct becomes a plain object.
std::string schema_of_shape(detail::shape_source type, schema_use use);

/// Returns a JSON string, or `{"base64": …}` if `text` is not UTF-8.
std::string json_string(std::string_view text);

} // namespace kommander::durable
