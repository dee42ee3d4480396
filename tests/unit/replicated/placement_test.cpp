/// Choice of nodes for replicas, steps of a placement, and plans for moves.
#define CAF_SUITE placement
#include <caf/test/unit_test.hpp>

#include <set>

#include "actors/coordinator/placement/placement_planner.hpp"
#include "actors/replicated/placement_steps.hpp"
#include "actors/replicated/replica_selector.hpp"
#include "actors/rpc/leader_cache.hpp"
#include "tests/unit/replicated/map_story.hpp"

using namespace kommander;
using namespace kommander::test;

namespace {

std::vector<raft_id> nodes(const std::vector<std::uint64_t>& all) {
  std::vector<raft_id> result;
  for (auto x : all)
    result.emplace_back(x);
  return result;
}

/// Cluster with the voters 1 to `members`. `zones`: the zone of each node.
class stage {
public:
  stage(std::uint64_t members, std::uint64_t partitions, std::uint32_t factor, std::vector<std::string> zones = {}) {
    auto first = first_members(members);
    for (std::size_t i = 0; i < zones.size(); ++i)
      first[i].zone = zones[i];
    story.commit(map_initialize{partitions, std::move(first), factor});
  }

  std::string place(std::uint64_t partition, placement_phase to, std::vector<std::uint64_t> replicas = {}) {
    return story.word(map_place_replicas{partition_id{partition}, where(partition).version, to, nodes(replicas)});
  }

  const partition_placement& where(std::uint64_t partition) const {
    return story.partition(partition).placement;
  }

  void leave(std::uint64_t node, bool evicted = false) {
    story.commit(member_change{member_step::leave, raft_id{node}, {}, {}, evicted, {}});
  }

  std::vector<map_place_replicas> plan(const std::vector<std::uint64_t>& alive, std::size_t moves_max = 100,
                                       bool balance = false) {
    return plan_placement(story.state.map(), nodes(alive), {moves_max, balance});
  }

  std::size_t load(std::uint64_t node) const {
    std::size_t result = 0;
    for (const auto& x : story.state.map().partitions)
      result += x.placement.is_placed() && x.placement.hosts(raft_id{node}) ? 1 : 0;
    return result;
  }

  /// Carries out all plans until there are none. Returns the number of moved partitions.
  std::size_t settle(const std::vector<std::uint64_t>& alive, bool balance) {
    std::size_t moved = 0;
    for (auto round = 0; round < 1000; ++round) {
      auto steps = plan(alive, 3, balance);
      if (steps.empty())
        return moved;
      for (const auto& x : steps) {
        ++moved;
        CAF_CHECK_EQUAL(story.word(x), "changed");
        auto id = x.partition.value();
        if (where(id).phase == placement_phase::adding)
          CAF_CHECK_EQUAL(place(id, placement_phase::switching), "changed");
        CAF_CHECK_EQUAL(place(id, placement_phase::settled), "changed");
      }
    }
    CAF_ERROR("plans never end");
    return moved;
  }

  map_story story;
};

} // namespace

// -- choice ---------------------------------------------------------------------------------------------------------

CAF_TEST(new partitions are spread evenly) {
  stage x{5, 10, 3};
  for (std::uint64_t i = 1; i <= 5; ++i)
    CAF_CHECK_EQUAL(x.load(i), 6u);
  for (const auto& each : x.story.state.map().partitions) {
    CAF_CHECK_EQUAL(each.placement.replicas.size(), 3u);
    CAF_CHECK(each.initial_voters == each.placement.replicas);
    CAF_CHECK(each.placement.version == each.created);
  }
}

CAF_TEST(a partition uses as many zones as possible) {
  stage x{6, 12, 3, {"a", "a", "a", "b", "b", "c"}};
  for (const auto& each : x.story.state.map().partitions) {
    std::set<std::string> zones;
    for (auto id : each.placement.replicas)
      zones.insert(x.story.state.map().roster.find(id)->zone);
    CAF_CHECK_EQUAL(zones.size(), 3u);
  }
}

CAF_TEST(without enough nodes there are fewer replicas and without a factor every voter has one) {
  stage few{2, 2, 5};
  CAF_CHECK(few.where(1).replicas == ids({1, 2}));
  stage all{3, 2, 0};
  CAF_CHECK(!all.where(1).is_placed());
  CAF_CHECK(all.where(1).hosts(raft_id{9}));
  CAF_CHECK(all.story.partition(1).initial_voters == ids({1, 2, 3}));
}

