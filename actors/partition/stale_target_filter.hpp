/// Rejects stale membership targets, which a deposed leader of partition 0 may still send. Pure.
#pragma once

#include <algorithm>
#include <string>

#include "actors/rpc/node_request.hpp"

namespace kommander {

class stale_target_filter {
public:
  /// Returns why the group's leader must ignore the target in `request`. An empty result accepts it, and older targets
  /// are rejected from then on. `map` is the local partition map, or null. `logged` is the placement version in the
  /// group's latest configuration, which may be newer than the map after a restart.
  std::string check(const group_request& request, const partition_map* map, map_version logged = {}) {
    const auto* here = map != nullptr ? map->find(request.partition) : nullptr;
    auto known_placement = here != nullptr && here->placement.is_placed() ? here->placement.version : map_version{};
    auto placement = std::max({placement_, known_placement, logged});
    if (request.placed < placement)
      return too_old("replicas", request.placed, placement);
    placement_ = request.placed;
    if (request.placed)
      return {};
    // A target that leads to the next roster carries the preceding version, so that version is still valid.
    auto known = map != nullptr ? map->roster.version : roster_version{};
    auto oldest = std::max(roster_, known ? known - 1 : known);
    if (request.version < oldest)
      return too_old("roster", request.version, oldest);
    roster_ = request.version;
    return {};
  }

private:
  template <class Version>
  static std::string too_old(const char* subject, Version target, Version known) {
    return "the target is from version " + to_string(target) + " of the " + subject + "; version " + to_string(known)
           + " is known to the group's leader";
  }

  roster_version roster_; ///< Version of the last accepted target.
  map_version placement_; ///< Likewise, if the partition has its own placement.
};

} // namespace kommander
