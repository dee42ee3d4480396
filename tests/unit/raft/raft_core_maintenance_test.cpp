// Leadership of nodes in maintenance.
#define CAF_SUITE raft_core

#include "tests/unit/raft/core_owner.hpp"

using namespace kommander;
using namespace kommander::core_tests;

namespace {

maintenance_input maintenance_of(std::initializer_list<std::uint64_t> nodes) {
  maintenance_input result;
  for (auto node : nodes)
    result.nodes.emplace_back(node);
  return result;
}

/// Passes time while these peers respond to the leader. Returns the nodes that were told to campaign.
std::vector<raft_id> pass(owner& x, time_span time, std::initializer_list<std::uint64_t> peers) {
  std::vector<raft_id> told;
  for (auto end = x.now + time; x.now < end;) {
    x.advance(milliseconds{50});
    for (const auto& sent : x.carry_out()) {
      if (std::holds_alternative<timeout_now>(sent.body))
        told.push_back(sent.to);
      if (std::ranges::find(peers, sent.to.value()) == peers.end())
        continue;
      auto term = x.core.current_term().value();
      if (const auto* beat = std::get_if<heartbeat>(&sent.body))
        x.receive(sent.to.value(), term, heartbeat_reply{beat->round, beat->sleep});
      if (std::holds_alternative<append_request>(sent.body))
        x.receive(sent.to.value(), term, append_reply{false, x.core.log().last(), {}, {}});
    }
  }
  return told;
}

/// Returns a leader of three voters. `maintenance`: true if it was in maintenance before.
owner leader_of_three(bool quiescence = false, bool maintenance = false) {
  auto options = options_for({1, 2, 3});
  options.enable_quiescence = quiescence;
  options.quiesce_after = milliseconds{200};
  owner x{options};
  if (maintenance)
    x.core.step(maintenance_of({1}));
  x.lead();
  return x;
}

bool asks_for_votes(const std::vector<raft_message>& sent) {
  return std::ranges::any_of(sent, [](const auto& x) { return std::holds_alternative<vote_request>(x.body); });
}

} // namespace

CAF_TEST(a node in maintenance votes but campaigns only as a last resort) {
  auto options = options_for({1, 2, 3});
  owner x{options};
  x.core.step(maintenance_of({1, 3}));
  x.advance(4 * options.end_election_timeout - milliseconds{50});
  CAF_CHECK(x.carry_out().empty());
  x.receive(2, 1, vote_request{false, false, {}});
  auto votes = x.carry_out();
  CAF_REQUIRE_EQUAL(votes.size(), 1u);
  CAF_CHECK(std::get<vote_reply>(votes[0].body).granted);
  x.advance(2 * options.end_election_timeout); // node 2 is gone
  CAF_CHECK(asks_for_votes(x.carry_out()));
}

CAF_TEST(the only voter leads in maintenance as well) {
  owner x{options_for({1})};
  x.core.step(maintenance_of({1}));
  x.advance(milliseconds{50});
  x.carry_out();
  CAF_CHECK(x.core.is_leader());
  CAF_CHECK(pass(x, milliseconds{10'000}, {}).empty());
  CAF_CHECK(x.core.is_ready());
}

CAF_TEST(a leader in maintenance transfers leadership to a voter outside maintenance) {
  auto x = leader_of_three();
  x.core.step(maintenance_of({1, 2}));
  CAF_CHECK(pass(x, milliseconds{300}, {2, 3}) == std::vector{raft_id{3}});
  CAF_CHECK(x.core.is_transferring_leadership());
}

CAF_TEST(a leader in maintenance keeps its leadership while no other node can take it) {
  auto x = leader_of_three();
  x.core.step(maintenance_of({1, 2}));
  CAF_CHECK(pass(x, milliseconds{10'000}, {2}).empty()); // node 3 is down
  CAF_CHECK(x.core.is_ready() && !x.core.is_transferring_leadership());
  x.core.step(maintenance_of({1}));
  CAF_CHECK(pass(x, milliseconds{300}, {2}) == std::vector{raft_id{2}});
}

CAF_TEST(a leader in maintenance accepts proposals again if its successor does not campaign) {
  auto x = leader_of_three();
  time_span timeout = x.core.options().end_election_timeout;
  x.core.step(maintenance_of({1, 2}));
  CAF_CHECK_EQUAL(pass(x, timeout + milliseconds{200}, {2, 3}).size(), 1u);
  CAF_CHECK(x.core.is_ready() && !x.core.is_transferring_leadership());
  CAF_CHECK(pass(x, 3 * timeout, {2, 3}).empty());
  CAF_CHECK_EQUAL(pass(x, 2 * timeout, {2, 3}).size(), 1u);
}

CAF_TEST(a leader whose maintenance ends before the transfer keeps leading) {
  auto x = leader_of_three();
  x.core.step(maintenance_of({1}));
  x.core.step(maintenance_of({}));
  CAF_CHECK(pass(x, milliseconds{5'000}, {2, 3}).empty());
  CAF_CHECK(x.core.is_ready());
}

CAF_TEST(a group does not become quiescent before its leader in maintenance has transferred leadership) {
  auto x = leader_of_three(true, true);
  CAF_CHECK(pass(x, milliseconds{900}, {2, 3}).empty()); // a new leader waits, but stays active
  CAF_CHECK(!pass(x, milliseconds{300}, {2, 3}).empty());
}

CAF_TEST(a quiescent leader wakes up for its maintenance) {
  auto x = leader_of_three(true);
  pass(x, milliseconds{3'000}, {2, 3});
  CAF_REQUIRE(x.core.is_quiesced());
  x.core.step(maintenance_of({2}));
  CAF_CHECK(x.core.is_quiesced()); // another node does not matter
  x.core.step(maintenance_of({1, 2}));
  CAF_CHECK(pass(x, milliseconds{300}, {2, 3}) == std::vector{raft_id{3}});
}

CAF_TEST(a leader does not transfer to a named node in maintenance) {
  auto x = leader_of_three();
  x.core.step(maintenance_of({2}));
  x.core.step(leader_transfer_input{proposal_id{9}, raft_id{2}});
  x.carry_out();
  CAF_REQUIRE(!x.replies.empty());
  CAF_CHECK_EQUAL(x.replies.back().code, status::errored);
  CAF_CHECK(!x.core.is_transferring_leadership());
}

CAF_TEST(a node in maintenance follows the request of a leader without another successor) {
  owner x{options_for({1, 2, 3})};
  x.core.step(maintenance_of({1, 3}));
  x.receive(2, 1, heartbeat{});
  x.carry_out();
  x.receive(2, 1, timeout_now{});
  CAF_CHECK(asks_for_votes(x.carry_out()));
}
