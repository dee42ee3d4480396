/// Read barriers and queries.
#define CAF_SUITE read_service
#include "actors/partition/read/read_service.hpp"

#include <caf/test/unit_test.hpp>

#include "tests/unit/partition/replying_replica.hpp"

using namespace kommander;

CAF_TEST(a query reaches the state machine after the writes before it) {
  test::replying_replica x;
  read_service part{x.replica, x.machine, x.callers};
  x.script->holds = true;
  auto index = x.write("a");
  test::response_slot<query_result> response;
  x.submit(part, query{x.p, bytes{"echo"}}, response);
  CAF_CHECK(!response);
  x.release_machine();
  CAF_CHECK(response.is(status::success) && response->index == index && response->response.view() == "echo");
}

CAF_TEST(a query names the keys without the fenced ones) {
  test::replying_replica x;
  read_service part{x.replica, x.machine, x.callers};
  test::response_slot<query_result> before, after;
  x.submit(part, query{x.p, bytes{"echo"}}, before);
  CAF_CHECK(x.script->keys == hash_range{});
  test::response_slot<control_result> fenced;
  x.submit(x.moves, x.step_of(ownership_step::fence), fenced);
  x.submit(part, query{x.p, bytes{"echo"}}, after);
  CAF_CHECK((x.script->keys == hash_range{0, key_hash_max / 2}));
}

CAF_TEST(a query without a key is rejected where no keys are served) {
  test::replying_replica x{[](partition_parts& own) { own.initial_config.created_by_split = true; }};
  read_service part{x.replica, x.machine, x.callers};
  test::response_slot<query_result> response;
  x.submit(part, query{x.p, bytes{"echo"}}, response);
  CAF_CHECK(response.is(status::partition_moved));
}

CAF_TEST(a read is rejected with an unknown policy and after a halt) {
  test::replying_replica x;
  read_service part{x.replica, x.machine, x.callers};
  test::response_slot<read_result> unknown, halted;
  x.submit(part, read_barrier{x.p, static_cast<read_policy>(9)}, unknown);
  CAF_CHECK(unknown.is(status::invalid_argument));
  x.write("poison");
  x.submit(part, read_barrier{x.p}, halted);
  CAF_CHECK(halted.is(status::errored) && halted->reason == x.machine.halted()->reason);
}
