/// Log clock on a node, and the wall clocks of the voters.
#define CAF_SUITE hlc

#include "actors/common/node_clock.hpp"

#include <deque>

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

struct machine {
  double monotonic_rate = 1;
  double wall_rate = 1;
  time_span monotonic_offset{};
  time_span wall_offset{};

  [[nodiscard]] clock_readings read(time_point now) const {
    return {std::chrono::floor<time_span>((now - start) * monotonic_rate) + monotonic_offset,
            std::chrono::floor<time_span>((now - start) * wall_rate) + wall_offset + std::chrono::milliseconds{today}};
  }
};

/// Three nodes that pass a message around every second, and poll each other as the diagnosis actor does.
struct three_machines {
  three_machines() {
    for (int i = 0; i < 3; ++i) {
      machines[i].monotonic_offset = i * (24h + 333us);
      clocks.emplace_back(voters[i], [this, i](time_point at) { return machines[i].read(at); });
      clocks.back().synchronize({today, today}, now);
    }
  }

  void poll(int node) {
    auto& clock = clocks[node];
    voter_clocks readings;
    clock_poll result{.wall = {}, .round_trip = 1ms};
    for (int i = 0; i < 3; ++i) {
      readings.record(voters[i], clocks[i].wall_clock(now), clock.confirmed_time(now));
      result.log_clock = std::max(result.log_clock, clocks[i].milliseconds(now));
    }
    result.wall = readings.bounds(voters, clock.confirmed_time(now)).value();
    next_poll[node] = now + (clock.slew(result, now) ? 5s : 30s);
  }

  void pass_message(int hops) {
    for (int hop = 0; hop < hops; ++hop) {
      auto sent = clocks[hop % 3].issue(now);
      now += 110us;
      clocks[(hop + 1) % 3].observe(sent, now);
      is_ascending = is_ascending && sent > last_sent;
      last_sent = sent;
    }
    lead_max = std::max(lead_max, lead());
    lead_min = std::min(lead_min, lead());
  }

  void run_for(time_span duration) {
    for (auto end = now + duration; now < end;) {
      now += 1s;
      pass_message(9);
      for (int i = 0; i < 3; ++i)
        if (now >= next_poll[i] || clocks[i].uncertainty() > 0ms)
          poll(i);
    }
  }

  /// Returns how far the log clock is ahead of the real time.
  time_span lead() {
    return time_span{std::chrono::milliseconds{clocks[0].milliseconds(now)}} - machine{}.read(now).wall;
  }

  const std::vector<raft_id> voters{raft_id{1}, raft_id{2}, raft_id{3}};
  machine machines[3];
  time_point next_poll[3] = {};
  std::deque<node_clock> clocks;
  time_point now = start;
  hlc_timestamp last_sent;
  bool is_ascending = true;
  time_span lead_min{};
  time_span lead_max{};
};

} // namespace

CAF_TEST(a chain of messages between machines gains no time) {
  three_machines x;
  x.pass_message(30'000);
  CAF_CHECK(x.lead_max <= 0ms && x.is_ascending);
}

CAF_TEST(a day of messages leaves the log clock with the wall clocks) {
  for (auto drift : {1e-4, -1e-4}) {
    three_machines x;
    for (int i = 0; i < 3; ++i) {
      x.machines[i].monotonic_rate = 1 + (i + 1) * drift;
      x.machines[i].wall_offset = (i - 1) * 40ms;
    }
    x.run_for(24h);
    CAF_CHECK(x.lead_min > -20ms && x.lead_max < 20ms && x.is_ascending);
  }
}

CAF_TEST(no single clock moves the log clock) {
  const machine faults[] = {
    {.monotonic_rate = 2}, {.monotonic_rate = 0.5}, {.monotonic_offset = 1h}, {.wall_rate = 2},
    {.wall_rate = 0},      {.wall_offset = 1h},     {.wall_offset = -1h},     {.wall_offset = 300 * 365 * 24h}};
  for (const auto& fault : faults) {
    three_machines x;
    x.run_for(10s);
    x.machines[0] = fault;
    x.run_for(10min);
    CAF_CHECK(x.lead_min > -5ms && x.lead_max < 5ms && x.is_ascending);
  }
}

CAF_TEST(the steady clock follows the majority if one local clock has a wrong rate) {
  for (auto fault : {machine{.wall_rate = 0}, machine{.wall_rate = 0.5}, machine{.monotonic_rate = 2}}) {
    three_machines x;
    x.machines[0] = fault;
    x.run_for(10s);
    auto before = x.clocks[0].steady_now(x.now) - x.now;
    x.run_for(10min);
    auto gain = x.clocks[0].steady_now(x.now) - x.now - before;
    CAF_CHECK(gain > -5s && gain < 1ms);
  }
}

CAF_TEST(a machine whose clocks both run fast gains time only until a poll measures its rate) {
  three_machines x;
  x.machines[0] = {.monotonic_rate = 1.2, .wall_rate = 1.2};
  x.run_for(10min);
  CAF_CHECK(x.lead_max < 2s);
  CAF_CHECK(std::chrono::abs(x.lead()) < 20ms);
}

CAF_TEST(an oscillator that is fast from the start gains less than the tolerance) {
  for (auto rate : {1.005, 1.01, 1.03}) {
    three_machines x;
    x.machines[0] = {.monotonic_rate = rate, .wall_rate = rate};
    x.run_for(10min);
    CAF_CHECK(x.lead_max < node_clock::tolerance);
  }
}

CAF_TEST(after a gain the clock runs slower until the wall clocks catch up) {
  three_machines x;
  x.clocks[1].advance(today + 60'000, x.now);
  x.run_for(10min);
  CAF_CHECK(x.lead() > 29s && x.lead() < 31s);
  x.run_for(20min);
  CAF_CHECK(std::chrono::abs(x.lead()) < 5ms && x.lead_min > -5ms && x.is_ascending);
}

CAF_TEST(a step back of all wall clocks is not taken for a rate) {
  three_machines x;
  x.run_for(50s);
  for (auto& each : x.machines)
    each.wall_offset = -20s;
  x.run_for(30s);
  CAF_CHECK(x.lead() < 0ms && x.lead() > -1500ms);
}

CAF_TEST(a step of all wall clocks makes the clock uncertain and is followed slowly) {
  three_machines x;
  for (auto& each : x.machines)
    each.wall_offset = 2s;
  x.run_for(100s);
  CAF_CHECK(x.lead() < 110ms && x.clocks[0].uncertainty() > 1s && !x.clocks[0].needs_poll());
  x.run_for(1h);
  CAF_CHECK(std::chrono::abs(x.lead() - 2s) < 5ms && x.clocks[0].uncertainty() == 0ms);
}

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
