/// Index queries as JSON (docs/reference/durable-indexes.md).
#pragma once

#include "kommander/durable.hpp"

namespace kommander::durable {

struct json_query {
  detail::query_plan plan;              ///< Without its read.
  std::optional<std::string> read = {}; ///< Name of the message.
  std::string read_fields = {};         ///< That message as JSON.
};

/// Parses the body of a request. Throws a `failure` that names the field, the rule and the remedy.
json_query parse_query(const detail::index_declaration& index, std::string_view body);

/// Returns the OpenAPI schema of that body, for an index or, with null, for any. `reads` are those that it may name.
std::string schema_of_query(const detail::index_declaration* index, const std::vector<detail::http_offer>& reads);

} // namespace kommander::durable
