/// State of the other members, as this node's failure detector sees it. Free of CAF.
///
/// It is advisory: it suggests when to look for a new leader and which nodes to contact, but never decides who votes.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "kommander/types.hpp"

namespace kommander {

enum class liveness : std::uint8_t {
  alive = 0,
  suspect = 1, ///< Failed both direct and indirect probes, but can still refute the suspicion.
  dead = 2,    ///< Has not refuted the suspicion in time.
};

std::string_view to_string(liveness state) noexcept;

struct node_liveness {
  raft_id node;
  liveness state = liveness::alive;
  std::uint64_t incarnation = 0; ///< Incremented by the node itself when it refutes a suspicion or restarts.
  time_point since{};            ///< Local time of the last state change.
};

/// Immutable view of all members except this node, sorted by id.
struct liveness_view {
  std::uint64_t version = 0; ///< Increases with every change.
  std::vector<node_liveness> nodes;

  /// Returns null for a node that is not a member.
  [[nodiscard]] const node_liveness* find(raft_id id) const noexcept;
};

using liveness_view_ptr = std::shared_ptr<const liveness_view>;

} // namespace kommander
