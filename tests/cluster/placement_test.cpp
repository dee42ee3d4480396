// Partitions with replicas on some nodes only: creation, moves, and the responses of the other nodes.
#define CAF_SUITE cluster_placement
#include <caf/test/unit_test.hpp>

#include <set>

#include "tests/support/cluster/member_steps.hpp"

using namespace cluster_test;
using namespace kommander;
using namespace std::chrono_literals;

namespace {

auto replicated(std::uint32_t factor) {
  return [factor](raft_config& x) {
    x.replication_factor = factor;
    x.enable_replica_balancer = false;
  };
}

std::size_t number_of(raft_id id) {
  return static_cast<std::size_t>(id.value());
}

/// Returns the partitions that run on a node.
std::set<std::uint64_t> run_on(keyed_cluster& x, std::size_t number) {
  std::set<std::uint64_t> result;
  auto status = x.await(x.ask<node_status>(x.node(number), get_status{}));
  for (const auto& each : status.partitions)
    if (each.partition)
      result.insert(each.partition.value());
  return result;
}

std::set<std::uint64_t> placed_on(const partition_map& map, std::size_t number) {
  std::set<std::uint64_t> result;
  for (const auto& each : map.partitions)
    if (each.state != partition_state::removed && each.placement.hosts(raft_id{number}))
      result.insert(each.id.value());
  return result;
}

/// True if all replicas are where the map places them, and none moves.
bool rests(keyed_cluster& x) {
  const auto map = x.map();
  for (const auto& each : map.partitions)
    if (each.state != partition_state::removed && each.placement.phase != placement_phase::settled)
      return false;
  for (auto i : x.up())
    if (run_on(x, i) != placed_on(map, i))
      return false;
  return map.version.value() > 0;
}

std::string describe(const partition_map& map) {
  std::string result;
  for (const auto& each : map.partitions) {
    result += "partition " + to_string(each.id) + " " + std::string{to_string(each.placement.phase)} + ":";
    for (auto id : each.placement.replicas)
      result += " " + to_string(id);
    for (auto id : each.placement.former)
      result += " (" + to_string(id) + ")";
    result += "; ";
  }
  return result;
}

bool wait_for_rest(keyed_cluster& x, const std::function<bool(const partition_map&)>& also = {}) {
  auto is_reached = x.run([&] { return (!also || also(x.map())) && rests(x); }, 120s);
  if (!is_reached) {
    CAF_MESSAGE(describe(x.map()));
    for (auto i : x.up()) {
      auto status = x.await(x.ask<node_status>(x.node(i), get_status{}));
      for (const auto& p : status.partitions) {
        std::string peers;
        for (const auto& q : p.peers)
          peers += " " + to_string(q.peer) + " match " + to_string(q.match) + " " + std::string{to_string(q.state)}
                   + " " + std::string{to_string(q.snapshot)};
        CAF_MESSAGE("node " << i << " partition " << p.partition.value() << " " << std::string{to_string(p.role)}
                            << " term " << p.term.value() << " leader " << p.leader.id.value() << " first "
                            << p.first.value() << " last " << p.last.value() << " commit " << p.commit.value()
                            << " applied " << p.applied.value() << " quarantined " << p.quarantined << " ready "
                            << p.ready << " quiesced " << p.quiesced << " failure '" << p.failure << "'" << peers);
      }
    }
  }
  return is_reached;
}

/// True if a running node knows a leader of the partition.
bool has_leader(keyed_cluster& x, partition_id id) {
  return std::ranges::any_of(x.up(), [&](std::size_t number) {
    auto found = x.ask<leader_result>(x.node(number), wait_for_leader{id, 0ms, 1s});
    return x.await(found).code == status::success;
  });
}

bool all_have(const partition_map& map, std::size_t replicas) {
  return std::ranges::all_of(map.partitions, [&](const partition_info& x) {
    return x.state == partition_state::removed || x.placement.replicas.size() == replicas;
  });
}

} // namespace

