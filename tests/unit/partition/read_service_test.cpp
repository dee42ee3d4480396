/// Read barriers and queries.
#define CAF_SUITE read_service
#include "actors/partition/read/read_service.hpp"

#include <caf/test/unit_test.hpp>

#include "kommander/detail/store_health.hpp"
#include "tests/unit/partition/replying_replica.hpp"

using namespace kommander;

namespace {

/// A replica on a store that has just returned a large value, and now holds a full window of two queries.
struct busy_store : test::replying_replica {
  busy_store()
    : replying_replica{[](partition_parts& own) { own.machine.store = std::make_shared<detail::store_health>(); }} {
    send(std::string(1 << 20, 'x'), 1);
    script->holds_queries = true;
    send("first", 1);
    send("second", 1);
    script->heard.clear();
  }

  test::response_slot<query_result>& send(const std::string& payload, std::uint32_t key_hash) {
    query request{.partition = p, .payload = bytes{payload}, .key = request_key::of_hash(key_hash)};
    submit(reads, request, responses.emplace_back());
    return responses.back();
  }

  read_service reads{replica, machine, callers};
  std::list<test::response_slot<query_result>> responses;
};

} // namespace

CAF_TEST(writes and reads of other keys overtake a flood of large reads) {
  busy_store x;
  for (auto i = 0; i < 100; ++i)
    x.send("flood", 1);
  x.send("other", 2);
  x.write("a");
  x.release_machine();
  CAF_CHECK_EQUAL(x.script->heard, (test::script_lines{"apply a", "query flood", "query other"}));
  x.script->holds_queries = false;
  x.release_machine();
  CAF_CHECK(std::ranges::all_of(x.responses, [](const auto& each) { return each.is(status::success); }));
}

CAF_TEST(a query that has waited too long never reaches the store) {
  busy_store x;
  const auto& abandoned = x.send("abandoned", 1);
  x.scheduler.run_for(read_service::queue_timeout);
  x.send("retry", 1);
  x.release_machine();
  CAF_CHECK(abandoned.is(status::proposal_timeout));
  CAF_CHECK_EQUAL(x.script->heard, test::script_lines{"query retry"});
}

CAF_TEST(a waiting query is rejected if its key has moved) {
  busy_store x;
  const auto& moved = x.send("moved", key_hash_max);
  test::response_slot<control_result> fenced;
  x.submit(x.moves, x.step_of(ownership_step::fence), fenced);
  CAF_CHECK(!moved);
  x.release_machine();
  CAF_CHECK(moved.is(status::partition_moved));
}

CAF_TEST(waiting queries are limited and fail with their partition) {
  busy_store x;
  for (std::size_t i = 1; i < query_scheduler<query>::waiting_max; ++i)
    x.send("waiting", 1);
  const auto& last = x.send("last", 1);
  CAF_CHECK(x.send("excess", 1).is(status::proposal_queue_full));
  CAF_CHECK(!last);
  x.run([&] { x.reads.fail_all("the disk has failed"); });
  CAF_CHECK(last.is(status::errored));
}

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
  CAF_CHECK(halted.is(status::errored) && halted->reason == hide_exceptions(x.machine.halted()->reason));
}

CAF_TEST(the response to a query is discarded if an import has thrown meanwhile) {
  test::replying_replica x;
  read_service reads{x.replica, x.machine, x.callers};
  x.script->holds_queries = true;
  test::response_slot<query_result> response;
  x.submit(reads, query{.partition = x.p, .payload = bytes{"rows"}}, response);
  x.run([&] { x.machine.halt_for_broken_import("out of memory"); });
  x.release_machine();
  CAF_CHECK(response.is(status::errored) && response->reason.contains("threw while it imported"));
}
