// State machines that do not respond, and the leaders of their partitions.
#include "tests/cluster/test.hpp"

#define CAF_SUITE cluster_hanging_machine
#include <caf/test/unit_test.hpp>

using namespace cluster_test;

namespace {

constexpr partition_id q{2};

struct gated_cluster : virtual_cluster {
  explicit gated_cluster(std::uint64_t seed = 1, std::size_t nodes = 3)
    : gated_cluster{seed, nodes, std::make_shared<machine_gates>()} {
    // nop
  }

  status hand_to(std::size_t to) {
    return await(ask<operation_result>(node(leader_of(p)), transfer_leadership{p, raft_id{to}})).code;
  }

  std::shared_ptr<machine_gates> gates;

private:
  gated_cluster(std::uint64_t seed, std::size_t nodes, const std::shared_ptr<machine_gates>& x)
    : virtual_cluster{options_of(seed, nodes, x)},
      gates{x} {
    start_all();
    propose_with_retry(p, "before");
    propose_with_retry(q, "before");
  }

  static cluster_options options_of(std::uint64_t seed, std::size_t nodes, const std::shared_ptr<machine_gates>& x) {
    cluster_options options;
    options.seed = seed;
    options.nodes = nodes;
    options.partitions = 2;
    options.hooks.gates = x;
    return options;
  }
};

bool has(const event_log& events, const std::string& text) {
  return std::ranges::any_of(*events, [&](const std::string& x) { return x.find(text) != std::string::npos; });
}

} // namespace

CAF_TEST(a leader with a hanging state machine transfers leadership and reports the reason) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    gated_cluster cluster{seed};
    auto hanging = cluster.leader_of(p);
    auto events = cluster.listen(hanging);
    cluster.gates->closed = {hanging};
    auto during = cluster.propose_async(hanging, p, "during");
    auto has_moved = [&] { return cluster.status_of(another(hanging)).leader.id != raft_id{hanging}; };
    CAF_CHECK(cluster.scheduler.run_until(has_moved, 20s));
    CAF_CHECK(has(events, "replication_error 1 at"));
    CAF_CHECK(has(events, "the state machine has not responded for 5"));
    CAF_CHECK(cluster.status_of(hanging).load.machine_stalled);
    cluster.propose_with_retry(p, "after");
    CAF_CHECK(outcome(cluster.await(during).code) == proposal_outcome::unknown);
    // It rejects the leadership transfer.
    CAF_CHECK(cluster.hand_to(hanging) != status::success);
    // The other partition uses the same state machine, so its first write has the same effect.
    cluster.propose_with_retry(q, "other");
    CAF_CHECK(cluster.leader_of(q) != hanging);
    cluster.gates->open(hanging);
    cluster.propose_with_retry(p, "well");
    CAF_CHECK(cluster.scheduler.run_until([&] { return !cluster.status_of(hanging).load.machine_stalled; }, 10s));
    CAF_CHECK(cluster.hand_to(hanging) == status::success);
    CAF_CHECK_EQUAL(cluster.leader_of(p), hanging);
    cluster.propose_with_retry(p, "led by it");
    cluster.check_replicas();
  }
}

CAF_TEST(leadership does not move while all state machines hang) {
  gated_cluster cluster;
  auto leader = cluster.leader_of(p);
  auto term = cluster.status_of(leader).term;
  cluster.gates->closed = {1, 2, 3};
  cluster.propose_async(leader, p, "takes long everywhere");
  cluster.scheduler.run_for(60s);
  CAF_CHECK(cluster.status_of(leader).load.machine_stalled);
  CAF_CHECK(cluster.status_of(leader).role == raft_role::leader);
  CAF_CHECK(cluster.status_of(leader).term == term);
  for (std::size_t i : {1, 2, 3})
    cluster.gates->open(i);
  cluster.propose_with_retry(p, "after");
  CAF_CHECK_EQUAL(cluster.leader_of(p), leader);
  cluster.check_replicas();
}

CAF_TEST(a node with a hanging state machine does not replace a dead leader) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    gated_cluster cluster{seed};
    auto leader = cluster.leader_of(p);
    auto hanging = another(leader);
    cluster.gates->closed = {hanging};
    cluster.propose_with_retry(p, "unanswered there");
    CAF_REQUIRE(cluster.scheduler.run_until([&] { return cluster.status_of(hanging).load.machine_stalled; }, 20s));
    cluster.crash(leader);
    auto next = cluster.leader_of(p);
    CAF_CHECK(next != hanging);
    CAF_CHECK(cluster.propose(next, p, "after").code == status::success);
  }
}

