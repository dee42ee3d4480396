/// Any node accepts any application request and forwards it to the leader.
#define CAF_SUITE cluster_forwarding

#include "kommander/testing/memory_wal_faults.hpp"
#include "tests/support/cluster/word_list.hpp"
#include "tests/support/sequences.hpp"

#include <map>

#include <caf/test/unit_test.hpp>

using namespace kommander;
using namespace std::chrono_literals;
using cluster_test::add_word;
using cluster_test::word_cluster;
using cluster_test::word_entry;

namespace {

constexpr auto p = word_cluster::p;

std::string words_of(word_cluster& x, std::size_t number, const std::string& key) {
  auto response = x.respond(number, query{p, bytes::copy(key)});
  CAF_REQUIRE_EQUAL(response.reason, "");
  return std::string{response.response.view()};
}

void three_replicas(raft_config& config) {
  config.replication_factor = 3;
}

propose word_for(const std::string& key, const std::string& word) {
  return {.type = key, .payloads = word, .key = key};
}

std::string words_by_key(word_cluster& x, std::size_t number, const std::string& key) {
  auto response = x.call(number, query{.payload = bytes::copy(key), .key = key});
  return response ? std::string{response->response.view()} : response.error().message;
}

template <class Response>
bool fails_with(const failure_or<Response>& response, status code, const std::string& words) {
  CAF_MESSAGE((response ? "success" : response.error().message));
  return !response && response.error().code == code && response.error().message.find(words) != std::string::npos;
}

} // namespace

CAF_TEST(every node accepts every application request) {
  word_cluster x;
  for (std::size_t i = 1; i <= 3; ++i) {
    auto one = x.respond(i, add_word("a", std::to_string(i)));
    CAF_CHECK_EQUAL(one.reason, "");
    CAF_CHECK(one.index && one.ticket.time != 0);
    auto many = x.respond(i, propose_batch{p, {word_entry("b", "x"), word_entry("b", "y")}});
    CAF_REQUIRE_EQUAL(many.results.size(), 2u);
    CAF_CHECK(many.results[0].code == status::success && many.results[1].index > many.results[0].index);
    auto manual = add_word("c", "z");
    manual.auto_commit = false;
    auto open = x.respond(i, manual);
    CAF_CHECK(x.respond(i % 3 + 1, commit_proposal{p, open.ticket}).code == status::success);
    auto other = x.respond(i, manual);
    CAF_CHECK(x.respond(i % 3 + 1, rollback_proposal{p, other.ticket}).code == status::success);
    CAF_CHECK(x.respond(i, checkpoint{p}).code == status::success);
  }
  CAF_CHECK_EQUAL(words_of(x, 1, "a"), "1 2 3 ");
  CAF_CHECK_EQUAL(words_of(x, 2, "b"), "x y x y x y ");
  CAF_CHECK_EQUAL(words_of(x, 3, "c"), "z z z ");
  x.check_replicas();
}

CAF_TEST(the response names the leader) {
  word_cluster x;
  auto leads = x.leader_of(p);
  auto response = x.respond(x.follower(), add_word("a", "x"));
  CAF_CHECK_EQUAL(response.leader.name, "n" + std::to_string(leads));
  CAF_CHECK_EQUAL(response.leader.address.port, 7000 + leads);
}

CAF_TEST(without forwarding only the leader serves requests) {
  word_cluster x;
  auto here = add_word("a", "x");
  here.forward = false;
  CAF_CHECK(x.respond(x.follower(), here).code == status::node_is_not_leader);
  CAF_CHECK(x.respond(x.leader_of(p), here).code == status::success);
  query question{p, bytes{"a"}};
  question.forward = false;
  CAF_CHECK(x.respond(x.follower(), question).code == status::node_is_not_leader);
}

