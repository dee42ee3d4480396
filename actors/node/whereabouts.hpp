/// Where a partition and its leader are, and why this node cannot serve it.
#pragma once

#include "actors/node/leadership_core.hpp"
#include "actors/node/members.hpp"

namespace kommander {

/// Returns a partition that exists on other nodes only, or null.
const partition_info* placed_elsewhere(const node_context& node, partition_id id);

class whereabouts {
public:
  whereabouts(const node_context& node, const leadership_core& leaders, const member_links& members)
    : node_{node},
      leadership_{leaders},
      members_{members} {}

  [[nodiscard]] leader_result leader_of(partition_id id) const;
  /// As `leader_of`, but successful only if this node leads and is ready.
  [[nodiscard]] leader_result own_leadership(partition_id id) const;
  /// Returns the reason why `partition` does not run on this node.
  [[nodiscard]] operation_result absence(partition_id partition) const;
  [[nodiscard]] node_info host_of(partition_id id) const;
  [[nodiscard]] std::string awaited_text() const;

private:
  const node_context& node_;
  const leadership_core& leadership_;
  const member_links& members_;
};

} // namespace kommander
