/// Descriptions of the store's routes, for `/openapi.json`.
#pragma once

#include <string>

namespace kv::web {

/// Returns the Operation Object with this `operationId`. Throws if there is none.
std::string operation_named(const char* id);

} // namespace kv::web