CAF_TEST(a request waits for the next leader) {
  word_cluster x;
  auto follower = x.follower();
  x.crash(x.leader_of(p));
  CAF_CHECK_EQUAL(x.respond(follower, add_word("a", "x")).reason, "");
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
      written.push_back(x.ask<propose_result>(x.node(i), add_word("a", ".")));
    x.leader_of(p);
    auto elected = x.now();
    for (const auto& each : written)
      CAF_CHECK_EQUAL(x.await(each).reason, "");
    CAF_MESSAGE("elected after " << (elected - begun).count() << " ms, answered " << (x.now() - elected).count()
                                 << " ms later");
    CAF_CHECK(x.now() - elected < 300ms); // virtual time
  }
}

CAF_TEST(a request at a node without a replica reaches the next leader soon) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    auto crashes = seed % 2 == 0;
    word_cluster x{{.nodes = 5, .seed = seed, .adjust = three_replicas}};
    auto victim = x.leader_of(p);
    std::vector<std::size_t> outside;
    for (auto i : x.up())
      if (x.respond(i, add_word("a", ".")).reason.empty()
          && x.await(x.ask<leader_result>(x.node(i), get_leader{p})).code == status::not_hosted)
        outside.push_back(i);
    CAF_REQUIRE_EQUAL(outside.size(), 2u);
    if (crashes)
      x.crash(victim);
    else
      x.stop(victim);
    std::vector<testing::pending_ptr<propose_result>> written;
    for (auto i : outside)
      written.push_back(x.ask<propose_result>(x.node(i), add_word("a", ".")));
    auto leader = x.leader_of(p);
    auto elected = x.now();
    for (const auto& each : written)
      CAF_CHECK_EQUAL(x.await(each).reason, "");
    CAF_CHECK(x.now() - elected < (crashes ? 500ms : 100ms)); // virtual time
    CAF_CHECK_EQUAL(words_of(x, leader, "a").size(), 7u * 2);
  }
}

CAF_TEST(a node without a replica finds the successor of a frozen leader that is still connected) {
  word_cluster x{{.nodes = 5, .adjust = three_replicas}};
  raft_id frozen{x.leader_of(p)};
  for (auto i : x.up())
    CAF_REQUIRE_EQUAL(x.respond(i, add_word("a", ".")).reason, "");
  x.network->lose([=](const raft_message& message) { return message.from == frozen || message.to == frozen; });
  auto begun = x.now();
  std::vector<testing::pending_ptr<propose_result>> written;
  for (auto i : x.up())
    if (raft_id{i} != frozen)
      written.push_back(x.ask<propose_result>(x.node(i), add_word("a", ".")));
  for (const auto& each : written)
    CAF_CHECK_EQUAL(x.await(each).reason, "");
  CAF_CHECK(x.now() - begun < 3s); // virtual time; the request to the frozen node ends after 10 s
  CAF_CHECK_EQUAL(words_of(x, frozen.value() % 5 + 1, "a").size(), 9u * 2);
}

CAF_TEST(requests without a session are not sent to a leader without a connection) {
  word_cluster x{{.nodes = 5, .adjust = three_replicas}};
  auto victim = x.leader_of(p);
  for (auto i : x.up())
    words_of(x, i, "a"); // each node now knows the leader, but has no session
  x.crash(victim);
  std::vector<testing::pending_ptr<propose_result>> written;
  for (auto i : x.up())
    for (auto each = 0; each < 3; ++each)
      written.push_back(x.ask<propose_result>(x.node(i), add_word("a", ".")));
  for (const auto& each : written)
    CAF_CHECK_EQUAL(x.await(each).reason, "");
  CAF_CHECK_EQUAL(words_of(x, x.leader_of(p), "a").size(), 12u * 2);
}

