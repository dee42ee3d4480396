/// Names members in sentences for operators.
#pragma once

#include "kommander/partition_map.hpp"

namespace kommander {

/// Returns the member's name, or "node" and its id.
inline std::string member_text(const cluster_roster& roster, raft_id id) {
  const auto* member = roster.find(id);
  return member != nullptr && !member->name.empty() ? member->name : "node " + to_string(id);
}

} // namespace kommander
