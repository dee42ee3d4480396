// Conditions for the start and end of a core's quiescence. The stories show whole groups.
#define CAF_SUITE raft_core
#include "tests/unit/raft/core_owner.hpp"

#include <functional>

using namespace kommander;
using namespace kommander::core_tests;

namespace {

constexpr milliseconds quiet{500};

using causes_of_waking = std::vector<std::function<void(owner&)>>;

/// Returns the requests of clients, which wake a quiescent core, and `others`.
causes_of_waking clients_and(const causes_of_waking& others) {
  causes_of_waking all{
    [](owner& x) { x.core.step(proposal(1, {"a"})); },
    [](owner& x) {
      x.core.step(read_input{proposal_id{1}, read_policy::leader});
    },
    [](owner& x) {
      x.core.step(read_input{proposal_id{1}, read_policy::follower});
    },
  };
  all.insert(all.end(), others.begin(), others.end());
  return all;
}

raft_core_options sleepy(std::initializer_list<std::uint64_t> voters) {
  auto options = options_for(voters);
  options.enable_quiescence = true;
  options.quiesce_after = quiet;
  return options;
}

/// Responds to the leader's messages: all peers are up to date, and those in `sleepers` become quiescent on request.
void respond_to_all(owner& x, const std::vector<raft_message>& messages, const std::vector<std::uint64_t>& sleepers) {
  for (const auto& each : messages) {
    auto term = each.term.value();
    auto peer = each.to.value();
    if (const auto* beat = std::get_if<heartbeat>(&each.body)) {
      auto sleeps = beat->sleep && std::find(sleepers.begin(), sleepers.end(), peer) != sleepers.end();
      x.receive(peer, term, heartbeat_reply{beat->round, sleeps});
    } else if (const auto* append = std::get_if<append_request>(&each.body)) {
      x.receive(peer, term, append_reply{false, append->previous.index + append->entries.size(), {}, {}});
    }
  }
}

void run(owner& x, time_span span, const std::vector<std::uint64_t>& sleepers) {
  for (time_span passed{0}; passed < span; passed += milliseconds{50}) {
    x.advance(milliseconds{50});
    respond_to_all(x, x.carry_out(), sleepers);
  }
}

struct sleeper : owner {
  explicit sleeper(raft_core_options options = sleepy({1, 2, 3})) : owner{std::move(options)} {
    lead();
    run(*this, 4 * quiet, {2, 3});
    CAF_REQUIRE(core.is_quiesced());
    carry_out();
  }
};

std::size_t count_heartbeats(const std::vector<raft_message>& messages, bool sleep) {
  return static_cast<std::size_t>(std::count_if(messages.begin(), messages.end(), [sleep](const raft_message& x) {
    const auto* beat = std::get_if<heartbeat>(&x.body);
    return beat != nullptr && beat->sleep == sleep;
  }));
}

} // namespace

// -- leaders --------------------------------------------------------------------------------------------------------

