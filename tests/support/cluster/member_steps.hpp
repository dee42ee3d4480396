/// Membership changes in a keyed cluster.
#pragma once

#include <caf/test/unit_test.hpp>

#include <algorithm>

#include "tests/support/cluster/keyed_cluster.hpp"

namespace cluster_test {

inline kommander::operation_result join_of(keyed_cluster& x, std::size_t number) {
  auto response = x.ask<kommander::operation_result>(x.node(number), kommander::wait_for_join{});
  x.run([&] { return response->done(); }, std::chrono::seconds{60});
  return x.await(response);
}

inline kommander::membership_result change_of(keyed_cluster& x, std::size_t number,
                                              const kommander::change_membership& what) {
  auto response = x.ask<kommander::membership_result>(x.node(number), what);
  x.run([&] { return response->done(); }, std::chrono::seconds{120});
  return x.await(response);
}

/// Adds a node, and waits until it is a voter.
inline std::size_t grow(keyed_cluster& x) {
  auto number = x.add_node();
  CAF_REQUIRE(x.start(number).ok());
  auto joined = join_of(x, number);
  CAF_CHECK_EQUAL(joined.reason, "");
  CAF_CHECK(joined.code == kommander::status::success);
  return number;
}

/// Starts crashed nodes with empty disks. Returns the previous version of the roster.
inline kommander::roster_version start_with_empty_disks(keyed_cluster& x, const std::vector<std::size_t>& numbers) {
  auto before = x.roster().version;
  for (auto number : numbers) {
    *x.disks[number - 1] = {};
    x.replace_disk(number);
    CAF_REQUIRE(x.start(number).ok());
  }
  return before;
}

/// Runs until these nodes are voters that have joined after version `before` of the roster.
inline bool wait_for_new_disks(keyed_cluster& x, const std::vector<std::size_t>& numbers,
                               kommander::roster_version before) {
  auto has_joined = [&](std::size_t number) {
    const auto known = x.roster();
    const auto* found = known.find(kommander::raft_id{number});
    return found != nullptr && found->joined > before && found->role == kommander::member_role::voter;
  };
  auto are_voters = x.run([&] { return std::ranges::all_of(numbers, has_joined); }, std::chrono::seconds{120});
  x.run([] { return false; }, std::chrono::seconds{1}); // the groups follow the roster
  return are_voters;
}

/// Does both. The groups may not have released the former disks yet: see `wait_for_voters`.
inline bool replace_disks(keyed_cluster& x, const std::vector<std::size_t>& numbers) {
  return wait_for_new_disks(x, numbers, start_with_empty_disks(x, numbers));
}

/// Waits until `more` further words of the writers are acknowledged.
inline bool writes_on(keyed_cluster& x, std::size_t more) {
  auto goal = x.acknowledged() + more;
  return x.run([&] { return x.acknowledged() >= goal; }, std::chrono::seconds{60});
}

} // namespace cluster_test