CAF_TEST(a request reaches the next leader while leadership moves) {
  word_cluster x;
  for (auto round = 0; round < 20; ++round) {
    auto leads = x.leader_of(p);
    auto moved = x.ask<operation_result>(x.node(leads), transfer_leadership{p, {}});
    std::vector<testing::pending_ptr<propose_result>> written;
    for (std::size_t i = 1; i <= 3; ++i)
      written.push_back(x.ask<propose_result>(x.node(i), add_word("a", ".")));
    for (const auto& each : written)
      CAF_CHECK_EQUAL(x.await(each).reason, "");
    x.await(moved);
  }
  CAF_CHECK_EQUAL(words_of(x, 1, "a").size(), 20u * 3 * 2);
}

CAF_TEST(a proposal with a lost response is applied once even if its partition has changed) {
  word_cluster x;
  auto leads = x.leader_of(p);
  auto system = x.leader_of(partition_id{});
  std::size_t asker = 1;
  while (asker == leads || asker == system)
    ++asker;
  x.network->lose([=](const raft_message& message) {
    return message.to == raft_id{asker} && std::holds_alternative<node_response>(message.body);
  });
  auto order = add_word("a", "x");
  order.expected_generation = generation{1};
  order.timeout = 60s;
  auto response = x.ask<propose_result>(x.node(asker), order);
  x.wait_until([&] { return words_of(x, leads, "a") == "x "; }, "the word is applied");
  CAF_REQUIRE(x.call(leads, split_partition(p))); // raises the generation, which a new proposal would have to name
  x.network->lose({});
  CAF_CHECK_EQUAL(x.await(response).reason, "");
  x.check_replicas();
}

CAF_TEST(a request ends after its own timeout) {
  word_cluster x;
  auto alone = x.follower();
  x.network->isolate(raft_id{alone});
  x.scheduler.run_for(5s);
  auto short_one = add_word("a", "x");
  short_one.timeout = 100ms;
  auto response = x.ask<propose_result>(x.node(alone), short_one);
  x.scheduler.run_for(200ms);
  CAF_REQUIRE(response->done());
  CAF_CHECK(response->value->code != status::success);
  CAF_CHECK(!response->value->reason.empty());
}

CAF_TEST(an unknown partition is rejected at once with the partitions that exist) {
  word_cluster x;
  for (std::size_t i = 1; i <= 3; ++i) {
    auto response = x.respond(i, propose{partition_id{77}, "a", "x"});
    CAF_CHECK(response.code == status::unknown_partition);
    CAF_CHECK_EQUAL(response.reason, "there is no partition 77; this cluster has partitions 0 to 1");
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
      plain["p" + word] = x.ask<propose_result>(to, add_word("words", "p" + word));
      auto safe = add_word("words", "s" + word);
      safe.client = client_id{1000 + i};
      safe.sequence = kommander::test::sequence_of(1);
      retried["s" + word] = x.ask<propose_result>(to, safe);
      x.scheduler.run_for(20ms);
    }
    for (const auto& all : {plain, retried})
      for (const auto& [word, response] : all)
        x.await(response);
    x.network->set_faults({});
    auto words = " " + words_of(x, 1, "words");
    auto count = [&words](const std::string& word) {
      std::size_t found = 0;
      for (auto at = words.find(" " + word + " "); at != std::string::npos; at = words.find(" " + word + " ", at + 1))
        ++found;
      return found;
    };
    for (const auto& [word, response] : plain)
      CAF_CHECK(count(word) == 1 || (count(word) == 0 && response->value->code != status::success));
    for (const auto& [word, response] : retried)
      CAF_CHECK(count(word) == 1 || (count(word) == 0 && response->value->code != status::success));
    x.check_replicas();
  }
}

CAF_TEST(a forwarded request reports why the node has no cluster) {
  testing::cluster nodes{word_cluster::make};
  CAF_REQUIRE(nodes.start(1).ok());
  auto early = nodes.call(1, add_word("a", "x"));
  CAF_REQUIRE(!early);
  CAF_CHECK_NOT_EQUAL(early.error().message.find("partition map"), std::string::npos);
}

