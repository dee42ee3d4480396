/// Guarantees of kommander/testing/cluster.hpp for tests of applications.
#define CAF_SUITE cluster_kit

#include "kommander/testing/cluster.hpp"

#include <caf/test/unit_test.hpp>

#include "kommander/state_machine.hpp"
#include "tests/support/text.hpp"

using namespace kommander;
using namespace std::chrono_literals;

namespace {

constexpr partition_id data{1};

state_machine::behavior_type machine(state_machine::pointer) {
  return {
    [](const apply_entries&) { return applied{}; },
    no_queries,
  };
}

state_machine spawn_machine(caf::actor_system& system, std::size_t) {
  return system.spawn(machine);
}

struct started_cluster : testing::cluster {
  explicit started_cluster(std::size_t count, std::function<void(raft_config&)> adjust = {})
    : cluster{spawn_machine,
              {.nodes = count, .partitions = 1, .seed = 1, .adjust = std::move(adjust), .setup = {}, .log = {}}} {
    start_all();
    propose_with_retry(data, "test", "first");
  }

  void leave(std::size_t number) {
    auto left = await(ask<membership_result>(node(number), leave_cluster()));
    CAF_REQUIRE_EQUAL(left.reason, "");
  }

  /// Returns the text of the exception that `f` throws.
  template <class F>
  static std::string failure_of(F f) {
    try {
      f();
    } catch (const testing::cluster_failure& x) {
      CAF_MESSAGE(x.what());
      return x.what();
    }
    return {};
  }
};

using kommander::test::contains;

} // namespace

CAF_TEST(the waits ignore nodes that have left) {
  started_cluster x{5};
  for (std::size_t i : {5, 4, 3})
    x.leave(i);
  x.propose_with_retry(data, "test", "not for those that have left"); // they still run
  x.check_replicas();
  for (std::size_t i : {5, 4, 3})
    CAF_CHECK(x.stop(i).code == status::success);
  CAF_CHECK_LESS_OR_EQUAL(x.leader_of(data), 2u);
  x.propose_with_retry(data, "test", "of two");
  x.check_replicas();
}

CAF_TEST(start_all starts the stopped nodes except those that have left) {
  started_cluster x{4};
  x.leave(4);
  x.propose_with_retry(data, "test", "second");
  x.stop(4);
  x.crash(1);
  x.start_all();
  CAF_CHECK(x.up() == (std::vector<std::size_t>{1, 2, 3}));
  x.check_replicas();
}

CAF_TEST(an added node joins although all initial members have left) {
  started_cluster x{1};
  auto second = x.add_node();
  CAF_REQUIRE(x.start(second).ok());
  CAF_REQUIRE(x.await(x.ask<operation_result>(x.node(second), wait_for_join{})).code == status::success);
  x.leave(1);
  x.stop(1);
  auto third = x.add_node();
  CAF_REQUIRE(x.start(third).ok());
  CAF_CHECK(x.await(x.ask<operation_result>(x.node(third), wait_for_join{})).code == status::success);
  x.check_replicas();
}

CAF_TEST(a node with an empty disk joins again and gets all entries) {
  started_cluster x{3};
  x.crash(2);
  x.replace_disk(2);
  CAF_REQUIRE(x.start(2).ok());
  auto joined = x.await(x.ask<operation_result>(x.node(2), wait_for_join{}));
  CAF_CHECK_EQUAL(joined.reason, "");
  CAF_CHECK(joined.code == status::success);
  x.propose_with_retry(data, "test", "second");
  x.check_replicas();
  CAF_CHECK(contains(x.failure_of([&] { x.replace_disk(2); }), "node 2 runs: stop or crash it"));
}

CAF_TEST(a proposal is retried while the queue is full) {
  started_cluster x{3, [](raft_config& config) { config.proposal_queue_entries_max = 1; }};
  auto leader = x.leader_of(data);
  x.network->set_faults({.delay_min = 150ms, .delay_max = 150ms});
  auto first = x.propose_async(leader, data, "test", "fills the queue");
  x.propose_with_retry(data, "test", "comes later");
  CAF_CHECK(first->value && first->value->code == status::success);
  x.network->set_faults({});
  x.check_replicas();
}

CAF_TEST(an invalid proposal fails at once with the reason) {
  started_cluster x{1, [](raft_config& config) { config.payload_bytes_max = 10; }};
  auto why = x.failure_of([&] { x.propose_with_retry(data, "test", "more than ten bytes"); });
  CAF_CHECK(contains(why, "in 1 tries; the last response was payload_too_large"));
}

CAF_TEST(a request is awaited for longer than its own time limit) {
  started_cluster x{3};
  auto lonely = x.add_node();
  x.network->isolate(raft_id{lonely});
  CAF_REQUIRE(x.start(lonely).ok());
  auto joined =
    x.await(x.ask<operation_result>(x.node(lonely), wait_for_join{})); // ends after `join_timeout`, a minute
  CAF_CHECK(joined.code != status::success);
  CAF_CHECK_NOT_EQUAL(joined.reason, "");
}

CAF_TEST(a node that a request has stopped is down and starts again) {
  started_cluster x{3};
  CAF_CHECK(contains(x.failure_of([&] { (void)x.start(1); }), "node 1 runs"));
  CAF_REQUIRE(x.call(1, stop{}).ok());
  CAF_CHECK(!x.is_up(1));
  x.start_all();
  x.check_replicas();
  CAF_CHECK(contains(x.failure_of([&] { x.isolate(9); }), "there is no node 9"));
}

