#define CAF_SUITE round_pacer
#include "actors/partition/write/round_pacer.hpp"

#include <caf/test/unit_test.hpp>

using namespace kommander;
using namespace std::chrono_literals;

namespace {

struct paced {
  round_pacer pace;
  time_point now{1s};
  std::uint64_t round = 0;

  /// Measures `count` heartbeats, two in each second.
  void beat(time_span trip, int count = 1) {
    for (auto i = 0; i < count; ++i) {
      pace.sent(++round, now);
      pace.on_response(now + trip);
      now += 500ms;
    }
  }
};

} // namespace

CAF_TEST_FIXTURE_SCOPE(round_pace_tests, paced)

CAF_TEST(near nodes wait for responses and need no timer) {
  CAF_CHECK(!pace.linger_time());
  beat(999us);
  CAF_CHECK(!pace.linger_time());
}

CAF_TEST(distant nodes wait for a fraction of the round trip) {
  beat(10s);
  CAF_CHECK(pace.linger_time() == append_batcher::linger_max);
  beat(20ms);
  CAF_CHECK(pace.linger_time() == 1250us);
}

CAF_TEST(one fast response in a period shows that busy nodes are near) {
  for (auto period = 0; period < 5; ++period) {
    beat(300us);
    for (auto i = 0; i < 9; ++i) {
      beat(30ms);
      CAF_CHECK(!pace.linger_time());
    }
  }
}

CAF_TEST(entries wait for responses while the own writes take half of the round trip) {
  beat(4ms);
  pace.on_write(8ms); // one slow write changes nothing
  CAF_CHECK(pace.entry_linger() == 250us);
  for (auto i = 0; i < 8; ++i)
    pace.on_write(3ms);
  CAF_CHECK(!pace.entry_linger());
  CAF_CHECK(pace.linger_time() == 250us); // reads need no disk
  for (auto i = 0; i < 8; ++i)
    pace.on_write(1ms);
  CAF_CHECK(pace.entry_linger() == 250us);
}

CAF_TEST(round trips that are mostly much longer than the shortest show a load and no distance) {
  beat(2ms);
  beat(5ms, 4);
  CAF_CHECK(pace.linger_time());
  beat(5ms);
  CAF_CHECK(!pace.linger_time());
  beat(3ms);
  CAF_CHECK(pace.linger_time());
}

CAF_TEST(a new distance counts after two periods) {
  beat(300us);
  beat(20ms, 24);
  CAF_CHECK(pace.linger_time() == 1250us);
}

CAF_TEST(one round is measured at a time from its first message) {
  CAF_CHECK(pace.sent(1, now));
  CAF_CHECK(!pace.sent(1, now + 1ms));
  CAF_CHECK(pace.sent(2, now + 2ms));
  CAF_CHECK_EQUAL(pace.sampled_round(), 1u);
  CAF_CHECK(pace.began_at() == now + 2ms);
  pace.on_response(now + 16ms);
  CAF_CHECK(pace.linger_time() == 1ms);
  CAF_CHECK_EQUAL(pace.sampled_round(), 0u);
}

CAF_TEST(one timer runs at a time) {
  CAF_CHECK(pace.arm_timer(now + 1ms, now));
  CAF_CHECK(!pace.arm_timer(now + 2ms, now + 999us));
  CAF_CHECK(pace.arm_timer(now + 2ms, now + 1ms));
}

CAF_TEST_FIXTURE_SCOPE_END()
