/// Rejects stale goals for the members of a group. A former leader of partition 0 may send them. Pure.
#pragma once

#include <algorithm>
#include <string>

#include "actors/peers/node_request.hpp"

namespace kommander {

class stale_goal_filter {
public:
  /// Returns why the group's leader must not follow the goal of `request`. If it may, the result is empty, and older
  /// goals are rejected from then on. `map` is the partition map of this node, or null. `logged` is the placement
  /// of the group's last configuration: after a restart, the map may be older.
  std::string take(const group_request& request, const partition_map* map, map_version logged = {}) {
    const auto* here = map != nullptr ? map->find(request.partition) : nullptr;
    auto known_placement = here != nullptr && here->placement.is_placed() ? here->placement.version : map_version{};
    auto placement = std::max({placement_, known_placement, logged});
    if (request.placed < placement)
      return too_old("replicas", request.placed, placement);
    placement_ = request.placed;
    if (request.placed)
      return {};
    // A goal that leads to the next roster names the version before it, so the previous version is still valid.
    auto known = map != nullptr ? map->roster.version : roster_version{};
    auto oldest = std::max(roster_, known ? known - 1 : known);
    if (request.version < oldest)
      return too_old("roster", request.version, oldest);
    roster_ = request.version;
    return {};
  }

private:
  template <class Version>
  static std::string too_old(const char* subject, Version goal, Version known) {
    return "the goal is of version " + to_string(goal) + " of the " + subject + "; version " + to_string(known)
           + " is known to the group's leader";
  }

  roster_version roster_; ///< Of the last accepted goal.
  map_version placement_; ///< Of the last accepted goal, if the partition has a placement.
};

} // namespace kommander
