// Nodes that join, leave, are removed and come back, while clients write.
#define CAF_SUITE cluster_members
#include <caf/test/unit_test.hpp>

#include "tests/support/cluster/member_steps.hpp"

using namespace cluster_test;
using namespace kommander;
using namespace std::chrono_literals;

CAF_TEST(a node that joins under writes becomes a voter that holds everything) {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    CAF_MESSAGE("seed " << seed);
    keyed_cluster x{{.partitions = 3, .seed = seed}};
    x.begin_writer("a");
    x.begin_writer("b");
    CAF_REQUIRE(writes_on(x, 50));
    auto number = grow(x);
    CAF_CHECK(x.wait_for_voters({1, 2, 3, number}));
    CAF_CHECK(x.roster().find(raft_id{number})->role == member_role::voter);
    CAF_CHECK(writes_on(x, 50));
    x.end_writers();
    x.check();
  }
}

CAF_TEST(a node joins under steady writes although a round trip takes longer than a tick) {
  auto default_timing = [](raft_config& config) {
    using duration_setting = std::chrono::milliseconds raft_config::*;
    for (auto setting : std::vector<duration_setting>{
           &raft_config::heartbeat_interval, &raft_config::check_leader_interval, &raft_config::start_election_timeout,
           &raft_config::end_election_timeout, &raft_config::ping_interval, &raft_config::ping_timeout,
           &raft_config::suspicion_timeout})
      config.*setting = raft_config{}.*setting;
  };
  keyed_cluster x{{.nodes = 1, .partitions = 1, .seed = 1, .adjust = default_timing}};
  x.network->set_faults({.delay_min = 220ms, .delay_max = 220ms});
  auto number = x.add_node();
  CAF_REQUIRE(x.start(number).ok());
  auto joined = x.ask<operation_result>(x.node(number), wait_for_join{});
  auto write = [&x] {
    return x.ask<propose_result>(x.node(1), propose{.type = "put", .payloads = bytes{"k=v"}, .key = "k"});
  };
  auto writes = std::vector{write()};
  while (writes.size() < 10'000 && !joined->done()) {
    writes.push_back(write());
    x.scheduler.run_for(2ms);
  }
  CAF_REQUIRE(joined->value.has_value());
  CAF_CHECK(joined->value->code == status::success);
  for (const auto& response : writes)
    CAF_REQUIRE_EQUAL(x.await(response).code, status::success);
}

CAF_TEST(a new voter counts for majorities after an old one is gone) {
  keyed_cluster x{{.nodes = 1, .partitions = 2, .seed = 5}};
  x.begin_writer("a");
  auto second = grow(x);
  auto third = grow(x);
  CAF_CHECK(x.wait_for_voters({1, second, third}));
  x.crash(1);
  CAF_CHECK(writes_on(x, 50));
  CAF_REQUIRE(x.start(1).ok());
  CAF_CHECK(x.wait_for_voters({1, second, third}));
  x.end_writers();
  x.check();
}

CAF_TEST(a node that leaves transfers its leaderships and leaves all groups) {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    CAF_MESSAGE("seed " << seed);
    keyed_cluster x{{.nodes = 4, .partitions = 3, .seed = seed}};
    x.begin_writer("a");
    CAF_REQUIRE(writes_on(x, 20));
    auto leaves = x.leader_of(partition_id{0});
    auto left = change_of(x, leaves, leave_cluster());
    CAF_CHECK_EQUAL(left.reason, "");
    CAF_CHECK(left.code == status::success);
    std::vector<std::size_t> others;
    for (std::size_t i = 1; i <= 4; ++i)
      if (i != leaves)
        others.push_back(i);
    CAF_CHECK(x.wait_for_voters(others));
    CAF_CHECK(x.stop(leaves).code == status::success);
    CAF_CHECK(writes_on(x, 20));
    auto again = x.start(leaves);
    CAF_REQUIRE(!again.ok());
    CAF_CHECK_NOT_EQUAL(again.error().message.find("has left its cluster"), std::string::npos);
    x.end_writers();
    x.check();
  }
}

