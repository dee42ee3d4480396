#include "actors/node/leadership_core.hpp"

#define CAF_SUITE leadership
#include <caf/test/unit_test.hpp>

using namespace kommander;
using namespace std::chrono_literals;

namespace {

constexpr raft_id self{1};
constexpr raft_id other{2};
constexpr partition_id p{1};

constexpr time_point at(time_span since_start) {
  return time_point{since_start};
}

leadership following(raft_id leader, std::uint64_t term, bool settled = true) {
  return {leader, raft_term{term}, settled, false, true};
}

leadership leading(std::uint64_t term, bool ready) {
  return {self, raft_term{term}, ready, ready, true};
}

/// A core that knows partitions 0 and 1.
struct fixture {
  leadership_core core{self};

  fixture() {
    core.add(partition_id{0});
    core.add(p);
    core.mark_all_known();
  }
};

} // namespace

CAF_TEST_FIXTURE_SCOPE(leadership_tests, fixture)

CAF_TEST(a new leader is published once) {
  auto news = core.update(p, following(other, 3), at(0s));
  CAF_REQUIRE(news.has_value());
  CAF_CHECK(*news == (published_leader{p, other, raft_term{3}}));
  CAF_CHECK(!core.update(p, following(other, 3), at(1s)));
}

CAF_TEST(a hundred thousand waits end each at its own time and a cancelled one never) {
  constexpr std::uint64_t count = 100'000; // scanning all of them for each one would take minutes
  core.update(p, following(other, 3), at(0s));
  for (std::uint64_t i = 1; i <= count; ++i) {
    core.wait(waiter_id{i}, p, std::chrono::milliseconds{i}, at(1h));
    CAF_REQUIRE(core.take_responses(at(0s)).empty());
  }
  core.cancel(waiter_id{count});
  for (std::uint64_t i = 1; i < count; ++i) {
    auto responses = core.take_responses(at(std::chrono::milliseconds{i}));
    CAF_REQUIRE(responses.size() == 1 && responses.front().id == waiter_id{i}
                && responses.front().code == status::success);
  }
  CAF_CHECK(core.take_responses(at(2h)).empty());
}

CAF_TEST(the same leader in a new term is published) {
  core.update(p, following(other, 3), at(0s));
  CAF_CHECK(core.update(p, following(other, 4), at(1s)).has_value());
}

CAF_TEST(this node is published only when it is ready) {
  CAF_CHECK(!core.update(p, leading(5, false), at(0s)));
  auto news = core.update(p, leading(5, true), at(1s));
  CAF_REQUIRE(news.has_value());
  CAF_CHECK(news->leader == self);
}

CAF_TEST(a lost leader is published as unknown) {
  core.update(p, following(other, 3), at(0s));
  auto news = core.update(p, leading(4, false), at(1s));
  CAF_REQUIRE(news.has_value());
  CAF_CHECK(!news->leader);
  CAF_CHECK(core.published().empty());
}

CAF_TEST(a term without a leader is not published) {
  CAF_CHECK(!core.update(p, following(raft_id{}, 3, false), at(0s)));
  CAF_CHECK(!core.update(p, following(raft_id{}, 4, false), at(0s)));
}

CAF_TEST(reports of unknown partitions are ignored) {
  CAF_CHECK(!core.update(partition_id{2}, following(other, 3), at(0s)));
  CAF_CHECK(core.find(partition_id{2}) == nullptr);
  CAF_CHECK(!core.fail(partition_id{2}, "x"));
}

CAF_TEST(a wait ends at once if the leader is settled) {
  core.update(p, following(other, 3), at(0s));
  core.wait(waiter_id{1}, p, 0s, at(10s));
  auto responses = core.take_responses(at(1s));
  CAF_REQUIRE_EQUAL(responses.size(), 1u);
  CAF_CHECK(responses[0].code == status::success);
  CAF_CHECK(responses[0].leader == other);
  CAF_CHECK(responses[0].term == raft_term{3});
  CAF_CHECK(core.take_responses(at(2s)).empty());
}

CAF_TEST(a wait does not end with a leader that has not committed in its term) {
  core.update(p, following(other, 3, false), at(0s));
  core.wait(waiter_id{1}, p, 0s, at(10s));
  CAF_CHECK(core.take_responses(at(1s)).empty());
  core.update(p, following(other, 3, true), at(2s));
  CAF_CHECK_EQUAL(core.take_responses(at(2s)).size(), 1u);
}

