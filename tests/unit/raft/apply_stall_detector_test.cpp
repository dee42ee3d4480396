#define CAF_SUITE apply_stall_detector

#include "actors/raft/apply_stall_detector.hpp"

#include <caf/test/unit_test.hpp>

using namespace kommander;
using std::chrono::milliseconds;

namespace {

constexpr time_span timeout = milliseconds{1000};

struct fixture {
  time_point now{milliseconds{5000}};
  apply_stall_detector watch{timeout, now};

  bool update(int ms, std::uint64_t applied, std::uint64_t committed) {
    now += milliseconds{ms};
    return watch.update(log_index{applied}, log_index{committed}, now);
  }
};

} // namespace

CAF_TEST_FIXTURE_SCOPE(apply_stall_detector_tests, fixture)

CAF_TEST(a state machine that applies no committed entry stalls after the timeout) {
  CAF_CHECK(!update(100, 5, 7));
  CAF_CHECK(!update(900, 5, 7));
  CAF_CHECK(update(100, 5, 9));
  CAF_CHECK(watch.stalled());
  CAF_CHECK(watch.stalled_for(now) == milliseconds{1000});
  CAF_CHECK(!update(5000, 5, 9));
  CAF_CHECK(watch.stalled());
}

CAF_TEST(a state machine without waiting entries does not stall) {
  CAF_CHECK(!update(100, 7, 7));
  CAF_CHECK(!update(60'000, 7, 7));
  CAF_CHECK(!update(60'000, 7, 8)); // no check while the partition was quiescent
  CAF_CHECK(!update(900, 7, 8));
  CAF_CHECK(update(100, 7, 8));
}

CAF_TEST(a slow state machine with progress does not stall) {
  for (std::uint64_t i = 1; i < 100; ++i) {
    CAF_CHECK(!update(900, i, 1000));
    CAF_CHECK(!watch.stalled());
  }
}

CAF_TEST(a stalled state machine recovers when it has caught up) {
  update(100, 5, 7);
  CAF_CHECK(update(1000, 5, 7));
  CAF_CHECK(!update(100, 6, 9));
  CAF_CHECK(watch.stalled());
  CAF_CHECK(update(100, 9, 12)); // entries committed since the last check do not count
  CAF_CHECK(!watch.stalled());
}

CAF_TEST_FIXTURE_SCOPE_END()
