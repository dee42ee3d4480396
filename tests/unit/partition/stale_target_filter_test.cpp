// The targets for a group's members that a leader accepts.
#define CAF_SUITE stale_target_filter
#include <caf/test/unit_test.hpp>

#include "actors/partition/stale_target_filter.hpp"

using namespace kommander;

namespace {

constexpr partition_id p{7};

group_request of_roster(std::uint64_t version) {
  return {p, true, {raft_id{1}}, {}, roster_version{version}, {}};
}

group_request of_placement(std::uint64_t version) {
  return {p, true, {raft_id{1}}, {}, {}, map_version{version}};
}

partition_map known(std::uint64_t roster, std::uint64_t placed = 0) {
  partition_map map;
  map.version = map_version{1000};
  map.roster.version = roster_version{roster};
  partition_info x;
  x.id = p;
  if (placed > 0)
    x.placement.replicas = {raft_id{1}};
  x.placement.version = map_version{placed};
  map.partitions.push_back(x);
  return map;
}

} // namespace

CAF_TEST(targets of an older roster are rejected) {
  stale_target_filter x;
  CAF_CHECK_EQUAL(x.check(of_roster(5), nullptr), "");
  CAF_CHECK_EQUAL(x.check(of_roster(5), nullptr), "");
  CAF_CHECK_EQUAL(x.check(of_roster(4), nullptr),
                  "the target is from version 4 of the roster; version 5 is known to the group's leader");
  CAF_CHECK_EQUAL(x.check(of_roster(6), nullptr), "");
}

CAF_TEST(a target may be one version behind the roster of the node) {
  stale_target_filter x;
  const auto map = known(9);
  CAF_CHECK_EQUAL(x.check(of_roster(7), &map),
                  "the target is from version 7 of the roster; version 8 is known to the group's leader");
  CAF_CHECK_EQUAL(x.check(of_roster(8), &map), "");
}

CAF_TEST(targets of an older placement are rejected) {
  stale_target_filter x;
  CAF_CHECK_EQUAL(x.check(of_placement(20), nullptr), "");
  CAF_CHECK_EQUAL(x.check(of_placement(19), nullptr),
                  "the target is from version 19 of the replicas; version 20 is known to the group's leader");
  stale_target_filter fresh;
  const auto map = known(9, 20);
  CAF_CHECK_NOT_EQUAL(fresh.check(of_placement(19), &map), "");
  CAF_CHECK_EQUAL(fresh.check(of_placement(20), &map), "");
  CAF_CHECK_EQUAL(fresh.check(of_placement(21), &map), ""); // its own copy is behind
}

CAF_TEST(a restarted leader knows the placement from its log) {
  const auto map = known(9, 10);
  CAF_CHECK_NOT_EQUAL(stale_target_filter{}.check(of_placement(19), &map, map_version{20}), "");
  CAF_CHECK_EQUAL(stale_target_filter{}.check(of_placement(20), &map, map_version{20}), "");
}

CAF_TEST(a partition with a placement does not follow the roster) {
  stale_target_filter x;
  CAF_CHECK_EQUAL(x.check(of_roster(5), nullptr), "");
  CAF_CHECK_EQUAL(x.check(of_placement(20), nullptr), "");
  CAF_CHECK_NOT_EQUAL(x.check(of_roster(6), nullptr), "");
  stale_target_filter fresh;
  const auto map = known(5, 20);
  CAF_CHECK_NOT_EQUAL(fresh.check(of_roster(6), &map), "");
}
