// Attempts for reads that begin before earlier ones have their responses.
#define CAF_SUITE raft_core_overlap
#include <caf/test/unit_test.hpp>

#include "tests/unit/raft/core_owner.hpp"

using namespace kommander;
using namespace kommander::core_tests;

namespace {

struct overlapping : owner {
  overlapping() : owner{options_for({1, 2, 3})} {
    lead();
    advance(milliseconds{100});
    respond(2, self().round);
    respond(3, self().round);
    first = self().round + 1;
  }

  [[nodiscard]] const leader& self() const {
    return std::get<leader>(core.role());
  }

  std::vector<raft_message> respond(std::uint64_t from, std::uint64_t round) {
    receive(from, core.current_term().value(), heartbeat_reply{round});
    return carry_out();
  }

  /// Begins a round for the reads that wait.
  void overlap() {
    core.step(overlap_reads_input{});
    carry_out();
  }

  void read(std::uint64_t count) {
    for (std::uint64_t id = 1; id <= count; ++id) {
      core.step(read_input{proposal_id{id}});
      overlap();
    }
  }

  void ask(std::uint64_t request) {
    receive(2, core.current_term().value(), read_index_request{request});
    overlap();
  }

  std::uint64_t first = 0; ///< First round for reads.
};

} // namespace

CAF_TEST_FIXTURE_SCOPE(overlap_tests, overlapping)

CAF_TEST(a round confirms the reads before it and no later one) {
  read(5);
  overlap(); // no read waits for a round
  CAF_CHECK_EQUAL(self().round, first + 4);
  respond(2, first);
  CAF_CHECK_EQUAL(replies.size(), 1u);
  respond(3, first + 3);
  CAF_CHECK_EQUAL(replies.size(), 4u);
}

CAF_TEST(a peer that owes only overlapping rounds counts as active until it misses periodic ones) {
  read(20);
  CAF_CHECK(self().is_healthy(self().peers.at(raft_id{2})));
  for (auto i = 0; i < 10; ++i) { // further reads do not delay the periodic rounds
    advance(milliseconds{50});
    read(1);
  }
  CAF_CHECK(!self().is_healthy(self().peers.at(raft_id{2})));
}

CAF_TEST(each request of a peer is confirmed by a round after it) {
  for (std::uint64_t request = 1; request <= 3; ++request)
    ask(request);
  std::vector<std::uint64_t> confirmed;
  for (const auto& each : respond(3, first + 1))
    if (const auto* reply = std::get_if<read_index_reply>(&each.body))
      confirmed.push_back(reply->request);
  CAF_CHECK((confirmed == std::vector<std::uint64_t>{1, 2}));
}

CAF_TEST(the waiting requests of a peer are bounded) {
  for (std::uint64_t request = 1; request <= 2 * peer_reads_max; ++request)
    ask(request);
  CAF_CHECK_EQUAL(self().peer_reads.size(), peer_reads_max);
}

CAF_TEST_FIXTURE_SCOPE_END()
