/// One replica replaces its state by the leader's state.
#define CAF_SUITE cluster_reseed

#include "kommander/testing/cluster.hpp"

#include <caf/test/unit_test.hpp>

#include <random>

#include "tests/support/cluster/faulty_wal.hpp"
#include "tests/support/cluster/keyed_cluster.hpp"
#include "tests/support/cluster/vault_cluster.hpp"

using namespace kommander;
using namespace std::chrono_literals;
using cluster_test::next_node;
using cluster_test::vault_cluster;

namespace {

constexpr auto p = vault_cluster::p;

void spoil(vault_cluster& x, std::size_t node, partition_id partition = p) {
  x.disks[node - 1]->states[partition].content += "wrong\n";
}

bool is_spoiled(vault_cluster& x, std::size_t node, partition_id partition = p) {
  return x.disks[node - 1]->states[partition].content.find("wrong") != std::string::npos;
}

bool ends_with(const operation_result& response, status code, const std::string& words = {}) {
  CAF_MESSAGE(to_string(response.code) << ": " << response.reason);
  return response.code == code && response.reason.find(words) != std::string::npos;
}

/// Returns a follower with a failed replica, because its state machine has lost compacted entries.
std::size_t with_lost_state(vault_cluster& x) {
  x.propose(60);
  x.check();
  auto victim = x.follower();
  x.crash(victim);
  x.disks[victim - 1]->states.erase(p);
  x.require(x.start(victim).ok(), "the node starts");
  x.wait_until([&] { return x.status_of(victim).role == raft_role::failed; }, "the replica fails");
  return victim;
}

} // namespace

CAF_TEST(a follower gets the state of the leader although all logs are complete) {
  vault_cluster x{{.partitions = 2}};
  x.propose(5);
  x.check();
  auto victim = x.follower();
  auto before = x.status_of(victim);
  CAF_REQUIRE(before.first == log_index{1});
  spoil(x, victim);
  for (std::size_t round = 1; round <= 2; ++round) { // the second snapshot ends at the boundary of the log
    CAF_CHECK(ends_with(x.respond(victim, reseed{p}), status::success));
    CAF_CHECK_EQUAL(x.watches[victim - 1]->imports, round);
    CAF_CHECK(!is_spoiled(x, victim));
  }
  CAF_CHECK(x.status_of(victim).term == before.term);
  CAF_CHECK(x.status_of(victim, partition_id{2}).first == log_index{1});
  x.crash(victim);
  CAF_REQUIRE(x.start(victim).ok());
  x.propose(5);
  x.check();
}

CAF_TEST(a quiescent partition wakes for a reseed and quiesces again) {
  vault_cluster x{{.adjust = [](raft_config& config) { config.enable_quiescence = true; }}};
  x.propose(3);
  auto victim = x.follower();
  auto rests = [&] { return x.status_of(victim).quiesced; };
  CAF_REQUIRE(x.wait_for(rests));
  spoil(x, victim);
  CAF_CHECK(ends_with(x.respond(victim, reseed{p}), status::success));
  CAF_CHECK(x.wait_for(rests));
  x.propose(1);
  x.check();
}

CAF_TEST(a leader transfers leadership before its reseed) {
  vault_cluster x;
  x.propose(5);
  auto victim = x.leader_of(p);
  spoil(x, victim);
  CAF_CHECK(ends_with(x.respond(victim, reseed{p}), status::success));
  CAF_CHECK_NOT_EQUAL(x.leader_of(p), victim);
  CAF_CHECK(!is_spoiled(x, victim));
  x.propose(1);
  x.check();
}

