// Proposals of all kinds through real nodes: manual ones, batches, retries, checkpoints.
#include "tests/support/cluster/virtual_cluster.hpp"
#include "tests/support/sequences.hpp"

#include <algorithm>
#include <random>
#include <set>

#define CAF_SUITE cluster_proposals
#include <caf/test/unit_test.hpp>

using namespace kommander;
using namespace std::chrono_literals;
using cluster_test::cluster_options;
using cluster_test::virtual_cluster;

namespace {

constexpr partition_id p{1};
constexpr client_id client{77};

propose manual(std::vector<bytes> payloads) {
  propose x{p, "manual", std::move(payloads)};
  x.auto_commit = false;
  return x;
}

propose once(std::uint64_t sequence, std::string payload) {
  propose x{p, "once", bytes{std::move(payload)}};
  x.client = client;
  x.sequence = kommander::test::sequence_of(sequence);
  return x;
}

struct started : virtual_cluster {
  explicit started(cluster_options options = {}) : virtual_cluster{std::move(options)} {
    start_all();
  }

  /// Returns the entries of all state machines after checking that they are equal.
  std::vector<std::string> payloads() {
    check_replicas();
    std::vector<std::string> result;
    for (const auto& x : journal_of(up().front()).of(p))
      result.push_back(x.payload);
    return result;
  }

  void fail_over() {
    auto old = leader_of(p);
    crash(old);
    leader_of(p);
    require(start(old).ok(), "the crashed leader starts again");
  }

  std::size_t open_tickets(std::size_t number) {
    auto x = await(ask<pending_tickets>(node(number), get_pending_tickets{p}));
    require(x.code == status::success, "tickets are listed");
    return x.tickets.size();
  }
};

using strings = std::vector<std::string>;

} // namespace

// -- manual proposals -----------------------------------------------------------------------------------------------

CAF_TEST(a manual proposal waits for its decision and nothing waits for it) {
  started cluster;
  auto prepared = cluster.at_leader(manual({bytes{std::string{"a"}}, bytes{std::string{"b"}}}));
  CAF_REQUIRE(prepared.code == status::success);
  CAF_CHECK(prepared.ticket.time != 0);
  cluster.propose_with_retry(p, "later");
  CAF_CHECK_EQUAL(cluster.payloads(), (strings{"later"}));
  for (auto i : cluster.up())
    CAF_CHECK_EQUAL(cluster.open_tickets(i), 1u);
  auto decided = cluster.at_leader(commit_proposal{p, prepared.ticket});
  CAF_CHECK(decided.code == status::success);
  CAF_CHECK(decided.index > prepared.index);
  CAF_CHECK_EQUAL(cluster.payloads(), (strings{"later", "a", "b"}));
  for (auto i : cluster.up())
    CAF_CHECK_EQUAL(cluster.open_tickets(i), 0u);
}

CAF_TEST(a decision can be retried but not reversed) {
  started cluster;
  auto first = cluster.at_leader(manual({bytes{std::string{"a"}}})).ticket;
  auto second = cluster.at_leader(manual({bytes{std::string{"b"}}})).ticket;
  auto decided = cluster.at_leader(commit_proposal{p, first});
  CAF_CHECK(cluster.at_leader(rollback_proposal{p, second}).code == status::success);
  for (int i = 0; i < 2; ++i) {
    auto again = cluster.at_leader(commit_proposal{p, first});
    CAF_CHECK(again.code == status::success);
    CAF_CHECK(again.index == decided.index);
    CAF_CHECK(cluster.at_leader(rollback_proposal{p, second}).code == status::success);
    auto opposite = cluster.at_leader(rollback_proposal{p, first});
    CAF_CHECK(opposite.code == status::errored);
    CAF_CHECK(opposite.reason.find("was committed at index") != std::string::npos);
    CAF_CHECK(cluster.at_leader(commit_proposal{p, second}).code == status::errored);
    cluster.fail_over();
  }
  CAF_CHECK_EQUAL(cluster.payloads(), (strings{"a"}));
}

CAF_TEST(a ticket is decided by a later leader and after a restart of all nodes) {
  started cluster;
  auto first = cluster.at_leader(manual({bytes{std::string{"a"}}})).ticket;
  auto second = cluster.at_leader(manual({bytes{std::string{"b"}}})).ticket;
  auto third = cluster.at_leader(manual({bytes{std::string{"c"}}})).ticket;
  cluster.fail_over();
  CAF_CHECK(cluster.at_leader(commit_proposal{p, second}).code == status::success);
  cluster.restart_all();
  CAF_CHECK(cluster.at_leader(commit_proposal{p, first}).code == status::success);
  CAF_CHECK(cluster.at_leader(rollback_proposal{p, third}).code == status::success);
  CAF_CHECK_EQUAL(cluster.payloads(), (strings{"b", "a"}));
}

