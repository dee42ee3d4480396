/// The state machine's result reaches the proposer on every path. Requests need a destination, and may name a term.
#define CAF_SUITE cluster_responses

#include "kommander/client.hpp"
#include "tests/support/cluster/word_list.hpp"
#include "tests/support/sequences.hpp"

#include <cctype>
#include <set>

#include <caf/test/unit_test.hpp>

using namespace kommander;
using namespace std::chrono_literals;
using cluster_test::add_word;
using cluster_test::word_entry;

namespace {

constexpr auto p = cluster_test::test_cluster::p;

/// Responds to a word with all words of its key, and to a number with that many bytes.
struct responding_list : cluster_test::word_list {
  bytes apply(const entry& next) override {
    if (std::string word{next.payload.view()}; std::isdigit(static_cast<unsigned char>(word.at(0))) != 0)
      return bytes{std::string(std::stoul(word), 'x')};
    word_list::apply(next);
    return bytes::copy(values[next.type]);
  }
};

struct responding_cluster : cluster_test::test_cluster {
  responding_cluster() : test_cluster{make} {
    start_all();
    leader_of(p);
  }

  static machine_handle make(caf::actor_system& home, std::size_t) {
    return test::spawn_map<responding_list>(home, {.detached = false});
  }

  /// Returns the leader, and a node that forwards.
  std::vector<std::size_t> both_ways() {
    return {leader_of(p), follower()};
  }

  raft_term term() {
    return at_leader(get_leader{p}).term;
  }

  /// Returns the value of `kommander_proposals_total` at the leader.
  std::uint64_t counted(const std::string& outcome) {
    auto text = at_leader(get_metrics{}).text;
    auto name = "kommander_proposals_total{outcome=\"" + outcome + "\"} ";
    return std::stoull(text.substr(text.find(name) + name.size()));
  }
};

/// Returns the status, and the response or the reason.
std::string told(const propose_result& result) {
  return std::string{to_string(result.code)} + ": " + std::string{result.response.view()} + result.reason;
}

template <class Response>
bool is_invalid(const failure_or<Response>& response, const std::string& words) {
  CAF_MESSAGE((response ? "success" : response.error().message));
  return !response && response.error().code == status::invalid_argument
         && response.error().message.find(words) != std::string::npos;
}

propose numbered(propose request, std::uint64_t client) {
  request.client = client_id{client};
  request.sequence = kommander::test::sequence_of(1);
  return request;
}

propose manual(propose request) {
  request.auto_commit = false;
  return request;
}

template <class Request>
Request in_term(raft_term term, Request request) {
  request.expected_term = term;
  return request;
}

} // namespace

// -- responses --------------------------------------------------------------------------------------------------------

CAF_TEST(a proposal gets its response or its rejection at each node) {
  responding_cluster x;
  for (auto number : x.both_ways()) {
    auto key = "k" + std::to_string(number);
    CAF_CHECK_EQUAL(told(x.respond(number, add_word(key, "a"))), "success: a ");
    auto denied = x.respond(number, add_word(key, "forbidden"));
    CAF_CHECK_EQUAL(told(denied), "rejected: the word is forbidden");
    CAF_CHECK(denied.index && outcome(denied.code) == proposal_outcome::rejected);
    CAF_CHECK(!x.call(number, add_word(key, "forbidden")));
    CAF_CHECK_EQUAL(told(x.respond(number, add_word(key, "b"))), "success: a b ");
  }
  CAF_CHECK(x.counted("applied") == 4 && x.counted("rejected") == 4 && x.counted("unknown") == 0);
  x.check_replicas();
}

CAF_TEST(each payload of a proposal has its own result) {
  responding_cluster x;
  for (auto number : x.both_ways()) {
    auto key = "k" + std::to_string(number);
    auto fine = x.respond(number, add_word(key, {bytes{"a"}, bytes{"b"}}));
    CAF_CHECK_EQUAL(told(fine), "success: a b ");
    CAF_CHECK((fine.results == std::vector<payload_result>{{bytes{"a "}}, {bytes{"a b "}}}));
    auto mixed = x.respond(number, add_word(key, {bytes{"forbidden"}, bytes{"c"}}));
    CAF_CHECK_EQUAL(mixed.code, status::rejected);
    CAF_CHECK(
      (mixed.results == std::vector<payload_result>{{bytes{"the word is forbidden"}, true}, {bytes{"a b c "}}}));
  }
}