CAF_TEST(a node that has left rejects membership changes at once) {
  keyed_cluster x{{.seed = 1}};
  CAF_REQUIRE_EQUAL(change_of(x, 3, leave_cluster()).code, status::success);
  auto begun = x.now();
  for (const auto& change : {remove_member(raft_id{2}), begin_maintenance(raft_id{2})}) {
    auto rejected = change_of(x, 3, change);
    CAF_CHECK_EQUAL(rejected.code, status::errored);
    CAF_CHECK(rejected.reason.starts_with("this node has left the cluster"));
  }
  CAF_CHECK_EQUAL(join_of(x, 3).code, status::errored);
  CAF_CHECK_EQUAL(change_of(x, 3, leave_cluster()).code, status::success);
  CAF_CHECK(x.now() - begun < 1s); // virtual time
  x.scheduler.run_for(5s);
  CAF_REQUIRE(x.wait_for_voters({1, 2}));
  CAF_CHECK(!x.roster().find(raft_id{2})->maintenance);
}

CAF_TEST(the last voter cannot leave and keeps its acknowledged entries) {
  keyed_cluster x{{.nodes = 1, .seed = 1}};
  x.begin_writer("a");
  CAF_REQUIRE(writes_on(x, 5));
  auto first = x.ask<membership_result>(x.node(1), leave_cluster());
  auto second = x.ask<membership_result>(x.node(1), leave_cluster());
  CAF_CHECK_EQUAL(change_of(x, 1, remove_member(raft_id{1})).code, status::insufficient_voters);
  CAF_CHECK_EQUAL(x.await(first).code, status::insufficient_voters);
  CAF_CHECK_EQUAL(x.await(second).code, status::insufficient_voters);
  CAF_CHECK(writes_on(x, 5));
  x.crash(1);
  CAF_REQUIRE(x.start(1).ok());
  CAF_CHECK(writes_on(x, 5));
  CAF_CHECK_EQUAL(change_of(x, 1, leave_cluster()).code, status::insufficient_voters);
  x.end_writers();
  x.check();
}

CAF_TEST(the last voter of a cluster that has shrunk does not wait for former members) {
  keyed_cluster x{{.seed = 1}};
  for (std::size_t number : {3, 2}) {
    CAF_REQUIRE_EQUAL(change_of(x, number, leave_cluster()).code, status::success);
    x.crash(number);
  }
  CAF_REQUIRE(x.wait_for_voters({1}));
  x.crash(1); // the start makes links to all initial members
  CAF_REQUIRE(x.start(1).ok());
  x.propose_with_retry(partition_id{0}, "t", "it leads");
  for (auto i = 0; i < 3; ++i)
    CAF_CHECK_EQUAL(change_of(x, 1, leave_cluster(1s)).code, status::insufficient_voters);
}

CAF_TEST(a learner does not replace the last voter) {
  keyed_cluster x{{.nodes = 1, .seed = 2}};
  auto number = x.add_node();
  CAF_REQUIRE(x.start(number).ok());
  CAF_REQUIRE(x.run([&] { return x.roster().find(raft_id{number}) != nullptr; }, 60s));
  x.crash(number);
  CAF_CHECK_EQUAL(change_of(x, 1, leave_cluster()).code, status::insufficient_voters);
  CAF_CHECK_EQUAL(change_of(x, 1, remove_member(raft_id{1})).code, status::insufficient_voters);
  CAF_REQUIRE(x.start(number).ok());
  CAF_CHECK(join_of(x, number).code == status::success);
  CAF_CHECK_EQUAL(change_of(x, 1, leave_cluster()).code, status::success);
  CAF_CHECK(x.wait_for_voters({number}));
  CAF_CHECK_EQUAL(change_of(x, number, leave_cluster()).code, status::insufficient_voters);
}