CAF_TEST(an unknown ticket is not found and ticket 0 is rejected) {
  started cluster;
  CAF_CHECK(cluster.at_leader(commit_proposal{p, {4711, 1}}).code == status::proposal_not_found);
  CAF_CHECK(cluster.at_leader(commit_proposal{p, {}}).code == status::invalid_argument);
  auto unknown = cluster.await(cluster.ask<propose_result>(cluster.node(1), commit_proposal{partition_id{9}, {1, 1}}));
  CAF_CHECK(unknown.code == status::unknown_partition);
}

CAF_TEST(a manual proposal that is not decided in time is rolled back) {
  started cluster;
  auto x = manual({bytes{std::string{"a"}}});
  x.decide_within = 1ms;
  auto ticket = cluster.at_leader(x).ticket;
  CAF_CHECK(cluster.scheduler.run_until([&] { return cluster.open_tickets(cluster.leader_of(p)) == 0; }, 60s));
  CAF_CHECK(cluster.at_leader(commit_proposal{p, ticket}).code == status::errored);
  CAF_CHECK(cluster.at_leader(rollback_proposal{p, ticket}).code == status::success);
  CAF_CHECK(cluster.payloads().empty());
}

CAF_TEST(a commit after the limit is rejected although no tick has rolled the proposal back yet) {
  started cluster;
  auto x = manual({bytes{std::string{"a"}}});
  x.decide_within = 1ms;
  auto leader = cluster.leader_of(p);
  auto ticket = cluster.call(leader, x)->ticket;
  cluster.scheduler.run_for(2ms);
  CAF_REQUIRE_EQUAL(cluster.open_tickets(leader), 1u);
  auto late = cluster.await(cluster.ask<propose_result>(cluster.node(leader), commit_proposal{p, ticket}));
  CAF_CHECK_EQUAL(late.code, status::errored);
  CAF_CHECK(cluster.payloads().empty());
}

CAF_TEST(the number of undecided proposals is limited) {
  cluster_options options;
  options.adjust = [](raft_config& x) {
    x.undecided_proposals_max = 2;
    x.undecided_bytes_max = 1000;
  };
  started cluster{options};
  auto first = cluster.at_leader(manual({bytes{std::string(900, 'a')}}));
  auto second = cluster.at_leader(manual({bytes{std::string(900, 'b')}}));
  CAF_CHECK(second.code == status::success); // the limit is reached only now
  auto bytes_full = cluster.at_leader(manual({bytes{std::string{"c"}}}));
  CAF_CHECK(bytes_full.code == status::proposal_queue_full);
  CAF_CHECK(cluster.at_leader(rollback_proposal{p, first.ticket}).code == status::success);
  CAF_CHECK(cluster.at_leader(rollback_proposal{p, second.ticket}).code == status::success);
  cluster.at_leader(manual({bytes{std::string{"d"}}}));
  cluster.at_leader(manual({bytes{std::string{"e"}}}));
  CAF_CHECK(cluster.at_leader(manual({bytes{std::string{"f"}}})).code == status::proposal_queue_full);
  CAF_CHECK(cluster.propose(cluster.leader_of(p), p, "others go on").code == status::success);
}

// -- batches --------------------------------------------------------------------------------------------------------

CAF_TEST(each entry of a batch has its own type and result) {
  started cluster;
  propose_batch batch{p, {}, {}, 0, 0ms};
  batch.entries.push_back({"one", bytes{std::string{"1"}}, true, {}});
  batch.entries.push_back({"two", bytes{std::string{"2"}}, false, {}});
  batch.entries.push_back({"moved", bytes{std::string{"3"}}, true, generation{99}});
  batch.entries.push_back({std::string(256, 'n'), bytes{}, true, {}});
  batch.entries.push_back({"five", bytes{std::string{"5"}}, true, generation{1}});
  auto results = cluster.await(cluster.ask<propose_batch_result>(cluster.node(cluster.leader_of(p)), batch)).results;
  CAF_REQUIRE_EQUAL(results.size(), 5u);
  CAF_CHECK(results[0].code == status::success);
  CAF_CHECK(results[1].code == status::success);
  CAF_CHECK(results[2].code == status::partition_moved);
  CAF_CHECK(results[3].code == status::invalid_argument);
  CAF_CHECK(results[4].code == status::success);
  CAF_CHECK(results[1].index == results[0].index + 1);
  CAF_CHECK(results[4].index == results[1].index + 1);
  CAF_CHECK(results[0].ticket < results[1].ticket && results[1].ticket < results[4].ticket);
  CAF_CHECK(cluster.at_leader(commit_proposal{p, results[1].ticket}).code == status::success);
  CAF_CHECK_EQUAL(cluster.payloads(), (strings{"1", "5", "2"}));
  auto lines = cluster.journal_of(1).of(p);
  CAF_CHECK_EQUAL(lines[0].type, "one");
  CAF_CHECK_EQUAL(lines[1].type, "five");
  CAF_CHECK_EQUAL(lines[2].type, "two");
}

