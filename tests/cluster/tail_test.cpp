/// Followers that lag: the tail of the log, the limits for snapshots, and the causes of stalls in the status.
#define CAF_SUITE cluster_tail

#include "kommander/testing/cluster.hpp"

#include <caf/test/unit_test.hpp>

#include "tests/support/cluster/faulty_wal.hpp"
#include "tests/support/cluster/vault_cluster.hpp"

using namespace kommander;
using namespace std::chrono_literals;
using cluster_test::vault_cluster;

namespace {

constexpr auto p = vault_cluster::p;

void usual_tail(raft_config& x) {
  x.log_tail_bytes_max = raft_config{}.log_tail_bytes_max;
}

void await_compaction(vault_cluster& x, std::size_t number) {
  x.wait_until([&] { return x.status_of(number).last < x.status_of(number).first + 40; }, "the log is compacted");
}

/// A state machine without exports. It reports its durable index while `reports` is true.
testing::machine_factory plain_machine(std::shared_ptr<bool> reports) {
  return [=](caf::actor_system& system, std::size_t) -> machine_handle {
    return system.spawn([=](state_machine::pointer) -> state_machine::behavior_type {
      return {[=](const apply_entries& x) {
                return applied{*reports ? x.entries.back().index : log_index{}, {}};
              },
              no_queries};
    });
  };
}

testing::cluster_options single_node() {
  testing::cluster_options options;
  options.nodes = 1;
  options.adjust = [](raft_config& x) { x.compact_every_operations = 20; };
  return options;
}

void write_entries(testing::cluster& nodes, int count) {
  for (auto i = 0; i < count; ++i)
    nodes.propose_with_retry(p, "put", "at " + std::to_string(nodes.now().count()) + " " + std::to_string(i));
}

partition_status replica_of(testing::cluster& nodes) {
  return *nodes.call(1, get_partition_status{p});
}

} // namespace

CAF_TEST(a follower that was away briefly needs no snapshot even from a new leader) {
  for (auto changes_leader : {false, true}) {
    vault_cluster x{{.adjust = usual_tail}};
    x.propose(50);
    auto leader = x.leader_of(p);
    auto victim = cluster_test::next_node(x.leader_of(p));
    auto third = 6 - leader - victim;
    x.crash(victim);
    x.propose(100);
    x.scheduler.run_for(10s);
    CAF_CHECK(x.status_of(leader).compaction == compaction_blocker::follower);
    CAF_CHECK(x.status_of(third).first > log_index{20}); // only the lacking entries stay
    CAF_CHECK(x.peer_of(leader, victim).stalled_for >= 9s);
    CAF_CHECK(x.peer_of(leader, third).stalled_for == 0s);
    if (changes_leader) {
      CAF_REQUIRE(x.call(leader, transfer_leadership{p, raft_id{third}}).ok());
      x.propose(50);
    }
    CAF_REQUIRE(x.start(victim).ok());
    x.check();
    CAF_CHECK_EQUAL(x.watches[victim - 1]->imports, 0u);
    for (auto number : {leader, third}) // without further writes
      await_compaction(x, number);
  }
}

CAF_TEST(the retained log tail is bounded by its size limit and the grace period) {
  std::function<void(raft_config&)> limits[] = {
    [](raft_config& x) { x.log_tail_bytes_max = 3000; },
    [](raft_config& x) { usual_tail(x), x.node_tail_bytes_max = 3000; },
    [](raft_config& x) { usual_tail(x), x.log_tail_grace = 5s; },
  };
  for (const auto& adjust : limits) {
    vault_cluster x{{.adjust = adjust}};
    x.propose(1);
    auto leader = x.leader_of(p);
    auto victim = cluster_test::next_node(x.leader_of(p));
    x.crash(victim);
    x.propose(150);
    for (auto number : {leader, 6 - leader - victim})
      await_compaction(x, number);
    CAF_REQUIRE(x.start(victim).ok());
    x.check();
    CAF_CHECK_EQUAL(x.watches[victim - 1]->imports, 1u);
  }
}

CAF_TEST(a follower behind a slow link needs one snapshot while writes continue) {
  vault_cluster x{{.adjust = [](raft_config& config) {
    config.snapshot_bytes_per_second = 400;
    config.snapshot_sessions_max = 4;
    config.append_bytes_max = 500; // after the snapshot, the follower catches up in many steps
    config.inflight_messages_max = 1;
  }}};
  auto victim = x.left_behind();
  auto leader = x.leader_of(p);
  x.network->heal();
  x.network->set_faults({.delay_max = 10ms});
  auto begun = x.now();
  auto was_held = false;
  while (x.watches[victim - 1]->imports == 0 && x.now() < begun + 1min) {
    x.propose(1);
    was_held = was_held || x.status_of(leader).compaction == compaction_blocker::snapshot;
  }
  CAF_CHECK(was_held);
  CAF_CHECK(x.now() - begun >= 1500ms); // the state has more than 700 bytes
  x.propose(100);
  x.check();
  CAF_CHECK_EQUAL(x.watches[victim - 1]->imports, 1u);
}

