#define CAF_SUITE append_batcher
#include "actors/partition/append_batcher.hpp"

#include <caf/test/unit_test.hpp>

using namespace kommander;
using namespace std::chrono_literals;

namespace {

struct fixture {
  append_batcher entries{1000};
  time_point now{};

  /// Ends a write, and answers `answered` proposals of it.
  void round(std::size_t answered) {
    now += 1ms;
    entries.wrote(now);
    entries.answering(answered);
  }

  [[nodiscard]] bool holds(bool writing = false, bool unanswered = false) const {
    return entries.holds(now, writing, unanswered);
  }
};

} // namespace

CAF_TEST_FIXTURE_SCOPE(append_batcher_tests, fixture)

CAF_TEST(the first proposal does not wait) {
  now = time_point{1s};
  entries.proposed(10);
  CAF_CHECK(!holds());
  CAF_CHECK(!entries.ask_for_turn());
}

CAF_TEST(entries wait for the current write whatever their size) {
  entries.proposed(5000);
  CAF_CHECK(holds(true));
}

CAF_TEST(entries wait for the answers to earlier entries) {
  round(0);
  entries.proposed(10);
  CAF_CHECK(holds(false, true));
  CAF_CHECK(!holds(false, false));
}

CAF_TEST(enough bytes do not wait for answers) {
  round(0);
  entries.proposed(999);
  CAF_CHECK(holds(false, true));
  entries.proposed(1);
  CAF_CHECK(!holds(false, true));
}

CAF_TEST(enough proposals wait only for the current write) {
  for (auto i = 0; i < 2; ++i) { // each write begins a new count
    round(200);
    for (std::size_t n = 0; n < append_batcher::proposals_max; ++n) {
      CAF_CHECK(holds(false, true));
      entries.proposed(1);
    }
    CAF_CHECK(!holds(false, true));
    CAF_CHECK(holds(true));
  }
}

CAF_TEST(nothing waits longer than the time allowed after the last write) {
  round(3);
  entries.proposed(10);
  now += append_batcher::gather_time_max - 1us;
  CAF_CHECK(holds(false, true));
  CAF_CHECK(holds(false, false));
  now += 1us;
  CAF_CHECK(!holds(false, true));
  CAF_CHECK(!holds(false, false));
}

CAF_TEST(entries wait for one proposal per answered caller) {
  round(2);
  entries.proposed(10);
  CAF_CHECK(holds());
  entries.proposed(10);
  CAF_CHECK(!holds());
}

CAF_TEST(the next proposal of a single caller does not wait) {
  round(1);
  entries.proposed(10);
  CAF_CHECK(!holds());
  CAF_CHECK(!entries.ask_for_turn());
}

CAF_TEST(the wait for answered callers ends after a few turns) {
  round(5);
  CAF_CHECK(!entries.ask_for_turn()); // no entry waits yet
  entries.proposed(10);
  for (unsigned i = 0; i < append_batcher::turns_max; ++i) {
    CAF_CHECK(holds());
    CAF_CHECK(entries.ask_for_turn());
    CAF_CHECK(!entries.ask_for_turn()); // one at a time
    entries.turn_came();
  }
  CAF_CHECK(!holds());
  CAF_CHECK(!entries.ask_for_turn());
}

CAF_TEST(a turn asked for before the last write counts for the next wait) {
  round(5);
  entries.proposed(10);
  CAF_CHECK(entries.ask_for_turn());
  round(5);
  entries.proposed(10);
  CAF_CHECK(!entries.ask_for_turn());
  entries.turn_came();
  CAF_CHECK(holds());
  CAF_CHECK(entries.ask_for_turn());
}

CAF_TEST_FIXTURE_SCOPE_END()