CAF_TEST(new partitions run on the configured number of nodes) {
  keyed_cluster x{{.nodes = 5, .partitions = 5, .seed = 1, .adjust = replicated(3)}};
  CAF_REQUIRE(wait_for_rest(x));
  const auto map = x.map();
  CAF_CHECK_EQUAL(map.replication_factor, 3u);
  CAF_CHECK(all_have(map, 3));
  for (std::size_t i = 1; i <= 5; ++i)
    CAF_CHECK_EQUAL(placed_on(map, i).size(), 3u);
  x.begin_writer("a");
  x.begin_writer("b");
  CAF_CHECK(writes_on(x, 100));
  x.end_writers();
  x.check();
}

CAF_TEST(a node without a replica names the nodes that have one) {
  keyed_cluster x{{.nodes = 4, .partitions = 1, .seed = 2, .adjust = replicated(1)}};
  CAF_REQUIRE(wait_for_rest(x));
  const auto home = x.map().find(partition_id{1})->placement.replicas.front();
  auto non_host = number_of(home) % 4 + 1;
  auto node = x.node(non_host);
  auto leader = x.await(x.ask<leader_result>(node, get_leader{partition_id{1}}));
  CAF_CHECK_EQUAL(leader.code, status::not_hosted);
  CAF_CHECK_EQUAL(leader.leader.id, home);
  CAF_CHECK(leader.leader.address.port != 0);
  auto waited = x.await(x.ask<leader_result>(node, wait_for_leader{partition_id{1}}));
  CAF_CHECK_EQUAL(waited.code, status::not_hosted);
  propose only_there{partition_id{1}, "put", "k=v"};
  only_there.forward = false;
  auto rejected = x.await(x.ask<propose_result>(node, only_there));
  CAF_CHECK_EQUAL(rejected.code, status::not_hosted);
  CAF_CHECK_EQUAL(rejected.leader.id, home);
  CAF_CHECK(rejected.reason.starts_with("partition 1 is on n")); // "n2", or "node 2" until the roster has its name
  CAF_CHECK(rejected.reason.ends_with(to_string(home)));
  auto read = x.await(x.ask<read_result>(node, read_barrier{partition_id{1}}));
  CAF_CHECK_EQUAL(read.code, status::not_hosted);
  CAF_CHECK_EQUAL(read.leader.id, home);
}

CAF_TEST(a new replication factor moves replicas under writes without losses) {
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    CAF_MESSAGE("seed " << seed);
    keyed_cluster x{{.nodes = 5, .partitions = 3, .seed = seed, .adjust = replicated(0)}};
    x.begin_writer("a");
    x.begin_writer("b");
    CAF_REQUIRE(writes_on(x, 30));
    CAF_CHECK_EQUAL(x.change(set_replication_factor(3)).code, status::success);
    CAF_CHECK(wait_for_rest(x, [](const auto& map) { return all_have(map, 3); }));
    CAF_CHECK(writes_on(x, 30));
    CAF_CHECK_EQUAL(x.change(set_replication_factor(1, partition_id{2})).code, status::success);
    CAF_CHECK(
      wait_for_rest(x, [](const auto& map) { return map.find(partition_id{2})->placement.replicas.size() == 1; }));
    CAF_CHECK(writes_on(x, 30));
    CAF_CHECK_EQUAL(x.change(set_replication_factor(5, partition_id{2})).code, status::success);
    CAF_CHECK_EQUAL(x.change(set_replication_factor(4)).code, status::success);
    CAF_CHECK(wait_for_rest(x, [](const auto& map) {
      return map.find(partition_id{2})->placement.replicas.size() == 5
             && map.find(partition_id{1})->placement.replicas.size() == 4
             && map.find(partition_id{3})->placement.replicas.size() == 4;
    }));
    CAF_CHECK(writes_on(x, 30));
    x.end_writers();
    x.check();
  }
}

