/// Checks the invariants of a roster and of each change, independent of the code in actors/.
#pragma once

#include <algorithm>
#include <string>

#include "actors/replicated/roster_steps.hpp"
#include "kommander/partition_map.hpp"

namespace kommander::test {

/// Returns the violated invariant of `next`. Empty: none.
inline std::string check_roster(const cluster_roster& next) {
  std::size_t voters = 0;
  for (std::size_t i = 0; i < next.members.size(); ++i) {
    const auto& x = next.members[i];
    auto name = "node " + to_string(x.id);
    if (!x.id || (i > 0 && next.members[i - 1].id >= x.id))
      return "members are not in order";
    if (x.address.host.empty() || x.address.host.size() > 255 || x.zone.size() > 64)
      return name + " has no valid address";
    if (!x.joined || x.joined > next.version)
      return name + " has joined in the future";
    if (x.evicted && x.role != member_role::leaving)
      return name + " is evicted and stays";
    voters += x.role == member_role::voter ? 1 : 0;
  }
  if (next.members.size() > 64)
    return "there are too many members";
  return voters > 0 || !next.version ? "" : "there is no voter";
}

/// Returns the violated invariant of a member's change from `x` to `y`. Empty: none.
inline std::string check_member_step(const member_info& x, const member_info& y) {
  auto name = "node " + to_string(x.id);
  if (x.joined != y.joined)
    return name + " has joined twice";
  if (x.maintenance != y.maintenance) {
    auto unchanged = y;
    unchanged.maintenance = x.maintenance;
    return unchanged == x ? "" : name + " has changed together with its maintenance";
  }
  auto has_moved = x.address != y.address || x.zone != y.zone || x.name != y.name || x.client != y.client;
  if (has_moved && (x.role != y.role || x.role == member_role::leaving))
    return name + " has changed its address together with its role, or while leaving";
  if (x.role == member_role::voter && y.role == member_role::learner)
    return name + " has lost its vote without leaving";
  if (x.role == member_role::leaving && y.role == member_role::voter)
    return name + " votes again before it has caught up";
  if (x.role == member_role::leaving && y.role == member_role::leaving && !x.evicted)
    return name + " has lost its own request to leave";
  return {};
}

inline std::string check_roster_step(const cluster_roster& before, const cluster_roster& next) {
  if (next == before)
    return {};
  if (next.version != before.version + 1)
    return "versions of the roster must ascend without gaps";
  std::size_t changes = 0;
  for (const auto& x : before.members) {
    const auto* y = next.find(x.id);
    if (y != nullptr && *y == x)
      continue;
    ++changes;
    if (y == nullptr && x.role != member_role::leaving)
      return "node " + to_string(x.id) + " was removed without leaving";
    if (auto wrong = y != nullptr ? check_member_step(x, *y) : std::string{}; !wrong.empty())
      return wrong;
  }
  for (const auto& x : next.members) {
    if (before.find(x.id) != nullptr)
      continue;
    ++changes;
    if (x.role != member_role::learner || x.joined != next.version)
      return "node " + to_string(x.id) + " is new, but not a learner";
    for (const auto& y : before.members) {
      if (!is_same_node(x.id, y.id) || y.role == member_role::leaving)
        continue;
      const auto* replaced = next.find(y.id);
      if (replaced == nullptr || !replaced->evicted)
        return "node " + to_string(x.id) + " is a member with two disks";
      --changes; // it leaves in the same step
    }
  }
  return changes == 1 ? "" : std::to_string(changes) + " members have changed in one step";
}

} // namespace kommander::test
