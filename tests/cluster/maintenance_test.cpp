// Maintenance of nodes, and preferred leaders, while clients write.
#define CAF_SUITE cluster_maintenance
#include <caf/test/unit_test.hpp>

#include "tests/support/cluster/member_steps.hpp"

using namespace cluster_test;
using namespace kommander;
using namespace std::chrono_literals;

namespace {

constexpr std::uint32_t partitions = 3;

/// Elections take longer than the tests allow for a gap, so only transfers can explain new leaders.
void elect_late(raft_config& config) {
  config.start_election_timeout = 10min;
  config.end_election_timeout = 20min;
}

void balance_soon(raft_config& config) {
  config.enable_leader_balancer = true;
  config.leader_balancer_interval = 2s;
  config.leader_balancer_cooldown = 4s;
}

/// Returns the number of partitions that node `number` leads, with partition 0.
std::size_t led_by(keyed_cluster& x, std::size_t number) {
  auto status = x.call(number, get_status{});
  return static_cast<std::size_t>(std::ranges::count(status.ok() ? status->partitions : std::vector<partition_status>{},
                                                     raft_role::leader,
                                                     [](const auto& partition) { return partition.role; }));
}

} // namespace

CAF_TEST(a node in maintenance gives all leaderships away without an election and takes none) {
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    CAF_MESSAGE("seed " << seed);
    keyed_cluster x{{.partitions = partitions, .seed = seed, .adjust = elect_late}};
    x.begin_writer("a");
    x.begin_writer("b");
    CAF_REQUIRE(writes_on(x, 30));
    auto node = x.leader_of(partition_id{0});
    for (auto asked : {next_node(node), node}) { // the second request changes nothing
      auto begun = change_of(x, asked, begin_maintenance(raft_id{node}));
      CAF_CHECK_EQUAL(begun.reason, "");
      CAF_CHECK_EQUAL(begun.code, status::success);
      CAF_CHECK_EQUAL(led_by(x, node), 0u);
    }
    CAF_CHECK(x.roster().find(raft_id{node})->role == member_role::voter);
    CAF_CHECK(x.call(node, get_status{})->maintenance);
    auto rejected = x.call(next_node(node), transfer_leadership{partition_id{1}, raft_id{node}});
    CAF_REQUIRE(!rejected.ok());
    CAF_CHECK_NOT_EQUAL(rejected.error().message.find("in maintenance"), std::string::npos);
    CAF_CHECK(writes_on(x, 30));
    CAF_CHECK_EQUAL(led_by(x, node), 0u);
    CAF_CHECK(x.stop(node).code == status::success);
    CAF_CHECK(writes_on(x, 30));
    CAF_REQUIRE(x.start(node).ok());
    x.end_writers();
    x.check(); // it has stored and applied everything
  }
}

CAF_TEST(all nodes remember a maintenance after a restart) {
  keyed_cluster x{{.partitions = partitions, .seed = 4}};
  x.begin_writer("a");
  CAF_REQUIRE(writes_on(x, 10));
  CAF_CHECK_EQUAL(change_of(x, 1, begin_maintenance(raft_id{2})).code, status::success);
  for (std::size_t number : {1, 2, 3})
    x.crash(number);
  for (std::size_t number : {2, 1, 3})
    CAF_REQUIRE(x.start(number).ok());
  CAF_CHECK(writes_on(x, 20));
  CAF_CHECK(x.roster().find(raft_id{2})->maintenance);
  CAF_CHECK(x.run([&] { return led_by(x, 2) == 0; }, 60s));
  for (auto round = 0; round < 2; ++round)
    CAF_CHECK_EQUAL(change_of(x, 3, end_maintenance(raft_id{2})).code, status::success);
  CAF_CHECK(!x.roster().find(raft_id{2})->maintenance);
  x.end_writers();
  x.check();
}

CAF_TEST(one voter stays outside maintenance) {
  keyed_cluster x{{.partitions = 1, .seed = 5}};
  CAF_CHECK_EQUAL(change_of(x, 1, begin_maintenance(raft_id{1})).code, status::success);
  CAF_CHECK_EQUAL(change_of(x, 1, begin_maintenance(raft_id{2})).code, status::success);
  auto rejected = change_of(x, 1, begin_maintenance(raft_id{3}));
  CAF_CHECK_EQUAL(rejected.code, status::insufficient_voters);
  CAF_CHECK_NOT_EQUAL(rejected.reason.find("no other voter outside maintenance"), std::string::npos);
  CAF_CHECK_EQUAL(change_of(x, 1, begin_maintenance(raft_id{9})).code, status::member_not_found);
}

