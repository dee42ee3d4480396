// Quarantine of a replica with a log that may lack acknowledged entries.
#define CAF_SUITE raft_core
#include "tests/unit/raft/core_owner.hpp"

using namespace kommander;
using namespace kommander::core_tests;

namespace {

/// True if the core grants a vote in a new term.
bool votes(owner& x) {
  x.receive(2, x.core.current_term().value() + 1, vote_request{false, true, {log_index{9}, raft_term{9}}});
  for (const auto& message : x.carry_out())
    if (const auto* reply = std::get_if<vote_reply>(&message.body); reply != nullptr && reply->granted)
      return true;
  return false;
}

/// Returns the response of a leader with `last` entries, which counts all of them as durable on the asking node.
catch_up_reply reply_of_leader(const std::vector<raft_message>& messages, std::uint64_t last) {
  for (const auto& x : messages)
    if (const auto* request = std::get_if<catch_up_request>(&x.body))
      return {request->nonce, true, log_index{last}, log_index{last}};
  CAF_FAIL("the leader is not asked");
}

} // namespace

CAF_TEST(a replica that may lack entries votes only when it has those of its leader) {
  std::vector<raft_core_start> causes(3);
  for (auto& cause : causes)
    cause.recovered = recovered_log(1);
  causes[0].incomplete = true;
  causes[1].recovered.state.incomplete = true;
  causes[2].recovered.damaged_at = log_index{2};
  for (const auto& cause : causes) {
    owner x{options_for({1, 2, 3}), cause};
    auto first = x.core.take_output();
    CAF_REQUIRE(first.state.has_value());
    CAF_CHECK(first.state->incomplete);
    CAF_CHECK_EQUAL(first.truncate_from, cause.recovered.damaged_at);
    x.core.step(write_durable_input{first.write});
    x.advance(3 * x.core.options().end_election_timeout);
    CAF_CHECK(std::holds_alternative<follower>(x.core.role()));
    CAF_CHECK(!votes(x));
    auto term = x.core.current_term();
    auto of_leader = [&](std::uint64_t index) { return entry{log_index{index}, term, {}, entry_kind::noop, {}, {}}; };
    x.receive(2, term.value(), heartbeat{{}, 1});
    x.advance(x.core.options().heartbeat_interval);
    x.receive(2, term.value(), reply_of_leader(x.carry_out(), 3));
    x.receive(2, term.value(), append_request{{log_index{1}, raft_term{1}}, {}, {of_leader(2)}});
    x.carry_out();
    CAF_CHECK(x.core.is_quarantined());
    x.receive(2, term.value(), append_request{{log_index{2}, term}, {}, {of_leader(3)}});
    x.carry_out();
    CAF_CHECK(!x.core.is_quarantined());
    CAF_CHECK(votes(x));
  }
}

CAF_TEST(a disk is a stale copy if the leader has counted more acknowledgements) {
  for (std::uint64_t counted : {1u, 3u}) {
    raft_core_start start;
    start.recovered = recovered_log(1);
    start.verify = true;
    owner x{options_for({1, 2, 3}), std::move(start)};
    x.receive(2, 4, heartbeat{{}, 1});
    x.advance(x.core.options().heartbeat_interval);
    x.receive(2, 4, reply_of_leader(x.carry_out(), counted));
    CAF_CHECK_EQUAL(x.core.is_quarantined(), counted > 1);
  }
}

CAF_TEST(a core without its term and vote does not run) {
  auto older = recovered_log(5); // its last term is above the recovered one
  older.state = {};
  recovered_partition damaged;
  damaged.vote_lost = true;
  for (const auto& found : {older, damaged}) {
    owner x{options_for({1, 2, 3}), found};
    CAF_CHECK(x.core.has_failed());
    CAF_CHECK(x.carry_out().empty());
  }
}