CAF_TEST(a partition may have its own replication factor and a split copies it) {
  stage x{5, 1, 3};
  x.story.commit(map_create{partition_id{7}, false, {}, 1});
  CAF_CHECK_EQUAL(x.where(7).replicas.size(), 1u);
  map_begin_operation split;
  split.source = partition_id{7};
  x.story.commit(split);
  CAF_CHECK_EQUAL(x.where(x.story.last.partition.value()).factor, 1u);
  CAF_CHECK_EQUAL(x.where(x.story.last.partition.value()).replicas.size(), 1u);
}

CAF_TEST(each partition keeps a replica outside maintenance) {
  stage x{4, 1, 2};
  auto replicas = x.where(1).replicas;
  CAF_REQUIRE_EQUAL(replicas.size(), 2u);
  auto begin = [&](raft_id node) { return x.story.word(step_of(member_step::begin_maintenance, node.value())); };
  CAF_CHECK_EQUAL(begin(replicas[0]), "changed");
  CAF_CHECK_EQUAL(begin(replicas[1]), "insufficient_voters");
  CAF_CHECK_NOT_EQUAL(x.story.last.reason.find("partition 1 has no replica on another voter"), std::string::npos);
  CAF_CHECK_EQUAL(begin(replicas[0]), "success"); // a duplicate
  for (std::uint64_t id = 1; id <= 4; ++id)
    if (std::ranges::find(replicas, raft_id{id}) == replicas.end()) {
      CAF_CHECK_EQUAL(begin(raft_id{id}), "changed");
      break;
    }
}

CAF_TEST(new partitions avoid nodes in maintenance) {
  stage x{4, 1, 3};
  x.story.commit(step_of(member_step::begin_maintenance, 2));
  for (std::uint64_t id = 10; id < 14; ++id) {
    x.story.create(id);
    CAF_CHECK(!x.where(id).hosts(raft_id{2}));
  }
}

CAF_TEST(a preferred leader is a member or a zone of members) {
  stage x{3, 2, 0, {"a", "a", "b"}};
  auto prefer = [&](std::uint64_t partition, leader_preference preferred) {
    return x.story.word(map_prefer_leader{partition_id{partition}, std::move(preferred)});
  };
  CAF_CHECK_EQUAL(prefer(1, {raft_id{with_new_disk(3)}, {}}), "changed");
  CAF_CHECK(x.story.partition(1).preferred == (leader_preference{raft_id{3}, {}})); // with each disk
  CAF_CHECK_EQUAL(prefer(1, {raft_id{3}, {}}), "success");
  CAF_CHECK_EQUAL(prefer(0, {{}, "b"}), "changed");
  const auto& map = x.story.state.map();
  CAF_CHECK_EQUAL(map.preference_of(x.story.partition(1)).node, raft_id{3});
  CAF_CHECK_EQUAL(map.preference_of(x.story.partition(2)).zone, "b");
  CAF_CHECK_EQUAL(prefer(1, {raft_id{9}, {}}), "member_not_found");
  CAF_CHECK_EQUAL(prefer(1, {{}, "c"}), "invalid_argument");
  CAF_CHECK_EQUAL(prefer(1, {raft_id{3}, "b"}), "invalid_argument");
  CAF_CHECK_EQUAL(prefer(9, {raft_id{3}, {}}), "unknown_partition");
  auto operation = x.story.split(1);
  CAF_CHECK_EQUAL(x.story.partition(x.story.operation(operation).target.value()).preferred.node, raft_id{3});
  CAF_CHECK_EQUAL(prefer(1, {}), "changed");
  CAF_CHECK_EQUAL(map.preference_of(x.story.partition(1)).zone, "b");
}

CAF_TEST(too many replicas are rejected) {
  stage x{3, 1, 3};
  CAF_CHECK_EQUAL(x.story.word(map_replication{partition_id{}, 65}), "invalid_argument");
  CAF_CHECK_EQUAL(x.story.word(map_create{partition_id{9}, false, {}, 65}), "invalid_argument");
  CAF_CHECK_EQUAL(x.story.word(map_replication{partition_id{9}, 3}), "unknown_partition");
  CAF_CHECK_EQUAL(x.story.word(map_replication{partition_id{1}, 3}), "changed");
  CAF_CHECK_EQUAL(x.story.word(map_replication{partition_id{1}, 3}), "success");
  CAF_CHECK_EQUAL(x.story.word(map_initialize{1, first_members(3), 65}), "invalid_argument");
}