CAF_TEST(the stable time begins with the first committed entry of each leader) {
  core.update(p, following(other, 3), at(1s));
  core.wait(waiter_id{1}, p, 2s, at(20s));
  CAF_CHECK(core.take_responses(at(2s)).empty());
  core.update(p, following(raft_id{3}, 4), at(2500ms));
  CAF_CHECK(core.take_responses(at(3s)).empty());
  core.update(p, following(raft_id{3}, 4), at(4s)); // a duplicate report does not begin a new time
  CAF_CHECK_EQUAL(core.take_responses(at(4500ms)).size(), 1u);
}

CAF_TEST(a wait ends at its deadline and returns the known leader) {
  core.update(p, following(other, 3, false), at(0s));
  core.wait(waiter_id{1}, p, 0s, at(10s));
  CAF_CHECK(core.take_responses(at(9999ms)).empty());
  auto responses = core.take_responses(at(10s));
  CAF_REQUIRE_EQUAL(responses.size(), 1u);
  CAF_CHECK(responses[0].code == status::proposal_timeout);
  CAF_CHECK(responses[0].leader == other);
}

CAF_TEST(a wait for a stopped partition returns the reason) {
  core.wait(waiter_id{1}, p, 0s, at(10s));
  core.fail(p, "the disk is gone");
  auto responses = core.take_responses(at(1s));
  CAF_REQUIRE_EQUAL(responses.size(), 1u);
  CAF_CHECK(responses[0].code == status::errored);
  CAF_CHECK_EQUAL(responses[0].reason, "the disk is gone");
}

CAF_TEST(a wait for all ends with the last partition) {
  core.wait_for_all(waiter_id{7}, at(10s));
  core.update(partition_id{0}, following(other, 1), at(0s));
  CAF_CHECK(core.take_responses(at(1s)).empty());
  auto restoring = following(other, 1);
  restoring.restored = false;
  core.update(p, restoring, at(1s));
  CAF_CHECK(core.take_responses(at(1s)).empty());
  core.update(p, following(other, 1), at(2s));
  auto responses = core.take_responses(at(2s));
  CAF_REQUIRE_EQUAL(responses.size(), 1u);
  CAF_CHECK(responses[0].id == waiter_id{7});
  CAF_CHECK(responses[0].code == status::success);
}

CAF_TEST(a wait for all does not end before all partitions are known) {
  leadership_core young{self};
  young.add(partition_id{0});
  young.update(partition_id{0}, following(other, 1), at(0s));
  young.wait_for_all(waiter_id{7}, at(10s));
  CAF_CHECK(young.take_responses(at(1s)).empty());
  young.add(p);
  young.mark_all_known();
  CAF_CHECK(young.take_responses(at(2s)).empty());
  young.update(p, following(other, 1), at(3s));
  CAF_CHECK_EQUAL(young.take_responses(at(3s)).size(), 1u);
}

CAF_TEST(a wait for all includes lost leaders and excludes removed partitions) {
  core.update(partition_id{0}, following(other, 1), at(0s));
  core.update(p, following(other, 1), at(0s));
  core.update(p, following(raft_id{}, 2, false), at(1s));
  core.wait_for_all(waiter_id{7}, at(10s));
  CAF_CHECK(core.take_responses(at(1s)).empty());
  core.remove(p);
  CAF_CHECK_EQUAL(core.take_responses(at(2s)).size(), 1u);
}

CAF_TEST(a wait for all that takes too long names the partition and what it lacks) {
  auto reason_with = [this](const leadership& report) {
    core.update(p, report, at(0s));
    core.wait_for_all(waiter_id{7}, at(10s));
    return core.take_responses(at(10s)).at(0).reason;
  };
  core.update(partition_id{0}, following(other, 1), at(0s));
  CAF_CHECK_EQUAL(reason_with({}), "partition " + to_string(p) + " had no stable leader before the timeout");
  auto restoring = following(other, 1);
  restoring.restored = false;
  CAF_CHECK(reason_with(restoring).starts_with("partition " + to_string(p) + " has a leader, but its state machine"));
}

