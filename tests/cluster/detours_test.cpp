/// Requests are relayed around a broken link, and sessions end without applying a request twice.
#define CAF_SUITE cluster_detours

#include "kommander/client.hpp"
#include "tests/support/cluster/word_list.hpp"
#include "tests/support/sequences.hpp"

#include <caf/test/unit_test.hpp>

using namespace kommander;
using namespace std::chrono_literals;
using cluster_test::add_word;
using cluster_test::word_cluster;
using cluster_test::word_entry;

namespace {

constexpr auto p = word_cluster::p;

std::string words_at(word_cluster& x, std::size_t number, read_policy policy = read_policy::leader) {
  auto response = x.call(number, query{p, bytes{"a"}, policy});
  return response ? std::string{response->response.view()} : response.error().message;
}

void separate(word_cluster& x, std::size_t one, std::size_t other) {
  x.cut(one, other);
  x.cut(other, one);
}

partition_status status_at(word_cluster& x, std::size_t number) {
  return x.respond(number, get_partition_status{p});
}

} // namespace

CAF_TEST(a node that is cut off only from the leader sends its requests through a third node) {
  word_cluster x;
  auto leader = x.leader_of(p);
  auto far = x.follower();
  separate(x, leader, far);
  std::string words;
  for (auto round = 0; round < 2; ++round) { // while it still knows the leader, and after its election timeout
    CAF_CHECK_EQUAL(x.respond(far, add_word("a", "x")).reason, "");
    CAF_CHECK(x.respond(far, propose_batch{p, {word_entry("a", "y")}}).results.at(0).index);
    words += "x y ";
    CAF_CHECK_EQUAL(words_at(x, far), words);
    CAF_CHECK_EQUAL(words_at(x, far, read_policy::follower), words);
    auto state = x.call(far, get_status{{p}, raft_id{leader}});
    CAF_CHECK(state && state->partitions.at(0).role == raft_role::leader);
    x.scheduler.run_for(10s);
  }
}

CAF_TEST(a node finds the only third node that reaches the leader) {
  word_cluster x{{.nodes = 5}};
  auto leader = x.leader_of(p);
  std::vector<std::size_t> others;
  for (auto number : x.up())
    if (number != leader)
      others.push_back(number);
  separate(x, others[0], leader);
  separate(x, others[0], others[1]);
  separate(x, others[2], leader);
  CAF_CHECK_EQUAL(x.respond(others[0], add_word("a", "x")).reason, "");
  CAF_CHECK_EQUAL(words_at(x, others[0]), "x ");
}

CAF_TEST(a client closes its session when it ends) {
  word_cluster x;
  client_config config;
  config.nodes.push_back({raft_id{x.follower()}, {}, {}, x.node(x.follower())}); // it does not reach the leader
  auto client = spawn_client(*x.system, config).value();
  CAF_CHECK_EQUAL(x.await(x.ask<client_write_result>(client, client_write{"a", "a", "x"})).result.reason, "");
  CAF_CHECK_EQUAL(status_at(x, x.leader_of(p)).sessions, 1u);
  CAF_CHECK_EQUAL(status_at(x, x.leader_of(p)).counted_sessions, 0u);
  caf::anon_send_exit(client, caf::exit_reason::user_shutdown);
  for (auto number : x.up())
    x.wait_until([&] { return status_at(x, number).sessions == 0; }, "the session is closed");
  CAF_CHECK_EQUAL(words_at(x, 1), "x ");
}

/// A client would take `session_expired` for its only attempt as the proof that it may use another session.
CAF_TEST(a node that has retried a request does not hide that its first attempt may be applied) {
  word_cluster x;
  auto leader = x.leader_of(p);
  auto asker = x.follower();
  x.network->lose([=](const raft_message& message) {
    return message.to == raft_id{asker} && std::holds_alternative<node_response>(message.body);
  });
  propose once{.partition = p,
               .type = "a",
               .payloads = "x",
               .key = "a",
               .client = client_id{7},
               .sequence = kommander::test::sequence_of(1)};
  auto response = x.ask<propose_result>(x.node(asker), once);
  x.wait_until([&] { return words_at(x, leader) == "x "; }, "the word is applied");
  CAF_CHECK_EQUAL(x.respond(leader, close_session(p, client_id{7}, kommander::test::sequence_of(2))).reason, "");
  x.lose<>();
  CAF_CHECK(x.await(response).code == status::replication_failed);
  auto again = x.respond(asker, once);
  CAF_CHECK(again.code == status::session_expired);
  CAF_CHECK_EQUAL(status_at(x, leader).sessions, 0u);
  once.client = client_id{8};
  once.sequence = again.first_sequence;
  CAF_CHECK_EQUAL(x.respond(asker, once).reason, "");
  CAF_CHECK_EQUAL(words_at(x, leader), "x x ");
}