CAF_TEST(a leader does not count on a quarantined voter) {
  owner x{options_for({1, 2, 3})};
  x.lead();
  auto beat = [&](bool quarantined) {
    x.advance(x.core.options().heartbeat_interval);
    for (const auto& message : x.carry_out())
      if (const auto* y = std::get_if<heartbeat>(&message.body); y != nullptr && message.to == raft_id{2})
        x.receive(2, x.core.current_term().value(), heartbeat_reply{y->round, false, false, quarantined});
    x.carry_out();
  };
  auto is_healthy = [&] {
    const auto& self = std::get<leader>(x.core.role());
    return self.is_healthy(self.peers.at(raft_id{2}));
  };
  beat(true);
  CAF_CHECK(!is_healthy());
  beat(false);
  CAF_CHECK(is_healthy());
  beat(true);
  CAF_CHECK(!is_healthy());
  x.receive(2, x.core.current_term().value(), heartbeat_reply{1}); // a late one
  CAF_CHECK(!is_healthy());
}

CAF_TEST(a transfer prefers a voter that may campaign) {
  for (std::uint64_t quarantined : {2, 3}) {
    owner x{options_for({1, 2, 3})};
    x.lead();
    x.core.step(leader_transfer_input{proposal_id{8}, {}});
    for (const auto& message : x.carry_out())
      if (const auto* y = std::get_if<heartbeat>(&message.body))
        x.receive(message.to.value(), x.core.current_term().value(),
                  heartbeat_reply{y->round, false, false, message.to == raft_id{quarantined}});
    std::vector<raft_id> called;
    for (const auto& message : x.carry_out())
      if (std::holds_alternative<timeout_now>(message.body))
        called.push_back(message.to);
    CAF_CHECK(called == std::vector{raft_id{5 - quarantined}});
  }
}

CAF_TEST(a follower reports whether its log may lack entries) {
  for (bool verifies : {false, true}) {
    raft_core_start start;
    start.verify = verifies;
    owner x{options_for({1, 2, 3}), std::move(start)};
    auto says = [&] {
      x.receive(2, 1, heartbeat{{}, 5});
      for (const auto& message : x.carry_out())
        if (const auto* reply = std::get_if<heartbeat_reply>(&message.body))
          return reply->quarantined;
      CAF_FAIL("no response");
    };
    CAF_CHECK_EQUAL(says(), verifies);
    if (!verifies)
      continue;
    x.advance(x.core.options().heartbeat_interval);
    x.receive(2, 1, reply_of_leader(x.carry_out(), 0));
    CAF_CHECK(!says());
  }
}

CAF_TEST(a replica votes only after the response of its state machine or when that hangs) {
  for (auto hangs : {false, true}) {
    raft_core_start start;
    start.recovered = recovered_log(1);
    start.awaits_machine = true;
    owner x{options_for({1, 2, 3}), start};
    x.advance(3 * x.core.options().end_election_timeout);
    CAF_CHECK(std::holds_alternative<follower>(x.core.role()));
    CAF_CHECK(!votes(x));
    hangs ? x.core.step(apply_stall_input{true}) : x.core.step(machine_index_input{log_index{1}});
    CAF_CHECK(votes(x));
  }
}

CAF_TEST(a single voter does not lead with a log that is shorter than its state machine) {
  for (std::uint64_t held : {3u, 4u}) {
    raft_core_start start;
    start.recovered = recovered_log(3);
    start.awaits_machine = true;
    owner x{options_for({1}), start};
    x.advance(milliseconds{100});
    x.carry_out();
    CAF_CHECK_EQUAL(x.core.log().last().value(), 3u); // a no-op would hide a part of the loss
    x.core.step(machine_index_input{log_index{held}});
    x.carry_out();
    CAF_CHECK_EQUAL(x.core.is_leader(), held == 3);
  }
}

CAF_TEST(an unconfirmed replica needs responses until the other voters have no majority with its old process) {
  for (auto [voters, needed] : {std::pair{1u, 0u}, {2u, 1u}, {3u, 2u}, {4u, 2u}, {5u, 3u}, {7u, 4u}}) {
    group_configuration group;
    for (std::uint64_t i = 1; i <= voters; ++i)
      group.voters.emplace_back(i);
    vote_restrictions doubts{true};
    unsigned responses = 0;
    while (!doubts.try_finish_poll(group, raft_id{1}))
      doubts.record_response(raft_id{++responses + 1u}, {});
    CAF_CHECK_EQUAL(responses, needed);
  }
}