CAF_TEST(an empty batch and a batch for an unknown partition get a response) {
  started cluster;
  auto leader = cluster.leader_of(p);
  auto none = cluster.await(cluster.ask<propose_batch_result>(cluster.node(leader), propose_batch{p, {}, {}, 0, 0ms}));
  CAF_CHECK(none.results.empty());
  propose_batch lost{partition_id{9}, {{"t", bytes{std::string{"x"}}, true, {}}}, {}, 0, 0ms};
  auto unknown = cluster.await(cluster.ask<propose_batch_result>(cluster.node(leader), lost));
  CAF_REQUIRE_EQUAL(unknown.results.size(), 1u);
  CAF_CHECK(unknown.results[0].code == status::unknown_partition);
}

CAF_TEST(a batch gets a complete response when its leader is lost) {
  started cluster;
  auto leader = cluster.leader_of(p);
  cluster.network->isolate(raft_id{leader});
  propose_batch batch{p, {}, {}, 0, 0ms};
  for (int i = 0; i < 5; ++i)
    batch.entries.push_back({"t", bytes{std::to_string(i)}, true, {}});
  auto results = cluster.await(cluster.ask<propose_batch_result>(cluster.node(leader), batch)).results;
  CAF_REQUIRE_EQUAL(results.size(), 5u);
  for (const auto& x : results)
    CAF_CHECK(outcome(x.code) == proposal_outcome::unknown);
}

// -- retries --------------------------------------------------------------------------------------------------------

CAF_TEST(a retried request is applied once and gets the first result) {
  started cluster;
  auto first = cluster.at_leader(once(1, "a"));
  CAF_REQUIRE(first.code == status::success);
  auto check_again = [&] {
    auto again = cluster.at_leader(once(1, "a"));
    CAF_CHECK(again.code == status::success);
    CAF_CHECK(again.ticket == first.ticket);
    CAF_CHECK(again.index == first.index);
  };
  check_again();
  cluster.fail_over();
  check_again();
  cluster.restart_all();
  check_again();
  CAF_CHECK(cluster.at_leader(once(2, "b")).code == status::success);
  CAF_CHECK_EQUAL(cluster.payloads(), (strings{"a", "b"}));
}

CAF_TEST(a different proposal under a used sequence number fails) {
  started cluster;
  cluster.scheduler.run_for(5s); // the members agree on the format
  auto original = once(1, "a");
  original.payloads = {bytes{"a"}, bytes{"b"}};
  std::vector<propose> others(6, original);
  others[0].payloads = {bytes{"a"}, bytes{"c"}};
  others[1].payloads = {bytes{"b"}, bytes{"a"}};
  others[2].payloads = "ab";
  others[3].type = "other";
  others[4].key = "other";
  others[5].auto_commit = false;
  auto leader = cluster.node(cluster.leader_of(p));
  auto first = cluster.ask<propose_result>(leader, original);
  auto concurrent = cluster.ask<propose_result>(leader, others[0]);
  CAF_CHECK_EQUAL(cluster.await(concurrent).code, status::key_conflict);
  auto index = cluster.await(first).index;
  cluster.restart_all();
  for (const auto& other : others) {
    auto result = cluster.at_leader(other);
    CAF_CHECK_EQUAL(result.code, status::key_conflict);
    CAF_CHECK(result.reason.find("committed at index " + to_string(index)) != std::string::npos);
  }
  CAF_CHECK(cluster.at_leader(original).index == index);
  CAF_CHECK_EQUAL(cluster.payloads(), (strings{"a", "b"}));
}

CAF_TEST(concurrent duplicates are applied once) {
  started cluster;
  auto leader = cluster.node(cluster.leader_of(p));
  std::vector<cluster_test::pending_ptr<propose_result>> responses;
  for (int i = 0; i < 20; ++i)
    responses.push_back(cluster.ask<propose_result>(leader, once(1, "a")));
  auto first = cluster.await(responses.front());
  for (const auto& x : responses) {
    auto result = cluster.await(x);
    CAF_CHECK(result.code == status::success);
    CAF_CHECK(result.index == first.index);
  }
  CAF_CHECK_EQUAL(cluster.payloads(), (strings{"a"}));
}

