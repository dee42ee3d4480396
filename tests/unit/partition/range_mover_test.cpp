/// Steps of operations, and keys that leave or arrive.
#define CAF_SUITE range_mover
#include "tests/unit/partition/replying_replica.hpp"

#include <caf/test/unit_test.hpp>

using namespace kommander;

CAF_TEST(a fence is in effect on the leader before it is committed) {
  test::replying_replica x;
  test::response_slot<control_result> fenced, second;
  x.run([&] {
    x.moves.handle(x.step_of(ownership_step::fence), fenced.to());
    CAF_CHECK(x.moves.owner().is_fenced(key_hash_max) && !x.machine.state().owner().is_fenced(key_hash_max));
    x.moves.handle(x.step_of(ownership_step::unfence), second.to());
  });
  CAF_CHECK(fenced.is(status::success) && second.is(status::active_proposal));
  CAF_CHECK(x.machine.state().owner().is_fenced(key_hash_max) && !x.moves.owner().is_fenced(0));
}

CAF_TEST(an export needs its fence and waits for the entries before it) {
  test::replying_replica x;
  auto fence = x.step_of(ownership_step::fence);
  range_export wanted{decode_ownership_change(fence.payload)->what, 1, {}, 100};
  test::response_slot<range_part> early, part;
  x.submit(x.moves, wanted, early);
  CAF_CHECK(early.is(status::success) && early->wants_fence && early->cursor.empty() && !early->last);
  test::response_slot<control_result> fenced;
  x.submit(x.moves, fence, fenced);
  x.script->holds = true;
  x.write("a");
  x.submit(x.moves, wanted, part);
  CAF_CHECK(!part);
  x.release_machine();
  CAF_CHECK(part.is(status::success) && part->data.view() == "keys");
  CAF_CHECK((x.script->heard == test::script_lines{"apply a", "export range", "end export"}));
}

CAF_TEST(an export under writes completes only after the fence and resends a part without the state machine) {
  test::replying_replica x;
  x.machine.exports_under_writes = true;
  x.script->range = {bytes{"keys"}, bytes{"here"}, true};
  auto fence = x.step_of(ownership_step::fence);
  range_export wanted{decode_ownership_change(fence.payload)->what, 1, {}, 100};
  test::response_slot<range_part> first, again, second, last, last_again;
  x.submit(x.moves, wanted, first);
  x.submit(x.moves, wanted, again);
  CAF_REQUIRE(first.is(status::success) && *first == *again);
  CAF_CHECK(first->wants_fence && !first->last && first->library.empty());
  x.script->holds = true;
  x.write("a");
  wanted.cursor = first->cursor;
  x.submit(x.moves, wanted, second); // it does not wait for the entry
  CAF_REQUIRE(second.is(status::success));
  test::response_slot<control_result> fenced;
  x.release_machine();
  x.script->holds = true;
  x.run([&] {
    x.replica.propose(
      {proposal_id{999}, {{x.parts.clock->issue(x.replica.now()), entry_kind::command, "test", bytes{"b"}}}});
    x.moves.handle(fence, fenced.to());
  });
  CAF_REQUIRE(x.machine.state().owner().fence().has_value());
  wanted.cursor = second->cursor;
  x.submit(x.moves, wanted, last);
  CAF_CHECK(!last);
  x.release_machine();
  x.submit(x.moves, wanted, last_again);
  CAF_REQUIRE(last.is(status::success) && *last == *last_again);
  CAF_CHECK(last->last && !last->library.empty());
  CAF_CHECK(
    (x.script->heard
     == test::script_lines{"export unfenced", "apply a", "export unfenced", "apply b", "export range", "end export"}));
}

CAF_TEST(a rollback before the fence ends the export) {
  test::replying_replica x;
  x.machine.exports_under_writes = true;
  x.script->range = {bytes{"keys"}, bytes{"here"}, false};
  auto unfence = x.step_of(ownership_step::unfence);
  range_export wanted{decode_ownership_change(unfence.payload)->what, 1, {}, 100};
  test::response_slot<range_part> first, late;
  test::response_slot<control_result> ended;
  x.submit(x.moves, wanted, first);
  x.submit(x.moves, unfence, ended);
  x.submit(x.moves, wanted, late);
  CAF_CHECK(first.is(status::success) && late.is(status::partition_moved));
  CAF_CHECK((x.script->heard == test::script_lines{"export unfenced", "end export"}));
}

CAF_TEST(a rejected import halts the state machine until the rollback) {
  test::replying_replica x;
  x.script->imports = false;
  test::response_slot<control_result> imported, discarded;
  x.submit(x.moves, x.step_of(ownership_step::import, partition_id{2}, x.p), imported);
  CAF_CHECK(imported.is(status::errored) && imported->index && imported->reason.ends_with("no room"));
  CAF_CHECK(x.machine.halted_by(halt_cause::rejected_import));
  x.submit(x.moves, x.step_of(ownership_step::discard, partition_id{2}, x.p), discarded);
  CAF_CHECK(discarded.is(status::success) && !x.machine.halted());
  CAF_CHECK((x.script->heard == test::script_lines{"import range", "drop range"}));
}
