/// Application data in partition 0. Its log also has the map and the roster, which never wait for a state machine. Also
/// a node that joins a cluster without exports of state machines.
#define CAF_SUITE cluster_system

#include "kommander/testing/cluster.hpp"

#include <caf/test/unit_test.hpp>

#include "tests/support/cluster/test_cluster.hpp"
#include "tests/support/cluster/vault.hpp"

using namespace kommander;
using namespace std::chrono_literals;
using cluster_test::spawn_vault;
using cluster_test::test_cluster;
using cluster_test::vault_disk;
using cluster_test::vault_watch;

namespace {

constexpr partition_id zero{0};
constexpr partition_id one{1};

/// Stores its entries durably and reports this, but exports nothing.
machine_handle spawn_keeper(caf::actor_system& system) {
  auto take = [](const std::vector<entry>& x) { return applied{x.back().index, {}}; };
  return system.spawn([=](state_machine::pointer) -> state_machine::behavior_type {
    return {[=](const apply_entries& x) { return take(x.entries); }, no_queries};
  });
}

/// Does not respond for entries of partition 0.
machine_handle spawn_mute(caf::actor_system& system) {
  using promises = std::vector<caf::typed_response_promise<applied>>;
  return system.spawn([](state_machine::stateful_pointer<promises> self) -> state_machine::behavior_type {
    auto take = [self](partition_id where) -> caf::result<applied> {
      if (where)
        return applied{};
      return cafx::state(self).emplace_back(self->make_response_promise<applied>());
    };
    return {[=](const apply_entries& x) { return take(x.partition); }, no_queries};
  });
}

/// Vaults on new disks, all with the faults of `watch`.
testing::machine_factory vaults_with(const std::shared_ptr<vault_watch>& watch) {
  return [watch](caf::actor_system& system, std::size_t) -> machine_handle {
    return spawn_vault(system, std::make_shared<vault_disk>(), watch);
  };
}

testing::cluster_options often_compacted() {
  testing::cluster_options options;
  options.adjust = [](raft_config& x) {
    x.compact_every_operations = 20;
    x.log_tail_bytes_max = 0;
    x.snapshot_chunk_bytes = 200;
    x.snapshot_step_timeout = 2s;
  };
  return options;
}

change_result create(test_cluster& nodes, std::size_t at) {
  return nodes.await(nodes.ask<change_result>(nodes.node(at), create_partition()));
}

operation_result join_of(test_cluster& nodes, std::size_t number) {
  return nodes.await(nodes.ask<operation_result>(nodes.node(number), wait_for_join{}));
}

/// Waits until the proposed entries are compacted.
void fill(test_cluster& nodes, partition_id partition) {
  for (auto i = 0; i < 60; ++i)
    nodes.propose_with_retry(partition, "put", "value " + std::to_string(i));
  CAF_REQUIRE(nodes.status_of(nodes.leader_of(partition), partition).first > log_index{40});
}

/// Only an erasure takes the entries of a state machine without an export out of partition 0.
void fill_and_erase(test_cluster& nodes) {
  for (auto i = 0; i < 60; ++i)
    nodes.propose_with_retry(zero, "put", "value " + std::to_string(i));
  CAF_MESSAGE(nodes.await(nodes.ask<operation_result>(nodes.node(1), erase_deleted{})).reason);
  for (auto number : nodes.up())
    CAF_REQUIRE(nodes.status_of(number, zero).first > log_index{40});
}

} // namespace

CAF_TEST(the entries of partition 0 reach a node that joins although no state machine exports them) {
  for (auto has_compacted_before : {false, true}) {
    std::map<std::size_t, std::size_t> received; // by node, since its last start
    auto make = [&](caf::actor_system& system, std::size_t number) -> machine_handle {
      auto take = [&count = received[number] = 0](const apply_entries& x) {
        count += x.partition ? 0 : x.entries.size();
        return applied{x.entries.back().index, {}};
      };
      return system.spawn([=](state_machine::pointer) -> state_machine::behavior_type { return {take, no_queries}; });
    };
    test_cluster nodes{make, often_compacted()};
    nodes.start_all();
    auto is_compacted = [&](std::size_t number) { return nodes.status_of(number, zero).first > log_index{1}; };
    while (has_compacted_before && !std::ranges::all_of(nodes.up(), is_compacted))
      CAF_REQUIRE(create(nodes, 1).code == status::success);
    for (auto i = 0; i < 60; ++i)
      nodes.propose_with_retry(zero, "put", "value " + std::to_string(i));
    for (auto number : nodes.up()) // the rule must follow from the log alone
      nodes.crash(number);
    nodes.start_all();
    for (auto i = 0; i < 2; ++i) { // the second node joins through the first one
      auto number = nodes.add_node();
      CAF_REQUIRE(nodes.start(number).ok());
      CAF_REQUIRE_EQUAL(join_of(nodes, number).reason, "");
      CAF_REQUIRE_EQUAL(nodes.status_of(number, zero).failure, "");
      nodes.wait_until([&] { return received[number] == 60; }, "the new node gets all entries");
      CAF_CHECK_EQUAL(is_compacted(number), has_compacted_before);
      for (std::size_t old = 1; i == 0 && old <= 3; ++old)
        CAF_REQUIRE_EQUAL(nodes.await(nodes.ask<membership_result>(nodes.node(old), leave_cluster())).reason, "");
    }
    CAF_CHECK(nodes.status_of(4, zero).compaction == compaction_blocker::no_durable_index);
  }
}

