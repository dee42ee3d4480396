// Wrong wall clocks, and time limits by the log's clock. This program replaces the functions that read the wall clock.
#include <sys/syscall.h>
#include <sys/time.h>
#include <unistd.h>

#include <atomic>
#include <ctime>

#include "tests/cluster/test.hpp"

#define CAF_SUITE cluster_clocks
#include <caf/test/unit_test.hpp>

using namespace cluster_test;

namespace {

constexpr long long year = 365 * 86'400;

std::atomic<long long> seconds_ahead{0};

} // namespace

extern "C" int clock_gettime(clockid_t id, timespec* to) noexcept {
  auto result = static_cast<int>(syscall(SYS_clock_gettime, id, to));
  if (result == 0 && id == CLOCK_REALTIME)
    to->tv_sec += seconds_ahead;
  return result;
}

namespace {

struct clocked_cluster : virtual_cluster {
  clocked_cluster() : virtual_cluster{{}} {
    start_all();
    propose_surely(p, "before");
  }

  ~clocked_cluster() override {
    seconds_ahead = 0;
  }

  propose_result manual(std::chrono::milliseconds limit) {
    kommander::propose x{p, "manual", bytes::copy("x")};
    x.auto_commit = false;
    x.decide_within = limit;
    return await(ask<propose_result>(node(leader_of(p)), x));
  }

  propose_result once(std::uint64_t client, std::uint64_t sequence) {
    kommander::propose x{p, "once", bytes::copy("x")};
    x.client = client_id{client};
    x.sequence = sequence;
    return await(ask<propose_result>(node(leader_of(p)), x));
  }

  std::size_t open_tickets() {
    return await(ask<pending_tickets>(node(leader_of(p)), get_pending_tickets{p})).tickets.size();
  }

  /// True if a time limit of one minute ends after one minute.
  bool keeps_limits() {
    auto known = open_tickets();
    if (manual(1min).code != status::success)
      return false;
    scheduler.run_for(50s);
    auto holds = open_tickets() == known + 1;
    scheduler.run_for(11s);
    return holds && open_tickets() <= known;
  }
};

} // namespace

CAF_TEST(the wall clock of this program can be set) {
  auto before = std::chrono::system_clock::now();
  seconds_ahead = year;
  auto after = std::chrono::system_clock::now();
  seconds_ahead = 0;
  CAF_CHECK(after - before > std::chrono::hours{364 * 24});
}

CAF_TEST(a ticket tells the time since 1970) {
  clocked_cluster cluster;
  auto wall = std::chrono::duration_cast<std::chrono::minutes>(std::chrono::system_clock::now().time_since_epoch());
  auto ticket = std::chrono::milliseconds{cluster.manual(0ms).ticket.milliseconds()};
  CAF_CHECK(std::chrono::abs(ticket - wall) < 1h);
}

CAF_TEST(a temporary error of the wall clock moves no limit) {
  for (auto wrong : {year, -year}) {
    clocked_cluster cluster;
    CAF_REQUIRE(cluster.manual(10min).code == status::success);
    CAF_CHECK(cluster.once(7, 1).code == status::success);
    seconds_ahead = wrong;
    CAF_CHECK(cluster.manual(10min).code == status::success);
    CAF_CHECK(cluster.once(7, 2).code == status::success); // the session still exists
    seconds_ahead = 0;
    CAF_CHECK_EQUAL(cluster.open_tickets(), 2u);
    CAF_CHECK(cluster.keeps_limits());
    cluster.scheduler.run_for(10min);
    CAF_CHECK_EQUAL(cluster.open_tickets(), 0u);
    cluster.check_replicas();
  }
}

CAF_TEST(limits hold behind a log that is a year ahead of all wall clocks) {
  clocked_cluster cluster;
  seconds_ahead = year;
  cluster.restart_all(); // a majority's clocks are wrong, so the log's clock follows them
  auto ahead = cluster.manual(10min).ticket;
  CAF_CHECK(cluster.once(7, 1).code == status::success);
  seconds_ahead = 0;
  cluster.restart_all();
  CAF_CHECK(cluster.manual(24h).ticket > ahead);
  CAF_CHECK(cluster.keeps_limits());
  cluster.scheduler.run_for(1h);
  CAF_CHECK_EQUAL(cluster.open_tickets(), 1u); // the limit of ten minutes has passed too
  CAF_CHECK(cluster.once(8, 1).code == status::success);
  CAF_CHECK(cluster.once(7, 2).code == status::session_expired); // the normal limit of one hour
  cluster.check_replicas();
}