CAF_TEST(a wait for all needs the votes of this node and the readiness of its leaders) {
  core.update(partition_id{0}, leading(1, false), at(0s));
  core.update(p, following(other, 1), at(0s));
  core.wait_for_all(waiter_id{7}, at(10s));
  CAF_CHECK(core.take_responses(at(1s)).empty());
  core.add(p, true);
  core.update(partition_id{0}, leading(1, true), at(1s));
  CAF_CHECK(core.take_responses(at(1s)).empty());
  CAF_CHECK(!core.votes().are_complete);
  auto voting = following(other, 1);
  voting.votes = true;
  core.update(p, voting, at(2s));
  CAF_CHECK(core.take_responses(at(2s)).at(0).code == status::success);
  CAF_CHECK(core.take_vote_update()->are_complete);
  CAF_CHECK(!core.take_vote_update());
}

CAF_TEST(a wait for all continues while a restore advances but not while a leader comes and goes) {
  core.wait_for_all(waiter_id{7}, at(10s), 10s);
  auto restoring = following(other, 1);
  restoring.restored = false;
  for (auto time = 5s; time <= 100s; time += 5s) {
    ++restoring.restoring;
    core.update(p, restoring, at(time));
    core.update(partition_id{0}, following(other, 1), at(time));
    CAF_CHECK(core.take_responses(at(time)).empty());
  }
  core.update(partition_id{0}, {}, at(105s));
  core.update(partition_id{0}, following(other, 2), at(106s));
  CAF_CHECK(core.take_responses(at(109s)).empty());
  CAF_CHECK(core.take_responses(at(110s)).at(0).code == status::proposal_timeout);
}

CAF_TEST(a wait for all fails if a partition has stopped) {
  core.wait_for_all(waiter_id{7}, at(10s));
  core.fail(p, "the disk is gone");
  auto responses = core.take_responses(at(1s));
  CAF_REQUIRE_EQUAL(responses.size(), 1u);
  CAF_CHECK(responses[0].code == status::errored);
  CAF_CHECK_EQUAL(responses[0].reason, "the disk is gone");
}

CAF_TEST(a removed partition is published without a leader and ends its waits) {
  core.update(p, following(other, 3), at(0s));
  core.wait(waiter_id{1}, p, 5s, at(10s));
  auto news = core.remove(p);
  CAF_REQUIRE(news.has_value());
  CAF_CHECK(!news->leader);
  auto responses = core.take_responses(at(1s));
  CAF_REQUIRE_EQUAL(responses.size(), 1u);
  CAF_CHECK(responses[0].code == status::unknown_partition);
  CAF_CHECK(core.find(p) == nullptr);
  CAF_CHECK(!core.update(p, following(other, 4), at(2s))); // late report
  CAF_CHECK(core.published().empty());
  CAF_CHECK(!core.remove(p));
}

CAF_TEST(a removed partition has no failure) {
  core.fail(p, "the disk is gone");
  CAF_CHECK_EQUAL(core.failures().size(), 1u);
  core.remove(p);
  CAF_CHECK(core.failures().empty());
}

CAF_TEST(a wait for an unknown partition continues until all partitions are known) {
  leadership_core young{self};
  young.add(partition_id{0});
  young.wait(waiter_id{1}, p, 0s, at(10s));
  young.wait(waiter_id{2}, partition_id{9}, 0s, at(10s));
  young.wait(waiter_id{3}, partition_id{8}, 0s, at(2s));
  CAF_CHECK(young.take_responses(at(1s)).empty());
  auto late = young.take_responses(at(2s));
  CAF_REQUIRE_EQUAL(late.size(), 1u);
  CAF_CHECK(late[0].code == status::proposal_timeout);
  young.add(p);
  young.mark_all_known();
  auto responses = young.take_responses(at(3s));
  CAF_REQUIRE_EQUAL(responses.size(), 1u);
  CAF_CHECK(responses[0].id == waiter_id{2});
  CAF_CHECK(responses[0].code == status::unknown_partition);
  young.update(p, following(other, 1), at(4s));
  CAF_CHECK_EQUAL(young.take_responses(at(4s)).size(), 1u);
}

CAF_TEST(all waits can be ended) {
  core.wait(waiter_id{1}, p, 0s, at(10s));
  core.wait_for_all(waiter_id{2}, at(10s));
  CAF_CHECK_EQUAL(core.fail_all(status::stopping, "stop").size(), 2u);
  CAF_CHECK(core.take_responses(at(20s)).empty());
}

CAF_TEST_FIXTURE_SCOPE_END()
