
#define CAF_SUITE cluster_reads
#include <caf/test/unit_test.hpp>

#include "tests/cluster/test.hpp"

using namespace cluster_test;

namespace {

cluster_options with(std::uint64_t seed) {
  cluster_options options;
  options.seed = seed;
  return options;
}

pending_ptr<read_result> read_later(virtual_cluster& cluster, std::size_t node, read_policy policy) {
  return cluster.ask<read_result>(cluster.node(node), read_barrier{.partition = p, .policy = policy, .forward = false});
}

read_result read(virtual_cluster& cluster, std::size_t node, read_policy policy) {
  return cluster.await(read_later(cluster, node, policy));
}

/// A cluster with a leader that was just cut off from the others.
struct cut_off {
  explicit cut_off(std::uint64_t seed) : cluster{with(seed)} {
    cluster.start_all();
    leader = cluster.leader_of(p);
    cluster.network->isolate(raft_id{leader});
  }

  virtual_cluster cluster;
  std::size_t leader = 0;
};

} // namespace

CAF_TEST(after a read barrier each replica has applied all acknowledged entries) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    virtual_cluster cluster{with(seed)};
    cluster.start_all();
    auto leader = cluster.leader_of(p);
    for (std::size_t n = 1; n <= 10; ++n) {
      auto wrote = cluster.propose(leader, p, "entry " + std::to_string(n));
      CAF_REQUIRE(wrote.code == status::success);
      auto node = 1 + n % 3;
      auto response = read(cluster, node, node == leader ? read_policy::leader : read_policy::follower);
      CAF_CHECK(response.code == status::success);
      CAF_CHECK(response.index >= wrote.index);
      CAF_CHECK(cluster.journal_of(node).size(p) >= n);
      CAF_CHECK_EQUAL(response.leader.id.value(), leader);
    }
  }
}

CAF_TEST(a read barrier is rejected if its policy cannot be satisfied) {
  virtual_cluster cluster{with(1)};
  cluster.start_all();
  auto leader = cluster.leader_of(p);
  auto rejected = read(cluster, next_node(leader), read_policy::leader);
  CAF_CHECK(rejected.code == status::node_is_not_leader);
  CAF_CHECK_EQUAL(rejected.leader.id.value(), leader);
  CAF_CHECK(read(cluster, next_node(leader), read_policy::local).code == status::success);
  CAF_CHECK(read(cluster, leader, static_cast<read_policy>(9)).code == status::invalid_argument);
  auto nowhere = cluster.ask<read_result>(cluster.node(leader), read_barrier{partition_id{7}});
  CAF_CHECK(cluster.await(nowhere).code == status::unknown_partition);
}

CAF_TEST(an isolated node serves only local reads) {
  cut_off x{2};
  auto& [cluster, leader] = x;
  CAF_CHECK(read(cluster, leader, read_policy::leader).code != status::success);
  CAF_CHECK(read(cluster, leader, read_policy::follower).code == status::proposal_timeout);
  CAF_CHECK(read(cluster, leader, read_policy::local).code == status::success);
  auto next = cluster.leader_of(p);
  CAF_CHECK(next != leader);
  CAF_CHECK(read(cluster, next, read_policy::leader).code == status::success);
}

CAF_TEST(a read of a follower outlives its leader) {
  cut_off x{3};
  auto& [cluster, leader] = x;
  auto response = read_later(cluster, next_node(leader), read_policy::follower);
  CAF_CHECK(cluster.await(response).code == status::success);
}

CAF_TEST(a read that waits when its node stops gets a response) {
  cut_off x{4};
  auto& [cluster, leader] = x;
  auto response = read_later(cluster, leader, read_policy::follower);
  cluster.scheduler.run_for(50ms);
  CAF_CHECK(cluster.stop(leader).code == status::success);
  CAF_CHECK(cluster.await(response).code == status::stopping);
}

CAF_TEST(reads under load see what was acknowledged on a network with loss and duplication and delay) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    virtual_cluster cluster{with(seed)};
    cluster.start_all();
    cluster.leader_of(p);
    cluster.network->set_faults({0.05, 0.1, 0.1, 0ms, 20ms});
    log_index acknowledged;
    std::size_t responded = 0;
    for (auto i = 0; i < 20; ++i) {
      std::vector<pending_ptr<propose_result>> writes;
      std::vector<pending_ptr<read_result>> reads;
      for (auto node : cluster.up()) {
        writes.push_back(cluster.propose_async(node, p, std::to_string(i)));
        reads.push_back(read_later(cluster, node, read_policy::follower));
        reads.push_back(read_later(cluster, node, read_policy::leader));
      }
      auto before = acknowledged;
      for (const auto& x : writes)
        if (auto wrote = cluster.await(x); wrote.code == status::success)
          acknowledged = std::max(acknowledged, wrote.index);
      for (const auto& x : reads)
        if (auto response = cluster.await(x); response.code == status::success) {
          ++responded;
          CAF_REQUIRE(response.index >= before);
        }
    }
    CAF_CHECK(responded >= 40);
  }
}

CAF_TEST(one timer releases the batched entries of all partitions after each burst) {
  auto options = with(1);
  options.partitions = 6;
  virtual_cluster cluster{options};
  cluster.start_all();
  std::map<partition_id, std::size_t> leaders;
  for (std::uint64_t id = 1; id <= 6; ++id)
    leaders[partition_id{id}] = cluster.leader_of(partition_id{id});
  for (std::size_t known = 9; known < 30; known += 10) { // followers learn of a commit with the next append
    for (auto n = 0; n < 10; ++n)
      for (auto [partition, leader] : leaders)
        CAF_REQUIRE(cluster.propose(leader, partition, "entry").code == status::success);
    cluster.scheduler.settle();
    auto has_all = [&](const auto& led) { return cluster.journal_of(next_node(led.second)).size(led.first) >= known; };
    CAF_CHECK(std::ranges::none_of(leaders, has_all));
    CAF_CHECK(cluster.scheduler.run_until([&] { return std::ranges::all_of(leaders, has_all); },
                                          std::chrono::milliseconds{10}));
  }
}

CAF_TEST(a follower batches the entries of a burst until a read or for ten milliseconds) {
  enum class ending { read, unanswered_read, timer };
  for (auto end : {ending::read, ending::unanswered_read, ending::timer}) {
    virtual_cluster cluster{with(1)};
    cluster.start_all();
    auto leader = cluster.leader_of(p);
    const auto& followed = cluster.journal_of(next_node(leader));
    auto begun = cluster.now();
    for (auto n = 1; n <= 10; ++n)
      CAF_REQUIRE(cluster.propose(leader, p, "entry " + std::to_string(n)).code == status::success);
    cluster.scheduler.settle();
    CAF_CHECK_LESS_OR_EQUAL(followed.size(p), 1u);
    if (end == ending::read) {
      CAF_CHECK(read(cluster, next_node(leader), read_policy::follower).code == status::success);
      CAF_CHECK(cluster.now() == begun); // no timer was necessary
      CAF_CHECK_EQUAL(followed.size(p), 10u);
    } else if (end == ending::unanswered_read) {
      cluster.network->isolate(raft_id{next_node(leader)}); // the leader's response would end the wait as well
      read_later(cluster, next_node(leader), read_policy::follower);
      cluster.scheduler.settle();
      CAF_CHECK_EQUAL(followed.size(p), 9u);
    } else { // the follower knows that nine entries are committed
      cluster.network->isolate(raft_id{next_node(leader)});
      CAF_CHECK(cluster.scheduler.run_until([&] { return followed.size(p) == 9; }, std::chrono::milliseconds{10}));
    }
  }
}