CAF_TEST(errors name a removed member) {
  word_cluster nodes;
  nodes.scheduler.run_for(5s);
  nodes.stop(3);
  CAF_REQUIRE(nodes.call(1, remove_member(raft_id{3})));
  auto gone = nodes.call(1, get_status{.node = raft_id{3}});
  CAF_REQUIRE(!gone);
  CAF_CHECK(gone.error().message.starts_with("there is no status of " + nodes.config_of(3).node_name + ":"));
  CAF_CHECK(gone.error().code == status::member_not_found);
}

CAF_TEST(a negative timeout and the status of an unknown partition are errors) {
  word_cluster x;
  auto impatient = add_word("a", "x");
  impatient.timeout = -1ms;
  for (std::size_t i = 1; i <= 3; ++i)
    CAF_CHECK(x.respond(i, impatient).code == status::invalid_argument);
  auto unknown = x.call(1, get_partition_status{partition_id{99}});
  CAF_REQUIRE(!unknown.ok());
  CAF_CHECK(unknown.error().code == status::unknown_partition);
}

CAF_TEST(a node with a failed replica forwards queries) {
  std::map<std::size_t, std::shared_ptr<memory_wal_store>> disks;
  testing::cluster_options options;
  options.log = [&](std::size_t number) { return memory_wal(disks[number] = make_memory_wal_store()); };
  word_cluster x{options};
  auto broken = x.follower();
  fail_writes(*disks.at(broken), 0, "the disk is broken");
  CAF_CHECK(x.call(x.leader_of(p), add_word("a", "x")).ok());
  x.wait_until([&] { return !x.call(broken, get_partition_status{p})->failure.empty(); }, "the replica fails");
  CAF_CHECK_EQUAL(words_of(x, broken, "a"), "x ");
}

CAF_TEST(the reason for a rejection reaches each attempt and each kind of proposal) {
  word_cluster x;
  const std::string reason = "the word is forbidden";
  CAF_CHECK(fails_with(x.call(1, add_word("a", {bytes{"forbidden"}, bytes{"x"}})), status::rejected, reason));
  auto ticket = x.call(1, propose{.partition = p, .payloads = "forbidden", .auto_commit = false, .key = ""})->ticket;
  propose once{.partition = p,
               .payloads = "forbidden",
               .key = "",
               .client = client_id{7},
               .sequence = kommander::test::sequence_of(1)};
  for (auto attempt = 0; attempt < 3; ++attempt) {
    if (attempt == 2)
      x.crash(x.leader_of(p));
    CAF_CHECK(fails_with(x.call(x.follower(), once), status::rejected, reason));
    CAF_CHECK(fails_with(x.call(x.follower(), commit_proposal{p, ticket}), status::rejected, reason));
  }
  CAF_CHECK_EQUAL(x.respond(x.follower(), add_word("a", "x")).reason, "");
}

// -- requests with only a key -----------------------------------------------------------------------------------------

CAF_TEST(a key selects the partition of each kind of request) {
  word_cluster x{{.partitions = 4}};
  for (std::string key : {"a", "b", "c", "d", "e", "f"}) {
    auto owner = x.call(1, get_partition_map{})->route(route_key(key))->id;
    CAF_CHECK(x.call(1, word_for(key, "1")));
    CAF_CHECK(x.call(2, propose_batch{.entries = {{.type = key, .payload = bytes{"2"}, .key = key}}}));
    auto manual = word_for(key, "3");
    manual.auto_commit = false;
    manual.forward = false;
    auto ticket = x.call(x.leader_of(owner), manual)->ticket;
    auto last = x.call(3, commit_proposal{.ticket = ticket, .key = key})->index;
    CAF_CHECK(x.call(1, query{owner, bytes::copy(key)})->response.view() == "1 2 3 ");
    CAF_CHECK_EQUAL(words_by_key(x, 2, key), "1 2 3 ");
    CAF_CHECK(x.call(3, read_barrier{.key = key})->index == last);
  }
}

