/// Runs the queries of a `durable_client`: first it finds the names in an index, and then it reads those actors.
#pragma once

#include "actors/durable/client/batcher_actor.hpp"
#include "actors/durable/index/index_query.hpp"

namespace kommander::durable {

struct query_route {
  /// Asks all partitions for their entries, and calls back once.
  std::function<void(index_query, std::function<void(failure_or<index_response>)>)> search;
  detail::batcher_ptr batcher; ///< Sends the reads.
};

/// Does not block. Calls `on_done` exactly once, possibly before it returns.
void run_query(const query_route& through, detail::query_plan plan, detail::query_callback on_done);

} // namespace kommander::durable
