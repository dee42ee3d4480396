/// Checks the invariants of a partition map and of each change, independent of the code in actors/.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "kommander/partition_map.hpp"
#include "tests/unit/replicated/roster_checker.hpp"

namespace kommander::test {

class map_checker {
public:
  /// Returns the violated invariant of `next` after the previous map. Empty: none.
  std::string follow(const partition_map& next) {
    auto wrong = check_order(next);
    if (wrong.empty())
      wrong = check_ranges(next);
    if (wrong.empty())
      wrong = check_operations(next);
    if (wrong.empty())
      wrong = check_roster(next.roster);
    if (wrong.empty())
      wrong = check_step(next);
    before_ = next;
    return wrong;
  }

  /// Returns the number of key hashes without an owner.
  static std::uint64_t hashes_without_owner(const partition_map& x) {
    std::uint64_t owned = 0;
    for (const auto& y : x.partitions)
      owned += owns(y) ? size_of(y.range) : 0;
    return std::uint64_t{key_hash_max} + 1 - owned;
  }

private:
  static bool owns(const partition_info& x) {
    return x.routed && x.state != partition_state::removed && x.state != partition_state::receiving;
  }

  static std::uint64_t size_of(const hash_range& x) {
    return std::uint64_t{x.last} - x.first + 1;
  }

  static std::string check_order(const partition_map& x) {
    for (std::size_t i = 0; i < x.partitions.size(); ++i)
      if (!x.partitions[i].id || (i > 0 && x.partitions[i - 1].id >= x.partitions[i].id))
        return "partitions are not in order";
    for (std::size_t i = 1; i < x.operations.size(); ++i)
      if (x.operations[i - 1].id >= x.operations[i].id)
        return "operations are not in order";
    if (x.find(x.next_id) != nullptr)
      return "the next id is in use";
    return {};
  }

  static std::string check_ranges(const partition_map& x) {
    std::vector<hash_range> owned;
    for (const auto& y : x.partitions)
      if (owns(y))
        owned.push_back(y.range);
    std::ranges::sort(owned);
    for (std::size_t i = 0; i < owned.size(); ++i)
      if (!owned[i].is_valid() || (i > 0 && owned[i].first <= owned[i - 1].last))
        return "two partitions own key hashes of " + to_string(owned[i]);
    return {};
  }

  static std::string check_operations(const partition_map& x) {
    std::map<partition_id, operation_id> busy;
    std::size_t over = 0;
    for (const auto& y : x.operations) {
      over += is_over(y.phase) ? 1 : 0;
      for (auto where : {y.source, y.target})
        if (where && !is_over(y.phase) && !busy.emplace(where, y.id).second)
          return "two operations are in progress in partition " + to_string(where);
    }
    for (const auto& y : x.partitions) {
      auto is_settled = y.state == partition_state::active || y.state == partition_state::removed;
      if (!is_settled && !busy.contains(y.id))
        return "partition " + to_string(y.id) + " is " + std::string{to_string(y.state)} + " without an operation";
    }
    return over <= 64 ? "" : "too many ended operations";
  }

