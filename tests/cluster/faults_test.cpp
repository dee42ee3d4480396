
#define CAF_SUITE cluster_faults
#include <caf/test/unit_test.hpp>

#include "tests/cluster/test.hpp"
#include "tests/support/seeds.hpp"

using namespace cluster_test;

namespace {

cluster_options with(std::uint64_t seed, bool rocksdb = false) {
  cluster_options x;
  x.seed = seed;
  x.rocksdb = rocksdb;
  return x;
}

bool is_unknown(status x) {
  return outcome(x) == proposal_outcome::unknown;
}

} // namespace

CAF_TEST(the cluster survives a killed leader and the leader catches up after its return ) {
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    virtual_cluster cluster{with(seed, seed == 8)};
    cluster.start_all();
    cluster.propose_with_retry(p, "before");
    auto killed = cluster.leader_of(p);
    cluster.crash(killed);
    cluster.propose_with_retry(p, "meanwhile");
    CAF_REQUIRE(cluster.start(killed).ok());
    cluster.propose_with_retry(p, "after");
    cluster.check_replicas();
  }
}

CAF_TEST(a stopped cluster restores all entries before it applies new ones) {
  for (auto rocksdb : {false, true}) {
    virtual_cluster cluster{with(3, rocksdb)};
    cluster.start_all();
    // More entries than the interval at which the commit index is written, so that a restart restores some of them.
    for (auto i = 0; i < 200; ++i)
      cluster.propose_with_retry(p, "old " + std::to_string(i));
    for (std::size_t i = 1; i <= 3; ++i)
      CAF_CHECK(cluster.stop(i).code == status::success);
    cluster.start_all();
    cluster.propose_with_retry(p, "new");
    cluster.check_replicas();
    auto lines = cluster.journal_of(1).of(p);
    CAF_REQUIRE_EQUAL(lines.size(), 201u);
    CAF_CHECK(lines.front().restored);
    CAF_CHECK(!lines.back().restored);
    CAF_CHECK_EQUAL(lines.back().payload, "new");
  }
}

CAF_TEST(a killed majority returns with all acknowledged entries) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    virtual_cluster cluster{with(seed)};
    cluster.start_all();
    for (auto i = 0; i < 20; ++i)
      cluster.propose_with_retry(p, std::to_string(i));
    for (std::size_t i = 1; i <= 3; ++i)
      cluster.crash(i);
    cluster.start_all();
    cluster.propose_with_retry(p, "after");
    cluster.check_replicas();
  }
}

CAF_TEST(an isolated leader reports an unknown outcome while the majority continues) {
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    virtual_cluster cluster{with(seed)};
    cluster.start_all();
    cluster.propose_with_retry(p, "before");
    auto isolated = cluster.leader_of(p);
    cluster.network->isolate(raft_id{isolated});
    auto doubtful = cluster.propose_async(isolated, p, "doubtful");
    cluster.propose_with_retry(p, "meanwhile");
    CAF_CHECK(is_unknown(cluster.await(doubtful).code));
    CAF_CHECK(cluster.leader_of(p) != isolated);
    cluster.network->heal();
    cluster.propose_with_retry(p, "after");
    cluster.check_replicas();
    auto lines = cluster.journal_of(isolated).of(p);
    CAF_CHECK_EQUAL(lines.size(), 3u);
  }
}

CAF_TEST(a follower that was cut off catches up) {
  cluster_options options = with(4);
  options.adjust = [](raft_config& x) { x.log_cache_bytes_max = 64 << 10; }; // the leader must read from its log
  virtual_cluster cluster{options};
  cluster.start_all();
  auto cut = another(cluster.leader_of(p));
  cluster.network->isolate(raft_id{cut});
  for (auto i = 0; i < 200; ++i)
    cluster.propose_with_retry(p, std::string(1000, 'x') + std::to_string(i));
  CAF_CHECK_EQUAL(cluster.journal_of(cut).size(p), 0u);
  cluster.network->heal();
  cluster.check_replicas();
  CAF_CHECK_EQUAL(cluster.journal_of(cut).size(p), 200u);
}