CAF_TEST(the leader charges a proposal with a key only once) {
  word_cluster x;
  auto leads = x.leader_of(p);
  x.lose<append_request>();
  auto open = x.ask<propose_result>(x.node(leads), word_for("a", "x"));
  x.scheduler.settle();
  CAF_CHECK_EQUAL(x.respond(leads, get_status{}).queued_entries, 1u);
  x.lose<>();
  CAF_CHECK_EQUAL(x.await(open).reason, "");
}

CAF_TEST(a key without an owner and an invalid key hash are rejected) {
  word_cluster x;
  CAF_REQUIRE(x.call(1, remove_partition{p, true}));
  CAF_CHECK(fails_with(x.call(1, word_for("a", "x")), status::unknown_partition, "no partition owns"));
  CAF_CHECK(fails_with(x.call(1, word_for("a", "x")), status::unknown_partition, "partition create --keys 0 "));
  CAF_CHECK(fails_with(x.call(1, query{.payload = {}, .key = request_key::of_hash(key_hash_max + 1)}),
                       status::invalid_argument, "route_key"));
  CAF_CHECK(fails_with(x.call(1, remove_partition{}), status::invalid_argument, "partition 0 has the partition map"));
}

/// Without faults, each word succeeds. With them, its outcome tells how often it may be there.
CAF_TEST(words follow their keys through a split and a merge) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    word_cluster x{{.seed = seed}};
    auto rate = seed % 2 == 0 ? 0.05 : 0;
    x.network->set_faults({.loss = rate, .duplication = rate, .reordering = rate, .delay_max = 10ms});
    std::vector<testing::pending_ptr<propose_result>> written;
    for (change_partitions change : std::vector<change_partitions>{
           split_partition{.source = p, .target = partition_id{2}}, merge_partitions{p, partition_id{2}}}) {
      auto changed = x.ask<change_result>(x.node(1), change);
      for (auto i = 0; i < 100; ++i, x.scheduler.run_for(10ms))
        written.push_back(
          x.ask<propose_result>(x.node(1 + written.size() % 3), word_for(std::to_string(written.size()), "x")));
      CAF_CHECK(x.await(changed).code == status::success || rate > 0);
    }
    for (const auto& each : written)
      CAF_CHECK(x.await(each).code == status::success || rate > 0);
    x.network->set_faults({});
    x.scheduler.run_for(30s);
    for (std::size_t i = 0; i < written.size(); ++i) {
      auto words = words_by_key(x, 1, std::to_string(i));
      auto told = outcome(written[i]->value->code);
      auto is_applied = told == proposal_outcome::unknown ? !words.empty() : told == proposal_outcome::applied;
      CAF_CHECK_EQUAL(words, is_applied ? "x " : "");
    }
  }
}

CAF_TEST(a proposal with a lost response is applied once if its key moves without its data) {
  word_cluster x{{}, [](caf::actor_system& system, std::size_t number) {
                   return machine_handle{
                     word_cluster::make(system, number).full}; // a divisible machine would move them
                 }};
  auto leads = x.leader_of(p);
  std::size_t asker = 1;
  while (asker == leads || asker == x.leader_of(system_partition))
    ++asker;
  x.network->lose([=](const raft_message& message) {
    return message.to == raft_id{asker} && std::holds_alternative<node_response>(message.body);
  });
  auto order = word_for("a", "x");
  order.timeout = 60s;
  auto response = x.ask<propose_result>(x.node(asker), order);
  x.wait_until([&] { return words_of(x, leads, "a") == "x "; }, "the word is applied");
  // A node retries at the old owner, which keeps its sessions. Only a caller's own retry follows the key.
  auto retried = word_for("a", "y");
  retried.timeout = 60s;
  retried.client = client_id{7};
  retried.sequence = test::sequence_of(1);
  auto first_attempt = x.ask<propose_result>(x.node(asker), retried);
  x.wait_until([&] { return words_of(x, leads, "a") == "x y "; }, "the second word is applied");
  CAF_REQUIRE(
    x.call(leads, split_partition{.source = p, .boundary = order.key.hash(), .application_moves_data = true}));
  x.scheduler.run_for(5s);
  x.lose<>();
  CAF_CHECK_EQUAL(x.await(response).code, status::success);
  CAF_CHECK_EQUAL(words_by_key(x, leads, "a"), ""); // the new owner has not applied it again
  auto second_attempt = x.respond(leads, retried);
  CAF_CHECK_EQUAL(second_attempt.code, status::success);
  CAF_CHECK(second_attempt.ticket == x.await(first_attempt).ticket);
  CAF_CHECK_EQUAL(words_by_key(x, leads, "a"), "");
}