CAF_TEST(each entry of a batch has its own result and one failure makes the call false) {
  responding_cluster x;
  for (auto number : x.both_ways()) {
    auto key = "k" + std::to_string(number);
    propose_batch batch{.entries = {word_entry(key, "forbidden"), word_entry(key, "a"), word_entry(key, "b")}};
    auto results = x.respond(number, batch).results;
    CAF_CHECK_EQUAL(told(results.at(0)), "rejected: the word is forbidden");
    CAF_CHECK_EQUAL(told(results.at(1)), "success: a ");
    CAF_CHECK_EQUAL(told(results.at(2)), "success: a b ");
    CAF_CHECK(x.call(number, batch).error().code == status::rejected);
    batch.entries[0].expected_generation = generation{9};
    CAF_CHECK(x.call(number, batch).error().code == status::partly_applied);
    CAF_CHECK_EQUAL(told(x.respond(number, add_word(key, "c"))), "success: a b a b a b c ");
  }
}

CAF_TEST(a commit and each retry of it get the response of the manual proposal) {
  responding_cluster x;
  auto open = x.respond(x.follower(), manual(add_word("k", "b")));
  CAF_CHECK_EQUAL(told(open), "success: ");
  x.call(1, add_word("k", "a"));
  commit_proposal decision{.ticket = open.ticket, .key = "k"};
  CAF_CHECK_EQUAL(told(x.respond(x.follower(), decision)), "success: a b ");
  x.call(1, add_word("k", "c"));
  CAF_CHECK_EQUAL(told(x.at_leader(decision)), "success: a b ");
  x.crash(x.leader_of(p));
  for (auto number : x.both_ways())
    CAF_CHECK_EQUAL(told(x.respond(number, decision)), "success: a b ");
}

CAF_TEST(a result stays final if the forwarding node has lost its first copy) {
  for (const auto* word : {"a", "forbidden"}) {
    responding_cluster x;
    auto asker = x.follower();
    auto lost = std::make_shared<int>(0);
    x.network->lose([=](const raft_message& message) {
      return message.partition == p && message.to == raft_id{asker}
             && std::holds_alternative<node_response>(message.body) && ++*lost;
    });
    auto request = add_word("k", word);
    request.timeout = 60s;
    auto response = x.ask<propose_result>(x.node(asker), request);
    x.wait_until([&] { return *lost > 0; }, "the leader has answered");
    x.crash(x.leader_of(p));
    x.lose<>();
    CAF_CHECK_EQUAL(told(x.await(response)), *word == 'a' ? "success: a " : "rejected: the word is forbidden");
  }
}

CAF_TEST(responses have the same limits at each node) {
  responding_cluster x;
  auto largest = std::to_string(result_bytes_max);
  for (auto number : x.both_ways()) {
    CAF_CHECK_EQUAL(x.respond(number, add_word("k", largest)).response.size(), result_bytes_max);
    auto lost = x.respond(number, add_word("k", std::to_string(result_bytes_max + 1)));
    CAF_CHECK(lost.code == status::result_lost && lost.index && lost.reason.find("262145 bytes") != std::string::npos);
    auto fitting = batch_responses_bytes_max / result_bytes_max;
    auto results = x.respond(number, propose_batch{p, {fitting + 8, word_entry("k", largest)}}).results;
    CAF_CHECK_EQUAL(results.at(fitting - 1).response.size(), result_bytes_max);
    CAF_CHECK(results.at(fitting).code == status::result_lost && results.back().index);
  }
}

