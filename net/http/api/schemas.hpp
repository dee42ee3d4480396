/// OpenAPI schemas for the built-in routes.
#pragma once

#include <string>
#include <string_view>

#include "net/http/api/json.hpp"

namespace kommander::net {

/// Expands a shorthand into a schema. A type is `text`, `number`, `real`, `flag`, `object`, a name from
/// `named_schemas`, `[type]` or `type|type`; `type?` is nullable. An object is a space-separated list of `name:type`,
/// where `name?:type` is optional.
json schema_of(std::string_view notation);

/// Returns the schema of an object whose fields are all optional.
json schema_of_fields(std::string_view notation);

/// Returns the named schemas as JSON, including those that `add_schemas` has generated.
std::string named_schemas(json generated = {});

} // namespace kommander::net
