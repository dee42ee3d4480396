/// Proposals that become entries, and those that are rejected.
#define CAF_SUITE proposal_admission
#include "actors/partition/write/proposal_admission.hpp"

#include <caf/test/unit_test.hpp>

#include "tests/support/sequences.hpp"
#include "tests/unit/partition/replying_replica.hpp"

using namespace kommander;
using namespace std::chrono_literals;

namespace {

struct fixture : test::replying_replica {
  /// A request without a key gets one that stays in the partition.
  propose_result offer(propose request) {
    request.key = request.key ? request.key : request_key::of_hash(0);
    parts.proposals->try_acquire(cost_of(request));
    test::response_slot<propose_result> result;
    submit(part, request, result);
    CAF_CHECK(parts.proposals->budget().used() == queue_cost{});
    return result.value();
  }

  void before_flush() override {
    part.admit_round();
  }

  proposal_admission part{replica, machine, callers, moves, parts, [](auto) {}};
};

} // namespace

CAF_TEST(a rejected proposal appends nothing and returns its charge) {
  fixture x;
  test::response_slot<control_result> fenced;
  x.submit(x.moves, x.step_of(ownership_step::fence), fenced);
  x.parts.payload_bytes_max = 3;
  auto last = x.core.log().last();
  CAF_CHECK(x.offer({x.p, "test", "four"}).code == status::payload_too_large);
  CAF_CHECK(x.offer({x.p, std::string(256, 't'), "a"}).code == status::invalid_argument);
  propose moving{x.p, "test", "a"};
  moving.key = request_key::of_hash(key_hash_max);
  CAF_CHECK(x.offer(moving).code == status::partition_moved);
  CAF_CHECK(x.core.log().last() == last && !x.part.leads(key_hash_max) && x.part.leads(0));
}

CAF_TEST(a retried proposal gets the first result without an entry) {
  fixture x;
  propose request{x.p, "test", "a"};
  request.client = client_id{7};
  request.sequence = kommander::test::sequence_of(1);
  auto first = x.offer(request);
  auto second = x.offer(request);
  CAF_CHECK(second.code == status::success && second.ticket == first.ticket && x.core.log().last() == first.index);
}

CAF_TEST(a counter based session of an earlier release continues) {
  fixture x;
  entry_origin origin{client_id{7}, 1};
  auto ticket = x.parts.clock->issue(x.replica.now());
  x.run([&] { x.replica.propose({x.callers.new_id(), {{ticket, entry_kind::command, "test", bytes{"a"}, origin}}}); });
  propose request{.partition = x.p, .type = "test", .payloads = "a", .client = origin.client, .sequence = 1};
  CAF_CHECK(x.offer(request).ticket == ticket);
  request.sequence = 2;
  CAF_CHECK(x.offer(request).code == status::success);
  CAF_CHECK_EQUAL(x.machine.state().sessions().counter_based(x.replica.steady_time()), 1u);
}

CAF_TEST(the leader rolls back a proposal that is not decided in time) {
  fixture x;
  propose request{x.p, "test", "a"};
  request.auto_commit = false;
  request.decide_within = 300ms;
  x.offer(request);
  x.run([&] { x.part.expire_tickets(); });
  CAF_CHECK(x.part.next_expiry() == 300ms && x.part.list_tickets().tickets.size() == 1);
  x.tick(300ms);
  x.run([&] { x.part.expire_tickets(); });
  CAF_CHECK(!x.part.next_expiry() && x.part.list_tickets().tickets.empty() && x.script->heard.empty());
}

CAF_TEST(proposals that wait for the clock leave capacity for others and end with their partition) {
  fixture x;
  propose early{x.p, "test", bytes{std::string(300'000, 'a')}};
  early.key = request_key::of_hash(0);
  early.not_before = {(x.parts.clock->milliseconds(x.replica.now()) + 1000) << hlc_timestamp::counter_bits};
  test::response_slot<propose_result> waiting, rejected, plain;
  for (auto* result : {&waiting, &rejected, &plain}) {
    if (result == &plain)
      early.not_before = {};
    CAF_REQUIRE(x.parts.proposals->try_acquire(cost_of(early)));
    x.submit(x.part, early, *result);
  }
  x.run([&] { x.part.admit_deferred(); });
  CAF_CHECK(!waiting && rejected.is(status::proposal_queue_full) && plain.is(status::success));
  x.run([&] { x.part.fail_deferred(status::stopping, "the node stops"); });
  CAF_CHECK(waiting.is(status::stopping) && x.parts.proposals->budget().used() == queue_cost{});
}
