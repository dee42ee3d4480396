/// Targets for the members of a group, and transfers of its leadership.
#define CAF_SUITE group_changes
#include "actors/partition/group_changes.hpp"

#include <caf/test/unit_test.hpp>

#include "tests/unit/partition/replying_replica.hpp"

using namespace kommander;

namespace {

struct fixture : test::replying_replica {
  group_changes part{replica, callers, moves, *parts.active, [] { return std::vector<peer_status>(1); }};
};

} // namespace

CAF_TEST(a voter that does not respond becomes a learner first and takes no leadership) {
  fixture x;
  test::response_slot<group_report> report, stale;
  x.submit(x.part, group_request{x.p, true, {x.n1, x.n2}, {}, roster_version{5}}, report);
  CAF_REQUIRE(report.is(status::success));
  CAF_CHECK(report->settled && report->voters == std::vector{x.n1} && report->learners == std::vector{x.n2});
  x.submit(x.part, group_request{x.p, true, {x.n1}, {}, roster_version{4}}, stale);
  CAF_CHECK(stale.is(status::stale_membership));
  test::response_slot<control_result> handed;
  x.submit(x.part, leader_transfer_request{x.p, x.n2}, handed);
  CAF_CHECK(handed.is(status::member_not_found) && handed->reason.find("learner") != std::string::npos);
}

CAF_TEST(a leader does not transfer leadership while keys move) {
  fixture x;
  test::response_slot<control_result> fenced, handed;
  x.submit(x.moves, x.step_of(ownership_step::fence), fenced);
  x.submit(x.part, leader_transfer_request{x.p, x.n2}, handed);
  CAF_CHECK(handed.is(status::active_proposal));
}
