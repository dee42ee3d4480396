/// Message types between client processes and nodes.
#pragma once

#include <set>
#include <string>

namespace kommander::net {

/// Returns the response types that clients accept from nodes. Errors are accepted too, but stripped of any message that
/// CAF attaches.
inline std::set<std::string, std::less<>> client_response_types() {
  return {"kommander::propose_result",  "kommander::leader_result",     "kommander::operation_result",
          "kommander::node_status",     "kommander::read_result",       "kommander::propose_batch_result",
          "kommander::pending_tickets", "kommander::partition_map",     "kommander::change_result",
          "kommander::membership",      "kommander::membership_result", "kommander::query_result",
          "kommander::worker_result",   "kommander::partition_status",  "kommander::node_settings",
          "kommander::node_metrics",    "kommander::applied_page",      "kommander::diagnosis"};
}

/// Maximum size of a response. A larger one closes the connection. The largest is the `node_status` of a node with many
/// partitions.
inline constexpr std::size_t response_bytes_max = std::size_t{16} << 20;

} // namespace kommander::net
