// Wrong clocks, and time limits by the log clock.
#include <map>
#include <random>
#include <thread>

#include "actors/common/times.hpp"
#include "kommander/encoding.hpp"
#include "tests/cluster/test.hpp"
#include "tests/support/sequences.hpp"

#define CAF_SUITE cluster_clocks
#include <caf/test/unit_test.hpp>

using namespace cluster_test;

namespace {

constexpr long long year = 365 * 86'400;

long long seconds_ahead = 0;                        ///< Error of all wall clocks.
std::map<std::size_t, clock_readings> clock_errors; ///< Further errors, by node.

void add_clock_errors(raft_parts& parts, std::size_t number) {
  parts.clocks = [right = parts.clocks, number](time_point now) {
    auto readings = right(now);
    auto error = clock_errors.contains(number) ? clock_errors.at(number) : clock_readings{};
    readings.monotonic += error.monotonic;
    readings.wall += error.wall + std::chrono::seconds{seconds_ahead};
    return readings;
  };
}

cluster_test::cluster_options with_clock_errors(cluster_test::cluster_options options) {
  options.complete = add_clock_errors;
  return options;
}

struct clocked_cluster : virtual_cluster {
  explicit clocked_cluster(cluster_test::cluster_options options = {})
    : virtual_cluster{with_clock_errors(std::move(options))} {
    start_all();
    propose_with_retry(p, "before");
  }

  ~clocked_cluster() override {
    clock_errors.clear();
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
    x.sequence = kommander::test::sequence_of(sequence);
    return await(ask<propose_result>(node(leader_of(p)), x));
  }