CAF_TEST(a replica in a reseed counts for the majority and serves no query) {
  vault_cluster x;
  x.propose(15);
  auto leader = x.leader_of(p);
  auto victim = next_node(leader);
  x.crash(next_node(victim));
  x.watches[leader - 1]->mute_export = true;
  spoil(x, victim);
  CAF_CHECK(ends_with(x.respond(victim, reseed{p, 1s}), status::pending));
  CAF_CHECK(x.call(leader, propose{p, "put", "during"}));
  CAF_CHECK(x.status_of(victim).reseeding);
  CAF_CHECK(x.respond(victim, read_barrier{p, read_policy::local}).code == status::restore_in_progress);
  auto findings = x.respond(victim, get_diagnosis{.age_max = 0ms}).findings;
  CAF_CHECK(
    std::ranges::any_of(findings, [](const finding& each) { return each.text.find("reseed") != std::string::npos; }));
  auto open = x.crowd(victim, 65, reseed{p});
  x.watches[leader - 1]->mute_export = false;
  CAF_CHECK_EQUAL(x.count(open, status::success), 64u);
  CAF_CHECK_EQUAL(x.count(open, status::proposal_queue_full), 1u);
  CAF_CHECK_EQUAL(x.watches[victim - 1]->imports, 1u);
  x.start_all();
  x.propose(1);
  x.check();
}

CAF_TEST(a replica with a state machine that has thrown continues after a reseed) {
  vault_cluster x;
  auto victim = x.follower();
  x.watches[victim - 1]->throw_at_entry = true;
  x.propose(5);
  CAF_REQUIRE(x.wait_for([&] { return !x.status_of(victim).failure.empty(); }));
  x.watches[victim - 1]->throw_at_entry = false;
  CAF_CHECK(ends_with(x.respond(victim, reseed{p}), status::success));
  CAF_CHECK_EQUAL(x.status_of(victim).failure, "");
  x.propose(5);
  x.check();
}

CAF_TEST(a replica that has failed starts again with its vote and its log) {
  vault_cluster x;
  auto victim = with_lost_state(x);
  CAF_CHECK(x.status_of(victim).failure.find("kommanderctl partition reseed") != std::string::npos);
  x.watches[victim - 1]->reject_import = true;
  CAF_CHECK(ends_with(x.respond(victim, reseed{p}), status::snapshot_required, "no room"));
  CAF_CHECK(x.status_of(victim).role == raft_role::failed); // it must not apply entries to the empty state
  CAF_CHECK(x.disks[victim - 1]->states[p].content.empty());
  x.watches[victim - 1]->reject_import = false;
  CAF_CHECK(ends_with(x.respond(victim, reseed{p}), status::success));
  CAF_CHECK(!x.status_of(victim).quarantined);
  CAF_CHECK(x.call(victim, wait_for_join{}));
  x.crash(next_node(victim));
  x.propose(5);
  x.start_all();
  x.check();
}

CAF_TEST(a replica with a failed write does not start again) {
  auto faults = std::make_shared<cluster_test::wal_faults>();
  auto log_of = [=](std::size_t node) {
    return node == 3 ? cluster_test::with_faults(memory_wal(), faults) : memory_wal();
  };
  vault_cluster x{{.log = log_of}};
  faults->write = [](const partition_write& part) { return part.partition == p ? "the disk is broken" : ""; };
  x.propose(3);
  CAF_REQUIRE(x.wait_for([&] { return x.status_of(3).role == raft_role::failed; }));
  CAF_CHECK(ends_with(x.respond(3, reseed{p}), status::errored, "a write to its log failed"));
}

CAF_TEST(a reseed without a source is rejected and the replica continues with its state) {
  vault_cluster alone{{.nodes = 1}};
  CAF_CHECK(ends_with(alone.respond(1, reseed{p}), status::insufficient_voters, "only voter"));
  CAF_CHECK(ends_with(alone.respond(1, reseed{partition_id{7}}), status::unknown_partition));
  CAF_CHECK(ends_with(alone.respond(1, reseed{p, -1s}), status::invalid_argument));

  cluster_test::test_cluster plain{cluster_test::spawn_idle_machine};
  plain.start_all();
  CAF_CHECK(ends_with(plain.respond(plain.follower(), reseed{p}), status::snapshot_required, "full_state_machine"));

  vault_cluster x;
  x.propose(3);
  auto leader = x.leader_of(p);
  auto victim = next_node(leader);
  x.watches[leader - 1]->throw_at_export = true;
  CAF_CHECK(ends_with(x.respond(victim, reseed{p}), status::snapshot_required, "exports no state"));
  x.watches[leader - 1]->throw_at_export = false;
  x.isolate(victim);
  CAF_CHECK(ends_with(x.respond(victim, reseed{p}), status::insufficient_voters, "no other replica leads"));
  x.heal();
  x.propose(3);
  x.check();
  CAF_CHECK_EQUAL(x.watches[victim - 1]->imports, 0u);

  leader = x.leader_of(p);
  for (auto other : {next_node(leader), next_node(next_node(leader))})
    x.watches[other - 1]->throw_at_entry = true;
  x.propose(1);
  x.scheduler.run_for(1s);
  CAF_CHECK(ends_with(x.respond(leader, reseed{p}), status::insufficient_voters, "no other healthy replica"));
  CAF_CHECK(x.call(leader, propose{p, "put", "after"}));
}

