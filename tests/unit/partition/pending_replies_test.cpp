/// The moment and the content of the responses to callers.
#define CAF_SUITE pending_replies
#include "tests/unit/partition/replying_replica.hpp"

#include <caf/test/unit_test.hpp>

using namespace kommander;

namespace {

struct fixture : test::replying_replica {
  using replying_replica::replying_replica;

  log_index propose_with_charge(const std::string& payload) {
    parts.proposals->try_acquire({1, 10});
    callers.enter(replica.now());
    return write(payload, callers.add({{written.to(), {1, 10}}}, replica.now()));
  }

  [[nodiscard]] bool is_charged() const {
    return parts.proposals->budget().used() != queue_cost{};
  }

  test::response_slot<propose_result> written;
};

} // namespace

CAF_TEST(a write is acknowledged after the state machine has applied it) {
  for (auto id : {partition_id{0}, partition_id{1}}) { // the core of partition 0 does not wait for the state machine
    fixture x{[&](partition_parts& parts) { parts.options.partition = id; }};
    x.script->holds = true;
    auto index = x.propose_with_charge("a");
    CAF_CHECK(x.core.commit_index() == index && !x.written);
    x.release_machine();
    CAF_CHECK(x.written.is(status::success) && x.written->index == index && !x.is_charged());
  }
}

CAF_TEST(a committed write that the state machine has not applied is not a success) {
  fixture x;
  x.propose_with_charge("poison");
  CAF_CHECK(x.written.is(status::pending));
}

CAF_TEST(a stopping partition responds to each kind of caller once) {
  fixture x;
  x.script->holds = true;
  x.propose_with_charge("a");
  test::response_slot<read_result> read;
  test::response_slot<operation_result> other;
  x.callers.add(pending_replies::reader{read.to()});
  x.callers.add(pending_replies::request_of(other.to(), [](const core_reply&) { return operation_result{}; }));
  CAF_CHECK(x.is_charged());
  x.callers.fail_all(status::replication_failed, "the end");
  x.release_machine(); // the core's reply finds no caller
  CAF_CHECK(x.written.is(status::replication_failed) && !x.is_charged());
  CAF_CHECK(read.is(status::errored));
  CAF_CHECK(other.is(status::replication_failed) && other->reason == "the end");
}
