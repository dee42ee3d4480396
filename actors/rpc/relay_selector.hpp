/// Chooses relays for members to which this node has no connection. Pure.
#pragma once

#include <algorithm>
#include <map>
#include <vector>

#include "kommander/partition_map.hpp"

namespace kommander {

/// Sticks with a relay while it works, and otherwise tries the members round-robin.
class relay_selector {
public:
  /// Returns the member that should relay a call to `target`. 0: there is no third member.
  raft_id choose(const cluster_roster& roster, raft_id self, raft_id target) {
    std::vector<raft_id> others;
    for (const auto& member : roster.members)
      if (!is_same_node(member.id, self) && !is_same_node(member.id, target))
        others.push_back(member.id);
    std::ranges::sort(others);
    if (relays_.size() > roster.members.size()) // some targets have left
      relays_.clear();
    auto& current = relays_[without_disk(target)];
    if (!others.empty() && (current.has_failed || !std::ranges::binary_search(others, current.node))) {
      auto next = std::ranges::upper_bound(others, current.node);
      current = {next != others.end() ? *next : others.front(), false};
    }
    return others.empty() ? raft_id{} : current.node;
  }

  /// A call has not reached `target` through `via`. Calls that fail together count once.
  void failed(raft_id target, raft_id via) {
    if (auto found = relays_.find(without_disk(target)); found != relays_.end() && found->second.node == via)
      found->second.has_failed = true;
  }

private:
  struct relay {
    raft_id node;
    bool has_failed = false;
  };

  std::map<raft_id, relay> relays_; ///< By target.
};

} // namespace kommander