// -- steps ----------------------------------------------------------------------------------------------------------

CAF_TEST(replicas move in three steps and only in this order) {
  stage x{4, 1, 2};
  const auto before = x.where(1);
  CAF_CHECK(before.replicas == ids({1, 2}));
  CAF_CHECK_EQUAL(x.place(1, placement_phase::switching), "errored");
  CAF_CHECK_EQUAL(x.place(1, placement_phase::settled), "errored");
  CAF_CHECK_EQUAL(x.place(1, placement_phase::adding, {2, 3}), "changed");
  CAF_CHECK(x.where(1).former == ids({1, 2}));
  CAF_CHECK(x.where(1).phase == placement_phase::adding);
  CAF_CHECK(x.where(1).hosts(raft_id{1}) && x.where(1).hosts(raft_id{3}) && !x.where(1).hosts(raft_id{4}));
  CAF_CHECK_EQUAL(x.place(1, placement_phase::settled), "errored");
  CAF_CHECK_EQUAL(x.place(1, placement_phase::adding, {2, 4}), "changed"); // other replicas
  CAF_CHECK(x.where(1).former == ids({1, 2}));
  CAF_CHECK(!x.where(1).hosts(raft_id{3}));
  CAF_CHECK_EQUAL(x.place(1, placement_phase::switching), "changed");
  CAF_CHECK_EQUAL(x.place(1, placement_phase::adding, {2, 3}), "errored");
  CAF_CHECK_EQUAL(x.place(1, placement_phase::settled), "changed");
  CAF_CHECK(x.where(1).former.empty());
  CAF_CHECK(x.where(1).replicas == ids({2, 4}));
  CAF_CHECK(x.story.partition(1).initial_voters == ids({1, 2}));
}

CAF_TEST(a change that only removes replicas does not wait for a new one) {
  stage x{3, 1, 0};
  CAF_CHECK_EQUAL(x.place(1, placement_phase::adding, {1, 3}), "changed");
  CAF_CHECK(x.where(1).phase == placement_phase::switching);
  CAF_CHECK(x.where(1).former == ids({1, 2, 3}));
}

CAF_TEST(a switch to an evicted node turns back) {
  stage x{4, 1, 2};
  x.place(1, placement_phase::adding, {2, 3});
  x.place(1, placement_phase::switching);
  CAF_CHECK(x.plan({1, 2, 4}).empty()); // node 3 may return
  x.leave(3, true);
  auto steps = x.plan({1, 2, 4});
  CAF_REQUIRE_EQUAL(steps.size(), 1u);
  CAF_CHECK_EQUAL(x.story.word(steps.front()), "changed");
  CAF_CHECK(x.where(1).replicas == ids({1, 2}));
  CAF_CHECK(x.where(1).hosts(raft_id{3})); // it may vote already
  CAF_CHECK_EQUAL(x.place(1, placement_phase::settled), "changed");
  CAF_CHECK(!x.where(1).hosts(raft_id{3}));
}

CAF_TEST(a step for another version is rejected) {
  stage x{3, 1, 2};
  const auto old = x.where(1).version;
  CAF_CHECK_EQUAL(x.place(1, placement_phase::adding, {1, 3}), "changed");
  CAF_CHECK_EQUAL(x.story.word(map_place_replicas{partition_id{1}, old, placement_phase::adding, ids({2, 3})}),
                  "stale_membership");
  CAF_CHECK_EQUAL(x.story.word(map_place_replicas{partition_id{1}, old, placement_phase::switching, {}}),
                  "stale_membership");
}

CAF_TEST(each member may have been a voter of a partition that followed the roster) {
  stage x{4, 1, 0};
  x.leave(4);
  x.story.commit(joining(5));
  x.story.commit(map_replication{partition_id{}, 2});
  auto steps = x.plan({1, 2, 3});
  CAF_REQUIRE_EQUAL(steps.size(), 1u);
  CAF_CHECK_EQUAL(x.story.word(steps[0]), "changed");
  CAF_CHECK(x.where(1).phase == placement_phase::switching);
  CAF_CHECK(x.where(1).former == ids({1, 2, 3, 4, 5}));
}

