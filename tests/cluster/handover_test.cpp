// Leaders without an election timeout: the first ones of a cluster, and the successors of a node that stops. The
// election timeouts here are longer than all waits of the tests, except in the test of the default settings.
#define CAF_SUITE cluster_handover
#include <caf/test/unit_test.hpp>

#include "tests/cluster/test.hpp"

using namespace cluster_test;

namespace {

constexpr std::uint32_t partitions = 4;

void wait_long_for_elections(raft_config& x) {
  x.start_election_timeout = 10min;
  x.end_election_timeout = 20min;
}

cluster_options options_of(std::uint64_t seed, std::size_t nodes = 3) {
  cluster_options x;
  x.seed = seed;
  x.nodes = nodes;
  x.partitions = partitions;
  x.adjust = wait_long_for_elections;
  return x;
}

/// Throws if a partition has no leader after one minute.
void write_to_all(virtual_cluster& cluster, const std::string& what) {
  for (std::uint64_t id = 1; id <= partitions; ++id)
    cluster.propose_with_retry(partition_id{id}, what);
}

/// Returns the responses of node `number` to all requests for the leader of `p`.
std::vector<status> responses_of(virtual_cluster& cluster, std::size_t number) {
  auto node = cluster.node(number);
  auto leads = cluster.await(cluster.ask<leader_result>(node, is_leader{p}));
  auto known = cluster.await(cluster.ask<leader_result>(node, get_leader{p}));
  auto waited = cluster.await(cluster.ask<leader_result>(node, wait_for_leader{p, 0ms, 0ms}));
  auto read = cluster.await(cluster.ask<read_result>(node, read_barrier{.partition = p, .forward = false}));
  auto written = cluster.propose(number, p, "x");
  for (const auto& x : {leads.leader, known.leader, waited.leader, read.leader, written.leader})
    CAF_CHECK(!x.id || leads.code == status::success);
  return {leads.code, known.code, waited.code, read.code, written.code};
}

} // namespace

// -- the first leaders ----------------------------------------------------------------------------------------------

CAF_TEST(a new cluster accepts writes in all partitions without an election timeout) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed)
    for (std::size_t nodes : {1, 2, 3, 5}) {
      virtual_cluster cluster{options_of(seed, nodes)};
      cluster.start_all();
      write_to_all(cluster, "first");
      cluster.check_replicas();
    }
}

CAF_TEST(a new cluster accepts writes although a member starts late) {
  for (std::size_t last = 1; last <= 3; ++last) {
    virtual_cluster cluster{options_of(last)};
    for (std::size_t i = 1; i <= 3; ++i)
      if (i != last)
        CAF_REQUIRE(cluster.start(i).ok());
    cluster.scheduler.run_for(30s);
    CAF_REQUIRE(cluster.start(last).ok());
    write_to_all(cluster, "first");
    cluster.check_replicas();
  }
}

CAF_TEST(a new cluster with default settings accepts writes within a second of virtual time after the last start) {
  for (std::uint64_t seed = 1; seed <= 24; ++seed) {
    auto options = options_of(seed, 2 + seed % 4);
    options.partitions = 16;
    options.adjust = [](raft_config& x) {
      raft_config defaults;
      x.heartbeat_interval = defaults.heartbeat_interval;
      x.check_leader_interval = defaults.check_leader_interval;
      x.start_election_timeout = defaults.start_election_timeout;
      x.end_election_timeout = defaults.end_election_timeout;
      x.disk_number.reset(); // the members must bootstrap the cluster
    };
    virtual_cluster cluster{options};
    for (std::size_t i = 1; i <= options.nodes; ++i) {
      cluster.scheduler.run_for(seed % 3 * (seed * i * 77ms % 900ms));
      CAF_REQUIRE(cluster.start(1 + (i + seed / 4) % options.nodes).ok());
    }
    auto begun = cluster.now();
    for (std::uint64_t id = 1; id <= options.partitions; ++id)
      CAF_CHECK(cluster.call(1 + id % options.nodes, propose{partition_id{id}, "t", "first"}).ok());
    CAF_CHECK_LESS((cluster.now() - begun).count(), 1000);
  }
}

CAF_TEST(the first leaders are spread over the nodes) {
  virtual_cluster cluster{options_of(1)};
  cluster.start_all();
  std::set<std::size_t> leaders;
  for (std::uint64_t id = 1; id <= partitions; ++id)
    leaders.insert(cluster.leader_of(partition_id{id}));
  CAF_CHECK(leaders.size() > 1);
}

CAF_TEST(a single node leads again at once after a restart) {
  virtual_cluster cluster{options_of(1, 1)};
  cluster.start_all();
  write_to_all(cluster, "before");
  cluster.crash(1);
  CAF_REQUIRE(cluster.start(1).ok());
  write_to_all(cluster, "after");
  cluster.check_replicas();
}

// -- a node that stops ------------------------------------------------------------------------------------------------

CAF_TEST(a stopping node transfers its leaderships) {
  for (auto idle : {0s, 30s}) // after 30 s, the partitions are quiesced
    for (std::uint64_t seed = 1; seed <= 3; ++seed) {
      virtual_cluster cluster{options_of(seed)};
      cluster.start_all();
      write_to_all(cluster, "first");
      for (std::size_t next = 1; next <= 3; ++next) {
        cluster.scheduler.run_for(idle);
        CAF_CHECK(cluster.stop(next).code == status::success);
        write_to_all(cluster, "without " + std::to_string(next));
        CAF_REQUIRE(cluster.start(next).ok());
        cluster.check_replicas();
      }
    }
}

CAF_TEST(a stopping node transfers leadership to a node that responds) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    virtual_cluster cluster{options_of(seed)};
    cluster.start_all();
    write_to_all(cluster, "before");
    auto leader = cluster.leader_of(p);
    cluster.crash(another(leader));
    CAF_CHECK(cluster.stop(leader).code == status::success);
    auto left = cluster.up().front();
    auto known = cluster.await(cluster.ask<leader_result>(cluster.node(left), get_leader{p}));
    CAF_CHECK(known.leader.id == raft_id{left});
  }
}

CAF_TEST(a node stops even if no peer responds) {
  virtual_cluster cluster{options_of(1)};
  cluster.start_all();
  auto leader = cluster.leader_of(p);
  cluster.network->isolate(raft_id{leader});
  CAF_CHECK(cluster.stop(leader).code == status::success);
}

// -- while leadership is transferred ----------------------------------------------------------------------------------

CAF_TEST(during a transfer the leader rejects callers and names no leader) {
  auto options = options_of(1);
  options.adjust = {};
  virtual_cluster cluster{options};
  cluster.start_all();
  auto leader = cluster.leader_of(p);
  auto target = another(leader);
  CAF_CHECK(responses_of(cluster, leader) == std::vector(5, status::success));
  cluster.network->isolate(raft_id{target});
  auto transfer = cluster.ask<operation_result>(cluster.node(leader), transfer_leadership{p, raft_id{target}});
  cluster.scheduler.settle();
  CAF_CHECK(responses_of(cluster, leader) == std::vector(5, status::transfer_in_progress));
  CAF_CHECK(outcome(status::transfer_in_progress) == proposal_outcome::not_applied);
  CAF_CHECK(cluster.await(transfer).code == status::proposal_timeout);
  cluster.scheduler.settle();
  CAF_CHECK(responses_of(cluster, leader) == std::vector(5, status::success));
}
