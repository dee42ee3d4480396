// The check before a leave, and the time that a caller waits for one.
#define CAF_SUITE leave_check
#include <caf/test/unit_test.hpp>

#include "actors/coordinator/members/leave_check.hpp"
#include "actors/coordinator/members/progress_deadline.hpp"
#include "tests/unit/replicated/rosters.hpp"

using namespace kommander;
using namespace kommander::test;
using namespace std::chrono_literals;

namespace {

const stop_verdict safe{true, {}, {}};
const stop_verdict unsafe{false, {partition_id{1}}, "n4 is down"};

/// Responds to the present round.
void respond(leave_check& check, const stop_verdict& verdict, time_point now) {
  check.on_response(check.round(), raft_id{2}, system_data::present);
  check.on_verdict(check.round(), verdict, now);
}

progress_report idle_for(std::chrono::milliseconds time) {
  return {status::success, {}, {}, 0, 0, time, "it waits"};
}

} // namespace

CAF_TEST(a leave that the roster has rejected as outdated is checked again) {
  cluster_roster roster{roster_version{5}, first_members(4)};
  leave_check check{raft_id{1}, 8s};
  CAF_REQUIRE(check.begin_round(roster, time_point{0s}));
  CAF_CHECK(check.decision() == leave_decision::undecided);
  respond(check, safe, time_point{0s});
  CAF_CHECK(check.decision() == leave_decision::allowed && check.version() == roster_version{5});
  CAF_CHECK(!check.begin_round(roster, time_point{1s}));
  check.on_stale_version(roster_version{5}, time_point{1s});
  CAF_CHECK(check.decision() == leave_decision::undecided);
  ++roster.version;
  CAF_REQUIRE(check.begin_round(roster, time_point{2s}));
  check.on_verdict(check.round() - 1, safe, time_point{2s}); // late
  check.on_response(check.round(), raft_id{2}, system_data::present);
  CAF_CHECK(check.decision() == leave_decision::undecided);
  respond(check, safe, time_point{2s});
  check.on_stale_version(roster_version{5}, time_point{2s}); // late
  CAF_CHECK(check.decision() == leave_decision::allowed && check.version() == roster_version{6});
}

CAF_TEST(a missing majority rejects the leave only if it does not return in time) {
  cluster_roster roster{roster_version{5}, first_members(4)};
  for (auto returns : {true, false}) {
    leave_check check{raft_id{1}, 8s};
    for (auto time = 0s; time <= 8s; time += 1s) {
      CAF_CHECK(check.decision() == leave_decision::undecided);
      CAF_REQUIRE(check.begin_round(roster, time_point{time}));
      respond(check, returns && time == 8s ? safe : unsafe, time_point{time});
    }
    CAF_CHECK(check.decision() == (returns ? leave_decision::allowed : leave_decision::no_majority));
    CAF_CHECK_EQUAL(check.blocker(), returns ? "" : "n4 is down");
  }
}

CAF_TEST(a leave without a check cannot begin in any roster) {
  cluster_roster roster{roster_version{5}, first_members(3)};
  roster.members[0].role = member_role::leaving;
  for (std::uint64_t id : {1u, 9u}) {
    leave_check check{raft_id{id}, 8s};
    CAF_CHECK(!check.begin_round(roster, time_point{0s}));
    CAF_CHECK(check.decision() == leave_decision::allowed && check.version() == leave_check::unchecked);
  }
}

CAF_TEST(a deadline follows the last progress) {
  progress_deadline deadline{10s, time_point{0s}};
  CAF_CHECK(!deadline.start_poll(time_point{999ms}));
  CAF_CHECK(deadline.start_poll(time_point{1s}));
  CAF_CHECK(!deadline.start_poll(time_point{9s})); // one at a time
  deadline.on_response(idle_for(2s), time_point{9s});
  deadline.on_response(progress_report{}, time_point{12s});
  deadline.on_response(idle_for(1h), time_point{13s});
  CAF_CHECK(!deadline.has_passed(time_point{16'999ms}));
  CAF_CHECK(deadline.has_passed(time_point{17s}));
  CAF_CHECK_EQUAL(deadline.cause(), "it waits");
}