CAF_TEST(only voters get replicas) {
  stage x{3, 1, 2};
  for (auto wrong : {std::vector<std::uint64_t>{}, {0, 1}, {1, 1}, {2, 1}, {1, 9}})
    CAF_CHECK_EQUAL(x.place(1, placement_phase::adding, wrong), "invalid_argument");
  x.leave(3);
  CAF_CHECK_EQUAL(x.place(1, placement_phase::adding, {1, 3}), "invalid_argument");
  CAF_CHECK_EQUAL(x.story.word(map_place_replicas{partition_id{5}, map_version{1}, placement_phase::adding, ids({1})}),
                  "unknown_partition");
}

CAF_TEST(a member stays in the roster while it has a replica) {
  stage x{3, 1, 2};
  x.leave(1);
  CAF_CHECK_EQUAL(x.story.word(member_change{member_step::remove, raft_id{1}, {}, {}, false, {}}), "errored");
  CAF_CHECK_EQUAL(x.place(1, placement_phase::adding, {2, 3}), "changed");
  CAF_CHECK_EQUAL(x.place(1, placement_phase::switching), "changed");
  CAF_CHECK_EQUAL(x.story.word(member_change{member_step::remove, raft_id{1}, {}, {}, false, {}}), "errored");
  CAF_CHECK_EQUAL(x.place(1, placement_phase::settled), "changed");
  CAF_CHECK_EQUAL(x.story.word(member_change{member_step::remove, raft_id{1}, {}, {}, false, {}}), "changed");
}

CAF_TEST(the map survives its encoding in each phase) {
  stage x{4, 2, 2};
  x.story.commit(map_replication{partition_id{2}, 3});
  auto check = [&] {
    std::string written;
    byte_writer out{written};
    x.story.state.encode(out);
    byte_reader in{bytes::copy(written)};
    CAF_CHECK(map_state::decode(in) == x.story.state);
    CAF_CHECK(in.complete());
  };
  check();
  x.place(1, placement_phase::adding, {3, 4});
  check();
  x.place(1, placement_phase::switching);
  check();
  x.place(1, placement_phase::settled);
  check();
}

// -- plans ----------------------------------------------------------------------------------------------------------

CAF_TEST(without a need or a placement there is no plan) {
  CAF_CHECK((stage{4, 4, 2}.plan({1, 2, 3, 4}).empty()));
  CAF_CHECK((stage{4, 4, 2}.plan({1, 2, 3, 4}, 100, true).empty()));
  CAF_CHECK((stage{4, 4, 0}.plan({1, 2, 3, 4}, 100, true).empty()));
}

CAF_TEST(a leaving node is replaced by the alive node with the fewest replicas) {
  stage x{6, 6, 3};
  x.leave(2);
  auto steps = x.plan({1, 2, 3, 4, 6});
  CAF_CHECK_EQUAL(steps.size(), 3u);
  for (const auto& step : steps) {
    CAF_CHECK(std::ranges::find(step.replicas, raft_id{2}) == step.replicas.end());
    CAF_CHECK(std::ranges::find(step.replicas, raft_id{5}) == step.replicas.end()
              || x.where(step.partition.value()).hosts(raft_id{5}));
    CAF_CHECK_EQUAL(step.replicas.size(), 3u);
  }
}

CAF_TEST(without a substitute for a leaving node there is one replica fewer) {
  stage x{2, 1, 2};
  x.leave(2);
  auto steps = x.plan({1, 2});
  CAF_REQUIRE_EQUAL(steps.size(), 1u);
  CAF_CHECK(steps[0].replicas == ids({1}));
}

CAF_TEST(a dead member that has not left is not replaced) {
  stage x{5, 5, 2};
  CAF_CHECK(x.plan({1, 2, 3, 4}).empty());
}

CAF_TEST(the number of concurrent moves is limited and urgent ones go first) {
  stage x{6, 12, 2};
  x.story.commit(map_replication{partition_id{}, 3});
  CAF_CHECK_EQUAL(x.plan({1, 2, 3, 4, 5, 6}, 3).size(), 3u);
  x.leave(6);
  auto steps = x.plan({1, 2, 3, 4, 5, 6}, 2);
  CAF_REQUIRE_EQUAL(steps.size(), 2u);
  for (const auto& step : steps)
    CAF_CHECK(x.where(step.partition.value()).hosts(raft_id{6}));
  x.story.commit(map_command{steps[0]});
  CAF_CHECK_EQUAL(x.plan({1, 2, 3, 4, 5, 6}, 2).size(), 1u); // one moves already
}

