/// The JSON of the library's routes, as schemas of OpenAPI.
#pragma once

#include <string>
#include <string_view>

#include "net/http/values.hpp"

namespace kommander::net {

/// Returns the schema for a short notation. A type is `text`, `number`, `real`, `flag`, `object`, a name of `named_schemas`,
/// `[type]` or `type|type`. `type?` may be null. An object is a list of `name:type` with blanks between them, and `name?:type` may be missing.
json schema_of(std::string_view notation);

/// Returns the schema of an object that needs none of its fields.
json schema_of_fields(std::string_view notation);

/// Returns the schemas with a name, as JSON.
std::string named_schemas();

} // namespace kommander::net
