#define CAF_SUITE delivery_batcher
#include "actors/partition/delivery_batcher.hpp"

#include <caf/test/unit_test.hpp>

using namespace kommander;

namespace {

raft_message of_leader(raft_message_body body) {
  return {partition_id{1}, node_id{2}, node_id{1}, raft_term{1}, std::move(body)};
}

/// Returns a batcher that has heard an append directly after a delivery.
delivery_batcher gathering() {
  delivery_batcher batcher;
  batcher.heard(of_leader(append_request{{}, {}, {entry{}}}), duration{0});
  return batcher;
}

} // namespace

CAF_TEST(entries wait only for a short time after a delivery) {
  CAF_CHECK(!delivery_batcher{}.holds(1, false));
  auto batcher = gathering();
  CAF_CHECK(batcher.holds(1, false));
  batcher.heard(of_leader(append_request{{}, {}, {entry{}}}), delivery_batcher::gather_time);
  CAF_CHECK(!batcher.holds(1, false));
}

CAF_TEST(entries do not wait if they are many or a caller needs them) {
  CAF_CHECK(gathering().holds(delivery_batcher::entries_max - 1, false));
  CAF_CHECK(!gathering().holds(delivery_batcher::entries_max, false));
  CAF_CHECK(!gathering().holds(1, true));
}

CAF_TEST(a message without entries or the timer ends the wait) {
  for (const auto& body : {raft_message_body{heartbeat{}}, {append_request{}}, {snapshot_chunk{}}}) {
    auto batcher = gathering();
    batcher.heard(of_leader(body), duration{0});
    CAF_CHECK(!batcher.holds(1, false));
  }
  auto batcher = gathering();
  CAF_CHECK(batcher.ask_for_timer());
  CAF_CHECK(!batcher.ask_for_timer());
  batcher.timer_came();
  CAF_CHECK(!batcher.holds(1, false));
  CAF_CHECK(batcher.ask_for_timer());
}