CAF_TEST(application data on partition 0 reaches a node that joins through a snapshot) {
  std::vector<std::shared_ptr<vault_disk>> disks;
  for (auto i = 0; i < 4; ++i)
    disks.push_back(std::make_shared<vault_disk>());
  auto make = [&](caf::actor_system& system, std::size_t number) -> machine_handle {
    return spawn_vault(system, disks[number - 1], std::make_shared<vault_watch>());
  };
  test_cluster nodes{make, often_compacted()};
  nodes.start_all();
  fill(nodes, zero);
  auto number = nodes.add_node();
  CAF_REQUIRE(nodes.start(number).ok());
  CAF_CHECK_EQUAL(join_of(nodes, number).reason, "");
  nodes.propose_with_retry(zero, "put", "last");
  nodes.check_replicas();
  CAF_CHECK_EQUAL(disks[3]->states[zero].content, disks[0]->states[zero].content);
  CAF_CHECK(disks[3]->states[zero].content.find("value 0\n") != std::string::npos);
}

CAF_TEST(the map and the roster reach a node that joins although no state machine exports partition 0) {
  auto make = [](caf::actor_system& system, std::size_t) { return spawn_keeper(system); };
  test_cluster nodes{make, often_compacted()};
  nodes.start_all();
  fill_and_erase(nodes);
  auto number = nodes.add_node();
  CAF_REQUIRE(nodes.start(number).ok());
  CAF_CHECK_EQUAL(join_of(nodes, number).reason, "");
  CAF_CHECK(create(nodes, number).code == status::success);
  // Its state machine lacks entries, so it gets no later ones, even after a restart.
  for (auto round = 0; round < 2; ++round) {
    CAF_CHECK(nodes.status_of(number, zero).failure.find("lacks compacted entries of partition 0")
              != std::string::npos);
    auto read = nodes.await(nodes.ask<read_result>(nodes.node(number), read_barrier{zero, read_policy::follower}));
    CAF_CHECK(read.code == status::errored);
    nodes.crash(number);
    CAF_REQUIRE(nodes.start(number).ok());
    CAF_CHECK_EQUAL(join_of(nodes, number).reason, "");
  }
  nodes.propose_with_retry(one, "put", "elsewhere all goes on");
}

CAF_TEST(the last member with the data of partition 0 leaves only if it is stopped) {
  auto make = [](caf::actor_system& system, std::size_t) { return spawn_keeper(system); };
  test_cluster nodes{make, often_compacted()};
  nodes.start_all();
  fill_and_erase(nodes);
  for (auto i = 0; i < 2; ++i) {
    auto number = nodes.add_node();
    CAF_REQUIRE(nodes.start(number).ok());
    CAF_REQUIRE_EQUAL(join_of(nodes, number).reason, "");
  }
  auto response_of = [&](std::size_t at, change_membership change) {
    return nodes.await(nodes.ask<membership_result>(nodes.node(at), std::move(change)));
  };
  auto last = nodes.await(nodes.ask<node_status>(nodes.node(3), get_status{})).self.id;
  CAF_CHECK_EQUAL(response_of(1, leave_cluster()).code, status::success);
  CAF_CHECK_EQUAL(response_of(2, leave_cluster()).code, status::success);
  for (const auto& rejected : {response_of(3, leave_cluster()), response_of(4, remove_member(last))}) {
    CAF_CHECK_EQUAL(rejected.code, status::snapshot_required);
    CAF_CHECK(rejected.reason.find("data of partition 0") != std::string::npos);
  }
  CAF_CHECK_EQUAL(nodes.await(nodes.ask<membership>(nodes.node(4), get_membership{})).roster.members.size(), 3u);
  nodes.crash(3);
  CAF_CHECK_EQUAL(response_of(4, remove_member(last)).code, status::success);
}

CAF_TEST(the map changes while the state machine does not respond for partition 0) {
  auto make = [](caf::actor_system& system, std::size_t) { return spawn_mute(system); };
  test_cluster nodes{make, often_compacted()};
  nodes.start_all();
  auto leader = nodes.leader_of(zero);
  auto lost = nodes.propose_async(leader, zero, "put", "never applied");
  nodes.scheduler.run_for(100ms);
  CAF_CHECK(!lost->done());
  CAF_CHECK(create(nodes, leader).code == status::success);
  auto response = nodes.await(lost); // the entry is committed, but the state machine does not respond
  CAF_CHECK_EQUAL(response.code, status::pending);
  CAF_CHECK(response.reason.find("not applied on this node") != std::string::npos);
  auto number = nodes.add_node();
  CAF_REQUIRE(nodes.start(number).ok());
  CAF_CHECK_EQUAL(join_of(nodes, number).reason, "");
  CAF_CHECK(create(nodes, number).code == status::success);
}