CAF_TEST(a state machine that hangs ends the reseed and its replica goes on to store entries) {
  vault_cluster x;
  x.propose(3);
  x.check();
  auto victim = x.follower();
  x.watches[victim - 1]->apply_time = 60s;
  x.propose(1);
  x.scheduler.run_for(500ms);
  x.watches[victim - 1]->apply_time = 0s;
  CAF_CHECK(ends_with(x.respond(victim, reseed{p, 30s}), status::errored, "does not respond")); // at the last part
  CAF_CHECK(ends_with(x.respond(victim, reseed{p, 1s}), status::errored, "does not respond"));
  CAF_CHECK(x.status_of(victim).load.machine_stalled);
  auto leader = x.leader_of(p);
  x.crash(6 - leader - victim);
  CAF_CHECK(x.call(leader, propose{p, "put", "with the hanging replica"}));
  x.scheduler.run_for(60s);
  CAF_CHECK(ends_with(x.respond(victim, reseed{p}), status::success));
}

CAF_TEST(a failed replica with a state machine that never reports its state fails again) {
  vault_cluster x;
  auto victim = with_lost_state(x);
  x.watches[victim - 1]->start_time = 60s;
  auto response = x.respond(victim, reseed{p, 30s});
  CAF_CHECK(response.code != status::success && response.code != status::pending);
  CAF_CHECK(x.status_of(victim).role == raft_role::failed);
  x.scheduler.run_for(60s);
}

CAF_TEST(a state machine beyond the log of the leader ends the reseed with the remedy) {
  vault_cluster x;
  x.propose(3);
  x.check();
  auto victim = x.follower();
  x.crash(victim);
  x.disks[victim - 1]->states[p].index = log_index{1000};
  CAF_REQUIRE(x.start(victim).ok());
  x.scheduler.run_for(2s);
  CAF_CHECK(ends_with(x.respond(victim, reseed{p}), status::snapshot_required, "entries up to 1000"));
}

CAF_TEST(a replica with a rejected reseed gives its state to no other replica) {
  vault_cluster x;
  auto behind = x.left_behind();
  auto wrong = x.leader_of(p);
  spoil(x, wrong);
  x.crash(6 - behind - wrong);
  CAF_CHECK(x.respond(wrong, reseed{p}).code != status::success);
  x.heal();
  CAF_CHECK(x.wait_for([&] { return x.peer_of(wrong, behind).problem.find("own reseed") != std::string::npos; }));
  CAF_CHECK(ends_with(x.respond(behind, reseed{p}), status::snapshot_required, "needs a reseed itself"));
  x.scheduler.run_for(10s);
  CAF_CHECK_EQUAL(x.watches[behind - 1]->imports, 0u);
  x.start_all();
  x.scheduler.run_for(2s);
  CAF_CHECK(ends_with(x.respond(wrong, reseed{p}), status::success));
  x.propose(1);
  x.check();
  CAF_CHECK(!is_spoiled(x, behind));
}

CAF_TEST(reseeds of all replicas at once lose no state) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    vault_cluster x{{.seed = seed}};
    x.propose(50);
    std::vector<testing::pending_ptr<operation_result>> open;
    for (auto node : x.up())
      open.push_back(x.ask<operation_result>(x.node(node), reseed{p}));
    CAF_CHECK_EQUAL(x.count(open, status::pending), 0u);
    x.propose(5);
    x.check();
  }
}