CAF_TEST(a duplicate gets no response before the original is applied) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    cluster_options options;
    options.seed = seed;
    started cluster{options};
    auto leader = cluster.leader_of(p);
    for (std::uint64_t i = 1; i <= 5; ++i) {
      std::vector<cluster_test::pending_ptr<propose_result>> responses;
      auto request = once(i, std::to_string(i));
      auto all_are_permission = [&] {
        return std::ranges::all_of(responses, [&](const auto& x) {
          return !x->value || cluster.journal_of(leader).holds(p, x->value->index, std::to_string(i));
        });
      };
      for (auto steps = 0; steps < 120; ++steps) {
        if (steps % 4 == 0)
          responses.push_back(cluster.ask<propose_result>(cluster.node(leader), request));
        cluster.scheduler.step();
        CAF_REQUIRE(all_are_permission());
      }
      for (const auto& x : responses)
        CAF_REQUIRE(cluster.await(x).code == status::success);
    }
  }
}

CAF_TEST(a batch in a session is limited to the number of remembered results) {
  started cluster;
  for (std::size_t entries : {64, 65}) {
    propose_batch batch{
      p, {entries, {"t", bytes{std::string{"x"}}, true, {}}}, client_id{entries}, kommander::test::sequence_of(1), 0ms};
    auto response = cluster.ask<propose_batch_result>(cluster.node(cluster.leader_of(p)), batch);
    auto expected = entries == 64 ? status::success : status::invalid_argument;
    for (const auto& x : cluster.await(response).results)
      CAF_CHECK(x.code == expected);
  }
}

CAF_TEST(a retried manual proposal has one ticket) {
  started cluster;
  auto x = once(1, "a");
  x.auto_commit = false;
  auto first = cluster.at_leader(x);
  cluster.fail_over();
  auto again = cluster.at_leader(x);
  CAF_CHECK(again.ticket == first.ticket);
  CAF_CHECK(cluster.at_leader(commit_proposal{p, first.ticket}).code == status::success);
  CAF_CHECK(cluster.at_leader(x).ticket == first.ticket);
  CAF_CHECK_EQUAL(cluster.payloads(), (strings{"a"}));
}

CAF_TEST(a session cannot begin with sequence one and its retry is not applied after an hour) {
  started cluster;
  auto request = once(1, "a");
  request.sequence = 1;
  auto rejected = cluster.at_leader(request);
  CAF_REQUIRE_EQUAL(rejected.code, status::session_expired);
  request.sequence = rejected.first_sequence;
  CAF_CHECK_EQUAL(cluster.at_leader(request).code, status::success);
  cluster.scheduler.run_for(61min);
  CAF_CHECK_EQUAL(cluster.at_leader(close_session(p, client_id{8}, request.sequence)).code, status::success);
  CAF_CHECK_EQUAL(cluster.at_leader(request).code, status::session_expired);
  CAF_CHECK_EQUAL(cluster.payloads(), (strings{"a"}));
}

CAF_TEST(a request of a session that is not known is rejected) {
  started cluster;
  auto half = once(5, "a");
  half.sequence = 5;
  CAF_CHECK(cluster.at_leader(half).code == status::session_expired);
  half.sequence = 0;
  CAF_CHECK(cluster.at_leader(half).code == status::invalid_argument);
  half = once(1, "a");
  half.client = client_id{};
  CAF_CHECK(cluster.at_leader(half).code == status::invalid_argument);
  half = once(1, "a");
  half.decide_within = 5ms;
  CAF_CHECK(cluster.at_leader(half).code == status::invalid_argument);
  CAF_CHECK(cluster.payloads().empty());
}

CAF_TEST(requests are applied once and in order while leaders crash and responses are lost) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    cluster_options options;
    options.seed = seed;
    started cluster{options};
    cluster.leader_of(p);
    std::mt19937_64 random{seed};
    cluster.network->set_faults({.loss = 0.05, .duplication = 0.1, .reordering = 0.1, .delay_max = 20ms});
    strings expected;
    for (std::uint64_t i = 1; i <= 30; ++i) {
      auto payload = std::to_string(i);
      expected.push_back(payload);
      for (auto code = status::errored; code != status::success;) {
        auto leader = cluster.leader_of(p);
        auto response = cluster.ask<propose_result>(cluster.node(leader), once(i, payload));
        if (random() % 4 == 0) { // this response is lost
          cluster.scheduler.run_for(std::chrono::milliseconds{random() % 30});
          cluster.crash(leader);
          cluster.leader_of(p);
          CAF_REQUIRE(cluster.start(leader).ok());
          continue;
        }
        code = cluster.await(response).code;
        CAF_REQUIRE(code != status::session_expired);
      }
    }
    cluster.network->set_faults({});
    CAF_REQUIRE_EQUAL(cluster.payloads(), expected);
  }
}

