/// Nodes that an administrator has removed, and how they rejoin.
#define CAF_SUITE cluster_members
#include "tests/support/cluster/member_steps.hpp"

using namespace cluster_test;
using namespace kommander;
using namespace std::chrono_literals;

namespace {

/// Checks that the running node `number` does not join, and learns the remedy.
void check_is_kept_out(keyed_cluster& x, std::size_t number) {
  CAF_CHECK(!x.run([&] { return x.map_of(1).roster.find(raft_id{number}) != nullptr; }, 30s));
  auto rejected = change_of(x, number, admit_member(raft_id{number}, 2s)); // it cannot admit itself
  CAF_CHECK_NOT_EQUAL(rejected.code, status::success);
  CAF_MESSAGE(rejected.reason);
  CAF_CHECK(rejected.reason.find("kommanderctl member admit n" + std::to_string(number)) != std::string::npos);
}

void check_returns_when_admitted(keyed_cluster& x, std::size_t number, const std::vector<std::size_t>& voters) {
  CAF_CHECK_EQUAL(change_of(x, 2, admit_member(raft_id{number})).reason, "");
  CAF_CHECK(x.wait_for_voters(voters));
  CAF_CHECK(x.map().former_members.empty());
}

} // namespace

CAF_TEST(a removed node cannot join with any disk until it is admitted) {
  keyed_cluster x{
    {.partitions = 2, .seed = 1, .adjust = [](raft_config& config) { config.compact_every_operations = 4; }}};
  x.put("a", "before");
  x.crash(3);
  CAF_REQUIRE_EQUAL(change_of(x, 1, remove_member(raft_id{3})).reason, "");
  CAF_REQUIRE(x.start(3).ok());
  check_is_kept_out(x, 3);
  x.crash(3);
  start_with_empty_disks(x, {3});
  check_is_kept_out(x, 3);
  auto removed_at = x.status_of(1, system_partition).commit;
  auto is_compacted = [&](std::size_t number) { return x.status_of(number, system_partition).first > removed_at; };
  for (std::uint64_t round = 0; round < 100 && !(is_compacted(1) && is_compacted(2)); ++round) {
    x.change(prefer_leader(raft_id{1 + round % 2}), 1);
    x.scheduler.run_for(1s);
  }
  CAF_REQUIRE(is_compacted(1) && is_compacted(2));
  for (std::size_t number : {1, 2})
    x.crash(number);
  for (std::size_t number : {1, 2})
    CAF_REQUIRE(x.start(number).ok());
  check_is_kept_out(x, 3);
  check_returns_when_admitted(x, 3, {1, 2, 3});
  x.check();
}

CAF_TEST(a running node that is removed finishes its leave and stays out) {
  for (std::size_t asked : {1, 3}) {
    keyed_cluster x{{.seed = asked}};
    CAF_REQUIRE(x.wait_for_voters({1, 2, 3}));
    CAF_REQUIRE_EQUAL(change_of(x, asked, remove_member(raft_id{3})).reason, "");
    CAF_CHECK(!x.run([&] { return x.roster().find(raft_id{3}) != nullptr; }, 30s));
    x.crash(3);
    start_with_empty_disks(x, {3});
    check_is_kept_out(x, 3);
    check_returns_when_admitted(x, 3, {1, 2, 3});
  }
}

CAF_TEST(a node that has left returns with an empty disk unless it is removed afterwards) {
  keyed_cluster x{{.seed = 4}};
  CAF_REQUIRE(x.wait_for_voters({1, 2, 3}));
  CAF_REQUIRE_EQUAL(change_of(x, 3, leave_cluster()).reason, "");
  x.crash(3);
  CAF_REQUIRE(replace_disks(x, {3}));
  CAF_REQUIRE(x.wait_for_voters({1, 2, 3}));
  CAF_REQUIRE_EQUAL(change_of(x, 3, leave_cluster()).reason, "");
  CAF_CHECK_EQUAL(change_of(x, 3, remove_member(raft_id{3})).code, status::errored); // it can no longer ask for that
  CAF_CHECK_EQUAL(change_of(x, 1, remove_member(raft_id{3})).reason, "");
  x.crash(3);
  start_with_empty_disks(x, {3});
  check_is_kept_out(x, 3);
}

CAF_TEST(an evicted node returns by itself unless it is removed afterwards) {
  keyed_cluster x{
    {.nodes = 4, .seed = 5, .adjust = [](raft_config& config) { config.dead_member_eviction_grace = 5s; }}};
  CAF_REQUIRE(x.wait_for_voters({1, 2, 3, 4}));
  x.crash(4);
  CAF_REQUIRE(x.wait_for_voters({1, 2, 3}));
  CAF_REQUIRE(x.start(4).ok());
  CAF_REQUIRE(x.wait_for_voters({1, 2, 3, 4}));
  x.crash(4);
  CAF_REQUIRE(x.wait_for_voters({1, 2, 3}));
  CAF_CHECK_EQUAL(change_of(x, 1, remove_member(raft_id{4})).reason, "");
  CAF_REQUIRE(x.start(4).ok());
  check_is_kept_out(x, 4);
  check_returns_when_admitted(x, 4, {1, 2, 3, 4});
}
