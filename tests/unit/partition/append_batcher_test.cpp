#define CAF_SUITE append_batcher
#include "actors/partition/write/append_batcher.hpp"

#include <caf/test/unit_test.hpp>

using namespace kommander;
using namespace std::chrono_literals;

namespace {

struct fixture {
  append_batcher entries{1000};
  time_point now{};

  /// Completes a write and responds to `responded` of its proposals.
  void round(std::size_t responded) {
    now += 1ms;
    entries.on_write(now);
    entries.expect_proposals(responded);
  }

  [[nodiscard]] bool should_wait(bool writing = false, bool unanswered = false) const {
    return entries.should_wait(now, writing, unanswered);
  }
};

} // namespace

CAF_TEST_FIXTURE_SCOPE(append_batcher_tests, fixture)

CAF_TEST(the first proposal does not wait) {
  now = time_point{1s};
  entries.on_proposals(1, 10);
  CAF_CHECK(!should_wait());
  CAF_CHECK(!entries.request_yield());
}

CAF_TEST(entries wait for the current write whatever their size) {
  entries.on_proposals(1, 5000);
  CAF_CHECK(should_wait(true));
}

CAF_TEST(entries wait for the responses to earlier entries) {
  round(0);
  entries.on_proposals(1, 10);
  CAF_CHECK(should_wait(false, true));
  CAF_CHECK(!should_wait(false, false));
}

CAF_TEST(enough bytes do not wait for responses) {
  round(0);
  entries.on_proposals(1, 999);
  CAF_CHECK(should_wait(false, true));
  entries.on_proposals(1, 1);
  CAF_CHECK(!should_wait(false, true));
}

CAF_TEST(a full round does not wait for responses even if a message could hold more) {
  entries = append_batcher{2 * append_batcher::round_bytes};
  round(0);
  entries.on_proposals(1, append_batcher::round_bytes - 1);
  CAF_CHECK(should_wait(false, true));
  entries.on_proposals(1, 1);
  CAF_CHECK(!should_wait(false, true));
}

CAF_TEST(enough proposals wait only for the current write) {
  entries = append_batcher{1'000'000};
  for (auto i = 0; i < 2; ++i) { // each write begins a new count
    round(2 * append_batcher::proposals_max);
    for (std::size_t n = 0; n < append_batcher::proposals_max; ++n) {
      CAF_CHECK(should_wait(false, true));
      entries.on_proposals(1, 1);
    }
    CAF_CHECK(!should_wait(false, true));
    CAF_CHECK(should_wait(true));
  }
}

CAF_TEST(nothing waits longer than the time allowed after the last write) {
  round(3);
  entries.on_proposals(1, 10);
  now += append_batcher::linger_max - 1us;
  CAF_CHECK(should_wait(false, true));
  CAF_CHECK(should_wait(false, false));
  now += 1us;
  CAF_CHECK(!should_wait(false, true));
  CAF_CHECK(!should_wait(false, false));
}

CAF_TEST(entries wait for one proposal per acknowledged caller) {
  round(2);
  entries.on_proposals(1, 10);
  CAF_CHECK(should_wait());
  entries.on_proposals(1, 10);
  CAF_CHECK(!should_wait());
}

CAF_TEST(the next proposal of a single caller does not wait) {
  round(1);
  entries.on_proposals(1, 10);
  CAF_CHECK(!should_wait());
  CAF_CHECK(!entries.request_yield());
}

CAF_TEST(the wait for acknowledged callers ends after a few yields) {
  round(5);
  CAF_CHECK(!entries.request_yield()); // no entry waits yet
  entries.on_proposals(1, 10);
  for (unsigned i = 0; i < append_batcher::yields_max; ++i) {
    CAF_CHECK(should_wait());
    CAF_CHECK(entries.request_yield());
    CAF_CHECK(!entries.request_yield()); // one at a time
    entries.on_yield_done();
  }
  CAF_CHECK(!should_wait());
  CAF_CHECK(!entries.request_yield());
}

CAF_TEST(a yield requested before the last write counts for the next wait) {
  round(5);
  entries.on_proposals(1, 10);
  CAF_CHECK(entries.request_yield());
  round(5);
  entries.on_proposals(1, 10);
  CAF_CHECK(!entries.request_yield());
  entries.on_yield_done();
  CAF_CHECK(should_wait());
  CAF_CHECK(entries.request_yield());
}

CAF_TEST_FIXTURE_SCOPE_END()
