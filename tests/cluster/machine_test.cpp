#include "tests/support/cluster/faulty_wal.hpp"

#define CAF_SUITE cluster_machine
#include <caf/test/unit_test.hpp>

#include "actors/raft/configuration.hpp"
#include "tests/cluster/test.hpp"

using namespace cluster_test;

namespace {

std::size_t count(const event_log& events, const std::string& text) {
  return static_cast<std::size_t>(
    std::ranges::count_if(*events, [&](const std::string& x) { return x.find(text) != std::string::npos; }));
}

propose_result send(virtual_cluster& cluster, std::vector<std::string> payloads) {
  propose x;
  x.partition = p;
  for (const auto& payload : payloads)
    x.payloads.push_back(bytes::copy(payload));
  return cluster.await(cluster.ask<propose_result>(cluster.node(cluster.leader_of(p)), std::move(x)));
}

/// Makes state machines of which only that of node `victim` throws at the payload "poison". `victim` may be set later.
auto throwing_on(const std::size_t& victim) {
  return [&victim](caf::actor_system& system, std::size_t number) {
    auto apply = [&victim, number](const entry& next) {
      if (next.payload.view() == "poison" && number == victim)
        throw std::runtime_error{"a bug of one node"};
    };
    return system.spawn([=]() -> state_machine::behavior_type {
      return {[=](const apply_entries& committed) { return apply_each(committed, apply); }, no_queries};
    });
  };
}

/// Lets the nodes decide, and returns those that fail `/livez`, as in "13".
std::string asking_for_restart(test_cluster& cluster) {
  cluster.scheduler.run_for(30s);
  std::string numbers;
  for (auto each : cluster.up())
    if (!cluster.respond(each, get_status{}).application.restart_reason.empty())
      numbers += std::to_string(each);
  return numbers;
}

} // namespace

CAF_TEST(an entry that the state machine rejects is reported and delivery continues) {
  cluster_options options;
  options.hooks.reject = [](const entry& x) -> std::optional<std::string> {
    if (x.payload.view() == "bad")
      return "no such account";
    return std::nullopt;
  };
  virtual_cluster cluster{options};
  cluster.start_all();
  auto events = cluster.listen(2);
  auto response = send(cluster, {"a", "bad", "b"});
  CAF_CHECK(response.code == status::rejected && response.reason.starts_with("no such account"));
  cluster.propose_with_retry(p, "after");
  cluster.check_replicas();
  CAF_CHECK_EQUAL(cluster.journal_of(2).size(p), 3u);
  auto where = to_string(response.index - 1);
  CAF_CHECK_EQUAL(count(events, "replication_error 1 at " + where + ": no such account"), 1u);
  CAF_CHECK_EQUAL(count(events, "replication_error"), 1u);
}

CAF_TEST(an error for a whole batch halts the state machine because other replicas batch differently) {
  cluster_options options;
  options.hooks.fail = [](const entry& first) -> std::optional<caf::error> {
    if (first.payload.view() == "bad")
      return caf::make_error(caf::sec::runtime_error, "the store is closed");
    return std::nullopt;
  };
  virtual_cluster cluster{options};
  cluster.start_all();
  auto events = cluster.listen(3);
  auto response = send(cluster, {"bad", "x"});
  CAF_CHECK(response.code == status::pending && response.reason.contains("it responded with the error"));
  CAF_CHECK(cluster.scheduler.run_until([&] { return count(events, "the store is closed") > 0; }, 1min));
  CAF_CHECK(cluster.scheduler.run_until([&] { return count(events, "partition_failed 1") > 0; }, 1min));
  CAF_CHECK(cluster.propose(3, p, "after").code != status::success);
  CAF_CHECK_EQUAL(cluster.journal_of(3).size(p), 0u);
  CAF_CHECK_EQUAL(count(events, "replication_error"), 1u);
}