  /// Returns how far a new ticket is ahead of the real time.
  time_span lead() {
    auto result = await(ask<propose_result>(node(leader_of(p)), kommander::propose{p, "time", bytes::copy("x")}));
    CAF_REQUIRE(result.code == status::success);
    auto real = parts_of(1).clocks(local_time(system->clock().now())).wall;
    return time_span{std::chrono::milliseconds{result.ticket.milliseconds()}} - real;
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

hlc_timestamp later_by(const hlc_timestamp& time, std::chrono::milliseconds more) {
  return {time.time + (static_cast<std::uint64_t>(more.count()) << hlc_timestamp::counter_bits), time.node};
}

/// Responds to each entry with its steady time.
state_machine::behavior_type time_teller() {
  return {[](const apply_entries& committed) {
            return apply_each(committed, [](const entry& next) { return encode(next.steady_time); });
          },
          no_queries};
}

/// Cluster that records the times of its entries, between faults.
struct timed_cluster : testing::cluster {
  struct reading {
    std::chrono::milliseconds sent, responded; ///< Real time before and after the entry.
    time_span steady, hybrid;
  };

  explicit timed_cluster(std::uint64_t seed)
    : cluster{[](caf::actor_system& in, std::size_t) { return in.spawn(time_teller); },
              {.partitions = 2, .seed = seed, .complete = add_clock_errors}},
      random{seed} {
    start_all();
  }

  ~timed_cluster() override {
    seconds_ahead = 0;
  }

  time_span read() {
    for (;;) {
      auto leader = leader_of(p);
      auto sent = now();
      if (auto found = call(leader, kommander::propose{p, "read", "x"})) {
        readings.push_back({sent, now() + 1ms, decode<time_span>(found->response).value(),
                            std::chrono::milliseconds{found->ticket.milliseconds()}});
        return readings.back().steady;
      }
    }
  }

  void inject_fault() {
    std::size_t some = 1 + random() % 3;
    auto pause = std::chrono::milliseconds{random() % 20'000};
    auto clock = call(some, get_clock{}).value();
    switch (random() % 8) {
      case 0: seconds_ahead = static_cast<long long>(random() % 200'000) - 50'000; break;
      case 1: CAF_REQUIRE(kommander::detail::follow_peer_clock(clock, later_by(clock.now(), 50min))); break;
      case 2: // the entry of another partition spreads a jump
        CAF_REQUIRE(kommander::detail::follow_peer_clock(clock, later_by(clock.now(), 50min)));
        call(some, kommander::propose{.partition = partition_id{2}, .payloads = "x", .not_before = clock.now()});
        break;
      case 3: crash(leader_of(p)); break;
      case 4: // it appends an entry that the next leader may or may not have
        some = leader_of(p);
        propose_async(some, p, "doubtful", "x");
        scheduler.run_for(std::chrono::milliseconds{random() % 3});
        isolate(some);
        break;
      case 5: call(some, transfer_leadership{p, raft_id{some}}); break;
      case 6: isolate(some); break;
      default:
        for (auto number : up())
          crash(number);
    }
    scheduler.run_for(pause);
    heal();
    start_all();
  }

  /// True if this time has advanced by more than the real time between two entries.
  [[nodiscard]] bool runs_ahead(time_span reading::*time) const {
    for (auto first = readings.begin(); first != readings.end(); ++first)
      for (auto next = first; next != readings.end(); ++next)
        if ((*next).*time - (*first).*time > next->responded - first->sent)
          return true;
    return false;
  }

  std::mt19937_64 random;
  std::vector<reading> readings;
};

} // namespace

CAF_TEST(a jump of the clocks on the leader does not move the tickets) {
  for (auto error : {clock_readings{.monotonic = 10min}, clock_readings{.wall = 10min}, clock_readings{.wall = -10min},
                     clock_readings{10min, 10min}}) {
    clocked_cluster cluster;
    auto leader = cluster.leader_of(p);
    cluster.lead(); // a step discards the time since the last reading
    clock_errors[leader] = error;
    CAF_CHECK(std::chrono::abs(cluster.lead()) < 20ms);
    cluster.scheduler.run_for(1min);
    CAF_CHECK(std::chrono::abs(cluster.lead()) < 20ms);
    CAF_CHECK(cluster.call(leader, get_clock{}).value().uncertainty() == 0ms);
  }
}

CAF_TEST(a jump of the clocks on the leader ends no duration early) {
  for (auto error : {clock_readings{.monotonic = 10min}, clock_readings{.wall = 10min}, clock_readings{.wall = -10min},
                     clock_readings{10min, 10min}}) {
    clocked_cluster cluster;
    CAF_REQUIRE(cluster.manual(1min).code == status::success);
    clock_errors[cluster.leader_of(p)] = error;
    cluster.propose_with_retry(p, "after the jump");
    cluster.scheduler.run_for(55s);
    CAF_CHECK_EQUAL(cluster.open_tickets(), 1u);
    cluster.scheduler.run_for(6s);
    CAF_CHECK_EQUAL(cluster.open_tickets(), 0u);
  }
}

CAF_TEST(the tickets count a pause of all nodes) {
  clocked_cluster cluster;
  cluster.scheduler.run_for(10s);
  for (auto number : cluster.up())
    clock_errors[number] = {10min, 10min};
  cluster.scheduler.run_for(1s);
  CAF_CHECK(std::chrono::abs(cluster.lead() - 10min) < 20ms);
}

CAF_TEST(the tickets follow wall clocks that drift in either direction) {
  for (auto drift : {5ms, -5ms}) {
    clocked_cluster cluster;
    for (auto step = 0; step < 60; ++step) {
      cluster.scheduler.run_for(10s);
      for (auto number : cluster.up())
        clock_errors[number].wall += drift;
    }
    CAF_CHECK(std::chrono::abs(cluster.lead() - 60 * drift) < 50ms);
  }
}

CAF_TEST(the uncertainty covers the jump after wall clocks that were behind are corrected) {
  clocked_cluster cluster;
  seconds_ahead = -3600;
  cluster.scheduler.run_for(100s);
  auto clock = cluster.call(cluster.leader_of(p), get_clock{}).value();
  auto lost = -cluster.lead();
  CAF_CHECK(lost > 3s && clock.uncertainty() + 20ms >= lost);
  seconds_ahead = 0;
  cluster.crash(cluster.leader_of(p));
  cluster.scheduler.run_for(1min);
  CAF_CHECK(std::chrono::abs(cluster.lead()) < 20ms);
  CAF_CHECK(cluster.call(cluster.leader_of(p), get_clock{}).value().uncertainty() == 0ms);
}

CAF_TEST(a cluster gives back the time that it has gained) {
  clocked_cluster cluster;
  cluster.scheduler.run_for(10s);
  auto leader = cluster.leader_of(p);
  auto clock = cluster.call(leader, get_clock{}).value();
  CAF_REQUIRE(clock.advance(later_by(clock.now(), 10s)));
  CAF_CHECK(cluster.lead() > 9s);
  kommander::propose deferred{p, "late", "x"};
  deferred.not_before = later_by(clock.now(), 1900ms);
  CAF_CHECK(cluster.call(leader, deferred).value().ticket < later_by(deferred.not_before, 5ms));
  cluster.scheduler.run_for(4min);
  CAF_CHECK(std::chrono::abs(cluster.lead()) < 20ms);
}

CAF_TEST(a ticket carries the Unix time) {
  clocked_cluster cluster;
  auto wall = std::chrono::duration_cast<std::chrono::minutes>(std::chrono::system_clock::now().time_since_epoch());
  auto ticket = std::chrono::milliseconds{cluster.manual(0ms).ticket.milliseconds()};
  CAF_CHECK(std::chrono::abs(ticket - wall) < 1h);
}

CAF_TEST(a temporary wall clock error shifts no deadline) {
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

CAF_TEST(timeouts hold when the log clock is a year ahead of all wall clocks) {
  clocked_cluster cluster;
  seconds_ahead = year;
  cluster.restart_all(); // a majority's clocks are wrong, so the log clock follows them
  auto ahead = cluster.manual(10min).ticket;
  CAF_CHECK(cluster.once(7, 1).code == status::success);
  seconds_ahead = 0;
  cluster.restart_all();
  CAF_CHECK(cluster.manual(24h).ticket > ahead);
  CAF_CHECK(cluster.keeps_limits());
  cluster.scheduler.run_for(1h);
  CAF_CHECK_EQUAL(cluster.open_tickets(), 1u); // the limit of ten minutes has passed too
  CAF_CHECK(cluster.once(8, 1).code == status::success);
  CAF_CHECK(cluster.once(7, 1).code == status::session_expired); // the normal limit of one hour
  cluster.check_replicas();
}

CAF_TEST(the steady time never runs ahead although clocks jump and nodes fail) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    CAF_MESSAGE("seed " << seed);
    timed_cluster cluster{seed};
    for (auto round = 0; round < 30; ++round) {
      cluster.inject_fault();
      if (cluster.random() % 3 != 0)
        cluster.read();
    }
    CAF_CHECK(!cluster.runs_ahead(&timed_cluster::reading::steady));
    CAF_CHECK(cluster.runs_ahead(&timed_cluster::reading::hybrid)); // so the faults would end a lease by the tickets
    CAF_CHECK(std::ranges::is_sorted(cluster.readings, {}, &timed_cluster::reading::steady));
    auto before = cluster.read();
    cluster.scheduler.run_for(1min);
    CAF_CHECK(cluster.read() - before >= 1min);
  }
}

CAF_TEST(idle time counts through a failover and time without a leader does not ) {
  timed_cluster cluster{1};
  auto before = cluster.read();
  cluster.scheduler.run_for(10min);
  auto first = cluster.leader_of(p);
  cluster.crash(first);
  auto idle = cluster.read();
  CAF_CHECK(idle - before > 10min - 1s);
  cluster.scheduler.run_for(1min);
  for (auto number : cluster.up())
    cluster.isolate(number);
  cluster.scheduler.run_for(10min);
  cluster.heal();
  CAF_CHECK(cluster.read() - idle < 2min);
}

CAF_TEST(a jump in ticket time expires no manual proposal or session) {
  clocked_cluster cluster;
  CAF_REQUIRE(cluster.manual(10min).code == status::success);
  auto first = cluster.once(7, 1);
  seconds_ahead = year;
  cluster.restart_all();
  CAF_CHECK(cluster.once(8, 1).ticket > later_by(first.ticket, 24h));
  cluster.scheduler.run_for(9min);
  CAF_CHECK_EQUAL(cluster.open_tickets(), 1u);
  CAF_CHECK(cluster.once(7, 1).ticket == first.ticket);
  CAF_CHECK(cluster.once(7, 2).code == status::success);
  cluster.scheduler.run_for(61s);
  CAF_CHECK_EQUAL(cluster.open_tickets(), 0u);
}

CAF_TEST(a time that is far ahead is rejected and moves no clock) {
  clocked_cluster cluster;
  auto leader = cluster.leader_of(p);
  auto clock = cluster.call(leader, get_clock{}).value();
  auto before = clock.now();
  kommander::propose request{p, "late", "x"};
  for (auto wrong : {later_by(before, 2h), hlc_timestamp{UINT64_MAX, 1}}) {
    request.not_before = wrong;
    auto rejected = cluster.call(leader % 3 + 1, request);
    CAF_CHECK(rejected.error().code == status::invalid_argument);
    CAF_CHECK(rejected.error().message.find("check the wall clocks") != std::string::npos);
    CAF_CHECK(clock.advance(wrong).error().code == status::invalid_argument);
  }
  CAF_CHECK(clock.now() < later_by(before, 1min));
  CAF_CHECK(!hybrid_clock{}.advance(before));
}

CAF_TEST(no series of requests moves the clock) {
  clocked_cluster cluster;
  auto leader = cluster.leader_of(p);
  auto clock = cluster.call(leader, get_clock{}).value();
  auto first = clock.now();
  auto began = cluster.now();
  kommander::propose request{p, "late", "x"};
  for (auto lead : std::initializer_list<std::chrono::milliseconds>{0ms, 1900ms, 3s, 59min})
    for (std::size_t i = 0; i < 12; ++i) {
      request.not_before = later_by(clock.now(), lead);
      request.not_before.time |= (1 << hlc_timestamp::counter_bits) - 1; // a full counter would carry into the time
      auto result = cluster.call(i % 3 + 1, request);
      CAF_CHECK(lead < not_before_wait_max ? result.value().ticket > request.not_before
                                           : result.error().code == status::invalid_argument);
    }
  CAF_CHECK(clock.now() < later_by(first, cluster.now() - began + 2ms));
}

CAF_TEST(a restarted follower polls the wall clocks and a log clock far from them is a finding) {
  clocked_cluster cluster;
  auto leader = cluster.leader_of(p);
  auto skew = [&] {
    auto found = cluster.call(leader, get_diagnosis{}).value().findings;
    auto first = std::ranges::find(found, finding_code::clock_skew, &finding::code);
    return first == found.end() ? std::string{} : first->text;
  };
  auto follower = leader % 3 + 1 != cluster.leader_of(system_partition) ? leader % 3 + 1 : (leader + 1) % 3 + 1;
  cluster.scheduler.run_for(10s);
  CAF_CHECK_EQUAL(skew(), "");
  seconds_ahead = year;
  cluster.scheduler.run_for(10s); // synchronized nodes ignore the wall clocks
  CAF_CHECK_EQUAL(skew(), "The log clock is 365 days behind the wall clocks of most members.");
  cluster.crash(follower);
  cluster.start_all();
  cluster.scheduler.run_for(10s);
  seconds_ahead = 0;
  CAF_CHECK_EQUAL(skew(), "The log clock is 365 days ahead of the wall clocks of most members.");
}

CAF_TEST(the only replica of a partition takes the time from the cluster and not from its own wall clock) {
  clocked_cluster cluster{{.adjust = [](raft_config& config) { config.replication_factor = 1; }, .hooks = {}}};
  auto only = cluster.leader_of(p);
  cluster.scheduler.run_for(10s);
  auto before = cluster.once(7, 1).ticket;
  for (auto number : cluster.up())
    cluster.crash(number);
  seconds_ahead = year;
  CAF_REQUIRE(cluster.start(only));
  auto alone = cluster.once(7, 2);
  CAF_CHECK(alone.code == status::success && alone.ticket < later_by(before, 24h));
  cluster.crash(only);
  for (auto number : {only % 3 + 1, (only + 1) % 3 + 1})
    CAF_REQUIRE(cluster.start(number));
  cluster.scheduler.run_for(10s);
  seconds_ahead = 2 * year; // on all nodes, so it counts as downtime, even for the first ticket
  CAF_REQUIRE(cluster.start(only));
  CAF_CHECK(cluster.once(7, 3).ticket > later_by(before, 700 * 24h));
}

CAF_TEST(threads get unique timestamps from the clock of a node) {
  clocked_cluster cluster;
  auto clock = cluster.call(1, get_clock{}).value();
  cluster.crash(1); // the clock outlives its node
  std::vector<std::vector<hlc_timestamp>> taken(4);
  std::vector<std::thread> threads;
  for (auto& own : taken)
    threads.emplace_back([&clock, &own] {
      while (own.size() < 10'000 && clock.advance(clock.now()))
        own.push_back(clock.now());
    });
  std::set<hlc_timestamp> all;
  for (std::size_t i = 0; i < threads.size(); ++i) {
    threads[i].join();
    CAF_CHECK(std::ranges::is_sorted(taken[i]));
    all.insert(taken[i].begin(), taken[i].end());
  }
  CAF_CHECK_EQUAL(all.size(), 40'000u);
}
