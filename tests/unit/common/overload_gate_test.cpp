// The overload gate in front of a simulated queue, in 1 ms steps.
#define CAF_SUITE overload_gate
#include <caf/test/unit_test.hpp>

#include <algorithm>
#include <deque>
#include <vector>

#include "actors/common/seeded_random.hpp"
#include "kommander/detail/overload_counter.hpp"
#include "kommander/detail/overload_gate.hpp"

using namespace kommander;
using namespace std::chrono_literals;

namespace {

struct gate_stats {
  std::size_t served = 0;
  std::size_t rejected = 0;
  time_span wait_max{0};
};

/// A server that takes one request, or all waiting ones, at a time. Its responses arrive after `distance`.
struct gated_queue {
  struct job {
    time_point since;
    std::uint64_t lane = 0;
    time_point due{};
  };

  bool offer(std::uint64_t lane = 0) {
    auto is_rejected = gate.rejects(now, lane);
    if (!is_rejected && waiting.size() + responses.size() >= size_max) {
      gate.overflowed(now);
      is_rejected = true;
    }
    stats.rejected += is_rejected ? 1 : 0;
    if (!is_rejected) {
      gate.entered(now, lane);
      waiting.push_back({now, lane});
    }
    return !is_rejected;
  }

  void step() {
    now += 1ms;
    while (!waiting.empty() && busy_until < now) {
      auto count = batches ? waiting.size() : 1;
      busy_until = std::max(busy_until, now - 1ms) + static_cast<std::int64_t>(count) * (time_span{1s} / rate);
      for (; count > 0; --count, waiting.pop_front())
        responses.push_back({waiting.front().since, waiting.front().lane, busy_until + distance});
    }
    for (; !responses.empty() && responses.front().due <= now; responses.pop_front()) {
      gate.served(now, now - responses.front().since, responses.front().lane);
      ++stats.served;
      stats.wait_max = std::max(stats.wait_max, now - responses.front().since);
    }
  }

  /// Offers requests at random times, at `load` times the top rate.
  gate_stats open_loop(double load, time_span time) {
    stats = {};
    for (auto end = now + time; now < end; step())
      for (auto count = static_cast<int>(load * rate / 500 * random.unit() + random.unit()); count > 0; --count)
        offer();
    return stats;
  }

  gate_stats closed_loop(std::size_t callers, time_span time) {
    stats = {};
    for (auto end = now + time; now < end; step())
      while (waiting.size() + responses.size() < callers && offer()) {
      }
    return stats;
  }

  int rate = 2000; ///< Top rate, per second.
  bool batches = false;
  time_span distance = 2ms;
  std::size_t size_max = 16'384;
  seeded_random random{1};
  detail::overload_gate gate = {};
  time_point now{10s};
  time_point busy_until{};
  std::deque<job> waiting = {}, responses = {};
  gate_stats stats = {};
};

} // namespace

CAF_TEST(sustained overload keeps the rate and bounds the wait and ends with the load) {
  for (auto load : {1.2, 2.0, 5.0})
    for (auto distance : {2ms, 400ms})
      for (std::size_t size_max : {2048, 16'384})
        for (auto batches : {false, true}) {
          gated_queue x{.batches = batches, .distance = distance, .size_max = size_max};
          x.open_loop(0.5, 2s);
          x.open_loop(load, 25s);
          auto found = x.open_loop(load, 10s);
          CAF_MESSAGE(load << " x, " << distance.count() << " ms, " << size_max << ", " << batches << ": "
                           << found.served << " served, within " << found.wait_max.count() / 1000 << " ms");
          CAF_CHECK(found.served >= 19'000);
          CAF_CHECK(found.wait_max <= 300ms + 3 * distance);
          CAF_CHECK(x.gate.retry_after() >= 10ms && x.gate.retry_after() <= found.wait_max);
          x.open_loop(0.5, 4s);
          for (auto i = 0; i < 1000; ++i)
            CAF_REQUIRE(x.offer());
        }
}

CAF_TEST(bursts and stalls are no overload) {
  for (auto batches : {false, true})
    for (auto distance : {2ms, 200ms}) {
      gated_queue x{.batches = batches, .distance = distance};
      for (auto round = 0; round < 5; ++round) {
        for (auto i = 0; i < 4000; ++i)
          CAF_REQUIRE(x.offer());
        CAF_CHECK_EQUAL(x.open_loop(0.5, 8s).rejected, 0u);
        x.busy_until = x.now + 3s;
        CAF_CHECK_EQUAL(x.open_loop(0.7, 20s).rejected, 0u);
      }
    }
}

CAF_TEST(a fixed number of callers is no overload however long they wait) {
  for (auto batches : {false, true}) {
    gated_queue x{.batches = batches};
    for (std::size_t callers : {64, 500, 1000, 2000, 4000, 8000})
      CAF_CHECK_EQUAL(x.closed_loop(callers, 40s).rejected, 0u);
    gated_queue arriving{.batches = batches};
    for (std::size_t callers = 10; callers <= 1500; callers += 10)
      CAF_CHECK_EQUAL(arriving.closed_loop(callers, 50ms).rejected, 0u);
  }
}

CAF_TEST(requests that wait for a split or a leader cause no rejection of the others) {
  gated_queue x;
  for (auto i = 0; i < 10'000; ++i) {
    x.gate.entered(x.now, 0);
    x.gate.entered(x.now, 1);
    CAF_REQUIRE_EQUAL(x.open_loop(0.5, 1ms).rejected, 0u);
  }
}

CAF_TEST(a lightly loaded queue rejects nothing) {
  gated_queue x;
  x.open_loop(3, 15s);
  for (auto i = 0; i < 100; ++i) {
    CAF_CHECK(x.open_loop(3, 50ms).rejected > 0);
    CAF_CHECK(x.offer(1) && x.offer(1) && x.offer(1));
  }
}

CAF_TEST(throughput recovers when the latency rises during overload) {
  gated_queue x;
  x.open_loop(0.5, 2s);
  x.open_loop(2, 10s);
  x.distance = 300ms;
  x.open_loop(2, 15s);
  CAF_CHECK(x.open_loop(2, 10s).served >= 19'000);
}

CAF_TEST(an overload continues after a pause of the process) {
  gated_queue x{.size_max = 65'536};
  x.open_loop(2, 15s);
  x.now += 3s;
  for (auto i = 0; i < 12'000; ++i) // these have accumulated meanwhile
    x.offer();
  CAF_CHECK_LESS(x.waiting.size(), 1000u);
  x.open_loop(0.5, 4s);
  for (auto i = 0; i < 1000; ++i)
    CAF_REQUIRE(x.offer());
}

CAF_TEST(the counter reports how long rejections have lasted) {
  detail::overload_counter x;
  time_point now{1s};
  CAF_CHECK(x.duration(now) == 0s);
  for (auto i = 0; i < 6; ++i)
    x.record(now += 2s);
  CAF_CHECK(x.duration(now + 2s) == 10s && x.duration(now + 3s) == 0s);
  x.record(now + 3s);
  CAF_CHECK(x.duration(now + 3s) == 0s && x.count() == 7);
}