CAF_TEST(a state machine that throws stops only its partition on its node) {
  auto thrown = std::make_shared<bool>(false);
  cluster_options options;
  options.partitions = 2;
  options.hooks.fail = [thrown](const entry& first) -> std::optional<caf::error> {
    if (first.payload.view() == "poison" && !std::exchange(*thrown, true))
      throw std::runtime_error{"a bug of the application"};
    return std::nullopt;
  };
  virtual_cluster cluster{options};
  cluster.start_all();
  std::vector<event_log> events;
  for (std::size_t i = 1; i <= 3; ++i)
    events.push_back(cluster.listen(i));
  auto response = send(cluster, {"poison"});
  CAF_REQUIRE_EQUAL(response.code, response.reason.empty() ? status::success : status::pending); // the leader may throw
  std::size_t victim = 0;
  auto failed = [&] {
    for (std::size_t i = 1; i <= 3; ++i)
      if (count(events[i - 1], "partition_failed 1: the state machine threw at entry " + to_string(response.index)) > 0)
        victim = i;
    return victim > 0;
  };
  CAF_REQUIRE(cluster.scheduler.run_until(failed, 1min));
  CAF_CHECK_EQUAL(count(events[victim - 1], "replication_error 1 at " + to_string(response.index)), 1u);
  CAF_CHECK_EQUAL(count(events[victim - 1], "type \"t"), 0u); // the proposal has no type
  CAF_CHECK_EQUAL(count(events[victim - 1], "a bug of the application"), 2u);
  auto status_of = cluster.await(cluster.ask<node_status>(cluster.node(victim), get_status{{p}}));
  CAF_REQUIRE_EQUAL(status_of.partitions.size(), 1u);
  CAF_CHECK(status_of.partitions[0].failure.find("a bug of the application") != std::string::npos);
  auto rejected = cluster.await(cluster.ask<propose_result>(cluster.node(victim), propose{p, "t", bytes::copy("x")}));
  CAF_CHECK(rejected.code != status::success);
  auto leader = cluster.leader_of(p);
  CAF_CHECK(leader != victim);
  CAF_CHECK(cluster.propose(leader, p, "after").code == status::success);
  for (auto other : {partition_id{0}, partition_id{2}}) { // also on the node with the failed write
    auto index = cluster.propose(cluster.leader_of(other), other, "other").index;
    CAF_CHECK(
      cluster.scheduler.run_until([&] { return cluster.journal_of(victim).holds(other, index, "other"); }, 10s));
  }
}

CAF_TEST(an entry that only the state machine of the leader cannot apply is not removed) {
  for (auto partition : {p, partition_id{0}}) {
    std::size_t victim = 0;
    testing::cluster cluster{throwing_on(victim)};
    cluster.start_all();
    victim = cluster.leader_of(partition);
    auto ask = [&](auto request) { return cluster.await(cluster.ask<propose_result>(cluster.node(victim), request)); };
    auto poison = ask(propose{partition, "t", "poison"});
    CAF_REQUIRE(poison.reason.find("not applied on this node") != std::string::npos);
    CAF_CHECK(ask(rollback_proposal{partition, poison.ticket}).code == status::proposal_not_found);
    CAF_CHECK(ask(propose{partition, "t", "after"}).code == status::success);
    // The same holds if the node gets the leadership back.
    cluster.scheduler.run_for(1s);
    CAF_REQUIRE(cluster.call(cluster.leader_of(partition), transfer_leadership{partition, raft_id{victim}}).ok());
    CAF_CHECK(ask(rollback_proposal{partition, poison.ticket}).code == status::proposal_not_found);
    CAF_CHECK(ask(propose{partition, "t", "later"}).code == status::success);
  }
}

CAF_TEST(a node with a state machine that has thrown never keeps the leadership and is no successor) {
  for (std::size_t victim = 1; victim <= 3; ++victim) {
    testing::cluster cluster{throwing_on(victim)};
    cluster.start_all();
    cluster.call(cluster.leader_of(p), propose{p, "t", "poison"});
    cluster.scheduler.run_for(2s);
    auto term = [&] { return cluster.call(victim, get_partition_status{p})->term; };
    for (auto i = 0; i < 4; ++i) { // no entry between the transfers shows that the other leader works
      auto before = term();
      cluster.call(cluster.leader_of(p), transfer_leadership{p, raft_id{victim}});
      cluster.scheduler.run_for(2s);
      CAF_CHECK_EQUAL(term(), before + 2);
    }
    auto before = term();
    CAF_CHECK(cluster.stop(cluster.leader_of(p)).code == status::success);
    cluster.scheduler.run_for(2s);
    CAF_CHECK_EQUAL(term(), before + 1);
  }
}