CAF_TEST(partition 0 takes the data of the application but never a state without them) {
  vault_cluster x;
  x.propose_with_retry(system_partition, "put", "first");
  x.check_replicas();
  auto victim = next_node(x.leader_of(system_partition));
  spoil(x, victim, system_partition);
  x.watches[victim - 1]->reject_import = true;
  CAF_CHECK(ends_with(x.respond(victim, reseed{system_partition}), status::snapshot_required, "no room"));
  CAF_CHECK_EQUAL(x.status_of(victim, system_partition).failure, "");
  x.watches[victim - 1]->reject_import = false;
  CAF_CHECK(ends_with(x.respond(victim, reseed{system_partition}), status::success));
  CAF_CHECK(!is_spoiled(x, victim, system_partition));
  CAF_CHECK(x.call(victim, create_partition{partition_id{2}}));
  x.check_replicas();

  for (const auto& watch : x.watches)
    watch->throw_at_entry = watch != x.watches[victim - 1];
  x.respond(x.leader_of(system_partition), propose{system_partition, "put", "second"});
  x.scheduler.run_for(5s);
  auto kept = x.disks[victim - 1]->states[system_partition].content;
  CAF_CHECK(x.respond(victim, reseed{system_partition}).code != status::success);
  CAF_CHECK_EQUAL(x.status_of(victim, system_partition).failure, "");
  CAF_CHECK_EQUAL(x.disks[victim - 1]->states[system_partition].content, kept);
}

CAF_TEST(a crash at any step of a reseed loses no entry and a further reseed repairs the state) {
  for (auto has_failed : {false, true}) {
    std::size_t crashes = 0;
    for (std::size_t steps = 0, ended = 0; ended < 2; steps += has_failed ? 9 : 3, ++crashes) {
      vault_cluster x{{.seed = steps + 1}};
      x.propose(has_failed ? 0 : 15);
      auto victim = has_failed ? with_lost_state(x) : x.follower();
      if (!has_failed)
        spoil(x, victim);
      auto open = x.ask<operation_result>(x.node(victim), reseed{p});
      auto write = x.propose_async(x.leader_of(p), p, "put", "during");
      std::size_t done = 0;
      x.scheduler.run_until([&] { return ++done > steps; }, 1min);
      auto has_succeeded = open->value && open->value->code == status::success;
      ended += has_succeeded ? 1 : 0;
      x.crash(victim);
      if (crashes % 2 == 0)
        x.crash(next_node(victim));
      x.start_all();
      x.leader_of(p);
      if (!has_succeeded)
        CAF_CHECK(x.call(victim, reseed{p}));
      x.propose(2);
      x.check();
    }
    CAF_MESSAGE(crashes << " crashes");
    CAF_CHECK(crashes > 10);
  }
}

CAF_TEST(reseeds during splits and merges under writes lose no word) {
  std::size_t reseeds = 0;
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    cluster_test::keyed_cluster x{{.seed = seed}};
    std::mt19937_64 random{seed};
    for (auto i = 0; i < 20; ++i)
      x.put("key" + std::to_string(i), "first" + std::to_string(i));
    for (const auto& watch : x.watches)
      watch->import_time = 200ms;
    x.begin_writer("a");
    std::vector<testing::pending_ptr<operation_result>> open;
    change_partitions split = split_partition{p, any_key, partition_id{2}};
    change_partitions merge = merge_partitions{p, partition_id{2}};
    for (auto what : {split, merge}) {
      what.wait = false;
      auto begun = x.change(what);
      for (auto i = 0; i < 6; ++i) {
        open.push_back(x.ask<operation_result>(x.node(1 + random() % 3), reseed{partition_id{1 + random() % 2}}));
        x.run([] { return false; }, std::chrono::milliseconds{random() % 150});
      }
      CAF_CHECK(x.await_end(begun.operation).code == status::success);
    }
    x.end_writers();
    CAF_CHECK_EQUAL(x.count(open, status::pending), 0u);
    reseeds += x.count(open, status::success);
    x.check();
  }
  CAF_CHECK(reseeds > 20);
}
