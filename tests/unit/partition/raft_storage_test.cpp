/// Votes and entries on their way to the log's writer, and its responses.
#define CAF_SUITE raft_storage
#include "actors/partition/raft_storage.hpp"

#include <caf/test/unit_test.hpp>

#include "tests/unit/partition/lone_replica.hpp"

using namespace kommander;

namespace {

struct fixture : test::lone_replica {
  using lone_replica::lone_replica;

  void store(raft_output& out) override {
    part.write(out, machine.delivery.handled());
  }

  void end_write(const std::string& why = {}) {
    run([&] { part.on_written({p, writes.back().sequence, why}); });
  }

  void ask_for_vote() {
    start();
    run([&] { replica.step(raft_message{p, n2, n1, raft_term{5}, vote_request{false, true, {}}}); });
  }

  void lead() {
    start();
    while (part.is_writing())
      end_write();
  }

  [[nodiscard]] bool has_voted() const {
    return std::ranges::any_of(sent, [](const raft_message& message) {
      const auto* reply = std::get_if<vote_reply>(&message.body);
      return reply != nullptr && reply->granted;
    });
  }

  raft_storage part{replica, parts};
};

const std::vector<raft_id> three{fixture::n1, fixture::n2, fixture::n3};

} // namespace

CAF_TEST(a vote leaves only after the response of the writer) {
  fixture x{three};
  x.ask_for_vote();
  CAF_REQUIRE(!x.writes.empty() && x.writes.back().work.state);
  CAF_CHECK(x.writes.back().work.state->current_term == raft_term{5} && x.writes.back().work.state->voted_for == x.n2);
  CAF_CHECK(x.part.is_writing() && !x.has_voted());
  x.end_write();
  CAF_CHECK(!x.part.is_writing() && x.has_voted());
}

CAF_TEST(a vote never leaves after a failed write) {
  fixture x{three};
  x.ask_for_vote();
  x.end_write("the disk is broken");
  CAF_CHECK(x.core.has_failed() && !x.has_voted());
}

CAF_TEST(the stored commit index covers only delivered entries) {
  fixture x;
  x.lead();
  x.script->holds = true;
  auto delivered = x.core.log().last();
  for (std::uint64_t i = 0; i < raft_storage::commit_hint_interval + 2; ++i) {
    x.write("a");
    CAF_CHECK(!x.writes.back().work.commit);
    x.end_write();
  }
  CAF_REQUIRE(x.core.commit_index() > delivered + raft_storage::commit_hint_interval);
  x.run([&] { CAF_CHECK(x.part.persist_delivered_index(x.machine.delivery.handled())); });
  CAF_CHECK(x.writes.back().work.commit == delivered);
  x.end_write();
  CAF_CHECK(!x.part.persist_delivered_index(delivered));
}