CAF_TEST(a client gets each kind of result once through a failover) {
  responding_cluster x;
  client_config config{.nodes = {}, .seed = 7};
  for (auto number : x.up())
    config.nodes.push_back({.id = raft_id{number}, .local = x.node(number)});
  auto client = spawn_client(*x.system, config).value();
  auto send = [&](payload_list words, hlc_timestamp not_before = {}) {
    return x.ask<client_write_result>(client, client_write{"k", "k", std::move(words), 60s, not_before});
  };
  auto first = x.await(send("a")).result;
  CAF_CHECK_EQUAL(told(first), "success: a ");
  auto leader = x.leader_of(p);
  auto follower = x.follower();
  x.lose<append_reply, heartbeat_reply>();
  auto mixed = send({bytes{"b"}, bytes{"forbidden"}});
  x.wait_until([&] { return x.status_of(follower).last > first.index; }, "a follower has the entries");
  CAF_REQUIRE(!mixed->done());
  x.crash(leader);
  x.lose<>();
  auto denied = x.await(mixed).result;
  CAF_CHECK(denied.code == status::rejected && denied.index && denied.results.at(0).response.view() == "a b ");
  CAF_CHECK(!checked(*mixed->value) && mixed->value->attempts > 1);
  auto lost = x.await(send(std::to_string(result_bytes_max + 1)));
  CAF_CHECK(lost.result.code == status::result_lost && lost.result.index && lost.attempts == 1);
  auto ahead = lost.result.ticket;
  ahead.time += std::uint64_t{500} << hlc_timestamp::counter_bits;
  auto last = x.await(send("c", ahead)).result;
  CAF_CHECK(told(last) == "success: a b c " && last.ticket > ahead);
  caf::anon_send_exit(client, caf::exit_reason::user_shutdown);
  x.scheduler.settle();
}

// -- destinations -----------------------------------------------------------------------------------------------------

CAF_TEST(a request without a key and a partition is rejected at each node) {
  responding_cluster x;
  auto last = x.status_of(x.leader_of(system_partition), system_partition).last;
  const std::string remedy = "set the key that it concerns, or the partition";
  const hlc_timestamp ticket{1, 1};
  for (auto number : x.up())
    for (auto forward : {true, false}) {
      auto send = [&](auto request) {
        request.forward = forward;
        return x.call(number, request);
      };
      CAF_CHECK(is_invalid(send(propose{.payloads = "a"}), remedy));
      CAF_CHECK((is_invalid(send(propose_batch{.entries = {{"k", bytes{"a"}}}}), remedy)));
      CAF_CHECK(is_invalid(send(commit_proposal{.ticket = ticket}), remedy));
      CAF_CHECK(is_invalid(send(rollback_proposal{.ticket = ticket}), remedy));
      CAF_CHECK(is_invalid(send(query{}), remedy));
      CAF_CHECK(is_invalid(send(read_barrier{}), remedy));
      CAF_CHECK(
        (is_invalid(send(propose_batch{.entries = {word_entry("k", "a"), {"k", bytes{"b"}}}}), "key of each entry")));
      CAF_CHECK(
        (is_invalid(send(propose{.partition = system_partition, .payloads = "a", .key = "k"}), "omit the partition")));
      CAF_CHECK((is_invalid(send(propose{.payloads = "a", .key = "k", .expected_term = raft_term{1}}),
                            "a term belongs to one partition")));
    }
  CAF_CHECK(x.status_of(x.leader_of(system_partition), system_partition).last == last);
}

CAF_TEST(a key without an owner never reaches partition 0) {
  responding_cluster x;
  CAF_REQUIRE(x.call(1, remove_partition{p, true}));
  x.scheduler.run_for(5s);
  auto leader = x.leader_of(system_partition);
  for (auto forward : {true, false}) {
    CAF_CHECK(
      (x.respond(leader, propose{.payloads = "a", .key = "k", .forward = forward}).code == status::unknown_partition));
    CAF_CHECK((x.respond(leader, query{.payload = bytes{"k"}, .key = "k", .forward = forward}).code
               == status::unknown_partition));
  }
}

CAF_TEST(a partition that divides by key rejects proposals without a key) {
  responding_cluster x;
  const std::string remedy = "set the key that the proposal changes";
  propose keyless{p, "k", "a"};
  for (auto number : x.both_ways()) {
    CAF_CHECK(is_invalid(x.call(number, keyless), remedy));
    CAF_CHECK(is_invalid(x.call(number, manual(keyless)), remedy));
    auto results = x.respond(number, propose_batch{p, {word_entry("other", "a"), {"k", bytes{"b"}}}}).results;
    CAF_CHECK(results.at(0).code == status::success && is_invalid(checked(results.at(1)), remedy));
    CAF_CHECK(x.call(number, close_session(p, client_id{number}, kommander::test::sequence_of(1))));
  }
  CAF_CHECK(x.call(1, query{p, bytes{"k"}})->response.empty());
  auto unrouted = x.call(1, create_partition(partition_id{40}))->partition;
  for (auto partition : {system_partition, unrouted}) {
    keyless.partition = partition;
    CAF_CHECK_EQUAL(told(x.respond(x.leader_of(partition), keyless)), "success: a ");
  }
}

