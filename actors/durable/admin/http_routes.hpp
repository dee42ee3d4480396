/// HTTP routes for durable actors (docs/reference/durable-http.md).
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "actors/durable/runtime.hpp"
#include "kommander/http.hpp"

namespace kommander::durable {

/// Running node behind the routes.
struct http_target {
  raft_actor node;
  detail::batcher_ptr batcher;
  detail::client_schema_ptr schema = {}; ///< The node's, for leaders to check.
};

/// Returns the inspection routes and those for offered messages and indexes. Fails if an offer names a type that `app` lacks.
/// The routes exist before the node, so each request calls `target` on the port's thread; it returns nothing unless the
/// node is running. It must not own the node or the batcher, because the port holds it until the node has stopped.
failure_or<std::vector<http_route>> http_routes(std::shared_ptr<const application> app,
                                                const std::vector<detail::http_offer>& offers,
                                                const std::vector<detail::index_offer>& indexes,
                                                std::function<std::optional<http_target>()> target);

} // namespace kommander::durable
