#define CAF_SUITE delivery_batcher
#include "actors/partition/apply/delivery_batcher.hpp"

#include <caf/test/unit_test.hpp>

using namespace kommander;

namespace {

raft_message of_leader(raft_message_body body) {
  return {partition_id{1}, raft_id{2}, raft_id{1}, raft_term{1}, std::move(body)};
}

/// Returns a batcher that has received an append directly after a delivery.
delivery_batcher gathering() {
  delivery_batcher batcher{4096, 8192};
  batcher.on_leader_message(of_leader(append_request{{}, {}, {entry{}}}), time_span{0});
  return batcher;
}

} // namespace

CAF_TEST(entries wait only for a short time after a delivery) {
  CAF_CHECK(!delivery_batcher(4096, 8192).should_wait({}, log_index{1}, false));
  auto batcher = gathering();
  CAF_CHECK(batcher.should_wait({}, log_index{1}, false));
  batcher.on_leader_message(of_leader(append_request{{}, {}, {entry{}}}), delivery_batcher::linger_time);
  CAF_CHECK(!batcher.should_wait({}, log_index{1}, false));
}

CAF_TEST(entries do not wait if they are many or a caller needs them) {
  CAF_CHECK(gathering().should_wait({}, log_index{delivery_batcher::entries_max - 1}, false));
  CAF_CHECK(!gathering().should_wait({}, log_index{delivery_batcher::entries_max}, false));
  CAF_CHECK(!gathering().should_wait({}, log_index{1}, true));
  CAF_CHECK(!gathering().should_wait({}, log_index{0}, false)); // no timer is necessary
}

CAF_TEST(an append leaves the delivery to a timer that already runs) {
  auto batcher = gathering();
  batcher.arm_timer();
  batcher.on_leader_message(of_leader(append_request{{}, {}, {entry{}}}), delivery_batcher::linger_time);
  CAF_CHECK(batcher.should_wait({}, log_index{1}, false));
}

CAF_TEST(a message without entries or the timer ends the wait) {
  for (const auto& body : {raft_message_body{heartbeat{}}, {append_request{}}, {snapshot_chunk{}}}) {
    auto batcher = gathering();
    batcher.on_leader_message(of_leader(body), time_span{0});
    CAF_CHECK(!batcher.should_wait({}, log_index{1}, false));
  }
  auto batcher = gathering();
  CAF_CHECK(batcher.arm_timer());
  CAF_CHECK(!batcher.arm_timer());
  batcher.on_timer(log_index{1});
  CAF_CHECK(!batcher.should_wait({}, log_index{1}, false));
  CAF_CHECK(batcher.arm_timer());
}

CAF_TEST(entries do not wait if they fill a message or half of the cache) {
  entry large;
  large.payload = bytes::copy(std::string(3000, 'x'));
  for (auto batcher : {delivery_batcher{4096, 1 << 20}, delivery_batcher{1 << 20, 8192}})
    for (log_index applied : {log_index{0}, log_index{2}}) {
      batcher.on_leader_message(of_leader(append_request{{}, {}, {large}}), time_span{0});
      CAF_CHECK(batcher.should_wait(applied, applied + 1, false));
      batcher.on_leader_message(of_leader(append_request{{}, {}, {large}}), time_span{0});
      CAF_CHECK(!batcher.should_wait(applied, applied + 2, false));
    }
}

CAF_TEST(an append does not stop the delivery of released entries) {
  auto batcher = gathering();
  batcher.on_timer(log_index{10});
  batcher.on_leader_message(of_leader(append_request{{}, {}, {entry{}}}), time_span{0});
  CAF_CHECK(!batcher.should_wait(log_index{9}, log_index{11}, false));
  CAF_CHECK(batcher.should_wait(log_index{10}, log_index{11}, false));
}