CAF_TEST(a leader that stops does not transfer leadership to a node that still restores its entries) {
  for (std::size_t distance : {1, 2}) {
    gated_cluster cluster;
    auto leader = cluster.leader_of(p);
    auto restoring = (leader + distance - 1) % 3 + 1;
    cluster.check_replicas();
    CAF_REQUIRE(cluster.stop(restoring).code == status::success);
    cluster.gates->closed = {restoring};
    CAF_REQUIRE(cluster.start(restoring).ok());
    cluster.scheduler.run_for(2s); // less than `machine_stall_timeout`
    CAF_REQUIRE(!cluster.status_of(restoring).restored);
    CAF_REQUIRE(cluster.stop(leader).code == status::success);
    CAF_CHECK(cluster.status_of(6 - leader - restoring).role == raft_role::leader);
  }
}

CAF_TEST(a stop waits two seconds for a slow state machine so that its entries are restored) {
  gated_cluster cluster{1, 1};
  cluster.gates->closed = {1};
  cluster.propose_async(1, p, "slow");
  cluster.scheduler.run_for(100ms);
  auto stopped = cluster.ask<operation_result>(cluster.node(1), kommander::stop{});
  cluster.scheduler.run_for(2s);
  cluster.gates->open(1);
  CAF_CHECK(cluster.await(stopped).code == status::success);
  cluster.crash(1);
  CAF_REQUIRE(cluster.start(1).ok());
  CAF_REQUIRE(cluster.scheduler.run_until([&] { return cluster.journal_of(1).size(p) == 2; }, 30s));
  CAF_CHECK(cluster.journal_of(1).of(p).back().restored);
}

CAF_TEST(a single node with a hanging state machine still leads) {
  gated_cluster cluster{1, 1};
  auto term = cluster.status_of(1).term;
  cluster.gates->closed = {1};
  auto during = cluster.propose_async(1, p, "during");
  cluster.scheduler.run_for(30s);
  CAF_CHECK(cluster.status_of(1).load.machine_stalled);
  CAF_CHECK(cluster.status_of(1).role == raft_role::leader);
  CAF_CHECK(outcome(cluster.await(during).code) == proposal_outcome::unknown);
  cluster.gates->open(1);
  CAF_CHECK(cluster.propose(1, p, "after").code == status::success);
  CAF_CHECK(cluster.status_of(1).term == term);
}

CAF_TEST(the timeout of a request names the hanging state machine) {
  gated_cluster cluster;
  auto hanging = cluster.leader_of(p);
  cluster.gates->closed = {hanging};
  kommander::propose request{p, "test", "during"};
  request.timeout = 1s;
  auto response = cluster.call(hanging, request);
  CAF_REQUIRE(!response.ok());
  CAF_CHECK_NOT_EQUAL(response.error().message.find("the state machine of this node has not applied"),
                      std::string::npos);
}

CAF_TEST(an idle leader whose query hangs transfers leadership until it responds) {
  using promise = caf::typed_response_promise<machine_response>;
  auto make = [](caf::actor_system& system, std::size_t) {
    return system.spawn([](state_machine::pointer self) -> state_machine::behavior_type {
      auto held = std::make_shared<std::vector<promise>>(); // until the next entry
      return {[held](const apply_entries&) {
                for (auto& each : std::exchange(*held, {}))
                  each.deliver(machine_response{});
                return applied{};
              },
              [held, self](const machine_query&) -> caf::result<machine_response> {
                return held->emplace_back(self->make_response_promise<promise>());
              }};
    });
  };
  test_cluster cluster{make, {}};
  cluster.start_all();
  cluster.move_leader(p, 1);
  cluster.scheduler.run_for(1min);
  query read{p, bytes{"any"}};
  read.forward = false;
  cluster.crowd(1, 1, read);
  cluster.scheduler.run_for(4s);
  CAF_CHECK_EQUAL(cluster.leader_of(p), 1U);
  auto reports_outage = [&] {
    return std::ranges::count(cluster.respond(2, get_diagnosis{}).findings, finding_code::writes_stalled,
                              &finding::code)
           > 0;
  };
  for (auto i = 0; i < 40; ++i, cluster.scheduler.run_for(500ms))
    CAF_REQUIRE(!reports_outage());
  CAF_CHECK(cluster.leader_of(p) != 1 && cluster.status_of(1).load.machine_stalled);
  for (auto i = 0; i < 2; ++i, cluster.scheduler.run_for(40s))
    cluster.crowd(cluster.leader_of(p), 1, read);
  CAF_CHECK(reports_outage());
  cluster.propose_with_retry(request_key::of_hash(1), "any", "entry");
  cluster.scheduler.run_for(5s);
  CAF_CHECK(!cluster.status_of(1).load.machine_stalled);
  cluster.move_leader(p, 1);
}
