/// Exports and imports that block the state machine for longer than `machine_stall_timeout`.
#define CAF_SUITE cluster_slow_snapshot

#include "kommander/testing/cluster.hpp"

#include <caf/test/unit_test.hpp>

#include "tests/support/cluster/keyed_cluster.hpp"
#include "tests/support/cluster/vault_cluster.hpp"

using namespace kommander;
using namespace std::chrono_literals;
using cluster_test::vault_cluster;

namespace {

struct slow_vaults : vault_cluster {
  explicit slow_vaults(std::uint32_t partitions = 1)
    : vault_cluster{{.partitions = partitions, .adjust = [](raft_config& x) { x.snapshot_step_timeout = 2min; }}} {}

  void set_save_time(std::chrono::milliseconds time) {
    for (const auto& watch : watches)
      watch->save_time = time;
  }

  [[nodiscard]] std::size_t saves() const {
    return watches[0]->saves + watches[1]->saves + watches[2]->saves;
  }

  /// Keeps entries waiting for the state machines, as the watchdog needs that.
  bool write_until(const std::function<bool()>& done, std::chrono::seconds limit, partition_id partition = p) {
    for (auto waited = 0s; waited < limit && !done(); ++waited, scheduler.run_for(1s))
      propose_async(1, partition, "put", "meanwhile");
    return done();
  }
};

} // namespace

CAF_TEST(a slow snapshot is saved once and its leader stays) {
  for (auto is_reseed : {false, true}) {
    slow_vaults x;
    x.propose(5);
    auto victim = is_reseed ? x.follower() : x.left_behind();
    auto leader = x.leader_of(x.p);
    auto term = x.status_of(leader).term;
    x.set_save_time(20s);
    x.heal();
    if (is_reseed)
      x.ask<operation_result>(x.node(victim), reseed{x.p});
    CAF_CHECK(x.write_until([&] { return x.watches[victim - 1]->imports > 0; }, 30s));
    CAF_CHECK_EQUAL(x.saves(), 1u);
    CAF_CHECK(x.status_of(leader).term == term);
    x.set_save_time(0s);
    x.check();
  }
}

CAF_TEST(partition 0 waits for a slow export and a slow import) {
  slow_vaults x;
  x.propose_with_retry(system_partition, "put", "first");
  auto leader = x.leader_of(system_partition);
  auto victim = cluster_test::next_node(leader);
  x.set_save_time(15s);
  x.watches[victim - 1]->load_time = 15s;
  CAF_CHECK(x.call(victim, reseed{system_partition}));
  CAF_CHECK_EQUAL(x.saves(), 1u);
  CAF_CHECK_EQUAL(x.leader_of(system_partition), leader);
}

CAF_TEST(a slow export does not cancel the transfer of another partition on the same actor) {
  constexpr partition_id q{2};
  slow_vaults x{2};
  x.propose(5);
  x.propose_with_retry(q, "put", std::string(3000, 'x'));
  x.move_leader(x.p, 1);
  x.move_leader(q, 1);
  x.watches[0]->export_time = 1s; // for each of 30 parts
  auto other = x.ask<operation_result>(x.node(2), reseed{q, 2min});
  x.scheduler.run_for(1500ms);
  x.watches[0]->export_time = 0s;
  x.set_save_time(20s);
  x.ask<operation_result>(x.node(3), reseed{x.p});
  CAF_CHECK(x.write_until([&] { return other->done(); }, 30s, q));
  CAF_CHECK_EQUAL(x.saves(), 2u);
  CAF_CHECK_EQUAL(x.leader_of(q), 1u);
}

CAF_TEST(an export that hangs is reported at once and costs the leadership after the step timeout) {
  slow_vaults x;
  x.propose(5);
  x.move_leader(x.p, 1);
  x.watches[0]->save_time = 10min;
  x.ask<operation_result>(x.node(2), reseed{x.p});
  auto is_reported = [&] {
    auto findings = x.respond(3, get_diagnosis{.age_max = 0ms}).findings;
    return std::ranges::contains(findings, finding_code::machine_stalled, &finding::code);
  };
  CAF_CHECK(x.write_until(is_reported, 10s));
  CAF_CHECK(x.write_until([&] { return x.watches[1]->imports > 0; }, 130s));
  CAF_CHECK_NOT_EQUAL(x.leader_of(x.p), 1u);
  x.scheduler.run_for(10min);
}

CAF_TEST(a leader that hangs on an entry is replaced although it sends a snapshot) {
  slow_vaults x;
  x.propose_with_retry(x.p, "put", std::string(3000, 'x'));
  x.move_leader(x.p, 1);
  x.watches[0]->export_time = 1s;
  x.ask<operation_result>(x.node(2), reseed{x.p});
  x.scheduler.run_for(2s);
  x.watches[0]->apply_time = 1min;
  CAF_CHECK(x.write_until([&] { return x.status_of(3).role == raft_role::leader; }, 12s));
  x.watches[0]->apply_time = 0s;
  x.scheduler.run_for(1min);
}

CAF_TEST(a slow export of a range is made once) {
  for (auto kind : {cluster_test::keyed_cluster::divisible, cluster_test::keyed_cluster::divisible_under_writes}) {
    cluster_test::keyed_cluster x{{}, kind};
    for (auto i = 0; i < 20; ++i)
      x.put("key" + std::to_string(i), "word" + std::to_string(i));
    for (const auto& watch : x.watches)
      watch->save_time = 15s;
    for (const auto* name : {"a", "b", "c", "d"}) // some of their keys stay
      x.begin_writer(name);
    CAF_CHECK_EQUAL(x.change_and_await(split_partition(x.p)).code, status::success);
    x.end_writers();
    CAF_CHECK_EQUAL(x.watches[0]->saves + x.watches[1]->saves + x.watches[2]->saves, 1u);
    x.check();
  }
}

CAF_TEST(a failed export is retried within seconds) {
  slow_vaults x;
  auto victim = x.left_behind();
  auto leader = x.leader_of(x.p);
  x.watches[leader - 1]->throw_at_export = true;
  x.heal();
  CAF_REQUIRE(x.wait_for([&] { return x.peer_of(leader, victim).problem.contains("failed to export"); }));
  x.watches[leader - 1]->throw_at_export = false;
  CAF_CHECK(x.scheduler.run_until([&] { return x.watches[victim - 1]->imports > 0; }, 3s));
}

CAF_TEST(a reseed that makes no progress is reported although the replica stores all entries) {
  slow_vaults x;
  x.move_leader(x.p, 1);
  x.propose(5);
  x.watches[0]->mute_export = true;
  x.ask<operation_result>(x.node(2), reseed{x.p});
  x.write_until([] { return false; }, 35s);
  auto findings = x.respond(3, get_diagnosis{.age_max = 0ms}).findings;
  CAF_CHECK(std::ranges::contains(findings, finding_code::replica_stalled, &finding::code));
}
