#define CAF_SUITE term_check
#include "actors/partition/read/term_check_core.hpp"

#include <caf/test/unit_test.hpp>

#include <cstdint>
#include <variant>
#include <vector>

using namespace kommander;

namespace {

constexpr raft_id self{1}, second{2}, third{3};
constexpr raft_term term{4};

struct fixture {
  term_check_core leader{self};
  time_point now{std::chrono::seconds{1}};

  void add(std::uint64_t partition, std::uint64_t round) {
    leader.add({partition_id{partition}, term, round, {second, third}, 1});
  }

  /// Lets the receiver of `request`, whose replicas are all in `followed`, respond.
  std::vector<term_check_core::outcome> answer(const raft_message& request, raft_term followed = term) {
    auto response = term_check_core{request.to}.respond(self, std::get<term_claims>(request.body),
                                                        [=](partition_id) { return followed; });
    return leader.on_response(response.from, std::get<term_claims>(response.body));
  }
};

} // namespace

CAF_TEST_FIXTURE_SCOPE(term_check_tests, fixture)

CAF_TEST(the checks of many partitions share one message to one peer and end once) {
  for (std::uint64_t partition = 1; partition <= 64; ++partition)
    add(partition, 7);
  auto sent = leader.take_messages(now);
  CAF_REQUIRE_EQUAL(sent.size(), 1U);
  auto decided = answer(sent[0]);
  CAF_REQUIRE_EQUAL(decided.size(), 64U);
  CAF_CHECK(decided.back().second.round == 7 && decided.back().second.followers == std::vector{second});
  CAF_CHECK(answer(sent[0]).empty() && !leader.is_waiting());
}

CAF_TEST(a response to an earlier check confirms no later one) {
  add(1, 7);
  auto sent = leader.take_messages(now);
  add(1, 8);
  CAF_CHECK(leader.take_messages(now).empty());
  CAF_CHECK(answer(sent.at(0)).empty());
  leader.add({partition_id{1}, term + 1, 7, {second, third}, 1});
  CAF_CHECK(answer(sent.at(0)).empty());
}

CAF_TEST(a check fails only once no quorum can follow and a duplicate counts once) {
  add(1, 7);
  auto sent = leader.take_messages(now);
  CAF_CHECK(answer(sent.at(0), term + 1).empty() && answer(sent.at(0), term + 1).empty());
  auto decided = answer(leader.take_messages(now).at(0), {});
  CAF_CHECK(decided.size() == 1 && decided[0].second.followers.empty());
}

CAF_TEST(two voters need the other one) {
  leader.add({partition_id{1}, term, 7, {second}, 1});
  CAF_CHECK_EQUAL(answer(leader.take_messages(now).at(0)).at(0).second.followers.size(), 1U);
}

CAF_TEST(five voters need two followers and a duplicate counts once) {
  leader.add({partition_id{1}, term, 7, {second, third, raft_id{4}, raft_id{5}}, 2});
  auto sent = leader.take_messages(now);
  CAF_REQUIRE_EQUAL(sent.size(), 2U);
  CAF_CHECK(answer(sent[0]).empty() && answer(sent[0]).empty());
  CAF_CHECK_EQUAL(answer(sent[1]).at(0).second.followers.size(), 2U);
}

CAF_TEST(new claims wait for a peer but not for long and not for another peer) {
  add(1, 7);
  auto sent = leader.take_messages(now);
  add(2, 7);
  leader.add({partition_id{3}, term, 7, {third}, 1});
  auto next = leader.take_messages(now);
  CAF_CHECK(next.size() == 1 && next[0].to == third && answer(next[0]).size() == 1);
  answer(sent.at(0));
  next = leader.take_messages(now);
  CAF_CHECK(next.size() == 1 && next[0].to == second);
  add(4, 7);
  CAF_CHECK(leader.take_messages(now).empty());
  next = leader.take_messages(now + term_check_core::patience);
  CAF_CHECK(next.size() == 2 && answer(next[0]).at(0).first == partition_id{4});
}

CAF_TEST(a late peer delays the reads once) {
  add(1, 7);
  auto first = leader.take_messages(now);
  CAF_CHECK(first.at(0).to == second && leader.is_waiting());
  now += term_check_core::patience;
  auto next = leader.take_messages(now);
  CAF_CHECK(next.at(0).to == third && answer(next.at(0)).size() == 1);
  CAF_CHECK(answer(first.at(0)).empty());
  add(1, 8);
  next = leader.take_messages(now);
  CAF_CHECK(next.size() == 1 && next[0].to == third);
}

CAF_TEST_FIXTURE_SCOPE_END()