CAF_TEST(sessions and undecided proposals follow keys that move without their data) {
  word_cluster x{{}, [](caf::actor_system& system, std::size_t number) {
                   return machine_handle{word_cluster::make(system, number).full};
                 }};
  auto order = word_for("a", "x");
  order.client = client_id{7};
  order.sequence = test::sequence_of(1);
  hlc_timestamp ticket;
  for (auto i = 0; i < 10; ++i) { // far ahead of the log clock, where no session floor would reach
    order.sequence += 50'000'000;
    ticket = x.call(1, order).value().ticket;
  }
  auto manual = word_for("a", "manual");
  manual.auto_commit = false;
  auto undecided = x.call(1, manual).value().ticket;
  auto complete = [&x](const change_partitions& change) {
    CAF_REQUIRE(x.call(1, await_operation(x.call(1, change).value().operation, 60s)));
  };
  const partition_id target{9};
  complete(
    split_partition{.source = p, .boundary = order.key.hash(), .target = target, .application_moves_data = true});
  CAF_CHECK(x.call(1, order).value().ticket == ticket);
  CAF_CHECK(x.call(1, commit_proposal{.ticket = undecided, .key = "a"}));
  CAF_CHECK_EQUAL(words_by_key(x, 1, "a"), "manual ");
  ++order.sequence;
  ticket = x.call(1, order).value().ticket;
  complete(merge_partitions{.survivor = p, .source = target, .application_moves_data = true});
  CAF_CHECK(x.call(1, order).value().ticket == ticket);
}

// -- timeouts and names -----------------------------------------------------------------------------------------------

CAF_TEST(a read barrier at a follower asks the leader unless it must not ) {
  word_cluster x;
  auto written = x.call(x.leader_of(p), add_word("a", "x"));
  CAF_CHECK(x.call(x.follower(), read_barrier{.partition = p, .timeout = 5s})->index >= written->index);
  CAF_CHECK(fails_with(x.call(x.follower(), read_barrier{.partition = p, .forward = false}), status::node_is_not_leader,
                       written->leader.name + " leads it"));
}

CAF_TEST(unforwarded requests and transfers end after their own timeout) {
  word_cluster x;
  auto leads = x.call(1, get_leader{p})->leader.id;
  raft_id target{x.follower()};
  x.lose<append_request, heartbeat, timeout_now>();
  auto is_late = [&](auto request) {
    request.timeout = 40ms;
    return fails_with(x.call(leads, request), status::proposal_timeout, "within 40 ms");
  };
  CAF_CHECK(is_late(propose{.partition = p, .type = "a", .payloads = "x", .key = "a", .forward = false}));
  CAF_CHECK(is_late(read_barrier{p}));
  CAF_CHECK(is_late(transfer_leadership{p, target}));
}

CAF_TEST(a transfer through a follower succeeds directly after another one) {
  word_cluster x;
  x.network->set_faults({.delay_max = 10ms});
  for (std::size_t i = 0; i < 20; ++i)
    CAF_CHECK_EQUAL(x.respond(i % 3 + 1, transfer_leadership{p, raft_id{i % 3 + 1}}).reason, "");
}

