// Leaders and candidates that are in no known configuration.
#define CAF_SUITE raft_core
#include "tests/unit/raft/core_owner.hpp"

using namespace kommander;
using namespace kommander::core_tests;

namespace {

constexpr std::uint64_t unknown_node = 9;
constexpr auto timeout = milliseconds{4000}; ///< Twice the longest election timeout.

const std::vector<raft_message_body> claims{
  append_request{{}, {}, {entry{log_index{1}, raft_term{2}, {}, entry_kind::noop, {}, {}}}},
  heartbeat{},
  snapshot_chunk{1, {log_index{9}, raft_term{2}}, {}, {}, 0, bytes{"x"}, 1, true},
  vote_request{false, false, {log_index{9}, raft_term{9}}},
  vote_request{false, true, {log_index{9}, raft_term{9}}},
};

struct belief {
  raft_term term;
  raft_id leader;
  bool leads;
  std::size_t responses;

  friend bool operator==(const belief&, const belief&) = default;
};

belief belief_of(owner& x) {
  return {x.core.current_term(), x.core.leader_id(), x.core.is_leader(), x.carry_out().size()};
}

/// True if `body` from an unknown node is counted, but changes nothing and gets no response.
bool is_ignored(owner& x, std::uint64_t term, const raft_message_body& body) {
  x.carry_out();
  auto before = belief_of(x);
  auto counted = x.core.unknown_senders_rejected();
  x.receive(unknown_node, term, body);
  return belief_of(x) == before && x.core.unknown_senders_rejected() == counted + 1;
}

/// Passes time with heartbeats of a known leader.
void hear_leader(owner& x, time_span span) {
  for (; span.count() > 0; span -= milliseconds{500}) {
    x.receive(2, 1, heartbeat{});
    x.advance(milliseconds{500});
  }
  x.receive(2, 1, heartbeat{});
}

} // namespace

CAF_TEST(an unknown node does not lead followers that hear a leader) {
  owner x{options_for({1, 2, 3})};
  for (int i = 0; i < 3; ++i) {
    hear_leader(x, 2 * timeout);
    for (const auto& claim : claims)
      for (auto term : {1u, 2u, 1000u})
        CAF_CHECK(is_ignored(x, term, claim));
  }
}

CAF_TEST(an unknown node does not depose a leader) {
  owner x{options_for({1})};
  x.lead();
  x.advance(3 * timeout);
  for (const auto& claim : claims)
    for (auto ahead : {0u, 1u, 1000u})
      CAF_CHECK(is_ignored(x, x.core.current_term().value() + ahead, claim));
}

CAF_TEST(without check quorum an unknown node of a later term deposes a leader) {
  auto options = options_for({1});
  options.enable_check_quorum = false;
  owner x{options};
  x.lead();
  CAF_CHECK(is_ignored(x, x.core.current_term().value(), heartbeat{}));
  x.receive(unknown_node, 7, heartbeat{});
  CAF_CHECK(x.core.leader_id() == raft_id{unknown_node});
}

CAF_TEST(a response of an unknown node deposes no leader) {
  owner x{options_for({1, 2, 3})};
  x.lead();
  auto before = belief_of(x);
  for (const auto& body : std::vector<raft_message_body>{
         append_reply{true, log_index{1}, {}, {}}, append_reply{}, heartbeat_reply{}, heartbeat_reply{1, true},
         vote_reply{false, true}, vote_reply{true, false}, snapshot_reply{}, timeout_now{}, read_index_reply{}})
    x.receive(unknown_node, 1000, body);
  CAF_CHECK(belief_of(x) == before);
}

CAF_TEST(an unknown leader is accepted only after a long time without a leader) {
  for (const auto& claim : claims) {
    owner x{options_for({1, 2, 3})};
    hear_leader(x, milliseconds{1000});
    x.advance(timeout - milliseconds{1});
    CAF_CHECK(is_ignored(x, 5, claim));
    x.advance(milliseconds{1});
    x.receive(unknown_node, 5, claim);
    CAF_CHECK(x.core.current_term() == raft_term{5});
  }
}

CAF_TEST(a node ignores unknown leaders after its start and after a pause) {
  owner x{options_for({1, 2, 3})};
  CAF_CHECK(is_ignored(x, 5, heartbeat{}));
  x.now += 10 * timeout;
  x.core.tick(x.now);
  CAF_CHECK(is_ignored(x, 5, heartbeat{}));
}

CAF_TEST(a node without a group keeps its first leader while it hears it) {
  owner x{options_for({})};
  x.receive(unknown_node, 3, heartbeat{});
  CAF_CHECK(x.core.leader_id() == raft_id{unknown_node});
  x.receive(8, 9, heartbeat{});
  CAF_CHECK(x.core.leader_id() == raft_id{unknown_node});
  x.receive(unknown_node, 4, heartbeat{}); // its own leader was elected again
  CAF_CHECK(x.core.current_term() == raft_term{4});
  x.advance(milliseconds{1000});
  x.receive(8, 9, heartbeat{});
  CAF_CHECK(x.core.leader_id() == raft_id{8});
}

CAF_TEST(a removed node is unknown as soon as its removal is committed) {
  owner x{options_for({1, 2, 3})};
  auto without_3 = encode(group_configuration::of({raft_id{1}, raft_id{2}}));
  x.receive(2, 1, append_request{{}, {}, {entry{log_index{1}, raft_term{1}, {}, entry_kind::config, {}, without_3}}});
  x.carry_out();
  x.receive(2, 1, heartbeat{{log_index{1}, raft_term{1}}});
  auto counted = x.core.unknown_senders_rejected();
  x.receive(3, 2, heartbeat{});
  CAF_CHECK(x.core.leader_id() == raft_id{2});
  CAF_CHECK_EQUAL(x.core.unknown_senders_rejected(), counted + 1);
}

CAF_TEST(a leader with an uncommitted removal is accepted) {
  owner x{options_for({1, 2, 3})};
  auto without_3 = encode(group_configuration::of({raft_id{1}, raft_id{2}}));
  x.receive(2, 1, append_request{{}, {}, {entry{log_index{1}, raft_term{1}, {}, entry_kind::config, {}, without_3}}});
  x.receive(3, 2, heartbeat{});
  CAF_CHECK(x.core.leader_id() == raft_id{3});
}
