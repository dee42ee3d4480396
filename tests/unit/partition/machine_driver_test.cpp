/// Entries for the state machine, its responses, and its halts.
#define CAF_SUITE machine_driver
#include "tests/unit/partition/lone_replica.hpp"

#include <caf/test/unit_test.hpp>

using namespace kommander;
using namespace std::chrono_literals;

CAF_TEST(the next entries follow the response to the last ones) {
  test::lone_replica x;
  x.start();
  x.script->holds = true;
  auto first = x.write("a");
  auto second = x.write("b");
  CAF_CHECK(x.script->heard == test::script_lines{"apply a"});
  CAF_CHECK(x.machine.settled() < first && x.machine.is_awaited() && x.machine.silent_for());
  x.release_machine();
  CAF_CHECK((x.script->heard == test::script_lines{"apply a", "apply b"}));
  CAF_CHECK(x.machine.settled() == second && !x.machine.is_awaited() && !x.machine.silent_for());
}

CAF_TEST(the reason of a rejected entry is kept for its caller) {
  test::lone_replica x;
  x.start();
  x.script->response.results = {{x.core.log().last() + 1, bytes{"no funds"}, true}};
  auto index = x.write("a");
  propose_result result{status::success, x.core.log().find(index)->time, index, {}, {}};
  x.machine.delivery.explain(index, {}, result);
  CAF_CHECK(result.code == status::rejected && result.reason == "no funds");
  CAF_CHECK(x.errors == test::script_lines{"no funds"});
  CAF_CHECK(!x.machine.halted());
}

CAF_TEST(an exception halts the state machine until its entry is skipped) {
  test::lone_replica x;
  x.start();
  auto poison = x.write("poison");
  auto next = x.write("b");
  CAF_REQUIRE(x.machine.halted_by(halt_cause::thrown) && x.machine.halted()->entry == poison);
  CAF_CHECK(x.script->heard == test::script_lines{"apply poison"});
  CAF_CHECK(x.machine.settled() == next && x.machine.check_leading()->code == status::errored);
  auto ticket = x.machine.halted()->ticket;
  x.run([&] { x.replica.step(skip_entry_input{proposal_id{1}, poison}); });
  CAF_CHECK(!x.machine.halted() && x.machine.skipped(ticket) == poison);
  CAF_CHECK(x.script->heard.back() == "apply b");
}

CAF_TEST(only partition 0 continues without a state machine that has ended) {
  for (auto id : {partition_id{0}, partition_id{1}}) {
    test::lone_replica x{{raft_id{1}}, [&](partition_parts& parts) { parts.options.partition = id; }};
    x.start();
    x.run([&] { x.machine.on_ended({}); });
    CAF_CHECK(x.replica.is_running() == !id && x.machine.halted_by(halt_cause::ended) == !id);
  }
}

CAF_TEST(a silent state machine of partition 0 continues with its response) {
  test::lone_replica x{{raft_id{1}}, [](partition_parts& parts) { parts.options.partition = {}; }};
  x.start();
  x.script->holds = true;
  x.write("a");
  x.scheduler.run_for(x.parts.options.proposal_timeout);
  x.run([&] { x.machine.watch([] { return proposal_id{1}; }); });
  CAF_CHECK(x.machine.halted_by(halt_cause::silent));
  x.release_machine();
  CAF_CHECK(!x.machine.halted());
}
