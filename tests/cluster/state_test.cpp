/// Compaction, snapshots through the state machine actor, and restarts, with real nodes in virtual time.
#define CAF_SUITE cluster_state

#include "kommander/testing/cluster.hpp"

#include <caf/test/unit_test.hpp>

#include "tests/support/cluster/vault_cluster.hpp"

using namespace kommander;
using namespace std::chrono_literals;
using cluster_test::vault_cluster;

namespace {

constexpr auto p = vault_cluster::p;

} // namespace

CAF_TEST(logs are compacted as far as the state machines hold their entries) {
  vault_cluster x;
  x.propose(100);
  x.check();
  for (std::size_t i = 1; i <= 3; ++i) {
    auto found = x.status_of(i);
    CAF_MESSAGE("node " << i << " begins at " << found.first.value() << " of " << found.last.value());
    CAF_CHECK(found.first > log_index{60});
    CAF_CHECK(found.first <= found.kept + 1);
    CAF_CHECK(found.kept <= found.applied);
  }
}

CAF_TEST(a follower that needs compacted entries gets a snapshot and then entries) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    vault_cluster x{{.seed = seed}};
    x.propose(30);
    auto victim = x.left_behind();
    x.network->heal();
    x.propose(5);
    x.check();
    CAF_CHECK_EQUAL(x.watches[victim - 1]->imports, 1u);
    std::size_t parts = 0;
    for (const auto& watch : x.watches) {
      parts += watch->exports;
      CAF_CHECK_EQUAL(watch->open_exports, 0u);
    }
    CAF_CHECK(parts > 5);
    CAF_CHECK(x.peer_of(x.leader_of(p), victim).snapshot == snapshot_progress::none);
    // The node continues from the installed snapshot.
    x.crash(victim);
    CAF_REQUIRE(x.start(victim).ok());
    x.propose(5);
    x.check();
    CAF_CHECK_EQUAL(x.watches[victim - 1]->imports, 1u);
  }
}

CAF_TEST(snapshots arrive over a network that loses and duplicates messages) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    vault_cluster x{{.seed = seed}};
    auto victim = x.left_behind();
    x.network->heal();
    x.network->set_faults({.loss = 0.2, .duplication = 0.2, .reordering = 0.2, .delay_max = 20ms});
    x.propose(30);
    x.network->set_faults({});
    x.check();
    CAF_CHECK(x.watches[victim - 1]->imports > 0);
  }
}

CAF_TEST(a follower that crashes before during or after an import ends with the same state) {
  for (auto after_import : {false, true})
    for (std::size_t part = 1; part <= 8; part += after_import ? 8 : 1) {
      vault_cluster x{{.seed = part}};
      auto victim = x.left_behind();
      auto crashes = std::make_shared<bool>(false);
      auto seen = std::make_shared<std::size_t>(0);
      auto& watch = *x.watches[victim - 1];
      if (after_import)
        watch.at_import = [=] { *crashes = true; };
      else
        watch.before_part = [=] { *crashes = *crashes || ++*seen == part; };
      x.network->heal();
      CAF_REQUIRE(x.wait_for([=] { return *crashes; }));
      x.crash(victim);
      watch.at_import = watch.before_part = {};
      CAF_REQUIRE(x.start(victim).ok());
      x.propose(3);
      x.check();
      CAF_CHECK(watch.imports > 0);
    }
}

CAF_TEST(a snapshot transfer continues with the next leader) {
  for (std::size_t part = 1; part <= 5; part += 2) {
    vault_cluster x{{.seed = part}};
    auto victim = x.left_behind();
    auto leader = x.leader_of(p);
    auto seen = std::make_shared<std::size_t>(0);
    x.watches[victim - 1]->before_part = [=] { ++*seen; };
    x.network->heal();
    CAF_REQUIRE(x.wait_for([=] { return *seen >= part; }));
    x.crash(leader);
    x.propose(5);
    CAF_REQUIRE(x.start(leader).ok());
    x.check();
    CAF_CHECK(x.watches[victim - 1]->imports > 0);
  }
}

CAF_TEST(a state machine that never responds to an export blocks nothing else) {
  vault_cluster x;
  auto victim = x.left_behind();
  for (const auto& watch : x.watches)
    watch->mute_export = true;
  x.network->heal();
  x.propose(5);
  CAF_CHECK(x.peer_of(x.leader_of(p), victim).snapshot != snapshot_progress::none);
  CAF_CHECK_EQUAL(x.watches[victim - 1]->imports, 0u);
  for (const auto& watch : x.watches)
    watch->mute_export = false;
  x.check(); // the leader tries again after `snapshot_step_timeout`
  CAF_CHECK_EQUAL(x.watches[victim - 1]->imports, 1u);
}

CAF_TEST(a rejected import leaves the state machine unchanged and is retried) {
  vault_cluster x;
  auto victim = x.left_behind();
  auto before = x.disks[victim - 1]->states[p].content;
  x.watches[victim - 1]->reject_import = true;
  x.network->heal();
  x.scheduler.run_for(3s);
  CAF_CHECK_EQUAL(x.disks[victim - 1]->states[p].content, before);
  CAF_CHECK(x.status_of(victim).failure.empty());
  x.watches[victim - 1]->reject_import = false;
  x.check();
  CAF_CHECK_EQUAL(x.watches[victim - 1]->imports, 1u);
}

