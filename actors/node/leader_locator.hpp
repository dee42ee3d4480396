/// Locates a partition and its leader, and explains why this node cannot serve it.
#pragma once

#include "actors/node/leadership_core.hpp"
#include "actors/node/member_links.hpp"

namespace kommander {

/// Returns a partition that exists on other nodes only, or null.
const partition_info* placed_elsewhere(const node_context& node, partition_id id);

class leader_locator {
public:
  leader_locator(const node_context& node, const leadership_core& leaders, const member_links& members)
    : node_{node},
      leadership_{leaders},
      members_{members} {}

  [[nodiscard]] leader_result leader_of(partition_id id) const;
  /// Like `leader_of`, but succeeds only if this node is the ready leader.
  [[nodiscard]] leader_result local_leadership(partition_id id) const;
  /// Explains why `partition` is not running on this node.
  [[nodiscard]] operation_result why_unavailable(partition_id partition) const;
  [[nodiscard]] node_info host_of(partition_id id) const;
  [[nodiscard]] std::string awaited_nodes_text() const;

private:
  const node_context& node_;
  const leadership_core& leadership_;
  const member_links& members_;
};

} // namespace kommander