  std::string check_step(const partition_map& next) const {
    if (!before_.version || next == before_)
      return {};
    if (next.version != before_.version + 1)
      return "versions must ascend without gaps";
    for (const auto& x : before_.partitions) {
      const auto* y = next.find(x.id);
      auto name = "partition " + to_string(x.id);
      if (y == nullptr && x.state == partition_state::removed && next.was_removed(x.id))
        continue;
      if (y == nullptr)
        return name + " is missing";
      if (x.state == partition_state::removed && *y != x)
        return name + " was removed, and has changed";
      if (x.created != y->created || x.created_by_split != y->created_by_split || x.initial_range != y->initial_range
          || x.routed != y->routed || x.initial_voters != y->initial_voters)
        return name + " has other initial values";
      const auto* now = next.running_at(x.id);
      const auto* was = before_.running_at(x.id);
      auto is_source = now != nullptr && now->source == x.id;
      auto begins_copy = is_source && now->phase == operation_phase::copying;
      auto fences = is_source && now->phase == operation_phase::fencing && (was == nullptr || was->phase != now->phase);
      if (begins_copy && y->current != x.current)
        return name + " has another generation before its fence";
      auto has_changed = (x.state != y->state && !begins_copy) || x.range != y->range || fences;
      if (y->current < x.current || (has_changed && y->current == x.current))
        return name + " has changed within a generation";
    }
    for (const auto& x : next.partitions)
      if (x.state != partition_state::removed && before_.was_removed(x.id))
        return "partition " + to_string(x.id) + " was removed, and exists again";
    for (const auto& x : next.partitions)
      if (auto voters = before_.roster.in_role(member_role::voter);
          before_.find(x.id) == nullptr
          && x.initial_voters != (x.placement.is_placed() ? x.placement.replicas : voters))
        return "partition " + to_string(x.id) + " was not created with the voters of the roster, or where it is placed";
    for (const auto& x : next.partitions)
      if (auto wrong = check_placement(x, next); !wrong.empty())
        return "partition " + to_string(x.id) + wrong;
    auto wrong = check_roster_step(before_.roster, next.roster);
    return wrong.empty() ? check_holes(next) : wrong;
  }

  /// Checks that the voters change in one step, and that each possible voter has the partition.
  std::string check_placement(const partition_info& next, const partition_map& map) const {
    const auto* before = before_.find(next.id);
    const auto& where = next.placement;
    for (auto id : where.replicas)
      if (next.state != partition_state::removed && map.roster.find(id) == nullptr)
        return " is placed on a node that is not a member";
    if (before == nullptr)
      return where.phase == placement_phase::settled ? "" : " begins with a change of its placement";
    const auto& was = before->placement;
    if (where == was)
      return {};
    auto factor_only = was;
    factor_only.factor = where.factor;
    if (where == factor_only)
      return {};
    if (where.version != map.version)
      return " moves without a version";
    if (where.read_only != was.read_only && where.replicas == was.replicas)
      return where.former == was.former && where.phase == was.phase ? "" : " moves with a read-only member";
    switch (where.phase) {
      case placement_phase::settled:
        return was.phase == placement_phase::switching && where.replicas == was.replicas ? ""
                                                                                         : " settles on other nodes";
      case placement_phase::switching: {
        auto stays =
          was.phase == placement_phase::adding && where.replicas == was.replicas && where.former == was.former;
        auto shrinks = std::ranges::includes(where.former, where.replicas);
        auto turns_back = where.replicas == was.former && where.former == was.replicas;
        return (was.phase == placement_phase::switching ? turns_back : stays || shrinks) ? "" : " switches too early";
      }
      default:
        if (was.phase == placement_phase::switching)
          return " adds replicas during a switch";
        return was.phase == placement_phase::adding && where.former != was.former ? " loses its former voters" : "";
    }
  }

  /// Checks that only removals and creations of routed partitions change the number of key hashes without an owner.
  std::string check_holes(const partition_map& next) const {
    auto expected = hashes_without_owner(before_);
    for (const auto& x : next.operations) {
      const auto* was = before_.find(x.id);
      const auto& source = *next.find(x.source);
      if (x.kind == operation_kind::remove && source.routed) {
        auto is_by_force = was == nullptr && x.phase == operation_phase::done; // perhaps of a partition without keys
        auto ends =
          is_by_force ? owns(*before_.find(x.source)) : x.phase == operation_phase::committed && was->phase != x.phase;
        expected += ends ? size_of(source.range) : 0;
      }
      if (x.kind == operation_kind::create && was == nullptr && source.routed)
        expected -= size_of(source.range);
    }
    return expected == hashes_without_owner(next) ? "" : "key hashes have lost or got an owner";
  }

  partition_map before_;
};

} // namespace kommander::test
