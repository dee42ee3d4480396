/// Message types between client processes and nodes.
#pragma once

#include <set>
#include <string>

#include "kommander/config.hpp"

namespace kommander::net {

/// Returns the requests that clients with these rights may send, by their names in CAF's wire format.
inline std::set<std::string, std::less<>> client_request_types(client_rights rights) {
  std::set<std::string, std::less<>> all{"kommander::propose",
                                         "kommander::wait_for_leader",
                                         "kommander::get_leader",
                                         "kommander::is_leader",
                                         "kommander::get_status",
                                         "kommander::read_barrier",
                                         "kommander::propose_batch",
                                         "kommander::commit_proposal",
                                         "kommander::rollback_proposal",
                                         "kommander::get_pending_tickets",
                                         "kommander::get_partition_map",
                                         "kommander::get_membership",
                                         "kommander::query",
                                         "kommander::worker_request",
                                         "kommander::get_partition_status",
                                         "kommander::get_diagnosis",
                                         "kommander::read_applied",
                                         "kommander::get_metrics"};
  if (rights == client_rights::administration)
    all.insert({"kommander::checkpoint", "kommander::get_settings", "kommander::transfer_leadership",
                "kommander::step_down", "kommander::change_partitions", "kommander::create_partition",
                "kommander::remove_partition", "kommander::split_partition", "kommander::merge_partitions",
                "kommander::change_membership", "kommander::reseed"});
  return all;
}

/// Returns the answers that clients accept from nodes. They also accept errors, but without the message that CAF may
/// attach.
inline std::set<std::string, std::less<>> client_answer_types() {
  return {"kommander::propose_result",  "kommander::leader_result",     "kommander::operation_result",
          "kommander::node_status",     "kommander::read_result",       "kommander::propose_batch_result",
          "kommander::pending_tickets", "kommander::partition_map",     "kommander::change_result",
          "kommander::membership",      "kommander::membership_result", "kommander::query_result",
          "kommander::worker_result",   "kommander::partition_status",  "kommander::node_settings",
          "kommander::node_metrics",    "kommander::applied_page",      "kommander::diagnosis"};
}

/// Maximum size of an answer. A larger one closes the connection. The largest is the `node_status` of a node with many
/// partitions.
inline constexpr std::size_t answer_bytes_max = std::size_t{16} << 20;

} // namespace kommander::net
