/// The examples of docs/reference/time.md and docs/reference/encoding.md, on three nodes with a failover.
#define CAF_SUITE time_examples
#include <caf/test/unit_test.hpp>

#include <kommander/kommander.hpp>
#include <kommander/testing/cluster.hpp>

using namespace kommander;
using namespace std::chrono_literals;

namespace {

#include "time_examples.inc"

constexpr partition_id one{1}, two{2};

/// `transfer` in the next release.
struct later_transfer {
  std::string to;
  std::int64_t cents = 0;
  std::optional<std::string> note = {};
  bool is_urgent = false;
};
KOMMANDER_FIELDS(later_transfer, to, cents, note, is_urgent)

hlc_timestamp minutes_after(const hlc_timestamp& time, std::uint64_t minutes) {
  return {time.time + (minutes * 60'000 << hlc_timestamp::counter_bits), time.node};
}

/// Ends the leader, and returns its successor.
std::size_t fail_over(testing::cluster& cluster) {
  cluster.crash(cluster.leader_of(one));
  return cluster.leader_of(one);
}

} // namespace

CAF_TEST(the lock holds through a jump of the clock and a failover) {
  testing::cluster cluster{[](caf::actor_system& system, std::size_t) { return system.spawn(door_lock); }};
  cluster.start_all();
  auto holder = [&](const char* candidate) {
    return std::string{cluster.call(cluster.leader_of(one), propose{one, "take", candidate}).value().response.view()};
  };
  CAF_CHECK_EQUAL(holder("ann"), "ann");
  cluster.scheduler.run_for(15s);
  auto clock = cluster.call(fail_over(cluster), get_clock{}).value();
  auto sent = minutes_after(clock.now(), 30);
  CAF_CHECK(time_after(clock, sent).value() > sent);
  CAF_CHECK(!time_after(clock, minutes_after(sent, 600)));
  CAF_CHECK_EQUAL(holder("bob"), "ann");
  cluster.scheduler.run_for(6s); // the idle time under the first leader counts
  CAF_CHECK_EQUAL(holder("bob"), "bob");
  cluster.check_replicas();
}

CAF_TEST(an effect is later than its cause) {
  auto reader = []() -> state_machine::behavior_type {
    return {[](const apply_entries&) { return applied{}; }, [](const machine_query&) { return machine_response{}; }};
  };
  testing::cluster cluster{[=](caf::actor_system& system, std::size_t) { return system.spawn(reader); },
                           {.partitions = 2}};
  cluster.start_all();
  auto source = fail_over(cluster);
  auto target = cluster.up().front() == source ? cluster.up().back() : cluster.up().front();
  if (cluster.leader_of(two) != target)
    CAF_REQUIRE(cluster.call(source, transfer_leadership{two, raft_id{target}}));
  CAF_REQUIRE_EQUAL(cluster.leader_of(two), target);
  auto cause = cluster.call(source, propose{one, "cause", "x"}).value();
  auto clock = cluster.call(source, get_clock{}).value();
  CAF_REQUIRE(clock.advance(
    {clock.now().time + (std::uint64_t{1000} << hlc_timestamp::counter_bits)})); // no entry tells the other node
  auto seen = cluster.call(target, query{one}).value();
  CAF_CHECK(seen.time > cause.ticket);
  CAF_CHECK(cluster.call(source, propose{two, "unrelated", "x"}).value().ticket < seen.time);
  CAF_CHECK(cluster.call(source, caused_by(seen, two, "effect")).value().ticket > seen.time);
}

CAF_TEST(the payments add up through a failover) {
  testing::cluster cluster{[](caf::actor_system& system, std::size_t) { return system.spawn(payments); }};
  cluster.start_all();
  CAF_CHECK(encode(transfer{"bob", 5}).view()
            == std::string_view("\x03\x03"
                                "bob\x0a\x00",
                                7));
  CAF_REQUIRE(cluster.call(1, payment({"bob", 500})));
  auto leader = fail_over(cluster);
  CAF_CHECK(decode<std::int64_t>(cluster.call(leader, payment({"bob", -100, "fee"})).value().response).value() == 400);
  CAF_CHECK(cluster.call(leader, propose{one, "transfer", "nonsense"}).error().code == status::rejected);
  cluster.check_replicas();
  auto newer = cluster.call(leader, propose{one, "transfer", encode(later_transfer{"bob", 1})});
  CAF_CHECK(!newer && newer.error().code != status::rejected);
  CAF_CHECK(cluster.call(leader, get_partition_status{one})->failure.contains("a newer release"));
}
