/// Disks that have only their reserve left, and disks without any space.
#define CAF_SUITE cluster_full_disk

#include "tests/support/cluster/virtual_cluster.hpp"

#include <caf/test/unit_test.hpp>

#include "kommander/testing/memory_wal_faults.hpp"

using namespace kommander;
using namespace cluster_test;
using namespace std::chrono_literals;

namespace {

constexpr partition_id p{1};
constexpr std::uint64_t gib = std::uint64_t{1} << 30;
constexpr std::uint64_t plenty = 50 * gib, little = gib / 2;

class disk_cluster : public virtual_cluster {
public:
  explicit disk_cluster(cluster_options options = {}) : virtual_cluster{options} {
    for (std::size_t i = 1; i <= options.nodes; ++i) {
      stores_.push_back(make_memory_wal_store());
      set_free(i, plenty);
      set_log(i, memory_wal(stores_.back()));
    }
    start_all();
    propose_with_retry(p, "first");
  }

  void set_free(std::size_t number, std::uint64_t free) {
    set_space(*stores_.at(number - 1), 100 * gib, free);
  }

  void set_all_free(std::uint64_t free) {
    for (std::size_t i = 1; i <= stores_.size(); ++i)
      set_free(i, free);
  }

  void pass(std::chrono::seconds time) {
    scheduler.run_until([] { return false; }, time);
  }

  /// Returns the response to a proposal at any node, which forwards it.
  propose_result write(std::size_t number) {
    return await(ask<propose_result>(node(number), kommander::propose{p, "test", "x"}));
  }

private:
  std::vector<std::shared_ptr<memory_wal_store>> stores_;
};

std::size_t next_of(std::size_t number) {
  return number % 3 + 1;
}

} // namespace

CAF_TEST(full disks reject proposals while reads and compaction and administration continue) {
  cluster_options options;
  options.adjust = [](raft_config& x) { x.compact_every_operations = 5; };
  disk_cluster cluster{options};
  for (auto i = 0; i < 10; ++i)
    cluster.propose_with_retry(p, "more");
  cluster.pass(10s); // the partitions quiesce
  cluster.set_all_free(little);
  cluster.pass(2s);
  auto leader = cluster.leader_of(p);
  for (auto number : {leader, next_of(leader)}) {
    auto rejected = cluster.write(number);
    CAF_CHECK(rejected.code == status::disk_full);
    CAF_CHECK(outcome(rejected.code) == proposal_outcome::not_applied);
    CAF_CHECK(rejected.reason.find("disk_reserve_bytes") != std::string::npos);
  }
  auto seen = cluster.call(leader, get_status{});
  CAF_CHECK(seen->disk_full && seen->log_failure.empty());
  CAF_CHECK_EQUAL(seen->disk_bytes, 100 * gib);
  CAF_CHECK_EQUAL(seen->disk_free_bytes, little);
  CAF_CHECK(cluster.call(leader, read_barrier{p}).ok());
  auto before = cluster.call(leader, get_partition_status{p})->log_bytes;
  CAF_CHECK(cluster.call(leader, checkpoint{p}).ok());
  cluster.wait_until([&] { return cluster.call(leader, get_partition_status{p})->first > log_index{10}; },
                     "compaction");
  CAF_CHECK(cluster.call(leader, get_partition_status{p})->log_bytes < before);
  CAF_CHECK(cluster.call(leader, create_partition{}).ok());
  cluster.crash(leader);
  CAF_CHECK(cluster.call(cluster.leader_of(p), read_barrier{p}).ok());
  cluster.set_all_free(plenty);
  cluster.pass(2s);
  CAF_CHECK(cluster.write(cluster.leader_of(p)).code == status::success);
}

CAF_TEST(a quiesced partition gives up its history on a low disk) {
  cluster_options options;
  options.adjust = [](raft_config& x) {
    x.compact_every_operations = 5;
    x.history_bytes_max = 1 << 20;
    x.enable_quiescence = true;
  };
  disk_cluster cluster{options};
  for (auto i = 0; i < 30; ++i)
    cluster.propose_with_retry(p, "more");
  CAF_REQUIRE(cluster.call(cluster.leader_of(p), checkpoint{p}));
  cluster.pass(10s);
  auto before = cluster.status_of(1);
  CAF_CHECK(before.quiesced && before.first == log_index{1} && before.compaction == compaction_blocker::none);
  cluster.set_free(1, gib + little);
  cluster.pass(3s);
  CAF_CHECK(cluster.status_of(1).first > log_index{25} && cluster.status_of(2).first == log_index{1});
}

CAF_TEST(a full follower stops proposals only if the majority needs it) {
  disk_cluster cluster;
  auto leader = cluster.leader_of(p);
  auto one = next_of(leader), other = next_of(one);
  cluster.set_free(one, little);
  cluster.pass(2s);
  CAF_CHECK(cluster.write(leader).code == status::success);
  cluster.set_free(other, little);
  cluster.pass(2s);
  CAF_CHECK(cluster.write(leader).code == status::disk_full);
  cluster.pass(30s); // a quiesced leader would keep its old knowledge
  cluster.set_free(other, plenty);
  cluster.pass(2s);
  CAF_CHECK(cluster.write(leader).code == status::success);
  cluster.crash(other);
  cluster.pass(2s);
  CAF_CHECK(cluster.write(leader).code == status::disk_full);
}

CAF_TEST(a leader with a full disk transfers leadership to a voter with space) {
  disk_cluster cluster;
  cluster.pass(10s);
  auto leader = cluster.leader_of(p);
  cluster.set_free(leader, little);
  cluster.wait_until([&] { return cluster.leader_of(p) != leader; }, "a transfer");
  CAF_CHECK(cluster.write(leader).code == status::success);
}

CAF_TEST(replicas continue by themselves after all disks had no space) {
  for (std::size_t nodes : {1, 3}) {
    cluster_options options;
    options.nodes = nodes;
    disk_cluster cluster{options};
    auto events = cluster.listen(1);
    auto leader = cluster.leader_of(p);
    cluster.set_all_free(0); // before a node notices it
    CAF_CHECK(outcome(cluster.propose(leader, p, "in doubt").code) == proposal_outcome::unknown);
    cluster.pass(130s); // includes values of the node
    for (auto number : cluster.up()) {
      auto seen = cluster.call(number, get_status{});
      CAF_CHECK(seen->disk_full && seen->log_failure.empty());
    }
    cluster.set_all_free(plenty);
    cluster.propose_with_retry(p, "after");
    CAF_CHECK(cluster.call(1, create_partition{}).ok());
    cluster.check_replicas(); // each entry once
    CAF_CHECK(std::ranges::none_of(*events, [](const auto& x) { return x.starts_with("partition_failed"); }));
  }
}

CAF_TEST(a start without space names the remedy and a start within the reserve succeeds) {
  disk_cluster cluster;
  cluster.stop(1);
  cluster.set_free(1, 0);
  auto rejected = cluster.start(1);
  CAF_REQUIRE(!rejected);
  CAF_CHECK(rejected.error().code == status::disk_full);
  CAF_CHECK(rejected.error().message.find("Free space") != std::string::npos);
  cluster.set_free(1, little);
  CAF_REQUIRE(cluster.start(1).ok());
  CAF_CHECK(cluster.call(1, get_status{})->disk_full);
  cluster.propose_with_retry(p, "after");
  cluster.check_replicas();
}