CAF_TEST(each ticket is unique over all callers and leaders) {
  started cluster;
  std::set<hlc_timestamp> tickets;
  std::size_t succeeded = 0;
  for (int round = 0; round < 5; ++round) {
    std::vector<cluster_test::pending_ptr<propose_result>> responses;
    auto leader = cluster.leader_of(p);
    for (int i = 0; i < 200; ++i)
      responses.push_back(cluster.propose_async(leader, p, "x"));
    for (const auto& x : responses)
      if (auto result = cluster.await(x); result.code == status::success) {
        ++succeeded;
        tickets.insert(result.ticket);
      }
    cluster.fail_over();
  }
  CAF_CHECK_EQUAL(succeeded, 1000u);
  CAF_CHECK_EQUAL(tickets.size(), succeeded);
}

// -- checkpoints ------------------------------------------------------------------------------------------------------

CAF_TEST(a checkpoint is known to all nodes) {
  started cluster;
  cluster.propose_with_retry(p, "a");
  auto made = cluster.at_leader(checkpoint{p});
  CAF_REQUIRE(made.code == status::success);
  CAF_CHECK_EQUAL(cluster.payloads(), (strings{"a"}));
  for (auto i : cluster.up()) {
    auto known = [&] {
      return cluster.await(cluster.ask<node_status>(cluster.node(i), get_status{{p}})).partitions.at(0).checkpoint;
    };
    CAF_CHECK(cluster.scheduler.run_until([&] { return known() == made.index; }, 5s));
  }
}

CAF_TEST(a checkpoint is rejected while earlier proposals lack a quorum) {
  started cluster;
  auto leader = cluster.leader_of(p);
  cluster.network->isolate(raft_id{leader});
  auto waiting = cluster.propose_async(leader, p, "a");
  cluster.scheduler.run_for(20ms);
  auto rejected = cluster.await(cluster.ask<propose_result>(cluster.node(leader), checkpoint{p}));
  CAF_CHECK(rejected.code == status::active_proposal);
  cluster.network->heal();
  cluster.await(waiting);
}

CAF_TEST(a restart resumes after the last checkpoint) {
  started cluster;
  cluster.propose_with_retry(p, "a");
  cluster.propose_with_retry(p, "b");
  auto made = cluster.at_leader(checkpoint{p});
  auto status_of = [&](std::size_t number) {
    return cluster.await(cluster.ask<node_status>(cluster.node(number), get_status{{p}})).partitions.at(0);
  };
  CAF_REQUIRE(cluster.scheduler.run_until([&] { return status_of(1).kept == made.index; }, 5s));
  cluster.crash(1);
  CAF_REQUIRE(cluster.start(1).ok());
  cluster.propose_with_retry(p, "c");
  CAF_REQUIRE(cluster.scheduler.run_until([&] { return cluster.journal_of(1).size(p) > 0; }, 5s));
  auto lines = cluster.journal_of(1).of(p);
  CAF_CHECK_EQUAL(lines.front().payload, "c"); // the entries before the checkpoint do not need the log
}

CAF_TEST(a node that receives two checkpoints at once applies each entry and resumes after the second) {
  started cluster;
  auto late = cluster.leader_of(p) % 3 + 1;
  cluster.crash(late);
  propose_result made;
  for (const auto* payload : {"a", "b"}) {
    cluster.propose_with_retry(p, payload);
    made = cluster.at_leader(checkpoint{p});
    CAF_REQUIRE(made.code == status::success);
  }
  cluster.propose_with_retry(p, "c");
  auto restart = [&] {
    CAF_REQUIRE(cluster.start(late).ok());
    auto is_kept = [&] {
      auto partitions = cluster.await(cluster.ask<node_status>(cluster.node(late), get_status{{p}})).partitions;
      return !partitions.empty() && partitions[0].kept == made.index && partitions[0].applied > made.index;
    };
    CAF_REQUIRE(cluster.scheduler.run_until(is_kept, 5s));
    strings payloads;
    for (const auto& line : cluster.journal_of(late).of(p))
      payloads.push_back(line.payload);
    return payloads;
  };
  CAF_CHECK_EQUAL(restart(), (strings{"a", "b", "c"}));
  cluster.crash(late);
  CAF_CHECK_EQUAL(restart(), (strings{"c"}));
}
