/// Log clock on a node, and the wall clocks of the voters.
#define CAF_SUITE hlc

#include "actors/common/node_clock.hpp"

#include <caf/test/unit_test.hpp>

#include "actors/partition/stopwatch.hpp"

using namespace kommander;
using namespace std::chrono_literals;

namespace {

constexpr time_point start{};
constexpr std::uint64_t today = 1'700'000'000'000;
constexpr std::uint64_t year = 31'536'000'000;

hlc_timestamp ticket_at(std::uint64_t milliseconds) {
  return {milliseconds << hlc_timestamp::counter_bits, 2};
}

} // namespace

CAF_TEST(tickets ascend and show the time that has passed) {
  node_clock clock{raft_id{1}};
  clock.advance(today, start + 10s);
  auto first = clock.issue(start + 10s);
  auto second = clock.issue(start + 10s);
  CAF_CHECK_EQUAL(first.milliseconds(), today);
  CAF_CHECK(second > first);
  CAF_CHECK_EQUAL(clock.issue(start + 12s).milliseconds(), today + 2000);
  CAF_CHECK(clock.issue(start + 11s) > second);
}

CAF_TEST(the clock keeps its rate after a ticket from the far future) {
  node_clock clock{raft_id{1}};
  clock.advance(today, start + 10s);
  clock.observe(ticket_at(today + year), start + 20s);
  CAF_CHECK(clock.issue(start + 20s) > ticket_at(today + year));
  CAF_CHECK_EQUAL(clock.milliseconds(start + 22s), today + year + 2000);
  clock.advance(today + 5000, start + 25s); // the wall clock is correct again
  CAF_CHECK_EQUAL(clock.milliseconds(start + 25s), today + year + 5000);
}

CAF_TEST(a time beyond the maximum is ignored) {
  node_clock clock{raft_id{1}};
  clock.advance(today, start + 10s);
  clock.advance(hlc_timestamp::milliseconds_max + 1, start + 10s);
  clock.observe({~std::uint64_t{0}, 2}, start + 10s);
  CAF_CHECK_EQUAL(clock.issue(start + 10s).milliseconds(), today);
}

CAF_TEST(a wall clock that is ahead on a minority of the voters does not count) {
  std::vector three{raft_id{1}, raft_id{2}, raft_id{3}};
  voter_clocks clocks;
  clocks.record(raft_id{1}, today + year, start + 10s);
  CAF_CHECK(!clocks.bounds(three, start + 10s));
  clocks.record(raft_id{2}, today, start + 10s);
  CAF_CHECK(clocks.bounds(three, start + 12s).value().earliest == today + 2000);
  CAF_CHECK(clocks.bounds(three, start + 12s).value().latest == today + year + 2000);
  clocks.record(raft_id{3}, today - year, start + 12s);
  clocks.record(raft_id{9}, today + year, start + 12s); // a learner
  CAF_CHECK(clocks.bounds(three, start + 12s).value().earliest == today + 2000);
  CAF_CHECK(clocks.bounds(three, start + 12s).value().latest == today + 2000);
  clocks.record(raft_id{3}, today + year, start + 1h);
  CAF_CHECK(!clocks.bounds(three, start + 1h)); // the other readings are stale
}

CAF_TEST(the voters of a small partition cause a poll and move no clock) {
  node_clock clock{raft_id{1}};
  clock.advance(today, start);
  clock.suggest(today + year, start);
  CAF_CHECK(clock.milliseconds(start) == today && clock.needs_poll());
  clock.synchronize({today, today + 10}, start);
  CAF_CHECK(!clock.needs_poll());
  clock.suggest(today + year, start);
  CAF_CHECK(clock.milliseconds(start) == today && clock.needs_poll() && clock.uncertainty() == 365 * 24h);
  clock.synchronize({today, today}, start);
  CAF_CHECK(clock.milliseconds(start) == today && !clock.needs_poll());
}

CAF_TEST(a time of a peer may be an hour ahead of the later one of both clocks) {
  constexpr std::uint64_t hour = 3'600'000;
  node_clock clock{raft_id{1}};
  clock.advance(today, start);
  CAF_CHECK(!clock.follow(ticket_at(today + hour + 1), today - year, start));
  CAF_CHECK(clock.follow(ticket_at(today + hour), today - year, start).ok());
  CAF_CHECK(clock.follow(ticket_at(today + year + hour), today + year, start).ok());
  CAF_CHECK(!clock.follow({~std::uint64_t{0}, 2}, ~std::uint64_t{0} / 2, start));
}

CAF_TEST(the application moves the clock by an hour in total) {
  node_clock clock{raft_id{1}};
  clock.synchronize({today, today}, start);
  for (std::uint64_t minutes = 1; minutes <= 100; ++minutes)
    CAF_CHECK_EQUAL(clock.push(ticket_at(today + minutes * 60'000), today + year, start).ok(), minutes <= 60);
  CAF_CHECK_EQUAL(clock.milliseconds(start), today + 3'600'000);
  CAF_CHECK(clock.push(clock.issue(start), today, start).ok());
}

CAF_TEST(the stopwatch continues from the last entry and only while it runs) {
  stopwatch watch;
  watch.set(5s, start + 100s);
  CAF_CHECK(watch.read(start + 200s) == 5s);
  watch.run(true, start + 200s);
  watch.set({}, start + 201s);
  CAF_CHECK(watch.read(start + 203s) == 8s);
  watch.set(6s, start + 203s); // the entry was late, and its leader decides
  watch.run(false, start + 204s);
  CAF_CHECK(watch.read(start + 300s) == 7s);
}
