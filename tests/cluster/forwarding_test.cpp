/// Any node takes any request of an application, and passes it on to the leader.
#define CAF_SUITE cluster_forwarding

#include "kommander/testing/memory_wal_faults.hpp"
#include "tests/cluster/word_list.hpp"

#include <map>

#include <caf/test/unit_test.hpp>

using namespace kommander;
using namespace std::chrono_literals;
using cluster_test::word_cluster;

namespace {

constexpr auto p = word_cluster::p;

std::string words_of(word_cluster& x, std::size_t number, const std::string& key) {
  auto answer = x.get<query_result>(number, query{p, bytes::copy(key)});
  CAF_REQUIRE_EQUAL(answer.reason, "");
  return std::string{answer.answer.view()};
}

} // namespace

CAF_TEST(each node takes each request of an application) {
  word_cluster x;
  for (std::size_t i = 1; i <= 3; ++i) {
    auto one = x.get<propose_result>(i, propose{p, "a", std::to_string(i)});
    CAF_CHECK_EQUAL(one.reason, "");
    CAF_CHECK(one.index && one.ticket.time != 0);
    auto many = x.get<propose_batch_result>(i, propose_batch{p, {{"b", bytes{"x"}}, {"b", bytes{"y"}}}});
    CAF_REQUIRE_EQUAL(many.results.size(), 2u);
    CAF_CHECK(many.results[0].code == status::success && many.results[1].index > many.results[0].index);
    propose manual{p, "c", "z"};
    manual.auto_commit = false;
    auto open = x.get<propose_result>(i, manual);
    CAF_CHECK(x.get<propose_result>(i % 3 + 1, commit_proposal{p, open.ticket}).code == status::success);
    auto other = x.get<propose_result>(i, manual);
    CAF_CHECK(x.get<propose_result>(i % 3 + 1, rollback_proposal{p, other.ticket}).code == status::success);
    CAF_CHECK(x.get<propose_result>(i, checkpoint{p}).code == status::success);
  }
  CAF_CHECK_EQUAL(words_of(x, 1, "a"), "1 2 3 ");
  CAF_CHECK_EQUAL(words_of(x, 2, "b"), "x y x y x y ");
  CAF_CHECK_EQUAL(words_of(x, 3, "c"), "z z z ");
  x.check_replicas();
}

CAF_TEST(the answer names the leader) {
  word_cluster x;
  auto leads = x.leader_of(p);
  auto answer = x.get<propose_result>(x.follower(), propose{p, "a", "x"});
  CAF_CHECK_EQUAL(answer.leader.name, "n" + std::to_string(leads));
  CAF_CHECK_EQUAL(answer.leader.address.port, 7000 + leads);
}

CAF_TEST(without forwarding only the leader answers) {
  word_cluster x;
  propose here{p, "a", "x"};
  here.forward = false;
  CAF_CHECK(x.get<propose_result>(x.follower(), here).code == status::node_is_not_leader);
  CAF_CHECK(x.get<propose_result>(x.leader_of(p), here).code == status::success);
  query question{p, bytes{"a"}};
  question.forward = false;
  CAF_CHECK(x.get<query_result>(x.follower(), question).code == status::node_is_not_leader);
}

CAF_TEST(a request waits for the next leader) {
  word_cluster x;
  auto follower = x.follower();
  x.crash(x.leader_of(p));
  CAF_CHECK_EQUAL(x.get<propose_result>(follower, propose{p, "a", "x"}).reason, "");
  CAF_CHECK_EQUAL(words_of(x, follower, "a"), "x ");
}

CAF_TEST(a request at each node reaches the next leader soon) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    testing::cluster_options options;
    options.seed = seed;
    word_cluster x{options};
    auto victim = x.leader_of(p);
    x.crash(victim);
    auto begun = x.now();
    std::vector<testing::pending_ptr<propose_result>> written;
    for (auto i : x.up())
      written.push_back(x.ask<propose_result>(x.node(i), propose{p, "a", "."}));
    x.leader_of(p);
    auto elected = x.now();
    for (const auto& each : written)
      CAF_CHECK_EQUAL(x.await(each).reason, "");
    CAF_MESSAGE("elected after " << (elected - begun).count() << " ms, answered " << (x.now() - elected).count()
                                 << " ms later");
    CAF_CHECK(x.now() - elected < 300ms); // virtual time
  }
}

CAF_TEST(a request reaches the next leader while leadership moves) {
  word_cluster x;
  for (auto round = 0; round < 20; ++round) {
    auto leads = x.leader_of(p);
    auto moved = x.ask<operation_result>(x.node(leads), transfer_leadership{p, {}});
    std::vector<testing::pending_ptr<propose_result>> written;
    for (std::size_t i = 1; i <= 3; ++i)
      written.push_back(x.ask<propose_result>(x.node(i), propose{p, "a", "."}));
    for (const auto& each : written)
      CAF_CHECK_EQUAL(x.await(each).reason, "");
    x.await(moved);
  }
  CAF_CHECK_EQUAL(words_of(x, 1, "a").size(), 20u * 3 * 2);
}