CAF_TEST(a transfer that the log outgrows is abandoned with its cause and succeeds later) {
  vault_cluster x{{.adjust = [](raft_config& config) {
    config.compact_every_bytes = 4000;
    config.snapshot_bytes_per_second = 200;
    config.snapshot_sessions_max = 2;
  }}};
  auto victim = x.left_behind();
  auto leader = x.leader_of(p);
  x.network->heal();
  x.wait_until([&] { return x.peer_of(leader, victim).snapshot_bytes > 0; }, "the transfer begins");
  x.propose(100);
  CAF_CHECK(x.peer_of(leader, victim).problem.find("grows faster than the transfer") != std::string::npos);
  await_compaction(x, leader);
  x.check();
  CAF_CHECK_EQUAL(x.peer_of(leader, victim).problem, "");
}

CAF_TEST(a node sends few snapshots at a time and names those that wait) {
  constexpr std::uint32_t partitions = 4;
  std::vector<std::shared_ptr<cluster_test::vault_watch>> watches;
  for (auto i = 0; i < 3; ++i)
    watches.push_back(std::make_shared<cluster_test::vault_watch>());
  testing::cluster_options options;
  options.partitions = partitions;
  options.adjust = [](raft_config& x) {
    x.compact_every_operations = 20, x.log_tail_bytes_max = 0;
    x.snapshot_sessions_max = 1, x.snapshot_bytes_per_second = 1000, x.snapshot_chunk_bytes = 100;
  };
  auto make = [&](caf::actor_system& system, std::size_t number) -> machine_handle {
    return cluster_test::spawn_vault(system, std::make_shared<cluster_test::vault_disk>(), watches[number - 1]);
  };
  testing::cluster nodes{make, options};
  nodes.start_all();
  for (partition_id id{1}; id.value() <= partitions; ++id)
    nodes.wait_until(
      [&] {
        return nodes.call(nodes.leader_of(id), transfer_leadership{id, raft_id{1}}).ok();
      },
      "n1 leads");
  nodes.isolate(3);
  for (partition_id id{1}; id.value() <= partitions; ++id)
    for (auto i = 0; i < 45; ++i)
      nodes.propose_with_retry(id, "put", to_string(id) + "-" + std::to_string(i));
  nodes.heal();
  std::size_t most_open = 0;
  std::string problem;
  auto all_are_installed = [&] {
    most_open = std::max(most_open, watches[0]->open_exports);
    auto found = nodes.call(1, get_status{});
    for (const auto& replica : found->partitions)
      for (const auto& peer : replica.peers)
        problem = peer.problem.empty() ? problem : peer.problem;
    return watches[2]->imports == partitions;
  };
  nodes.wait_until(all_are_installed, "all snapshots arrive");
  CAF_CHECK_EQUAL(most_open, 1u);
  CAF_CHECK(problem.find("snapshot_sessions_max (1)") != std::string::npos);
  nodes.check_replicas();
}

CAF_TEST(the leader names the side that rejects a snapshot) {
  vault_cluster x;
  auto victim = x.left_behind();
  auto leader = x.leader_of(p);
  auto says = [&](const char* text) {
    x.wait_until([&] { return x.peer_of(leader, victim).problem.find(text) != std::string::npos; }, text);
  };
  x.watches[leader - 1]->mute_export = true;
  x.network->heal();
  says("did not advance for snapshot_step_timeout");
  CAF_CHECK(x.peer_of(leader, victim).stalled_for >= 1s);
  x.watches[leader - 1]->mute_export = false;
  x.watches[victim - 1]->reject_import = true;
  says("it rejected the last snapshot");
  x.watches[victim - 1]->reject_import = false;
  x.check();
  CAF_CHECK_EQUAL(x.peer_of(leader, victim).problem, "");
  CAF_CHECK(x.peer_of(leader, victim).votes);
  CAF_CHECK_EQUAL(x.status_of(victim).voters.size(), 3u);
}