CAF_TEST(a quiescent leader needs no ticks and sends nothing) {
  sleeper x;
  CAF_CHECK(x.core.next_deadline() == time_point::max());
  x.advance(milliseconds{60'000});
  CAF_CHECK(!x.core.has_output());
  CAF_CHECK(x.core.is_ready());
}

CAF_TEST(a quiescent core keeps no entries in memory) {
  owner x{sleepy({1, 2, 3})};
  x.lead();
  CAF_CHECK(x.core.log().memory_bytes() > 0);
  run(x, 4 * quiet, {2, 3});
  CAF_REQUIRE(x.core.is_quiesced());
  x.carry_out();
  CAF_CHECK_EQUAL(x.core.log().memory_bytes(), 0u);
}

CAF_TEST(a leader waits for an idle time before it quiesces) {
  owner x{sleepy({1, 2, 3})};
  x.lead();
  auto begin = x.now;
  std::size_t wishes = 0;
  for (; wishes == 0 && x.now < begin + milliseconds{5000};) {
    x.advance(milliseconds{50});
    auto messages = x.carry_out();
    wishes = count_heartbeats(messages, true);
    respond_to_all(x, messages, {});
    CAF_CHECK(wishes == 0 || x.now - begin >= quiet);
  }
  CAF_CHECK_EQUAL(wishes, 2u);
}

CAF_TEST(a leader quiesces only when all peers have) {
  owner x{sleepy({1, 2, 3})};
  x.lead();
  run(x, 10 * quiet, {2});
  CAF_CHECK(!x.core.is_quiesced());
  run(x, quiet, {2, 3});
  CAF_CHECK(x.core.is_quiesced());
}

CAF_TEST(a single voter quiesces by itself) {
  owner x{sleepy({1})};
  x.lead();
  run(x, 2 * quiet, {});
  CAF_CHECK(x.core.is_quiesced());
}

CAF_TEST(no core quiesces without the option) {
  auto options = sleepy({1, 2, 3});
  options.enable_quiescence = false;
  owner x{options};
  x.lead();
  std::size_t wishes = 0;
  for (int i = 0; i < 100; ++i) {
    x.advance(milliseconds{50});
    auto messages = x.carry_out();
    wishes += count_heartbeats(messages, true);
    respond_to_all(x, messages, {2, 3});
  }
  CAF_CHECK_EQUAL(wishes, 0u);
  CAF_CHECK(!x.core.is_quiesced());

  owner y{options, recovered_log(3, 3), 1, log_index{3}};
  y.receive(2, 1, heartbeat{{log_index{3}, raft_term{1}}, 1, true});
  CAF_CHECK(!y.core.is_quiesced());
}

CAF_TEST(an old heartbeat does not quiesce a follower during an import) {
  owner x{sleepy({1, 2, 3}), recovered_log(3, 3), 1, log_index{3}};
  x.receive(2, 1, heartbeat{{log_index{3}, raft_term{1}}, 1});
  x.carry_out();
  snapshot_chunk chunk;
  chunk.session = 7;
  chunk.position = {log_index{9}, raft_term{1}};
  chunk.data = bytes{"state"};
  chunk.last = true;
  chunk.digest = chain_digest(0, chunk);
  x.receive(2, 1, chunk);
  auto out = x.core.take_output();
  CAF_REQUIRE_EQUAL(out.snapshot_writes.size(), 1u);
  auto session = out.snapshot_writes[0].session;
  x.core.step(snapshot_stored_input{session, 5});
  x.receive(2, 1, heartbeat{{log_index{3}, raft_term{1}}, 1, true});
  CAF_CHECK(!x.core.is_quiesced());
  CAF_CHECK(x.core.take_output().snapshot_closed.empty());
  x.core.step(snapshot_imported_input{session, true});
  CAF_CHECK(x.core.take_output().install.has_value());
  CAF_CHECK_EQUAL(x.core.applied_index().value(), 9u);
}

CAF_TEST(entries that are not applied keep a leader active) {
  owner x{sleepy({1, 2, 3})};
  x.lead();
  x.core.step(proposal(1, {"a"}));
  log_index handed_out;
  for (int i = 0; i < 100; ++i) {
    x.advance(milliseconds{50});
    while (x.core.has_output()) {
      auto output = x.core.take_output();
      if (output.needs_write())
        x.core.step(write_durable_input{output.write});
      if (!output.apply.empty())
        handed_out = output.apply.back().index;
      respond_to_all(x, output.messages, {2, 3});
    }
  }
  CAF_REQUIRE_EQUAL(handed_out, x.core.log().last());
  CAF_CHECK(!x.core.is_quiesced());
  x.core.step(applied_input{handed_out});
  run(x, 4 * quiet, {2, 3});
  CAF_CHECK(x.core.is_quiesced());
}

CAF_TEST(requests and messages of active nodes wake a quiescent leader) {
  auto causes = clients_and({
    [](owner& x) {
      x.core.step(leader_transfer_input{proposal_id{1}, raft_id{2}});
    },
    [](owner& x) { x.core.step(step_down_input{proposal_id{1}}); },
    [](owner& x) {
      x.core.step(change_configuration_input{proposal_id{1}, {raft_id{1}, raft_id{2}, raft_id{3}}, {raft_id{4}}});
    },
    [](owner& x) { x.core.step(peer_suspected_input{raft_id{3}}); },
    [](owner& x) { x.receive(2, x.core.current_term().value(), heartbeat_reply{}); },
    [](owner& x) { x.receive(2, 0, heartbeat_reply{}); }, // a new node
    [](owner& x) {
      x.receive(2, x.core.current_term().value(), heartbeat_reply{1, false});
    },
    [](owner& x) {
      x.receive(2, x.core.current_term().value(), append_reply{false, log_index{1}, {}, {}});
    },
    [](owner& x) {
      x.receive(2, x.core.current_term().value(), append_reply{true, log_index{1}, {}, {}});
    },
    [](owner& x) { x.receive(2, x.core.current_term().value(), read_index_request{1}); },
    [](owner& x) {
      x.receive(2, x.core.current_term().value() + 1, vote_request{true, false, {}});
    },
    [](owner& x) {
      x.receive(2, x.core.current_term().value() + 1, vote_request{false, false, {}});
    },
    [](owner& x) {
      x.receive(2, x.core.current_term().value(), catch_up_request{1, {}});
    },
  });
  for (std::size_t i = 0; i < causes.size(); ++i) {
    CAF_MESSAGE("cause " << i);
    sleeper x;
    causes[i](x);
    CAF_CHECK(!x.core.is_quiesced());
    CAF_CHECK(x.core.next_deadline() < time_point::max());
    CAF_CHECK(count_heartbeats(x.carry_out(), false) >= 2);
  }
}

CAF_TEST(other messages do not wake a quiescent leader) {
  sleeper x;
  x.core.step(read_input{proposal_id{1}, read_policy::local});
  x.core.step(peer_suspected_input{raft_id{9}});
  x.receive(2, x.core.current_term().value(), heartbeat_reply{1, true});
  x.receive(9, x.core.current_term().value(), heartbeat_reply{});
  CAF_CHECK(x.core.is_quiesced());
}

CAF_TEST(responses to an earlier round do not quiesce a leader) {
  sleeper x;
  auto old_round = std::get<leader>(x.core.role()).round;
  auto term = x.core.current_term().value();
  x.core.step(peer_suspected_input{raft_id{3}});
  run(x, 4 * quiet, {3});
  x.receive(2, term, heartbeat_reply{old_round, true});
  CAF_CHECK(!x.core.is_quiesced());
  run(x, quiet, {2, 3});
  CAF_CHECK(x.core.is_quiesced());
}

CAF_TEST(a call of an active follower restarts the idle time) {
  owner x{sleepy({1, 2, 3})};
  x.lead();
  run(x, 2 * quiet, {2});
  x.receive(2, x.core.current_term().value(), heartbeat_reply{});
  x.advance(milliseconds{100});
  auto messages = x.carry_out();
  CAF_CHECK_EQUAL(count_heartbeats(messages, true), 0u);
  CAF_CHECK_EQUAL(count_heartbeats(messages, false), 2u);
}

// -- followers ------------------------------------------------------------------------------------------------------

namespace {

/// Quiescent follower of node 2 in term 1 with three entries.
struct sleeping_follower : owner {
  sleeping_follower() : owner{sleepy({1, 2, 3}), recovered_log(3, 3), 1, log_index{3}} {
    receive(2, 1, heartbeat{{log_index{3}, raft_term{1}}, 1, true});
    CAF_REQUIRE(core.is_quiesced());
    core.take_output();
  }
};

} // namespace

CAF_TEST(a quiescent follower needs no ticks and never campaigns) {
  sleeping_follower x;
  CAF_CHECK(x.core.next_deadline() == time_point::max());
  x.advance(milliseconds{60'000});
  CAF_CHECK(x.core.is_quiesced());
  CAF_CHECK(x.core.leader_id() == raft_id{2});
}

CAF_TEST(a follower that wakes up starts its timer and calls its leader) {
  auto causes = clients_and({
    [](owner& x) { x.core.step(peer_suspected_input{raft_id{2}}); },
    [](owner& x) {
      x.receive(3, 2, vote_request{true, false, {log_index{3}, raft_term{1}}});
    },
    [](owner& x) {
      x.receive(3, 2, vote_request{false, false, {log_index{3}, raft_term{1}}});
    },
    [](owner& x) { x.receive(2, 1, heartbeat_reply{}); }, // the leader itself has restarted
  });
  for (std::size_t i = 0; i < causes.size(); ++i) {
    CAF_MESSAGE("cause " << i);
    sleeping_follower x;
    x.now += milliseconds{60'000};
    x.core.tick(x.now);
    causes[i](x);
    CAF_CHECK(!x.core.is_quiesced());
    CAF_CHECK(x.core.next_deadline() <= x.now + milliseconds{2000});
    auto messages = x.carry_out();
    CAF_CHECK(std::any_of(messages.begin(), messages.end(), [](const raft_message& each) {
      return each.to == raft_id{2} && each.body == raft_message_body{heartbeat_reply{}};
    }));
    x.now += milliseconds{2000};
    x.core.tick(x.now - milliseconds{1000}); // two steps, because one would count as a pause
    x.core.tick(x.now);
    CAF_CHECK(std::holds_alternative<pre_candidate>(x.core.role()));
  }
}

CAF_TEST(a suspicion of another node does not wake a quiescent follower) {
  sleeping_follower x;
  x.core.step(peer_suspected_input{raft_id{3}});
  x.core.step(read_input{proposal_id{1}, read_policy::local});
  CAF_CHECK(x.core.is_quiesced());
}

CAF_TEST(a follower with a waiting caller does not quiesce) {
  owner x{sleepy({1, 2, 3}), recovered_log(3, 3), 1, log_index{3}};
  x.receive(2, 1, heartbeat{{log_index{3}, raft_term{1}}, 1});
  x.core.step(read_input{proposal_id{1}, read_policy::follower});
  x.receive(2, 1, heartbeat{{log_index{3}, raft_term{1}}, 2, true});
  CAF_CHECK(!x.core.is_quiesced());
}

CAF_TEST(a follower that reads entries for its state machine does not quiesce) {
  owner x{sleepy({1, 2, 3}), recovered_log(3, 3)};
  auto beat = heartbeat{{log_index{3}, raft_term{1}}, 1, true};
  x.receive(2, 1, beat);
  CAF_CHECK(!x.core.is_quiesced());
  CAF_CHECK_EQUAL(x.core.take_output().reads.size(), 1u);
  x.core.step(entries_read_input{{}, {}}); // the read has failed
  x.receive(2, 1, beat);
  CAF_CHECK(!x.core.is_quiesced());
  x.advance(milliseconds{50});
  CAF_REQUIRE_EQUAL(x.core.take_output().reads.size(), 1u);
  std::vector<entry> entries;
  for (std::uint64_t i = 1; i <= 3; ++i)
    entries.push_back({log_index{i}, raft_term{1}, {}, entry_kind::command, "text", bytes{"a"}});
  x.core.step(entries_read_input{{}, std::move(entries)});
  x.carry_out();
  CAF_CHECK_EQUAL(x.core.applied_index(), log_index{3});
  x.receive(2, 1, beat);
  CAF_CHECK(x.core.is_quiesced());
}

CAF_TEST(a quiescent follower votes for its restarted leader and rejects others) {
  for (std::uint64_t candidate : {2, 3}) {
    sleeping_follower x;
    x.now += milliseconds{60'000};
    x.core.tick(x.now);
    x.receive(candidate, 2, vote_request{true, false, {log_index{3}, raft_term{1}}});
    auto messages = x.carry_out();
    auto grants = std::any_of(messages.begin(), messages.end(), [](const raft_message& each) {
      const auto* reply = std::get_if<vote_reply>(&each.body);
      return reply != nullptr && reply->granted;
    });
    CAF_CHECK_EQUAL(grants, candidate == 2);
    CAF_CHECK(!x.core.is_quiesced());
  }
}
