#define CAF_SUITE disk_stall_detector

#include "actors/raft/disk_stall_detector.hpp"

#include <caf/test/unit_test.hpp>

using namespace kommander;
using std::chrono::milliseconds;

namespace {

constexpr time_span timeout = milliseconds{1000};

struct fixture {
  disk_stall_detector watch{timeout};
  time_point now{milliseconds{5000}};
  write_sequence last;

  void begin() {
    watch.on_write_started(++last, now);
  }

  bool pass(int ms) {
    now += milliseconds{ms};
    return watch.update(now);
  }

  void end() {
    watch.on_write_durable(last, now);
  }

  void write_in(int ms) {
    begin();
    now += milliseconds{ms};
    end();
    watch.update(now);
  }
};

} // namespace

CAF_TEST_FIXTURE_SCOPE(disk_stall_detector_tests, fixture)

CAF_TEST(a fast disk without pending writes is idle) {
  CAF_CHECK(watch.is_idle());
  begin();
  CAF_CHECK(!watch.is_idle());
  end();
  CAF_CHECK(watch.is_idle());
  write_in(1000);
  CAF_CHECK(!watch.is_idle()); // the disk recovers after some time
  pass(10'000);
  CAF_CHECK(watch.is_idle());
}

CAF_TEST(a disk with fast writes is never stalled) {
  for (auto i = 0; i < 100; ++i)
    write_in(999);
  CAF_CHECK(!watch.stalled());
  CAF_CHECK(!pass(100'000));
  CAF_CHECK(!watch.stalled());
}

CAF_TEST(a pending write stalls the disk after the timeout and is reported once) {
  begin();
  CAF_CHECK(!pass(999));
  CAF_CHECK(pass(1));
  CAF_CHECK(watch.stalled());
  CAF_CHECK(watch.slowest(now) == timeout);
  CAF_CHECK(!pass(5000));
  CAF_CHECK(watch.stalled());
}

CAF_TEST(a slow write stalls the disk even if it has ended before the next check) {
  begin();
  now += milliseconds{3000};
  end();
  CAF_CHECK(watch.update(now));
  CAF_CHECK(watch.stalled());
  CAF_CHECK(watch.slowest(now) == milliseconds{3000});
}

CAF_TEST(the oldest pending write determines the state) {
  begin();
  CAF_CHECK(!pass(600));
  begin();
  CAF_CHECK(pass(400));
  CAF_CHECK(watch.stalled());
}

CAF_TEST(a stalled disk recovers after three fast writes in a row) {
  write_in(2000);
  CAF_CHECK(watch.stalled());
  write_in(250);
  write_in(250);
  CAF_CHECK(watch.stalled());
  write_in(251); // neither slow nor fast, so the count restarts
  write_in(10);
  write_in(10);
  CAF_CHECK(watch.stalled());
  begin();
  now += milliseconds{10};
  end();
  CAF_CHECK(watch.update(now));
  CAF_CHECK(!watch.stalled());
}

CAF_TEST(a stalled disk recovers after a long time without writes) {
  begin();
  CAF_CHECK(pass(1000));
  CAF_CHECK(!pass(60'000));
  end();
  CAF_CHECK(!watch.update(now));
  CAF_CHECK(!pass(9999));
  CAF_CHECK(pass(1));
  CAF_CHECK(!watch.stalled());
}

CAF_TEST(a stalled disk gets probes while no write is open and until it recovers) {
  CAF_CHECK(!watch.try_start_probe());
  begin();
  CAF_CHECK(pass(1000));
  CAF_CHECK(!watch.try_start_probe());
  end();
  for (unsigned i = 0; i < disk_stall_detector::fast_writes_min; ++i) {
    CAF_CHECK(watch.try_start_probe());
    write_in(10);
  }
  CAF_CHECK(!watch.stalled());
  CAF_CHECK(!watch.try_start_probe());
}

CAF_TEST(writes that are neither fast nor slow do not prolong a stall) {
  write_in(2000);
  for (auto i = 0; i < 19; ++i) {
    CAF_CHECK(watch.try_start_probe());
    write_in(500);
  }
  CAF_CHECK(watch.stalled());
  write_in(500);
  CAF_CHECK(!watch.stalled());
}

CAF_TEST(each stall gets a limited number of probes) {
  for (auto stall = 0; stall < 2; ++stall) {
    write_in(2000);
    for (unsigned i = 0; i < disk_stall_detector::probes_max; ++i) {
      CAF_CHECK(watch.try_start_probe());
      write_in(1000);
    }
    CAF_CHECK(!watch.try_start_probe());
    CAF_CHECK(pass(10'000));
    CAF_CHECK(!watch.try_start_probe());
  }
}

CAF_TEST(writes that waited behind a slow one do not end a stall) {
  begin();
  now += milliseconds{990};
  for (auto i = 0; i < 5; ++i)
    begin();
  now += milliseconds{20};
  end(); // the first took 1010 ms, the others 20
  CAF_CHECK(watch.update(now));
  CAF_CHECK(watch.stalled());
  for (auto i = 0; i < 3; ++i)
    write_in(20);
  CAF_CHECK(!watch.stalled());
}

CAF_TEST_FIXTURE_SCOPE_END()
