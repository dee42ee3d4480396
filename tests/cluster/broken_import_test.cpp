/// A state machine throws halfway through an import, and keeps what it has loaded so far.
#define CAF_SUITE cluster_broken_import

#include "kommander/testing/cluster.hpp"

#include <caf/test/unit_test.hpp>

#include "tests/support/cluster/keyed_cluster.hpp"
#include "tests/support/cluster/vault_cluster.hpp"

using namespace kommander;
using namespace std::chrono_literals;
using cluster_test::next_node;
using cluster_test::vault_cluster;

namespace {

constexpr auto p = vault_cluster::p;

bool has_finding(cluster_test::test_cluster& x, std::size_t node, const std::string& words) {
  return std::ranges::any_of(x.respond(node, get_diagnosis{.age_max = 0ms}).findings, [&](const finding& each) {
    return each.code == finding_code::replica_stopped && each.node == raft_id{node} && each.text.contains(words);
  });
}

/// Watches the replica during and between its further attempts.
void check_halted(vault_cluster& x, std::size_t node, const std::string& cause, partition_id partition = p) {
  auto applied = x.watches[node - 1]->applied.size();
  for (auto round = 0; round < 8; ++round, x.scheduler.run_for(700ms)) {
    x.propose_with_retry(partition, "put", "meanwhile");
    for (auto policy : {read_policy::local, read_policy::follower, read_policy::leader})
      CAF_REQUIRE(!x.call(node, read_barrier{partition, policy}));
    CAF_REQUIRE(has_finding(x, node, cause));
  }
  CAF_CHECK(!x.call(x.leader_of(partition), transfer_leadership{partition, raft_id{node}}));
  CAF_CHECK_NOT_EQUAL(x.leader_of(partition), node);
  CAF_CHECK_EQUAL(x.watches[node - 1]->applied.size(), applied);
}

void check_recovers(vault_cluster& x, std::size_t node) {
  x.watches[node - 1]->throw_at_import = false;
  CAF_REQUIRE(x.wait_for([&] { return x.status_of(node).failure.empty(); }));
  x.propose(3);
  x.check();
  x.move_leader(p, node);
}

std::size_t with_broken_reseed(vault_cluster& x) {
  x.propose(10);
  x.check();
  auto victim = x.follower();
  x.watches[victim - 1]->throw_at_import = true;
  auto response = x.respond(victim, reseed{p});
  CAF_CHECK(response.reason.contains("stays halted") && response.reason.contains("out of memory"));
  return victim;
}

} // namespace

CAF_TEST(a replica that needs a snapshot halts until an import succeeds) {
  vault_cluster x;
  auto victim = x.left_behind();
  x.watches[victim - 1]->throw_at_import = true;
  x.heal();
  CAF_REQUIRE(x.wait_for([&] { return !x.status_of(victim).failure.empty(); }));
  check_halted(x, victim, "out of memory");
  check_recovers(x, victim);
}

CAF_TEST(a reseed that throws halts the replica and is retried) {
  vault_cluster x;
  auto victim = with_broken_reseed(x);
  check_halted(x, victim, "out of memory");
  check_recovers(x, victim);
}

CAF_TEST(a restart does not end the halt and does not bring it back) {
  vault_cluster x;
  auto victim = with_broken_reseed(x);
  x.watches[victim - 1]->throw_at_import = false;
  x.watches[victim - 1]->reject_import = true;
  x.scheduler.run_for(100ms);
  x.crash(victim);
  CAF_REQUIRE(x.start(victim).ok());
  CAF_CHECK(!x.call(victim, read_barrier{p, read_policy::local}));
  x.scheduler.run_for(1s);
  check_halted(x, victim, "before this node restarted");
  x.watches[victim - 1]->reject_import = false;
  check_recovers(x, victim);
  x.crash(victim);
  CAF_REQUIRE(x.start(victim).ok());
  x.propose(3);
  x.check();
  CAF_CHECK_EQUAL(x.watches[victim - 1]->imports, 1u);
}

CAF_TEST(a halted replica gives its state to nobody even if only its log is complete) {
  vault_cluster x;
  auto victim = with_broken_reseed(x);
  auto leader = x.leader_of(p);
  auto behind = 6 - leader - victim;
  auto saves = x.watches[victim - 1]->saves;
  x.crash(behind);
  x.propose(60);
  x.crash(leader);
  CAF_REQUIRE(x.start(behind).ok());
  x.scheduler.run_for(1min);
  CAF_CHECK_EQUAL(x.watches[victim - 1]->saves, saves);
  CAF_CHECK(!x.call(victim, read_barrier{p, read_policy::local}));
  x.start_all();
  check_recovers(x, victim);
}

CAF_TEST(partition 0 follows the map while its state machine waits for a reseed) {
  vault_cluster x;
  x.propose_with_retry(system_partition, "put", "first");
  x.check_replicas();
  auto victim = next_node(x.leader_of(system_partition));
  x.watches[victim - 1]->throw_at_import = true;
  CAF_CHECK(!x.call(victim, reseed{system_partition}));
  check_halted(x, victim, "out of memory", system_partition);
  CAF_CHECK(x.call(victim, create_partition{partition_id{2}}));
  x.watches[victim - 1]->throw_at_import = false;
  CAF_CHECK(x.call(victim, reseed{system_partition}));
  CAF_CHECK_EQUAL(x.status_of(victim, system_partition).failure, "");
  x.check_replicas();
}

CAF_TEST(a follower that throws on moved data serves nothing until they are imported) {
  cluster_test::keyed_cluster x{{.partitions = 2}};
  for (auto i = 0; i < 20; ++i)
    x.put("key" + std::to_string(i), "word" + std::to_string(i));
  auto victim = next_node(x.leader_of(p));
  x.watches[victim - 1]->on_import = [] { throw std::runtime_error{"out of memory"}; };
  CAF_REQUIRE_EQUAL(x.change_and_await(merge_partitions(p, partition_id{2})).code, status::success);
  for (auto round = 0; round < 2; ++round) { // a restart delivers the part again
    x.wait_until([&] { return has_finding(x, victim, "out of memory"); }, "a finding quotes the exception");
    CAF_CHECK(!x.call(victim, read_barrier{p, read_policy::local}));
    if (round == 1)
      x.watches[victim - 1]->on_import = {};
    x.stop(victim);
    x.start_all();
  }
  x.check();
}