CAF_TEST(a partition that has lost its majority does not move and does not stop other moves) {
  stage x{5, 10, 3};
  const std::vector<std::uint64_t> left{1, 4, 5};
  auto dead_of = [&](std::uint64_t id) { return x.where(id).hosts(raft_id{2}) + x.where(id).hosts(raft_id{3}); };
  std::set<std::uint64_t> lost, hurt;
  for (std::uint64_t id = 1; id <= 10; ++id) {
    if (dead_of(id) == 2)
      lost.insert(id);
    else if (dead_of(id) == 1)
      hurt.insert(id);
  }
  CAF_REQUIRE(lost.size() >= 2 && !hurt.empty());
  // One partition moves already when its nodes die.
  auto to = x.where(*lost.begin()).replicas;
  std::erase_if(to, [](raft_id id) { return id != raft_id{2} && id != raft_id{3}; });
  to.insert(to.begin(), raft_id{1});
  if (to == x.where(*lost.begin()).replicas)
    to = {raft_id{2}, raft_id{3}, raft_id{5}};
  CAF_REQUIRE_EQUAL(x.story.word(map_place_replicas{partition_id{*lost.begin()}, x.where(*lost.begin()).version,
                                                    placement_phase::adding, to}),
                    "changed");
  x.leave(2, true);
  x.leave(3, true);
  auto moved = [&](std::size_t at_a_time) {
    std::set<std::uint64_t> result;
    for (const auto& step : x.plan(left, at_a_time))
      result.insert(step.partition.value());
    return result;
  };
  CAF_CHECK(moved(100) == hurt);
  CAF_CHECK_EQUAL(moved(1).size(), 1u);
  // The moves continue when one of the two nodes is back, although it is not a voter of the roster.
  auto with_one = x.plan({1, 2, 4, 5});
  CAF_CHECK_EQUAL(with_one.size(), hurt.size() + lost.size());
}

CAF_TEST(a learner that leaves while it is added is replaced) {
  stage x{4, 1, 2};
  x.place(1, placement_phase::adding, {1, 3});
  x.leave(3, true);
  auto steps = x.plan({1, 2, 4}, 1);
  CAF_REQUIRE_EQUAL(steps.size(), 1u);
  CAF_CHECK(std::ranges::find(steps[0].replicas, raft_id{3}) == steps[0].replicas.end());
  CAF_CHECK_EQUAL(x.story.word(steps[0]), "changed");
}

CAF_TEST(a partition does not move during a split) {
  stage x{4, 1, 2};
  x.story.split(1);
  x.leave(1);
  for (const auto& step : x.plan({1, 2, 3, 4}))
    CAF_CHECK(step.partition != partition_id{1});
}

CAF_TEST(balancing ends with about the same number of replicas per node) {
  stage x{6, 20, 3};
  for (std::uint64_t i : {4, 5, 6})
    x.leave(i);
  x.settle({1, 2, 3, 4, 5, 6}, false);
  for (std::uint64_t i : {4, 5, 6})
    CAF_CHECK_EQUAL(x.load(i), 0u);
  for (std::uint64_t i : {4, 5, 6}) {
    x.story.commit(member_change{member_step::stay, raft_id{i}, {}, {}, false, {}});
    x.story.commit(member_change{member_step::promote, raft_id{i}, {}, {}, false, {}});
  }
  CAF_CHECK_EQUAL(x.settle({1, 2, 3, 4, 5, 6}, false), 0u);
  auto moved = x.settle({1, 2, 3, 4, 5, 6}, true);
  CAF_CHECK_EQUAL(moved, 30u); // one replica per step
  for (std::uint64_t i = 1; i <= 6; ++i)
    CAF_CHECK_EQUAL(x.load(i), 10u);
}

CAF_TEST(balancing spreads replicas over zones) {
  stage x{4, 3, 2, {"a", "a", "b", "b"}};
  x.place(1, placement_phase::adding, {1, 2});
  x.place(1, placement_phase::switching);
  x.place(1, placement_phase::settled);
  x.settle({1, 2, 3, 4}, true);
  auto in_a = x.where(1).hosts(raft_id{1}) + x.where(1).hosts(raft_id{2});
  CAF_CHECK_EQUAL(in_a, 1);
}

// -- leaders on other nodes -----------------------------------------------------------------------------------------