CAF_TEST(a leave that dead nodes block ends in time and changes nothing) {
  keyed_cluster x{{.nodes = 2, .seed = 3}};
  CAF_REQUIRE(x.wait_for_voters({1, 2}));
  x.crash(2);
  CAF_CHECK_EQUAL(change_of(x, 1, leave_cluster(5s)).code, status::insufficient_voters);
  CAF_CHECK_EQUAL(change_of(x, 1, remove_member(raft_id{2}, 5s)).code, status::insufficient_voters);
  x.crash(1);
  CAF_REQUIRE(x.start(1).ok());
  CAF_REQUIRE(x.start(2).ok());
  x.begin_writer("a");
  CAF_CHECK(writes_on(x, 20));
  x.end_writers();
}

CAF_TEST(a leave that times out is withdrawn) {
  keyed_cluster x{{.seed = 3}};
  CAF_REQUIRE(x.wait_for_voters({1, 2, 3}));
  x.lose<append_request>(); // the voters respond, but nothing is committed
  CAF_CHECK_EQUAL(change_of(x, 1, leave_cluster(5s)).code, status::proposal_timeout);
  x.lose<>();
  x.scheduler.run_for(30s);
  CAF_CHECK(x.wait_for_voters({1, 2, 3}));
  CAF_CHECK_EQUAL(change_of(x, 1, leave_cluster()).code, status::success);
}

CAF_TEST(a leave continues while any of its requests waits) {
  keyed_cluster x{{.nodes = 3, .seed = 4}};
  x.begin_writer("a");
  CAF_REQUIRE(writes_on(x, 5));
  auto hasty = x.ask<membership_result>(x.node(2), leave_cluster(1ms));
  auto long_timeout = x.ask<membership_result>(x.node(2), leave_cluster());
  CAF_CHECK_EQUAL(x.await(hasty).code, status::proposal_timeout);
  CAF_CHECK(x.run([&] { return long_timeout->done(); }, 60s));
  CAF_CHECK_EQUAL(x.await(long_timeout).code, status::success);
  CAF_CHECK_EQUAL(change_of(x, 2, leave_cluster()).code, status::success);
  CAF_CHECK(x.wait_for_voters({1, 3}));
  CAF_CHECK(x.stop(2).code == status::success);
  auto interrupted = x.ask<membership_result>(x.node(3), leave_cluster());
  CAF_CHECK(x.stop(3).code == status::success);
  CAF_CHECK(interrupted->done());
  CAF_REQUIRE(x.start(3).ok());
  CAF_CHECK(join_of(x, 3).code == status::success);
  x.end_writers();
  x.check();
}

CAF_TEST(a dead node is removed and joins again when it is admitted) {
  keyed_cluster x{{.partitions = 2, .seed = 7}};
  x.begin_writer("a");
  CAF_REQUIRE(writes_on(x, 20));
  x.crash(3);
  auto removed = change_of(x, 1, remove_member(raft_id{3}));
  CAF_CHECK_EQUAL(removed.reason, "");
  CAF_CHECK(removed.code == status::success);
  CAF_CHECK(x.wait_for_voters({1, 2}));
  CAF_CHECK(writes_on(x, 20));
  CAF_CHECK_EQUAL(change_of(x, 1, admit_member(raft_id{3})).reason, "");
  CAF_REQUIRE(x.start(3).ok());
  CAF_CHECK(x.wait_for_voters({1, 2, 3}));
  CAF_CHECK(writes_on(x, 20));
  x.end_writers();
  x.check();
}

