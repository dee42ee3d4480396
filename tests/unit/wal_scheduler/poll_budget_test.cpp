// When an idle writer polls for the next write.
#define CAF_SUITE wal_scheduler
#include <caf/test/unit_test.hpp>

#include "actors/wal_scheduler/poll_budget.hpp"

using namespace kommander;
using namespace std::chrono_literals;

namespace {

/// Lets a writer wait for 10 s, in gaps between writes that `gap_of` gives by their number. Returns the percentage of
/// this time in which it polls.
template <class Gap>
std::int64_t polling_percent(duration limit, Gap gap_of) {
  poll_budget budget{limit};
  duration polled{0};
  time_point now{};
  for (auto number = 0; now < time_point{10s}; ++number) {
    duration gap = gap_of(number);
    auto end = std::min(budget.end_of_poll(now), now + gap);
    if (end > now)
      budget.polled(now, end);
    polled += end - now;
    now += gap;
  }
  return polled * 100 / now.time_since_epoch();
}

} // namespace

CAF_TEST(a writer polls while writes follow each other closely) {
  CAF_CHECK_EQUAL(polling_percent(500us, [](int) { return 200us; }), 100);
  CAF_CHECK_GREATER(polling_percent(500us, [](int number) { return number % 10 == 9 ? 600us : 200us; }), 90);
}

CAF_TEST(a writer hardly polls if its writes come later) {
  for (auto gap : {600us, 5000us, 100'000us})
    CAF_CHECK_LESS_OR_EQUAL(polling_percent(500us, [=](int) { return gap; }), 1);
  CAF_CHECK_LESS_OR_EQUAL(polling_percent(500us, [](int number) { return number % 2 == 0 ? 600us : 200us; }), 2);
}

CAF_TEST(a writer without a poll time never polls) {
  CAF_CHECK_EQUAL(polling_percent(0us, [](int) { return 10us; }), 0);
}

CAF_TEST(a writer that has lost the processor in a poll pauses for longer but not without end) {
  poll_budget budget{500us};
  for (auto i = 0; i < poll_budget::credits_max; ++i)
    budget.polled(time_point{}, time_point{});
  budget.polled(time_point{0ms}, time_point{4ms});
  CAF_CHECK(budget.end_of_poll(time_point{400ms}) == time_point{400ms});
  CAF_CHECK(budget.end_of_poll(time_point{404ms}) > time_point{404ms});
  budget.polled(time_point{1s}, time_point{60s});
  CAF_CHECK(budget.end_of_poll(time_point{61s}) > time_point{61s});
}