CAF_TEST(a proposal with a lost answer is applied once even if its partition has changed) {
  word_cluster x;
  auto leads = x.leader_of(p);
  auto system = x.leader_of(partition_id{});
  std::size_t asker = 1;
  while (asker == leads || asker == system)
    ++asker;
  x.network->lose([=](const raft_message& message) {
    return message.to == node_id{asker} && std::holds_alternative<node_answer>(message.body);
  });
  propose order{p, "a", "x"};
  order.expected_generation = generation{1};
  order.timeout = 60s;
  auto answer = x.ask<propose_result>(x.node(asker), order);
  x.wait_until([&] { return words_of(x, leads, "a") == "x "; }, "the word is applied");
  CAF_REQUIRE(x.call(leads, split_partition(p))); // raises the generation, which a new proposal would have to name
  x.network->lose({});
  CAF_CHECK_EQUAL(x.await(answer).reason, "");
  x.check_replicas();
}

CAF_TEST(a request ends after its own time) {
  word_cluster x;
  auto alone = x.follower();
  x.network->isolate(node_id{alone});
  x.scheduler.run_for(5s);
  propose short_one{p, "a", "x"};
  short_one.timeout = 100ms;
  auto answer = x.ask<propose_result>(x.node(alone), short_one);
  x.scheduler.run_for(200ms);
  CAF_REQUIRE(answer->done());
  CAF_CHECK(answer->value->code != status::success);
  CAF_CHECK(!answer->value->reason.empty());
}

CAF_TEST(an unknown partition is refused at once with the partitions that exist) {
  word_cluster x;
  for (std::size_t i = 1; i <= 3; ++i) {
    auto answer = x.get<propose_result>(i, propose{partition_id{77}, "a", "x"});
    CAF_CHECK(answer.code == status::unknown_partition);
    CAF_CHECK_EQUAL(answer.reason, "there is no partition 77; this cluster has partitions 0 to 1");
  }
}

/// Each acknowledged word is there once. With a session, each word is there once, whatever was lost.
CAF_TEST(no word is lost or applied twice over a network with faults) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    testing::cluster_options options;
    options.seed = seed;
    word_cluster x{options};
    x.network->set_faults({.loss = 0.1, .duplication = 0.2, .reordering = 0.2, .delay_max = 20ms});
    std::map<std::string, testing::pending_ptr<propose_result>> plain;
    std::map<std::string, testing::pending_ptr<propose_result>> retried;
    for (std::uint64_t i = 1; i <= 60; ++i) {
      auto word = std::to_string(i);
      auto to = x.node(i % 3 + 1);
      plain["p" + word] = x.ask<propose_result>(to, propose{p, "words", "p" + word});
      propose safe{p, "words", "s" + word};
      safe.client = client_id{1000 + i};
      safe.sequence = 1;
      retried["s" + word] = x.ask<propose_result>(to, safe);
      x.scheduler.run_for(20ms);
    }
    for (const auto& all : {plain, retried})
      for (const auto& [word, answer] : all)
        x.await(answer);
    x.network->set_faults({});
    auto words = " " + words_of(x, 1, "words");
    auto count = [&words](const std::string& word) {
      std::size_t found = 0;
      for (auto at = words.find(" " + word + " "); at != std::string::npos; at = words.find(" " + word + " ", at + 1))
        ++found;
      return found;
    };
    for (const auto& [word, answer] : plain)
      CAF_CHECK(count(word) == 1 || (count(word) == 0 && answer->value->code != status::success));
    for (const auto& [word, answer] : retried)
      CAF_CHECK(count(word) == 1 || (count(word) == 0 && answer->value->code != status::success));
    x.check_replicas();
  }
}

CAF_TEST(a forwarded request tells why the node has no cluster) {
  testing::cluster nodes{word_cluster::make};
  CAF_REQUIRE(nodes.start(1).ok());
  auto early = nodes.call(1, propose{p, "a", "x"});
  CAF_REQUIRE(!early);
  CAF_CHECK_NOT_EQUAL(early.error().message.find("partition map"), std::string::npos);
}

CAF_TEST(errors name a removed member) {
  word_cluster nodes;
  nodes.scheduler.run_for(5s);
  nodes.stop(3);
  CAF_REQUIRE(nodes.call(1, remove_member(node_id{3})));
  auto gone = nodes.call(1, get_status{.node = node_id{3}});
  CAF_REQUIRE(!gone);
  CAF_CHECK(gone.error().message.starts_with("there is no status of " + nodes.config_of(3).node_name + ":"));
}

CAF_TEST(a negative timeout and the status of an unknown partition are errors) {
  word_cluster x;
  propose impatient{p, "a", "x"};
  impatient.timeout = -1ms;
  for (std::size_t i = 1; i <= 3; ++i)
    CAF_CHECK(x.get<propose_result>(i, impatient).code == status::invalid_argument);
  auto unknown = x.call(1, get_partition_status{partition_id{99}});
  CAF_REQUIRE(!unknown.ok());
  CAF_CHECK(unknown.error().code == status::unknown_partition);
}

CAF_TEST(a node with a failed replica passes queries on) {
  std::map<std::size_t, std::shared_ptr<memory_wal_store>> disks;
  testing::cluster_options options;
  options.log = [&](std::size_t number) { return memory_wal(disks[number] = make_memory_wal_store()); };
  word_cluster x{options};
  auto broken = x.follower();
  fail_writes(*disks.at(broken), 0, "the disk is broken");
  CAF_CHECK(x.call(x.leader_of(p), propose{p, "a", "x"}).ok());
  x.wait_until([&] { return !x.call(broken, get_partition_status{p})->failure.empty(); }, "the replica fails");
  CAF_CHECK_EQUAL(words_of(x, broken, "a"), "x ");
}
