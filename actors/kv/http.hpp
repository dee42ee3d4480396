/// The store's HTTP routes, and their descriptions for `/openapi.json`.
#pragma once

#include "kommander/kv.hpp"

namespace kommander::kv {

/// While the node is not running, `client` returns null and requests get 503.
std::vector<http_route> http_routes(std::function<std::shared_ptr<const store>()> client);

namespace web {

/// Returns the Operation Object with this `operationId`. Throws if there is none.
std::string openapi_operation_json(const char* id);

} // namespace web

} // namespace kommander::kv