CAF_TEST(a restart does not deliver entries that the state machine holds) {
  vault_cluster x;
  x.propose(50);
  x.check();
  auto victim = cluster_test::next_node(x.leader_of(p));
  x.crash(victim);
  auto held = x.disks[victim - 1]->states[p].index;
  x.watches[victim - 1]->applied.clear();
  x.propose(5);
  CAF_REQUIRE(x.start(victim).ok());
  x.check();
  const auto& applied = x.watches[victim - 1]->applied;
  CAF_REQUIRE(applied.size() >= 5);
  CAF_CHECK(applied.front() > held.value());
}

CAF_TEST(a state machine that has lost its data does not start with a compacted log) {
  vault_cluster x;
  x.propose(50);
  x.check();
  auto victim = cluster_test::next_node(x.leader_of(p));
  x.crash(victim);
  *x.disks[victim - 1] = {};
  CAF_REQUIRE(x.start(victim).ok());
  x.scheduler.run_for(1s);
  CAF_CHECK(x.status_of(victim).failure.find("holds entries up to 0") != std::string::npos);
  // With an empty disk, the node joins again, and gets a snapshot from the others.
  x.crash(victim);
  x.replace_disk(victim);
  CAF_REQUIRE(x.start(victim).ok());
  auto joined = x.await(x.ask<operation_result>(x.node(victim), wait_for_join{}));
  CAF_CHECK_EQUAL(joined.reason, "");
  CAF_CHECK(joined.code == status::success);
  x.propose(1);
  x.check();
}

CAF_TEST(retained entries remain until the release or the end of the owner) {
  vault_cluster x;
  x.propose(1);
  auto leader = x.leader_of(p);
  auto spawn_owner = [&] {
    return x.system->spawn([](caf::event_based_actor*) -> caf::behavior { return {[](int) {}}; });
  };
  auto ask = [&](auto request) { return x.await(x.ask<operation_result>(x.node(leader), std::move(request))); };
  caf::actor one = spawn_owner();
  caf::actor two = spawn_owner();
  auto first = caf::actor_cast<caf::strong_actor_ptr>(one);
  auto second = caf::actor_cast<caf::strong_actor_ptr>(two);
  CAF_CHECK(ask(retain{p, log_index{3}, first}).code == status::success);
  CAF_CHECK(ask(retain{p, {}, second}).code == status::success);
  x.propose(60);
  CAF_CHECK_EQUAL(x.status_of(leader).first.value(), 1u);
  CAF_CHECK_EQUAL(x.status_of(leader).holds, 2u);
  CAF_CHECK(ask(release{p, second}).code == status::success);
  x.propose(40);
  CAF_CHECK_EQUAL(x.status_of(leader).first.value(), 3u);
  CAF_CHECK(ask(retain{p, log_index{1}, second}).code == status::snapshot_required);
  CAF_CHECK(ask(retain{p, log_index{1}, {}}).code == status::invalid_argument);
  first = {};
  caf::anon_send_exit(one, caf::exit_reason::kill);
  one = {};
  x.propose(40);
  CAF_CHECK_EQUAL(x.status_of(leader).holds, 0u);
  CAF_CHECK(x.status_of(leader).first > log_index{60});
  caf::anon_send_exit(two, caf::exit_reason::kill);
}

CAF_TEST(without an export a follower that needs compacted entries reports this at once) {
  // Stores its entries durably and reports this, but exports nothing.
  auto lines = std::make_shared<std::size_t>(0);
  auto machine = [=](const std::vector<entry>& entries) {
    *lines += entries.size();
    return applied{entries.back().index, {}};
  };
  auto make = [=](caf::actor_system& system, std::size_t) -> machine_handle {
    return system.spawn([=](state_machine::pointer) -> state_machine::behavior_type {
      return {
        [=](const apply_entries& x) { return machine(x.entries); },
        no_queries,
      };
    });
  };
  testing::cluster_options options;
  options.adjust = [](raft_config& x) { x.compact_every_operations = 20, x.log_tail_bytes_max = 0; };
  testing::cluster nodes{make, options};
  nodes.start_all();
  auto leader = nodes.leader_of(p);
  auto victim = leader % 3 + 1;
  nodes.network->isolate(raft_id{victim});
  for (std::size_t i = 0; i < 60; ++i)
    nodes.propose_with_retry(p, "put", std::to_string(i));
  nodes.network->heal();
  nodes.propose_with_retry(p, "put", "last");
  leader = nodes.leader_of(p);
  auto is_told = [&] {
    auto found = nodes.await(nodes.ask<node_status>(nodes.node(leader), get_status{{p}})).partitions.at(0);
    return std::ranges::any_of(found.peers, [&](const peer_status& x) {
      return x.peer == raft_id{victim} && x.snapshot == snapshot_progress::snapshot_required;
    });
  };
  auto says_it_itself = [&](std::size_t number) {
    return nodes.await(nodes.ask<node_status>(nodes.node(number), get_status{{p}})).partitions.at(0).snapshot_required;
  };
  auto told = false;
  for (auto waited = 0ms; !told && waited < 2s; waited += 100ms) {
    nodes.scheduler.run_for(100ms);
    told = is_told() && says_it_itself(victim);
  }
  CAF_CHECK(told);
  CAF_CHECK(!says_it_itself(leader));
  CAF_CHECK(!says_it_itself(6 - leader - victim));
}