CAF_TEST(a dead member is replaced where it had replicas) {
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    CAF_MESSAGE("seed " << seed);
    keyed_cluster x{{.nodes = 5, .partitions = 4, .seed = seed, .adjust = replicated(3)}};
    CAF_REQUIRE(wait_for_rest(x));
    x.begin_writer("a");
    x.begin_writer("b");
    CAF_REQUIRE(writes_on(x, 30));
    auto dead = seed + 1;
    x.crash(dead);
    auto removed = change_of(x, 1, remove_member(raft_id{dead}));
    CAF_CHECK_EQUAL(removed.reason, "");
    CAF_CHECK_EQUAL(removed.code, status::success);
    CAF_CHECK(wait_for_rest(x, [&](const auto& map) { return all_have(map, 3) && placed_on(map, dead).empty(); }));
    CAF_CHECK(writes_on(x, 30));
    // The new replicas count for majorities.
    auto next = dead % 5 + 1;
    x.crash(next);
    CAF_CHECK(writes_on(x, 30));
    CAF_REQUIRE(x.start(next).ok());
    x.end_writers();
    CAF_CHECK(wait_for_rest(x));
    x.check();
  }
}

CAF_TEST(a new node takes the place of a dead one and votes in it) {
  keyed_cluster x{{.nodes = 3, .partitions = 2, .seed = 7, .adjust = replicated(3)}};
  CAF_REQUIRE(wait_for_rest(x));
  x.begin_writer("a");
  CAF_REQUIRE(writes_on(x, 20));
  x.crash(3); // the node never returns
  membership_result removed;
  for (auto tries = 0; tries < 5 && removed.code != status::success; ++tries)
    removed = change_of(x, 1, remove_member(raft_id{3}));
  CAF_REQUIRE_EQUAL(removed.code, status::success);
  CAF_CHECK(wait_for_rest(x, [](const auto& map) { return all_have(map, 2); }));
  auto number = grow(x);
  CAF_CHECK(wait_for_rest(x, [](const auto& map) { return all_have(map, 3); }));
  CAF_CHECK(writes_on(x, 20));
  x.crash(1);
  CAF_CHECK(writes_on(x, 20)); // two of three: the new one counts
  CAF_CHECK_EQUAL(placed_on(x.map_of(number), number).size(), 2u);
  CAF_REQUIRE(x.start(1).ok());
  x.end_writers();
  CAF_CHECK(wait_for_rest(x));
  x.check();
}

CAF_TEST(a replica that returns to a node continues from its old log) {
  keyed_cluster x{{.nodes = 3, .partitions = 1, .seed = 4, .adjust = replicated(3)}};
  CAF_REQUIRE(wait_for_rest(x));
  x.begin_writer("a");
  CAF_REQUIRE(writes_on(x, 30));
  for (auto round = 0; round < 3; ++round) {
    for (std::uint32_t factor : {1u, 3u}) {
      CAF_CHECK_EQUAL(x.change(set_replication_factor(factor)).code, status::success);
      CAF_CHECK(wait_for_rest(x, [&](const auto& map) { return all_have(map, factor); }));
      CAF_CHECK(writes_on(x, 20));
    }
    // All three vote again, so any one of them can fail.
    auto victim = static_cast<std::size_t>(round) + 1;
    x.crash(victim);
    CAF_CHECK(writes_on(x, 20));
    CAF_REQUIRE(x.start(victim).ok());
    CAF_CHECK(wait_for_rest(x));
  }
  x.end_writers();
  x.check();
}

CAF_TEST(a node with an empty disk gets its replicas again) {
  keyed_cluster x{{.nodes = 3, .partitions = 4, .seed = 8, .adjust = replicated(3)}};
  CAF_REQUIRE(wait_for_rest(x));
  x.begin_writer("a");
  CAF_REQUIRE(writes_on(x, 30));
  x.crash(2);
  CAF_REQUIRE(replace_disks(x, {2}));
  CAF_REQUIRE(wait_for_rest(x, [](const auto& map) { return all_have(map, 3); }));
  CAF_REQUIRE(x.wait_for_voters({1, 2, 3}));
  // Any other node can fail now.
  x.crash(3);
  CAF_CHECK(writes_on(x, 20));
  CAF_REQUIRE(x.start(3).ok());
  x.end_writers();
  CAF_CHECK(wait_for_rest(x));
  x.check();
}