CAF_TEST(a change with a stale roster version or an unknown node is rejected) {
  keyed_cluster x{{.seed = 8}};
  auto is_settled = [&] { // each node reports its name, which changes the roster
    const auto members = x.roster().members;
    auto is_named = [](const member_info& member) { return !member.name.empty(); };
    return members.size() == 3 && std::ranges::all_of(members, is_named);
  };
  CAF_REQUIRE(x.run(is_settled, 10s));
  auto version = x.roster().version;
  auto stale = remove_member(raft_id{2});
  stale.expected = version + 1;
  CAF_CHECK(change_of(x, 1, stale).code == status::stale_membership);
  auto unknown = change_of(x, 1, remove_member(raft_id{9}, 2s));
  CAF_CHECK_EQUAL(unknown.code, status::member_not_found);
  CAF_CHECK_EQUAL(change_of(x, 1, remove_member(raft_id{})).code, status::invalid_argument);
  CAF_CHECK_EQUAL(x.roster().version, version);
  auto other = leave_cluster();
  other.node = raft_id{2};
  CAF_CHECK(change_of(x, 1, other).code == status::invalid_argument);
}

CAF_TEST(a partition gets the members that exist when it is created) {
  keyed_cluster x{{.nodes = 1, .seed = 9}};
  grow(x);
  grow(x);
  CAF_REQUIRE(x.wait_for_voters({1, 2, 3}));
  auto created = x.change(create_partition(partition_id{7}));
  CAF_CHECK(created.code == status::success);
  auto map = x.map();
  CAF_REQUIRE(map.find(partition_id{7}) != nullptr);
  CAF_CHECK_EQUAL(map.find(partition_id{7})->initial_voters.size(), 3u);
  CAF_CHECK(x.wait_for_voters({1, 2, 3}));
  x.crash(1);
  x.leader_of(partition_id{7});
}

CAF_TEST(a node that crashes while it joins continues after its restart) {
  keyed_cluster x{{.partitions = 2, .seed = 10}};
  x.begin_writer("a");
  auto number = x.add_node();
  CAF_REQUIRE(x.start(number).ok());
  CAF_REQUIRE(x.run([&] { return x.roster().find(raft_id{number}) != nullptr; }, 60s));
  x.crash(number);
  CAF_CHECK(writes_on(x, 20)); // a learner that is down blocks nothing
  CAF_REQUIRE(x.start(number).ok());
  CAF_CHECK(join_of(x, number).code == status::success);
  CAF_CHECK(x.wait_for_voters({1, 2, 3, number}));
  x.end_writers();
  x.check();
}

CAF_TEST(no leave begins that needs a member which has crashed unnoticed) {
  keyed_cluster x{{.seed = 10}};
  CAF_REQUIRE(x.wait_for_voters({1, 2, 3}));
  x.crash(3);
  auto first = x.ask<membership_result>(x.node(1), leave_cluster(20s));
  auto second = x.ask<membership_result>(x.node(1), remove_member(raft_id{2}, 100ms));
  CAF_CHECK_EQUAL(x.await(first).code, status::insufficient_voters);
  CAF_CHECK_NOT_EQUAL(x.await(second).reason.find("the leave has not begun"), std::string::npos);
  CAF_CHECK_EQUAL(x.roster().in_role(member_role::voter).size(), 3u);
}

CAF_TEST(a member cannot leave if no majority would run without it) {
  keyed_cluster x{{.seed = 10}};
  x.begin_writer("a");
  CAF_REQUIRE(writes_on(x, 10));
  x.crash(3);
  auto knows = [&](std::size_t number) { return !x.call(number, get_membership{})->dead.empty(); };
  CAF_REQUIRE(x.run([&] { return knows(1) && knows(2); }, 60s));
  for (std::size_t asked : {1, 2}) {
    auto rejected = change_of(x, asked, remove_member(raft_id{2}, 5s));
    CAF_CHECK_EQUAL(rejected.code, status::insufficient_voters);
    CAF_CHECK_NOT_EQUAL(rejected.reason.find("n3"), std::string::npos);
  }
  CAF_CHECK(writes_on(x, 10));
  CAF_CHECK_EQUAL(change_of(x, 1, remove_member(raft_id{3}, 60s)).code, status::success); // the dead one may go
  CAF_CHECK(writes_on(x, 10));
  x.end_writers();
  x.check();
}