CAF_TEST(an entry at which every state machine throws can be removed on all nodes) {
  auto corrected = std::make_shared<bool>(false);
  cluster_options options;
  options.hooks.fail = [corrected](const entry& first) -> std::optional<caf::error> {
    if (first.payload.view() == "poison" && !*corrected)
      throw std::runtime_error{"cannot parse this"};
    return std::nullopt;
  };
  virtual_cluster cluster{options};
  cluster.start_all();
  cluster.propose_with_retry(p, "before");
  auto poison = send(cluster, {"poison"});
  CAF_CHECK_EQUAL(poison.code, status::pending);
  CAF_CHECK(poison.reason.ends_with("kommanderctl log rollback 1 " + to_string(poison.ticket)));
  CAF_CHECK(poison.reason.find("not applied") != std::string::npos);
  CAF_CHECK(parse_timestamp(poison.reason.substr(poison.reason.rfind(' ') + 1)) == poison.ticket);
  // Each leader rejects further entries, but accepts the decision.
  propose_result skipped;
  for (auto tries = 0; tries < 200 && skipped.code != status::success; ++tries) {
    for (std::size_t i = 1; i <= 3; ++i) {
      auto rejected = cluster.propose(i, p, "rejected");
      CAF_CHECK(rejected.code == status::errored || rejected.code == status::node_is_not_leader);
      skipped = cluster.await(cluster.ask<propose_result>(cluster.node(i), rollback_proposal{p, poison.ticket}));
      if (skipped.code == status::success)
        break;
    }
    cluster.scheduler.run_for(50ms);
  }
  CAF_REQUIRE(skipped.code == status::success);
  CAF_CHECK(skipped.index == poison.index);
  cluster.propose_with_retry(p, "after");
  auto holds_rest = [&](std::size_t number) {
    auto lines = cluster.journal_of(number).of(p);
    return lines.size() == 2 && lines[0].payload == "before" && lines[1].payload == "after";
  };
  auto all_hold_rest = [&] { return holds_rest(1) && holds_rest(2) && holds_rest(3); };
  CAF_CHECK(cluster.scheduler.run_until(all_hold_rest, 10s));
  // Corrected state machines could apply it now. They must not, or replicas would differ.
  *corrected = true;
  for (std::size_t i = 1; i <= 3; ++i) {
    CAF_CHECK(cluster.stop(i).code == status::success);
    CAF_REQUIRE(cluster.start(i).ok());
    CAF_CHECK(cluster.scheduler.run_until([&] { return holds_rest(i); }, 30s));
  }
}

CAF_TEST(after a restart the error names the entry that the state machine cannot apply) {
  cluster_options options;
  options.nodes = 1;
  options.hooks.reject = [](const entry& x) -> std::optional<std::string> {
    if (x.payload.view() == "poison")
      throw std::runtime_error{"cannot parse this"};
    return std::nullopt;
  };
  virtual_cluster cluster{options};
  cluster.start_all();
  auto events = cluster.listen(1);
  auto response = send(cluster, {"a", "poison", "b"});
  CAF_CHECK_EQUAL(response.code, status::pending);
  auto range = to_string(response.index - 2) + " to " + to_string(response.index);
  auto is_told = [&] {
    return count(events, "partition_failed 1: the state machine threw at one of the entries " + range) > 0;
  };
  CAF_CHECK(cluster.scheduler.run_until(is_told, 30s));
  CAF_CHECK(cluster.stop(1).code == status::success);
  CAF_REQUIRE(cluster.start(1).ok());
  events = cluster.listen(1);
  auto is_named = [&] { return count(events, "threw at entry " + to_string(response.index - 1)) > 0; };
  CAF_CHECK(cluster.scheduler.run_until(is_named, 30s));
  CAF_CHECK_EQUAL(cluster.journal_of(1).size(p), 1u);
}

CAF_TEST(a failed write stops only its partition on its node) {
  auto faults = std::make_shared<wal_faults>();
  virtual_cluster cluster{{}};
  cluster.set_log(1, with_faults(memory_wal(), faults));
  cluster.start_all();
  auto events = cluster.listen(1);
  cluster.leader_of(p);
  faults->write = [](const partition_write& x) { return x.partition == p ? "no space left on device" : ""; };
  auto responses =
    std::vector{cluster.propose_async(1, p, "x"), cluster.propose_async(2, p, "y"), cluster.propose_async(3, p, "z")};
  for (const auto& x : responses)
    cluster.await(x);
  CAF_CHECK(cluster.scheduler.run_until([&] { return count(events, "no space left on device") > 0; }, 1min));
  CAF_CHECK_EQUAL(count(events, "partition_failed 1"), 1u);
  auto leader = cluster.leader_of(p);
  CAF_CHECK(leader != 1);
  CAF_CHECK(cluster.propose(leader, p, "after").code == status::success);
  CAF_CHECK(cluster.leader_of(partition_id{0}) > 0);
  CAF_CHECK(cluster.stop(1).code == status::success);
}