CAF_TEST(nodes in maintenance lead if all others are gone and transfer leadership when one returns) {
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    CAF_MESSAGE("seed " << seed);
    keyed_cluster x{{.partitions = partitions, .seed = seed}};
    x.begin_writer("a");
    CAF_REQUIRE(writes_on(x, 10));
    for (std::uint64_t id : {1, 2})
      CAF_REQUIRE_EQUAL(change_of(x, 3, begin_maintenance(raft_id{id})).code, status::success);
    x.crash(3);
    CAF_CHECK(writes_on(x, 20));
    CAF_REQUIRE(x.start(3).ok());
    CAF_CHECK(x.run([&] { return led_by(x, 3) == partitions + 1; }, 60s));
    CAF_CHECK(writes_on(x, 20));
    x.end_writers();
    x.check();
  }
}

CAF_TEST(a dead node can begin maintenance and is not evicted) {
  auto evicts = [](raft_config& config) {
    config.dead_member_eviction_grace = 5s;
    config.eviction_voters_min = 2;
  };
  keyed_cluster x{{.partitions = 1, .seed = 6, .adjust = evicts}};
  x.begin_writer("a");
  CAF_REQUIRE(writes_on(x, 10));
  x.crash(2);
  CAF_CHECK_EQUAL(change_of(x, 1, begin_maintenance(raft_id{2})).code, status::success);
  x.end_writers(); // each write is a session, and a partition holds a limited number of them
  x.run([] { return false; }, 60s);
  CAF_CHECK(x.roster().find(raft_id{2}) != nullptr);
  CAF_CHECK(x.roster().find(raft_id{2})->role == member_role::voter);
  CAF_REQUIRE(x.start(2).ok());
  x.begin_writer("b");
  CAF_CHECK(writes_on(x, 10));
  x.end_writers();
  x.check();
}

CAF_TEST(the preferred node leads and gets its leaders back after its maintenance) {
  keyed_cluster x{{.partitions = partitions, .seed = 7, .adjust = balance_soon}};
  x.begin_writer("a");
  CAF_REQUIRE(writes_on(x, 10));
  CAF_CHECK_EQUAL(x.change(prefer_leader(raft_id{2})).code, status::success);
  CAF_CHECK_EQUAL(x.change(prefer_leader(raft_id{3}, partition_id{1})).code, status::success);
  auto is_preferred = [&] {
    return x.leader_of(partition_id{1}) == 3 && x.leader_of(partition_id{2}) == 2 && x.leader_of(partition_id{3}) == 2;
  };
  CAF_CHECK(x.run(is_preferred, 120s));
  CAF_CHECK_EQUAL(change_of(x, 1, begin_maintenance(raft_id{2})).code, status::success);
  CAF_CHECK_EQUAL(led_by(x, 2), 0u);
  x.run([] { return false; }, 30s);
  CAF_CHECK_EQUAL(led_by(x, 2), 0u);
  CAF_CHECK_EQUAL(change_of(x, 1, end_maintenance(raft_id{2})).code, status::success);
  CAF_CHECK(x.run(is_preferred, 120s));
  CAF_CHECK_EQUAL(x.change(clear_preference()).code, status::success);
  CAF_CHECK(!x.map().preferred.is_set());
  CAF_CHECK_EQUAL(x.change(prefer_zone("nowhere")).code, status::invalid_argument);
  x.end_writers();
  x.check();
}

CAF_TEST(a transfer without a target is rejected if all other voters are in maintenance) {
  keyed_cluster x{{.partitions = partitions, .seed = 5}};
  for (auto node : {raft_id{2}, raft_id{3}})
    CAF_CHECK_EQUAL(change_of(x, 1, begin_maintenance(node)).code, status::success);
  auto rejected = x.call(1, transfer_leadership{partition_id{1}, {}});
  CAF_REQUIRE(!rejected.ok());
  CAF_CHECK_EQUAL(rejected.error().code, status::insufficient_voters);
}