CAF_TEST(a partition that follows the roster may be on every member) {
  partition_map map;
  map.roster = {roster_version{1}, first_members(3)};
  map.partitions.push_back({});
  map.partitions.back().id = partition_id{1};
  CAF_CHECK(leader_cache::candidates_for(&map, partition_id{1}).replicas == ids({1, 2, 3}));
  map.partitions.back().placement.replicas = ids({2});
  CAF_CHECK(leader_cache::candidates_for(&map, partition_id{1}).replicas == ids({2}));
  CAF_CHECK(!leader_cache::candidates_for(&map, partition_id{2}).is_placed());
  CAF_CHECK(!leader_cache::candidates_for(nullptr, partition_id{1}).is_placed());
}

CAF_TEST(a node that has denied its leadership is not asked as the leader) {
  leader_cache x;
  const partition_id p{1};
  CAF_CHECK(!x.has_denied_leadership(p, raft_id{2}));
  x.record_response(p, raft_id{2}, status::node_is_not_leader, raft_id{3});
  CAF_CHECK(x.has_denied_leadership(p, raft_id{2}));
  CAF_CHECK(!x.has_denied_leadership(p, raft_id{3}));
  x.record_response(p, raft_id{3}, status::success, raft_id{3});
  CAF_CHECK(x.has_denied_leadership(p, raft_id{2}));
  x.record_response(p, raft_id{2}, status::success, raft_id{2});
  CAF_CHECK(!x.has_denied_leadership(p, raft_id{2}));
}

CAF_TEST(without a known leader the replicas are asked in turn) {
  leader_cache x;
  partition_placement where;
  where.replicas = ids({2, 4, 6});
  const partition_id p{1};
  const raft_id self{9};
  CAF_CHECK_EQUAL(x.target(p, where, self), raft_id{2});
  x.record_response(p, raft_id{2}, status::node_is_not_leader, {});
  CAF_CHECK_EQUAL(x.target(p, where, self), raft_id{4});
  x.record_response(p, raft_id{4}, status::node_is_not_leader, raft_id{6});
  CAF_CHECK_EQUAL(x.target(p, where, self), raft_id{6});
  x.record_response(p, raft_id{6}, status::success, raft_id{6});
  CAF_CHECK_EQUAL(x.target(p, where, self), raft_id{6});
  x.record_response(p, raft_id{6}, status::proposal_timeout, {});
  CAF_CHECK_EQUAL(x.target(p, where, self), raft_id{6}); // the next one in turn
  x.record_response(p, raft_id{6}, status::proposal_timeout, {});
  CAF_CHECK_EQUAL(x.target(p, where, self), raft_id{2});
  x.record_response(p, raft_id{2}, status::node_is_not_leader, raft_id{6});
  where.replicas = ids({2, 4}); // node 6 has no replica
  CAF_CHECK_EQUAL(x.target(p, where, self), raft_id{4});
  CAF_CHECK_EQUAL(x.target(p, {}, self), raft_id{});
  where.replicas = {self};
  CAF_CHECK_EQUAL(x.target(p, where, self), raft_id{});
  where.phase = placement_phase::switching;
  where.former = ids({4});
  CAF_CHECK_EQUAL(x.target(p, where, self), raft_id{4});
}

CAF_TEST(a node with an old roster is not taken for the leader) {
  leader_cache x;
  partition_placement where;
  where.replicas = ids({1, 2, 3});
  const partition_id p{1};
  const raft_id self{5};
  CAF_CHECK_EQUAL(x.target(p, where, self), raft_id{1});
  x.record_response(p, raft_id{1}, status::restore_in_progress, {});
  CAF_CHECK_EQUAL(x.target(p, where, self), raft_id{2});
  x.record_response(p, raft_id{2}, status::restore_in_progress,
                    raft_id{2}); // a leader that still applies earlier entries
  CAF_CHECK_EQUAL(x.target(p, where, self), raft_id{2});
}

CAF_TEST(a node that is named by others but does not lead does not stop the rotation) {
  leader_cache x;
  partition_placement where;
  where.phase = placement_phase::switching;
  where.replicas = ids({1});
  where.former = ids({1, 2, 3, 5});
  const partition_id p{1};
  std::set<raft_id> asked;
  for (auto i = 0; i < 8 && !asked.contains(raft_id{1}); ++i) {
    auto to = x.target(p, where, raft_id{4});
    if (i == 0) {
      x.record_response(p, to, status::proposal_timeout, {}); // node 2 does not lead yet
      continue;
    }
    asked.insert(to);
    x.record_response(p, to, status::node_is_not_leader, to == raft_id{2} ? raft_id{} : raft_id{2});
  }
  CAF_CHECK(asked.contains(raft_id{1}));
}