CAF_TEST(a replica with the smallest limits receives large entries and snapshots and passes them on) {
  vault_cluster x{{.adjust = [](raft_config& config) {
    config.snapshot_chunk_bytes = 50'000;
    if (config.node_id != 3)
      return;
    config.payload_bytes_max = config.append_bytes_max = config.apply_bytes_max = 1;
    config.log_cache_bytes_max = config.inflight_bytes_max = config.inflight_messages_max = 1;
    config.wal_queue_entries_max = config.wal_queue_bytes_max = 1;
    config.wal_node_queue_entries_max = config.wal_node_queue_bytes_max = 1;
    config.undecided_proposals_max = config.undecided_bytes_max = 1;
    config.proposal_queue_entries_max = config.node_queue_entries_max = 1;
    config.proposal_queue_bytes_max = config.node_queue_bytes_max = 1;
    config.snapshot_chunk_bytes = 1000;
  }}};
  auto lead = [&](std::size_t number) {
    auto moves = [&] { return x.call(x.leader_of(p), transfer_leadership{p, raft_id{number}}).ok(); };
    x.wait_until(moves, "the leadership moves");
  };
  auto write_large = [&](int count) {
    for (auto i = 0; i < count; ++i)
      x.propose_with_retry(p, "put", std::to_string(++x.proposed) + std::string(5000, 'x'));
    for (auto i = 0; i < 3; ++i)
      CAF_REQUIRE(x.call(1, propose{p, "open", std::string(5000, 'y'), false}).ok());
  };
  auto check = [&] {
    x.check_replicas();
    for (const auto& disk : x.disks)
      CAF_CHECK(disk->states[p].content == x.disks[0]->states[p].content);
  };
  lead(1);
  write_large(5);
  check();
  x.isolate(3);
  write_large(45);
  x.heal();
  check();
  CAF_CHECK(x.watches[2]->imports > 0);
  CAF_CHECK_EQUAL(x.status_of(3).pending_tickets, 6u);

  x.isolate(2);
  write_large(45);
  lead(3);
  x.heal();
  check();
  CAF_CHECK(x.watches[2]->exports > 0);
  CAF_CHECK_EQUAL(x.status_of(2).pending_tickets, 9u);
}

CAF_TEST(a leader without a majority reports the time without a commit) {
  vault_cluster x{{.adjust = [](raft_config& config) { config.enable_check_quorum = false; }}};
  x.propose(1);
  auto leader = x.leader_of(p);
  x.scheduler.run_for(1min); // an idle time is not a stall
  x.isolate(leader);
  x.ask<propose_result>(x.node(leader), propose{p, "put", "lost"});
  x.scheduler.run_for(5s);
  auto stalled = x.status_of(leader).stalled_for;
  CAF_CHECK(stalled > 4s && stalled <= 5s);
}

CAF_TEST(a checkpoint does not end the compaction of a state machine that reports its index) {
  auto reports = std::make_shared<bool>(false);
  testing::cluster nodes{plain_machine(reports), single_node()};
  nodes.start_all();
  write_entries(nodes, 30);
  nodes.scheduler.run_for(40s);
  CAF_CHECK(replica_of(nodes).compaction == compaction_blocker::no_durable_index);
  CAF_CHECK(replica_of(nodes).compaction_stalled_for > 30s);
  *reports = true;
  auto made = nodes.call(1, checkpoint{p});
  CAF_REQUIRE(made.ok());
  write_entries(nodes, 100);
  CAF_CHECK(replica_of(nodes).first > made->index + 50);
  CAF_CHECK(replica_of(nodes).compaction == compaction_blocker::none);
}

CAF_TEST(a compaction that has failed is reported and retried without further entries) {
  auto faults = std::make_shared<cluster_test::wal_faults>();
  faults->write = [](const partition_write& x) { return x.kept ? "the disk rejects" : ""; };
  auto store = memory_wal();
  auto options = single_node();
  options.log = [&](std::size_t) { return cluster_test::with_faults(store, faults); };
  testing::cluster nodes{plain_machine(std::make_shared<bool>(true)), options};
  nodes.start_all();
  write_entries(nodes, 70);
  nodes.scheduler.run_for(40s);
  CAF_CHECK(replica_of(nodes).compaction == compaction_blocker::write_failed);
  CAF_CHECK(replica_of(nodes).compaction_stalled_for > 30s);
  faults->write = {};
  nodes.wait_until([&] { return replica_of(nodes).compaction == compaction_blocker::none; }, "the write succeeds");
  nodes.scheduler.run_for(1s);
  nodes.crash(1);
  CAF_REQUIRE(nodes.start(1).ok());
  nodes.leader_of(p);
  CAF_CHECK(replica_of(nodes).first > log_index{50});
}