CAF_TEST(a former owner rejects the key after a split) {
  responding_cluster x;
  auto request = add_word("k", "a");
  x.call(1, request);
  CAF_REQUIRE((x.call(1, split_partition{.source = p, .boundary = request.key.hash()})));
  for (auto number : x.both_ways())
    CAF_CHECK_EQUAL(x.respond(number, request).code, status::partition_moved);
  request.partition.reset();
  CAF_CHECK_EQUAL(told(x.respond(1, request)), "success: a a ");
}

// -- terms and times --------------------------------------------------------------------------------------------------

CAF_TEST(each request of an earlier term is rejected after a failover but a retry gets its first result) {
  responding_cluster x;
  auto old = x.term();
  auto once = in_term(old, numbered(add_word("k", "a"), 7));
  CAF_CHECK_EQUAL(told(x.respond(x.follower(), once)), "success: a ");
  auto decided = in_term(old, commit_proposal{p, x.at_leader(manual(add_word("k", "b"))).ticket});
  CAF_CHECK_EQUAL(told(x.respond(x.follower(), decided)), "success: a b ");
  auto open = x.at_leader(manual(add_word("k", "c"))).ticket;
  x.crash(x.leader_of(p));
  auto codes_in = [&](raft_term term, std::size_t number) {
    return std::set<status>{
      x.respond(number, in_term(term, add_word("k", "d"))).code,
      x.respond(number, in_term(term, propose_batch{p, {word_entry("k", "e")}})).results.at(0).code,
      x.respond(number, in_term(term, query{p, bytes{"k"}})).code,
      x.respond(number, in_term(term, query{p, bytes{"k"}, read_policy::follower})).code,
      x.respond(number, in_term(term, read_barrier{p})).code,
      x.respond(number, in_term(term, commit_proposal{p, open})).code};
  };
  for (auto number : x.both_ways()) {
    CAF_CHECK(codes_in(old, number) == std::set{status::term_changed});
    CAF_CHECK(x.respond(number, in_term(old, rollback_proposal{p, open})).code == status::term_changed);
    CAF_CHECK_EQUAL(told(x.respond(number, once)), "success: a ");
    CAF_CHECK_EQUAL(told(x.respond(number, decided)), "success: a b ");
  }
  for (auto number : x.both_ways())
    CAF_CHECK(codes_in(x.term(), number) == std::set{status::success});
  CAF_CHECK_EQUAL(told(x.at_leader(add_word("k", "f"))), "success: a b d e c d e f ");
}

CAF_TEST(the fence does not deny a request that its session has forgotten) {
  responding_cluster x;
  auto once = in_term(x.term(), numbered(add_word("k", "a"), 7));
  CAF_CHECK_EQUAL(told(x.at_leader(once)), "success: a ");
  CAF_CHECK(x.at_leader(close_session(p, once.client, kommander::test::sequence_of(2))).code == status::success);
  x.crash(x.leader_of(p));
  CAF_CHECK(x.at_leader(once).code == status::session_expired);
}

CAF_TEST(a proposal of a deposed leader is not applied by its successor) {
  responding_cluster x;
  auto deposed = x.leader_of(p);
  auto request = in_term(x.term(), add_word("k", "stale"));
  request.timeout = 60s; // the node retries it at the next leader
  x.isolate(deposed);
  auto response = x.ask<propose_result>(x.node(deposed), request);
  x.scheduler.run_for(5s);
  x.heal();
  CAF_CHECK(x.await(response).reason.find("expected_term") != std::string::npos);
  CAF_CHECK_EQUAL(told(x.at_leader(add_word("k", "a"))), "success: a ");
}

CAF_TEST(a forwarded proposal and a batch keep their earliest time) {
  responding_cluster x;
  auto after = [](hlc_timestamp ticket) {
    ticket.time += std::uint64_t{500} << hlc_timestamp::counter_bits;
    return ticket;
  };
  auto request = add_word("k", "a");
  request.not_before = after(x.at_leader(request).ticket);
  auto ticket = x.respond(x.follower(), request).ticket;
  CAF_CHECK(ticket > request.not_before);
  propose_batch batch{.entries = {word_entry("k", "b")}, .not_before = after(ticket)};
  CAF_CHECK(x.respond(x.follower(), batch).results.at(0).ticket > batch.not_before);
}