CAF_TEST(a partition that has lost its only disk does not start empty) {
  keyed_cluster x{{.nodes = 3, .partitions = 3, .seed = 6, .adjust = replicated(1)}};
  CAF_REQUIRE(wait_for_rest(x));
  x.begin_writer("a");
  CAF_REQUIRE(writes_on(x, 30));
  x.end_writers();
  const auto lost = placed_on(x.map(), 2);
  CAF_REQUIRE(!lost.empty());
  x.crash(2);
  CAF_REQUIRE(replace_disks(x, {2})); // partition 0 has two other disks
  x.run([] { return false; }, 20s);
  for (auto id : lost)
    CAF_CHECK(!has_leader(x, partition_id{id}));
}

CAF_TEST(a partition that has lost all its disks does not start empty) {
  keyed_cluster x{{.nodes = 5, .partitions = 1, .seed = 9, .adjust = replicated(2)}};
  CAF_REQUIRE(wait_for_rest(x));
  x.begin_writer("a");
  CAF_REQUIRE(writes_on(x, 30));
  x.end_writers();
  const auto map = x.map();
  std::vector<std::size_t> lost;
  for (auto id : map.partitions.front().placement.replicas)
    lost.push_back(number_of(id));
  for (auto number : lost)
    x.crash(number);
  CAF_REQUIRE(replace_disks(x, lost));
  x.run([] { return false; }, 20s);
  CAF_CHECK(!has_leader(x, partition_id{1}));
}

CAF_TEST(replicas move although the leaders crash) {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    CAF_MESSAGE("seed " << seed);
    keyed_cluster x{{.nodes = 5, .partitions = 3, .seed = seed, .adjust = replicated(3)}};
    CAF_REQUIRE(wait_for_rest(x));
    x.begin_writer("a");
    x.begin_writer("b");
    CAF_REQUIRE(writes_on(x, 20));
    for (std::uint32_t factor : {5u, 1u, 3u}) {
      CAF_CHECK_EQUAL(x.change(set_replication_factor(factor)).code, status::success);
      // The crash can hit any step.
      for (auto crashes = 0; crashes < 2; ++crashes) {
        x.run([] { return false; }, std::chrono::milliseconds{37 * seed + 90 * static_cast<std::uint64_t>(crashes)});
        auto victim = x.leader_of(partition_id{0});
        x.crash(victim);
        x.run([] { return false; }, 500ms);
        CAF_REQUIRE(x.start(victim).ok());
      }
      CAF_CHECK(wait_for_rest(x, [&](const auto& map) { return all_have(map, factor); }));
      CAF_CHECK(writes_on(x, 20));
    }
    x.end_writers();
    x.check();
  }
}

CAF_TEST(split and merge work where the two are on different nodes) {
  keyed_cluster x{{.nodes = 5, .partitions = 1, .seed = 3, .adjust = replicated(2)}};
  CAF_REQUIRE(wait_for_rest(x));
  x.begin_writer("a");
  x.begin_writer("b");
  CAF_REQUIRE(writes_on(x, 40));
  auto split = x.change_and_await(split_partition(partition_id{1}));
  CAF_CHECK_EQUAL(split.code, status::success);
  CAF_CHECK(writes_on(x, 20));
  const auto map = x.map();
  CAF_CHECK(map.find(partition_id{1})->placement.replicas != map.find(split.partition)->placement.replicas);
  auto merged = x.change_and_await(merge_partitions(partition_id{1}, split.partition));
  CAF_CHECK_EQUAL(merged.code, status::success);
  CAF_CHECK(writes_on(x, 20));
  x.end_writers();
  CAF_CHECK(wait_for_rest(x));
  x.check();
}

CAF_TEST(replicas spread over a node that has joined) {
  keyed_cluster x{{.nodes = 2, .partitions = 4, .seed = 6, .adjust = [](raft_config& y) {
                     y.replication_factor = 2;
                     y.replica_balancer_interval = 1s;
                     y.enable_leader_balancer = false;
                   }}};
  CAF_REQUIRE(wait_for_rest(x));
  x.begin_writer("a");
  auto number = x.add_node();
  CAF_REQUIRE(x.start(number).ok());
  auto is_even = [&](const partition_map& map) {
    for (std::size_t i = 1; i <= 3; ++i)
      if (placed_on(map, i).size() < 2)
        return false;
    return all_have(map, 2);
  };
  CAF_CHECK(wait_for_rest(x, is_even));
  CAF_CHECK(writes_on(x, 20));
  x.end_writers();
  x.check();
}