CAF_TEST(each node reports its last contact with each peer by name) {
  word_cluster x;
  x.scheduler.run_for(5s);
  for (std::size_t asked = 1; asked <= 3; ++asked) {
    auto peers = x.call(asked, get_status{{p}, raft_id{x.leader_of(p)}})->partitions.at(0).peers;
    CAF_CHECK_EQUAL(peers.at(0).name, x.config_of(peers.at(0).peer).node_name);
  }
  x.isolate(3);
  x.scheduler.run_for(20s);
  auto peers = x.call(1, get_membership{})->peers;
  CAF_REQUIRE_EQUAL(peers.size(), 2u);
  CAF_CHECK(peers[0].node.name == "n2" && peers[0].heard && !peers[0].suspected
            && peers[0].silent_for < 5s); // virtual time
  CAF_CHECK(peers[1].node.name == "n3" && peers[1].heard && peers[1].suspected && peers[1].silent_for >= 20s);
  CAF_CHECK(!x.call(3, add_word("a", "x")));
  CAF_CHECK_NOT_EQUAL(x.call(3, get_metrics{})->text.find("\nkommander_failed_forwards_total 1\n"), std::string::npos);
}

CAF_TEST(long reasons do not hide the result of the other entries in a batch) {
  word_cluster x{{.adjust = [](raft_config& config) { config.proposal_queue_entries_max = 8000; }}};
  propose_batch batch{p, {word_entry("a", "good")}};
  batch.entries.resize(6000, word_entry("a", "forbidden" + std::string(1100, '!')));
  for (auto number : {x.leader_of(p), x.follower()}) {
    auto results = x.respond(number, batch).results;
    CAF_CHECK(results.front().code == status::success && results.front().reason.empty());
    CAF_CHECK(results[4096].code == status::rejected && results[4096].reason.starts_with("the word is forbidden"));
    CAF_CHECK_LESS_OR_EQUAL(results[4096].reason.size(), 1024u);
    CAF_CHECK(results[4097].code == status::result_lost && results.back().code == status::result_lost
              && results.back().index);
  }
  CAF_CHECK_EQUAL(words_of(x, 1, "a"), "good good ");
}

CAF_TEST(a response has the same limit at each node) {
  word_cluster x;
  auto add = [&](std::size_t size) { CAF_REQUIRE(x.call(1, add_word("a", std::string(size - 1, 'w')))); };
  add(3 << 20);
  add(2 << 20);
  for (auto number : x.up())
    CAF_CHECK_EQUAL(words_of(x, number, "a").size(), std::size_t{5} << 20);
  add(1);
  for (auto number : x.up())
    CAF_CHECK(fails_with(x.call(number, query{p, bytes{"a"}}), status::payload_too_large, "5242881 bytes"));
  CAF_CHECK(x.call(x.follower(), query{p, bytes{"other"}}).ok());
}

CAF_TEST(a decision finds its key from a node that has missed a split) {
  word_cluster x;
  auto leader = x.leader_of(p);
  auto behind = x.follower();
  auto manual = word_for("k", "x");
  while (manual.key.hash() <= key_hash_max / 2) // the upper half moves
    manual = word_for(manual.type + "k", "x");
  manual.auto_commit = false;
  x.isolate(behind);
  CAF_REQUIRE(x.call(leader, split_partition{p}));
  auto open = x.call(leader, manual);
  CAF_REQUIRE(open);
  x.heal();
  auto decided = x.call(behind, commit_proposal{.ticket = open->ticket, .key = manual.key});
  CAF_CHECK_EQUAL(decided ? "" : decided.error().message, "");
  CAF_CHECK_EQUAL(words_by_key(x, leader, manual.type), "x ");
}