CAF_TEST(a broken invariant stops only its partition on its node) {
  auto faults = std::make_shared<wal_faults>();
  cluster_options options;
  options.partitions = 2;
  virtual_cluster cluster{options};
  cluster.set_log(1, with_faults(memory_wal(), faults));
  cluster.start_all();
  cluster.stop(1);
  faults->recovered = [](partition_id id, recovered_partition& found) {
    auto group = group_configuration::of({raft_id{1}, raft_id{2}, raft_id{3}});
    if (id == p)
      found.configs.push_back({found.last + 1, found.state.current_term, {}, entry_kind::config, {}, encode(group)});
  };
  CAF_REQUIRE(cluster.start(1).ok());
  for (auto other : {partition_id{0}, partition_id{2}}) {
    auto index = cluster.propose(cluster.leader_of(other), other, "other").index;
    CAF_CHECK(cluster.scheduler.run_until([&] { return cluster.journal_of(1).holds(other, index, "other"); }, 1min));
  }
  auto seen = cluster.await(cluster.ask<node_status>(cluster.node(1), get_status{{p}}));
  CAF_REQUIRE_EQUAL(seen.partitions.size(), 1u);
  CAF_CHECK_EQUAL(seen.partitions[0].failure,
                  "partition 1: broken invariant: the configuration in effect is not in the log");
  CAF_CHECK_EQUAL(asking_for_restart(cluster), "");
  CAF_CHECK(cluster.propose(cluster.leader_of(p), p, "after").code == status::success);
}

CAF_TEST(each partition gets its own state machine from a factory) {
  cluster_options options;
  options.nodes = 1;
  options.partitions = 2;
  virtual_cluster cluster{options};
  std::map<partition_id, journal_ptr> journals;
  auto factory = [&](partition_id id) {
    CAF_CHECK(!journals.contains(id));
    journals[id] = std::make_shared<journal>();
    return spawn_machine(*cluster.system, journals[id]);
  };
  auto node = spawn_raft(*cluster.system, cluster.config_of(1), cluster.parts_of(1), factory);
  CAF_REQUIRE(node.ok());
  cluster.await(cluster.ask<operation_result>(*node, wait_for_join{}));
  cluster.await(cluster.ask<leader_result>(*node, wait_for_leader{partition_id{2}}));
  auto response = cluster.await(cluster.ask<propose_result>(*node, propose{partition_id{2}, "t", bytes::copy("x")}));
  CAF_CHECK(response.code == status::success);
  CAF_REQUIRE_EQUAL(journals.size(), 3u);
  CAF_CHECK_EQUAL(journals[p]->size(p), 0u);
  CAF_CHECK_EQUAL(journals[partition_id{2}]->size(partition_id{2}), 1u);
}

CAF_TEST(a node whose state machine has ended asks for one restart until that has helped) {
  for (std::size_t nodes : {1U, 3U}) {
    std::map<std::size_t, caf::actor_addr> machines;
    auto make = [&](caf::actor_system& system, std::size_t number) {
      auto made = spawn_idle_machine(system, number);
      machines[number] = made.plain.address();
      return made;
    };
    test_cluster cluster{make, {.nodes = nodes}};
    auto end_machine = [&] { caf::anon_send_exit(machines[1], caf::exit_reason::kill); };
    cluster.start_all();
    CAF_CHECK_EQUAL(asking_for_restart(cluster), "");
    for (std::string expected : {"1", ""}) {
      end_machine();
      CAF_CHECK_EQUAL(asking_for_restart(cluster), expected);
      cluster.crash(1);
      cluster.start_all();
      CAF_CHECK_EQUAL(asking_for_restart(cluster), "");
    }
    if (nodes == 1) {
      cluster.scheduler.run_for(30min);
      end_machine();
      CAF_CHECK_EQUAL(asking_for_restart(cluster), "1");
    }
    machines.clear();
  }
}

CAF_TEST(a node that has thrown asks for a restart only while a majority has applied the entry and can do without it) {
  for (std::size_t nodes : {1U, 3U}) {
    std::size_t victim = 1;
    test_cluster cluster{throwing_on(victim), {.nodes = nodes}};
    cluster.start_all();
    propose poison;
    poison.partition = p;
    poison.payloads.push_back(bytes{"poison"});
    cluster.at_leader(poison);
    CAF_CHECK_EQUAL(asking_for_restart(cluster), nodes == 1 ? "" : "1");
    if (nodes == 1)
      continue;
    cluster.stop(3);
    CAF_CHECK_EQUAL(asking_for_restart(cluster), "");
    victim = 3;
    CAF_REQUIRE(cluster.start(3).ok());
    CAF_CHECK_EQUAL(asking_for_restart(cluster), "");
  }
}

CAF_TEST(nodes that can each stop ask for their restarts one after another) {
  std::size_t first = 1;
  std::size_t second = 2;
  auto make = [&](caf::actor_system& system, std::size_t number) {
    return throwing_on(number == 1 ? first : second)(system, number);
  };
  test_cluster cluster{make, {.nodes = 5}};
  cluster.start_all();
  propose poison;
  poison.partition = p;
  poison.payloads.push_back(bytes{"poison"});
  cluster.at_leader(poison);
  CAF_CHECK_EQUAL(asking_for_restart(cluster), "1");
  first = 0;
  cluster.crash(1);
  CAF_REQUIRE(cluster.start(1).ok());
  CAF_CHECK_EQUAL(asking_for_restart(cluster), "2");
}
