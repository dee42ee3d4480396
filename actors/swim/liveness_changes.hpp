/// Differences between two views of the other members. Free of CAF.
#pragma once

#include <vector>

#include "actors/swim/liveness.hpp"

namespace kommander {

/// True if `node` is suspect or dead in `view`. False for an unknown node, and without a view.
inline bool suspects(const liveness_view_ptr& view, raft_id node) noexcept {
  const auto* known = view ? view->find(node) : nullptr;
  return known != nullptr && known->state != liveness::alive;
}

/// Returns the nodes that are suspected in `now` but not in `before`, and those whose incarnation has increased, which
/// may indicate a restart. Either view may be null.
inline std::vector<raft_id> newly_suspected_or_restarted(const liveness_view_ptr& before,
                                                         const liveness_view_ptr& now) {
  std::vector<raft_id> result;
  if (!now)
    return result;
  for (const auto& member : now->nodes) {
    const auto* old = before ? before->find(member.node) : nullptr;
    auto restarted = old != nullptr && old->incarnation != 0 && member.incarnation > old->incarnation;
    auto suspected = member.state != liveness::alive && !suspects(before, member.node);
    if (restarted || suspected)
      result.push_back(member.node);
  }
  return result;
}

} // namespace kommander