CAF_TEST(leadership can be transferred to a named node) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    virtual_cluster cluster{with(seed)};
    cluster.start_all();
    cluster.propose_with_retry(p, "before");
    auto leader = cluster.leader_of(p);
    auto target = another(leader);
    auto response =
      cluster.await(cluster.ask<operation_result>(cluster.node(leader), transfer_leadership{p, raft_id{target}}));
    CAF_CHECK(response.code == status::success);
    CAF_CHECK_EQUAL(cluster.leader_of(p), target);
    cluster.propose_with_retry(p, "after");
    cluster.check_replicas();
  }
}

CAF_TEST(any node accepts a leadership transfer request) {
  virtual_cluster cluster{with(1)};
  cluster.start_all();
  auto leader = cluster.leader_of(p);
  auto ask = [&](std::size_t node, transfer_leadership x) {
    return cluster.await(cluster.ask<operation_result>(cluster.node(node), x)).code;
  };
  CAF_CHECK(ask(another(leader), {p, raft_id{leader}}) == status::success);
  CAF_CHECK(ask(another(leader), {p, {}}) == status::node_is_not_leader);
  CAF_CHECK(ask(leader, {p, raft_id{99}}) == status::member_not_found);
  CAF_CHECK(ask(leader, {partition_id{7}, raft_id{1}}) == status::unknown_partition);
}

CAF_TEST(another node replaces a leader that steps down) {
  virtual_cluster cluster{with(2)};
  cluster.start_all();
  auto leader = cluster.leader_of(p);
  auto term = cluster.await(cluster.ask<leader_result>(cluster.node(leader), get_leader{p})).term;
  auto down = [&](std::size_t node) {
    return cluster.await(cluster.ask<operation_result>(cluster.node(node), step_down{p})).code;
  };
  CAF_CHECK(down(another(leader)) == status::node_is_not_leader);
  CAF_CHECK(down(leader) == status::success);
  auto next = cluster.leader_of(p);
  CAF_CHECK(cluster.await(cluster.ask<leader_result>(cluster.node(next), get_leader{p})).term > term);
  cluster.propose_with_retry(p, "after");
  cluster.check_replicas();
}

CAF_TEST(no acknowledged entry is lost on a network with loss and duplication and delay and reordering) {
  for (std::uint64_t seed = 1; seed <= kommander::test::seeds_of(150); ++seed) {
    cluster_options options = with(seed);
    options.nodes = seed % 2 == 0 ? 3 : 5;
    options.partitions = 2;
    virtual_cluster cluster{options};
    cluster.start_all();
    cluster.leader_of(p);
    cluster.network->set_faults({0.05, 0.1, 0.1, 0ms, 20ms});
    for (auto i = 0; i < 30; ++i) {
      std::vector<pending_ptr<propose_result>> responses;
      for (auto node : cluster.up())
        for (std::uint64_t q = 1; q <= 2; ++q)
          responses.push_back(cluster.propose_async(node, partition_id{q}, std::to_string(i)));
      for (const auto& x : responses)
        cluster.await(x);
    }
    cluster.network->set_faults({});
    cluster.propose_with_retry(p, "after");
    cluster.propose_with_retry(partition_id{2}, "after");
    cluster.check_replicas();
  }
}

CAF_TEST(no acknowledged entry is lost while nodes are killed restarted and cut off under load) {
  for (std::uint64_t seed = 1; seed <= kommander::test::seeds_of(150); ++seed) {
    virtual_cluster cluster{with(seed)};
    cluster.start_all();
    std::mt19937_64 random{seed};
    std::vector<pending_ptr<propose_result>> responses;
    for (auto i = 0; i < 15; ++i) {
      for (auto node : cluster.up())
        for (auto n = 0; n < 5; ++n)
          responses.push_back(cluster.propose_async(node, p, std::to_string(i * 10 + n)));
      auto victim = 1 + random() % 3;
      cluster.scheduler.run_for(std::chrono::milliseconds{random() % 300});
      if (!cluster.is_up(victim))
        CAF_REQUIRE(cluster.start(victim).ok());
      else if (random() % 2 == 0)
        cluster.crash(victim);
      else
        cluster.network->isolate(raft_id{victim});
      cluster.scheduler.run_for(std::chrono::milliseconds{random() % 1500});
      cluster.network->heal();
    }
    for (std::size_t i = 1; i <= 3; ++i)
      if (!cluster.is_up(i))
        CAF_REQUIRE(cluster.start(i).ok());
    cluster.propose_with_retry(p, "after");
    cluster.check_replicas();
  }
}
