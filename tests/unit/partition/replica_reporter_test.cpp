/// Reports of a replica to its node, and its status.
#define CAF_SUITE replica_reporter
#include "actors/partition/replica_reporter.hpp"

#include <caf/test/unit_test.hpp>

#include "tests/unit/partition/lone_replica.hpp"

using namespace kommander;

CAF_TEST(the node learns each change once) {
  test::lone_replica x;
  replica_reporter part{x.replica, x.machine, x.parts};
  CAF_CHECK(!part.report_restored());
  x.start();
  CAF_CHECK(part.report_restored() && !part.report_restored());
  for (auto i = 0; i < 2; ++i)
    x.run([&] { part.report(); });
  CAF_REQUIRE_EQUAL(x.leaderships.size(), 1u);
  CAF_CHECK(x.leaderships[0].leader == x.n1 && x.leaderships[0].ready && part.was_reported_leader());
}

CAF_TEST(a leader with a halted state machine is not ready and names the reason) {
  test::lone_replica x;
  replica_reporter part{x.replica, x.machine, x.parts};
  x.start();
  auto poison = x.write("poison");
  x.run([&] { part.report(); });
  CAF_CHECK(!x.leaderships.at(0).ready && x.leaderships[0].halted == x.machine.halted()->reason);
  auto shown = part.describe({});
  CAF_CHECK(!shown.ready && shown.failure == x.machine.halted()->reason && shown.applied < poison);
}

CAF_TEST(wall clocks that are wrong in different elections form no majority) {
  using namespace std::chrono_literals;
  constexpr std::uint64_t day = 86'400'000;
  test::lone_replica x{{test::lone_replica::n1, test::lone_replica::n2, test::lone_replica::n3}};
  replica_reporter part{x.replica, x.machine, x.parts};
  x.start();
  auto vote = [&](raft_id voter, raft_term term, std::uint64_t ahead) {
    x.run([&] {
      vote_reply reply{false, true, wall_milliseconds() + ahead};
      part.on_vote(voter, term, reply);
      x.replica.step(raft_message{x.p, voter, x.n1, term, reply});
      part.report();
    });
  };
  for (auto voter : {x.n2, x.n3}) {
    auto before = x.core.current_term();
    for (auto i = 0; i < 1000 && x.core.current_term() == before; ++i) {
      x.tick(50ms);
      if (!x.core.is_leader())
        x.run([&] { x.replica.step(raft_message{x.p, voter, x.n1, before + 1, vote_reply{true, true}}); });
    }
    vote(voter, x.core.current_term(), 2 * day);
    CAF_REQUIRE(x.core.is_leader());
    vote(x.n2, before, 2 * day); // delayed
    CAF_CHECK(x.parts.clock->uncertainty() > 24h);
  }
  vote(x.n2, x.core.current_term(), 0); // a late vote settles it
  CAF_CHECK(x.parts.clock->uncertainty() == 0ms);
  auto time = x.parts.clock->milliseconds(x.replica.now());
  CAF_CHECK(wall_milliseconds() - day < time && time < wall_milliseconds() + day);
}