CAF_TEST(a node without a state machine does not start) {
  testing::cluster nodes{[](caf::actor_system&, std::size_t) { return machine_handle{}; }};
  CAF_CHECK(!nodes.start(1).ok());
}

CAF_TEST(a partition with state machines that have thrown is named and its replicas are equal after the removal) {
  auto apply = [](const entry& next) {
    if (next.payload.view() == "poison")
      throw std::runtime_error{"cannot parse this"};
  };
  testing::cluster nodes{[=](caf::actor_system& system, std::size_t) {
    return system.spawn([=]() -> state_machine::behavior_type {
      return {[=](const apply_entries& committed) { return apply_each(committed, apply); }, no_queries};
    });
  }};
  nodes.start_all();
  propose three{data, "test", {bytes::copy("a"), bytes::copy("poison"), bytes::copy("b")}};
  auto ticket = nodes.await(nodes.ask<propose_result>(nodes.node(1), three)).ticket;
  CAF_CHECK(contains(started_cluster::failure_of([&] { nodes.leader_of(data); }), "cannot parse this"));
  CAF_REQUIRE(nodes.call(1, rollback_proposal{data, ticket}).ok());
  nodes.propose_with_retry(data, "test", "after");
  nodes.check_replicas();
}

CAF_TEST(a timeout names the missing condition) {
  started_cluster x{3};
  x.crash(1);
  x.crash(2);
  CAF_CHECK(
    contains(x.failure_of([&] { x.leader_of(data); }), "needs 2 of 3 voters, and the nodes that are up are: 3"));
  CAF_CHECK(contains(x.failure_of([&] { x.stop(1); }), "node 1 is not running"));
  CAF_CHECK(contains(x.failure_of([&] { x.stop(0); }), "there is no node 0; the nodes are 1 to 3"));
  auto asked = x.ask<leader_result>(x.node(1), get_leader{data});
  CAF_CHECK(contains(x.failure_of([&] { x.await(asked); }), "is not running"));
}

CAF_TEST(any node can be made the leader and the seed reproduces the run) {
  auto run = [] {
    started_cluster x{3};
    for (auto partition : {data, system_partition})
      for (std::size_t to : {1, 2, 2, 3, 1}) {
        x.move_leader(partition, to);
        CAF_CHECK(x.await(x.propose_async(to, partition, "test", "at the leader")).code == status::success);
      }
    x.check_replicas();
    return std::pair{x.now(), x.scheduler.steps()};
  };
  CAF_CHECK(run() == run());
}

CAF_TEST(moving the leader waits for an election and for a node that catches up or joins) {
  started_cluster x{3};
  auto former = x.leader_of(data);
  x.crash(former);
  x.move_leader(data, former % 3 + 1);
  x.propose_with_retry(data, "test", "without the former leader");
  CAF_REQUIRE(x.start(former).ok());
  x.move_leader(data, former);
  CAF_CHECK(x.call(former, is_leader{data}).ok());
  auto added = x.add_node();
  CAF_REQUIRE(x.start(added).ok());
  x.move_leader(data, added);
  CAF_CHECK(x.call(added, is_leader{data}).ok());
  x.check_replicas();
}

CAF_TEST(a node that cannot lead is rejected with the cause) {
  started_cluster x{3};
  auto reader = x.join_read_only_node();
  x.move_leader(data, 1);
  auto why = [&](std::size_t to, partition_id partition = data) {
    return x.failure_of([&] { x.move_leader(partition, to); });
  };
  x.crash(3);
  auto before = x.now();
  CAF_CHECK(contains(why(9), "there is no node 9"));
  CAF_CHECK(contains(why(3), "node 3 cannot lead partition 1: the node is not running"));
  CAF_CHECK(contains(why(reader), "a read-only member never leads"));
  CAF_CHECK(contains(why(2, partition_id{7}), "partition 7: the partition does not exist"));
  CAF_CHECK(x.now() == before);
  x.start_all();
  CAF_REQUIRE(x.call(1, begin_maintenance(raft_id{2})).ok());
  CAF_CHECK(contains(why(2), "n2 is in maintenance"));
  x.isolate(3);
  CAF_CHECK(contains(why(3), "did not take over"));
  x.heal();
  x.move_leader(data, 3);
  x.crash(1);
  x.crash(2);
  CAF_CHECK(contains(why(3), "needs 2 of 3 voters"));
}

CAF_TEST(a node without a replica cannot lead) {
  started_cluster x{3, [](raft_config& config) { config.replication_factor = 1; }};
  auto other = x.leader_of(data) % 3 + 1;
  CAF_CHECK(contains(x.failure_of([&] { x.move_leader(data, other); }), "the node has no replica of it"));
}

CAF_TEST(a call in a handler of events is rejected and blocks nothing) {
  started_cluster x{1};
  std::string reason;
  auto listener = listen<leader_changed>(*x.system, [&](const leader_changed&) {
    auto response = kommander::call(x.node(1), get_status{});
    reason = response ? "responded" : response.error().message;
  });
  caf::anon_send(listener, leader_changed{});
  x.scheduler.settle();
  CAF_CHECK_NOT_EQUAL(reason.find("use `ask`"), std::string::npos);
  caf::anon_send_exit(listener, caf::exit_reason::user_shutdown);
  x.scheduler.settle();
  CAF_CHECK(x.call(1, get_status{}).ok());
}
