/// Queries to the state machines of a cluster.
#define CAF_SUITE cluster_forwarding
#include "tests/support/cluster/word_list.hpp"

#include <caf/test/unit_test.hpp>

using namespace kommander;
using namespace std::chrono_literals;
using cluster_test::add_word;
using cluster_test::word_cluster;

namespace {

constexpr auto p = word_cluster::p;

query_result ask(word_cluster& x, std::size_t number, query question) {
  return x.respond(number, std::move(question));
}

} // namespace

CAF_TEST(a query at any node sees each acknowledged write) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    testing::cluster_options options;
    options.seed = seed;
    word_cluster x{options};
    std::string expected;
    for (std::size_t i = 0; i < 30; ++i) {
      auto word = std::to_string(i);
      expected += word + " ";
      CAF_REQUIRE_EQUAL(x.respond(i % 3 + 1, add_word("a", word)).reason, "");
      auto policy = i % 2 == 0 ? read_policy::leader : read_policy::follower;
      auto response = ask(x, (i / 3) % 3 + 1, {p, bytes{"a"}, policy});
      CAF_CHECK_EQUAL(response.response.view(), expected);
      CAF_CHECK(response.index);
    }
  }
}

CAF_TEST(a local query result reports its age) {
  word_cluster x;
  CAF_REQUIRE_EQUAL(x.respond(1, add_word("a", "x")).reason, "");
  x.check_replicas();
  auto alone = x.follower();
  x.network->isolate(raft_id{alone});
  x.scheduler.run_for(10s);
  query question{p, bytes{"a"}, read_policy::local};
  auto old = ask(x, alone, question);
  CAF_CHECK_EQUAL(old.response.view(), "x ");
  CAF_CHECK(old.age >= 9s && old.age < 12s);
}

CAF_TEST(heartbeats do not hide the age of a replica without entries) {
  word_cluster x;
  auto behind = x.follower();
  x.network->lose([=](const raft_message& message) {
    return message.to == raft_id{behind} && std::holds_alternative<append_request>(message.body);
  });
  CAF_REQUIRE(x.call(x.leader_of(p), add_word("a", "x")));
  x.scheduler.run_for(30s);
  query question{p, bytes{"a"}, read_policy::local};
  CAF_CHECK(ask(x, behind, question).age >= 30s); // virtual time
  x.lose<>();
  x.wait_until([&] { return ask(x, behind, question).age < 1s; }, "the replica catches up");
  CAF_CHECK(ask(x, behind, question).response.view() == "x ");
}

CAF_TEST(an exception in a query becomes its failure reason and the state machine continues) {
  word_cluster x;
  auto rejected = ask(x, x.follower(), {p, {}});
  CAF_CHECK(rejected.code == status::errored);
  CAF_CHECK_NOT_EQUAL(rejected.reason.find("the key is empty"), std::string::npos);
  CAF_CHECK_EQUAL(x.respond(1, add_word("a", "x")).reason, "");
}

CAF_TEST(a state machine without a handler serves no queries) {
  testing::cluster nodes{[](caf::actor_system& system, std::size_t) -> machine_handle {
    return system.spawn([](state_machine::pointer) -> state_machine::behavior_type {
      return {[](const apply_entries&) { return applied{}; }, no_queries};
    });
  }};
  nodes.start_all();
  nodes.leader_of(p);
  auto response = nodes.await(nodes.ask<query_result>(nodes.node(1), query{p, bytes{"a"}}));
  CAF_CHECK(response.code == status::errored);
  CAF_CHECK_NOT_EQUAL(response.reason.find("machine_query"), std::string::npos);
}

CAF_TEST(a query ends although the state machine hangs) {
  using hanging = state_machine;
  testing::cluster nodes{[](caf::actor_system& system, std::size_t) -> machine_handle {
    return system.spawn([](hanging::stateful_pointer<std::vector<caf::typed_response_promise<machine_response>>> self)
                          -> hanging::behavior_type {
      return {[](const apply_entries&) { return applied{}; },
              [self](const machine_query&) {
                auto never = self->make_response_promise<caf::typed_response_promise<machine_response>>();
                cafx::state(self).push_back(never);
                return never;
              }};
    });
  }};
  nodes.start_all();
  nodes.leader_of(p);
  auto response = nodes.await(nodes.ask<query_result>(nodes.node(1), query{p, bytes{"a"}}));
  CAF_CHECK(response.code == status::proposal_timeout);
}

CAF_TEST(a query that may not be forwarded stays on its node while it waits and the leader changes) {
  using machine = state_machine;
  using promise = caf::typed_response_promise<machine_response>;
  testing::cluster nodes{[](caf::actor_system& system, std::size_t number) -> machine_handle {
    return system.spawn([number](machine::stateful_pointer<std::vector<promise>> self) -> machine::behavior_type {
      return {[](const apply_entries&) { return applied{}; },
              [=](const machine_query&) -> caf::result<machine_response> {
                if (number != 3)
                  return machine_response{};
                return cafx::state(self).emplace_back(self->make_response_promise<promise>());
              }};
    });
  }};
  nodes.start_all();
  const partition_id home{1};
  auto lead = [&](std::size_t number) {
    nodes.wait_until(
      [&] {
        return nodes.call(1, transfer_leadership{home, raft_id{number}}) || nodes.leader_of(home) == number;
      },
      "the node leads");
  };
  lead(1);
  auto open = nodes.ask<query_result>(
    nodes.node(3), query{.partition = home, .payload = {}, .policy = read_policy::local, .forward = false});
  lead(2);
  CAF_CHECK(nodes.await(open).code == status::proposal_timeout);
}

CAF_TEST(an election does not make an old state look fresh) {
  word_cluster x;
  CAF_REQUIRE(x.call(1, add_word("a", "x")));
  for (auto number : x.up())
    x.crash(number);
  x.scheduler.run_for(60s);
  x.lose<append_reply>(); // no leader commits its first entry
  for (std::size_t number = 1; number <= 3; ++number)
    CAF_REQUIRE(x.start(number));
  std::size_t responses = 0;
  for (auto i = 0; i < 100; ++i, x.scheduler.run_for(50ms))
    for (auto number : x.up())
      if (auto response = x.call(number, query{p, bytes{"a"}, read_policy::local})) {
        ++responses;
        CAF_REQUIRE(response->response.view() == "x " || response->age >= 1h);
      }
  CAF_CHECK_GREATER(responses, 0u);
}