CAF_TEST(a state machine gets the waiting entries of partition 0 when its slow export has ended) {
  std::map<std::size_t, std::shared_ptr<vault_watch>> watches;
  auto make = [&](caf::actor_system& system, std::size_t number) {
    return spawn_vault(system, std::make_shared<vault_disk>(), watches[number] = std::make_shared<vault_watch>());
  };
  test_cluster nodes{make, often_compacted()};
  nodes.start_all();
  fill(nodes, zero);
  auto slow = nodes.leader_of(zero);
  watches[slow]->export_time = 20s;
  auto errors = std::make_shared<std::size_t>(0);
  auto listener = subscribe_to<replication_error>(nodes.node(slow), [errors](const auto&) { ++*errors; });
  auto number = nodes.add_node();
  CAF_REQUIRE(nodes.start(number).ok());
  nodes.wait_until([&] { return nodes.status_of(slow, zero).load.machine_stalled && *errors > 0; },
                   "the hang is reported");
  CAF_REQUIRE_EQUAL(join_of(nodes, number).reason, "");
  nodes.propose_with_retry(zero, "put", "waits"); // at the next leader
  CAF_REQUIRE(nodes.status_of(slow, zero).load.machine_stalled);
  nodes.wait_until([&] { return nodes.status_of(slow, zero).failure.empty(); },
                   "the state machine is responding again");
  nodes.check_replicas();
}

CAF_TEST(the map changes although the state machines have ended) {
  std::vector<caf::actor> machines;
  auto make = [&](caf::actor_system& system, std::size_t) {
    auto made = spawn_mute(system);
    machines.push_back(caf::actor_cast<caf::actor>(made.plain));
    return made;
  };
  test_cluster nodes{make, often_compacted()};
  nodes.start_all();
  nodes.leader_of(zero);
  for (auto& x : machines)
    caf::anon_send_exit(x, caf::exit_reason::kill);
  machines.clear();
  nodes.scheduler.run_for(1s);
  auto leader = nodes.leader_of(zero);
  CAF_CHECK(nodes.status_of(leader, one).role == raft_role::failed);
  CAF_CHECK(nodes.status_of(leader, zero).failure.find("has ended") != std::string::npos);
  CAF_CHECK(create(nodes, leader).code == status::success);
}

CAF_TEST(a joining node that cannot get a snapshot reports this at once) {
  auto make = [](caf::actor_system& system, std::size_t) { return spawn_keeper(system); };
  test_cluster nodes{make, often_compacted()};
  nodes.start_all();
  fill(nodes, one);
  auto number = nodes.add_node();
  CAF_REQUIRE(nodes.start(number).ok());
  auto response = nodes.ask<operation_result>(nodes.node(number), wait_for_join{});
  CAF_REQUIRE(nodes.scheduler.run_until([&] { return response->done(); }, 10s)); // join_timeout is a minute
  CAF_CHECK(response->value->code == status::snapshot_required);
  CAF_CHECK(response->value->reason.find("partition 1") != std::string::npos);
  CAF_CHECK(response->value->reason.find("full_state_machine") != std::string::npos);
}

CAF_TEST(a joining node reports a failed export at once and joins when the export works again) {
  for (auto partition : {one, zero}) {
    auto watch = std::make_shared<vault_watch>();
    test_cluster nodes{vaults_with(watch), often_compacted()};
    nodes.start_all();
    fill(nodes, partition);
    watch->throw_at_export = true;
    auto number = nodes.add_node();
    CAF_REQUIRE(nodes.start(number).ok());
    auto response = join_of(nodes, number);
    CAF_CHECK_EQUAL(response.code, status::snapshot_required);
    CAF_CHECK(response.reason.find("partition " + to_string(partition)) != std::string::npos);
    watch->throw_at_export = false;
    nodes.wait_until([&] { return join_of(nodes, number).code == status::success; }, "the node joins");
  }
}

CAF_TEST(a joining node does not wait for a snapshot from state machines that have all thrown) {
  auto watch = std::make_shared<vault_watch>();
  test_cluster nodes{vaults_with(watch), often_compacted()};
  nodes.start_all();
  fill(nodes, one);
  nodes.check_replicas();
  watch->throw_at_entry = true;
  nodes.await(nodes.ask<propose_result>(nodes.node(nodes.leader_of(one)), propose{one, "put", bytes::copy("bad")}));
  auto number = nodes.add_node();
  CAF_REQUIRE(nodes.start(number).ok());
  auto response = join_of(nodes, number);
  CAF_CHECK_EQUAL(response.code, status::snapshot_required);
  CAF_CHECK(response.reason.find("snapshot of partition 1") != std::string::npos);
  auto is_required = [](const peer_status& peer) { return peer.snapshot == snapshot_progress::snapshot_required; };
  auto leader_says_it = [&] {
    for (std::size_t each = 1; each < number; ++each)
      if (std::ranges::any_of(nodes.status_of(each, one).peers, is_required))
        return true;
    return false;
  };
  nodes.wait_until(leader_says_it, "the leader's status says that the node gets no snapshot");
}