CAF_TEST(a merge does not wait for the response of a leader that has crashed) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    word_cluster x{
      {.partitions = 2, .seed = seed, .adjust = [](raft_config& config) { config.proposal_timeout = 1h; }}};
    x.network->set_faults({.delay_min = 1ms, .delay_max = 3ms});
    auto lost = seed % 3 + 1;
    auto other = lost % 3 + 1;
    auto merge = x.ask<change_result>(x.node(other), merge_partitions{p, partition_id{2}});
    x.scheduler.run_for(std::chrono::milliseconds{5 + 2 * seed});
    x.crash(lost);
    auto is_open = [](const operation_info& operation) { return !is_over(operation.phase); };
    x.wait_until([&] { return std::ranges::none_of(x.call(other, get_partition_map{})->operations, is_open); },
                 "the merge ends long before a call would time out");
  }
}

CAF_TEST(a request waits until the leader knows its node as a member) {
  word_cluster x;
  auto leader = x.leader_of(p);
  CAF_REQUIRE(x.call(1, transfer_leadership{system_partition, raft_id{x.follower()}}));
  x.network->lose([=](const raft_message& message) {
    return !message.partition && !message.is_between_nodes() && message.to == raft_id{leader};
  });
  auto added = x.add_node();
  CAF_REQUIRE(x.start(added));
  x.wait_until([&] { return x.call(added, get_leader{p}).ok(); }, "the new node has the partition");
  auto response = x.ask<propose_result>(x.node(added), word_for("a", "x"));
  x.scheduler.run_for(1500ms);
  x.lose<>();
  CAF_CHECK_EQUAL(x.await(response).reason, "");
}

CAF_TEST(an entry that throws within a batch is named and can be removed without a restart) {
  word_cluster x;
  auto leader = x.leader_of(p);
  propose_batch batch{p, {}};
  for (const auto* word : {"one", "forbidden", "poison", "two", "three"})
    batch.entries.push_back(word_entry("a", word));
  auto results = x.respond(leader, batch).results;
  CAF_CHECK_EQUAL(results[0].reason, "");
  CAF_CHECK_EQUAL(results[1].reason, "the word is forbidden");
  auto named = "threw at entry " + to_string(results[2].index) + " (type \"a\")";
  CAF_CHECK_NOT_EQUAL(results[2].reason.find(named), std::string::npos);
  x.wait_until([&] { return x.call(1, rollback_proposal{p, results[2].ticket}).ok(); }, "the entry is removed");
  for (auto number : x.up())
    x.wait_until(
      [&] {
        return x.respond(number, query{p, bytes{"a"}, read_policy::local}).response.view() == "one two three ";
      },
      "each replica has the other entries");
}

CAF_TEST(a proposal that throws is not a success and its retry names the removal) {
  word_cluster x;
  auto follower = x.leader_of(p) == 1 ? 2u : 1u;
  auto request = add_word("a", "poison");
  request.client = client_id{7};
  request.sequence = kommander::test::sequence_of(1);
  auto first = x.respond(follower, request);
  CAF_CHECK_EQUAL(first.code, status::pending);
  x.wait_until([&] { return x.call(1, rollback_proposal{p, first.ticket}).ok(); }, "the entry is removed");
  x.wait_until([&] { return x.call(1, query{p, bytes{"a"}}).ok(); }, "the state machine continues");
  CAF_CHECK(fails_with(x.call(follower, request), status::rejected,
                       "entry " + to_string(first.index) + " is removed: the state machine threw"));
}

CAF_TEST(each rollback removes one of two entries with the same ticket) {
  word_cluster x{{.nodes = 1}};
  auto ticket = x.respond(1, add_word("a", std::vector{bytes{"poison"}, bytes{"poison"}, bytes{"x"}})).ticket;
  for (auto i = 0; i < 2; ++i) {
    x.wait_until([&] { return !x.call(1, get_partition_status{p})->failure.empty(); }, "the state machine stops");
    CAF_CHECK(x.call(1, rollback_proposal{p, ticket}));
  }
  x.wait_until([&] { return x.call(1, query{p, bytes{"a"}}).ok(); }, "the state machine continues");
  CAF_CHECK_EQUAL(words_of(x, 1, "a"), "x ");
}
