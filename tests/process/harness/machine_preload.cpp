// Preloaded into each node, so that it sees a machine of its own: a monotonic clock with its own rate, a host name and a
// number of cores. KOMMANDER_TEST_MACHINE is the number of the machine, from 1. With KOMMANDER_TEST_SLEW, its time daemon
// also speeds up the wall clock by a quarter.
#include <dlfcn.h>
#include <pthread.h>
#include <sys/sysinfo.h>
#include <unistd.h>

#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <ctime>

namespace {

constexpr std::int64_t nanoseconds_per_second = 1'000'000'000;

int machine_number() {
  static const char* text = std::getenv("KOMMANDER_TEST_MACHINE");
  static const int number = text != nullptr ? std::atoi(text) : 0;
  return number;
}

int real_clock_gettime(clockid_t clock, timespec* time) {
  static auto* real = reinterpret_cast<int (*)(clockid_t, timespec*)>(::dlsym(RTLD_NEXT, "clock_gettime"));
  return real(clock, time);
}

std::int64_t real_nanoseconds(clockid_t clock) {
  timespec time{};
  real_clock_gettime(clock, &time);
  return time.tv_sec * nanoseconds_per_second + time.tv_nsec;
}

/// Returns what `clock` has gained since the process first read a clock.
std::int64_t gain_of(clockid_t clock) {
  static const auto start = real_nanoseconds(CLOCK_MONOTONIC);
  static const bool is_slewed = std::getenv("KOMMANDER_TEST_SLEW") != nullptr;
  auto elapsed = real_nanoseconds(CLOCK_MONOTONIC) - start;
  auto drift = elapsed * machine_number() / 20'000; // 50 ppm for each machine number
  auto slew = is_slewed ? elapsed / 4 : 0;
  switch (clock) {
    case CLOCK_REALTIME: return slew;
    case CLOCK_MONOTONIC: return drift + slew; // see clock_gettime(2)
    default: return drift;
  }
}

timespec timespec_of(std::int64_t nanoseconds) {
  return {nanoseconds / nanoseconds_per_second, nanoseconds % nanoseconds_per_second};
}

} // namespace

extern "C" int clock_gettime(clockid_t clock, timespec* time) noexcept {
  if (clock != CLOCK_MONOTONIC && clock != CLOCK_MONOTONIC_RAW && clock != CLOCK_REALTIME)
    return real_clock_gettime(clock, time);
  auto gain = gain_of(clock);
  *time = timespec_of(real_nanoseconds(clock) + gain);
  return 0;
}

/// CAF's timers wait here, until a time on the kernel's clock.
extern "C" int pthread_cond_clockwait(pthread_cond_t* condition, pthread_mutex_t* mutex, clockid_t clock,
                                      const timespec* deadline) {
  using signature = int(pthread_cond_t*, pthread_mutex_t*, clockid_t, const timespec*);
  static auto* real = reinterpret_cast<signature*>(::dlsym(RTLD_NEXT, "pthread_cond_clockwait"));
  auto end = *deadline;
  if (clock == CLOCK_MONOTONIC && end.tv_sec > 0)
    end = timespec_of(end.tv_sec * nanoseconds_per_second + end.tv_nsec - gain_of(clock));
  return real(condition, mutex, clock, &end);
}

extern "C" int gethostname(char* name, std::size_t size) noexcept {
  std::snprintf(name, size, "machine-%d", machine_number());
  return 0;
}

/// The source of `std::thread::hardware_concurrency`.
extern "C" int get_nprocs() noexcept {
  return 1 + machine_number() % 3;
}
