// Nodes that join with empty disks while a former voter never responds.
#define CAF_SUITE cluster_members
#include "tests/support/cluster/member_steps.hpp"

using namespace cluster_test;
using namespace kommander;
using namespace std::chrono_literals;

namespace {

void remove_permanently(keyed_cluster& x, std::size_t number) {
  if (x.is_up(number))
    x.crash(number);
  auto removed = change_of(x, 1, remove_member(raft_id{number}));
  for (auto tries = 0; removed.code == status::proposal_timeout && tries < 5; ++tries) // node 1 may have asked it
    removed = change_of(x, 1, remove_member(raft_id{number}));
  CAF_REQUIRE_EQUAL(removed.reason, "");
}

/// Checks that the other nodes are a majority without node 2, and that no entry is lost.
void check_without_node_2(keyed_cluster& x) {
  x.run([] { return false; }, 1s); // the groups follow the roster
  x.crash(2);
  CAF_CHECK(writes_on(x, 50));
  x.end_writers();
  x.check();
}

} // namespace

CAF_TEST(a new node replaces a voter that never returns) {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    CAF_MESSAGE("seed " << seed);
    keyed_cluster x{{.partitions = 3, .seed = seed}};
    x.begin_writer("a");
    CAF_REQUIRE(writes_on(x, 20));
    remove_permanently(x, 3);
    CAF_REQUIRE(x.wait_for_voters({1, 2}));
    auto number = grow(x);
    CAF_REQUIRE(x.wait_for_voters({1, 2, number}));
    check_without_node_2(x);
  }
}

CAF_TEST(a new node votes although a voter fails while the node joins) {
  keyed_cluster x{{.partitions = 3, .seed = 5}};
  x.begin_writer("a");
  auto number = x.add_node();
  CAF_REQUIRE(x.start(number).ok());
  CAF_REQUIRE(x.run([&] { return x.roster().find(raft_id{number}) != nullptr; }, 60s));
  x.crash(3);
  CAF_CHECK(join_of(x, number).code == status::success);
  remove_permanently(x, 3);
  CAF_REQUIRE(x.wait_for_voters({1, 2, number}));
  check_without_node_2(x);
}

CAF_TEST(a new node does not wait for members without a connection) {
  keyed_cluster x{{.nodes = 5, .partitions = 1, .seed = 5}};
  auto number = x.add_node();
  for (std::uint64_t member : {1, 2}) // the new node asks these first
    x.network->isolate(raft_id{member});
  x.run([] { return false; }, 20s); // the other members have a leader
  CAF_REQUIRE(x.start(number).ok());
  CAF_CHECK(x.run([&] { return x.roster().find(raft_id{number}) != nullptr; }, 2s)); // in virtual time
}

CAF_TEST(a new node still votes after a restart) {
  keyed_cluster x{{.partitions = 3, .seed = 6}};
  x.begin_writer("a");
  CAF_REQUIRE(writes_on(x, 20));
  remove_permanently(x, 3);
  auto number = x.add_node();
  for (auto round = 0; round < 3; ++round) { // at any step of its join
    CAF_REQUIRE(x.start(number).ok());
    CAF_CHECK(writes_on(x, 20));
    x.crash(number);
  }
  CAF_REQUIRE(x.start(number).ok());
  CAF_CHECK(join_of(x, number).code == status::success);
  CAF_REQUIRE(x.wait_for_voters({1, 2, number}));
  check_without_node_2(x);
}

CAF_TEST(a node with an empty disk votes again although a former member never returns) {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    CAF_MESSAGE("seed " << seed);
    keyed_cluster x{{.nodes = 4, .partitions = 3, .seed = seed}};
    x.begin_writer("a");
    CAF_REQUIRE(writes_on(x, 20));
    remove_permanently(x, 4);
    CAF_REQUIRE(x.wait_for_voters({1, 2, 3}));
    x.crash(3);
    CAF_REQUIRE(replace_disks(x, {3}));
    CAF_REQUIRE(x.wait_for_voters({1, 2, 3}));
    check_without_node_2(x);
  }
}

CAF_TEST(a node with an empty disk does not count for the majority that accepts it) {
  keyed_cluster x{{.partitions = 3, .seed = 7}};
  x.begin_writer("a");
  CAF_REQUIRE(writes_on(x, 20));
  x.crash(2);
  x.crash(3);
  auto before = start_with_empty_disks(x, {3});
  x.run([] { return false; }, 1s); // takes the responses to earlier writes
  auto written = x.acknowledged();
  x.run([] { return false; }, 20s);
  CAF_CHECK_EQUAL(x.acknowledged(), written);
  CAF_REQUIRE(x.start(2).ok());
  CAF_REQUIRE(wait_for_new_disks(x, {3}, before));
  CAF_REQUIRE(x.wait_for_voters({1, 2, 3}));
  check_without_node_2(x);
}

CAF_TEST(a removed member with an empty disk joins like a new node) {
  keyed_cluster x{{.nodes = 4, .partitions = 2, .seed = 8}};
  x.begin_writer("a");
  CAF_REQUIRE(writes_on(x, 20));
  remove_permanently(x, 4);
  remove_permanently(x, 3);
  CAF_REQUIRE(x.wait_for_voters({1, 2}));
  CAF_REQUIRE_EQUAL(change_of(x, 1, admit_member(raft_id{3})).reason, "");
  CAF_REQUIRE(replace_disks(x, {3})); // node 4 never responds
  CAF_REQUIRE(x.wait_for_voters({1, 2, 3}));
  check_without_node_2(x);
}
