/// Log of map commands with its map. Checks each step.
#pragma once

#include <caf/test/unit_test.hpp>

#include <string>

#include "actors/replicated/map_state.hpp"
#include "tests/unit/replicated/map_checker.hpp"
#include "tests/unit/replicated/rosters.hpp"

namespace kommander::test {

using phase = operation_phase;

class map_story {
public:
  map_story() = default;

  explicit map_story(std::uint64_t partitions, std::uint64_t members = 3) {
    commit(map_initialize{partitions, first_members(members)});
  }

  map_outcome commit(const map_command& x) {
    auto before = state.map();
    last = state.apply(log_index{++index}, x);
    auto wrong = checker_.follow(state.map());
    if (!wrong.empty())
      CAF_ERROR(wrong);
    CAF_CHECK_EQUAL(last.changed, !(state.map() == before));
    CAF_CHECK_EQUAL(last.code == status::success, last.reason.empty());
    if (!before.version && last.changed)
      for (const auto& made : state.map().partitions)
        CAF_CHECK(
          made.initial_voters
          == (made.placement.is_placed() ? made.placement.replicas : state.map().roster.in_role(member_role::voter)));
    return last;
  }

  /// Commits a command. Returns "changed", "success" if the map is unchanged, or the error's status.
  std::string word(const map_command& x) {
    auto outcome = commit(x);
    return outcome.changed ? "changed" : std::string{to_string(outcome.code)};
  }

  map_outcome create(std::uint64_t id) {
    return commit(map_create{partition_id{id}, false, {}});
  }

  operation_id split(std::uint64_t source, std::uint32_t boundary = any_key, std::uint64_t target = 0) {
    map_begin_operation x;
    x.source = partition_id{source};
    x.target = partition_id{target};
    x.routed = true;
    x.boundary = boundary;
    return commit(x).operation;
  }

  operation_id merge(std::uint64_t source, std::uint64_t survivor) {
    map_begin_operation x;
    x.kind = operation_kind::merge;
    x.source = partition_id{source};
    x.target = partition_id{survivor};
    return commit(x).operation;
  }

  operation_id remove(std::uint64_t id, bool allow_unowned_range = true) {
    map_begin_operation x;
    x.kind = operation_kind::remove;
    x.source = partition_id{id};
    x.allow_unowned_range = allow_unowned_range;
    return commit(x).operation;
  }

  /// Creates and removes partitions, until the map has forgotten those that were removed before.
  void forget_removed() {
    map_begin_operation x;
    x.kind = operation_kind::remove;
    x.force = true;
    for (std::size_t i = 0; i < map_state::ended_operations_max / 2; ++i) {
      x.source = create(0).partition;
      commit(x);
    }
  }

  map_outcome advance(operation_id id, phase from, phase to, std::string reason = {}) {
    return commit(map_advance{id, from, to, std::move(reason)});
  }

  void commit_operation(operation_id id) {
    advance(id, phase::copying, phase::fencing);
    advance(id, phase::fencing, phase::committed);
  }

  void finish(operation_id id) {
    commit_operation(id);
    advance(id, phase::committed, phase::done);
  }

  void fail(operation_id id, phase from, std::string reason = "failure") {
    advance(id, from, phase::rolling_back, std::move(reason));
    advance(id, phase::rolling_back, phase::failed);
  }

  const partition_info& partition(std::uint64_t id) const {
    const auto* x = state.map().find(partition_id{id});
    CAF_REQUIRE(x != nullptr);
    return *x;
  }

  const operation_info& operation(operation_id id) const {
    const auto* x = state.map().find(id);
    CAF_REQUIRE(x != nullptr);
    return *x;
  }

  /// Returns all partitions in the form "1 active [0, 9] g1".
  std::string text() const {
    std::string result;
    for (const auto& x : state.map().partitions)
      result += (result.empty() ? "" : "; ") + to_string(x.id) + " " + std::string{to_string(x.state)} + " "
                + (x.routed ? to_string(x.range) : "unrouted") + " g" + to_string(x.current);
    return result;
  }

  map_state state;
  map_outcome last;
  std::uint64_t index = 0;

private:
  map_checker checker_;
};

} // namespace kommander::test
