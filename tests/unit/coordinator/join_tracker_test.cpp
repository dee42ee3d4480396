// The events of a joining node.
#define CAF_SUITE join_tracker
#include <caf/test/unit_test.hpp>

#include "actors/coordinator/members/join_tracker.hpp"

using namespace kommander;

namespace {

progress_report close_in(std::uint64_t caught_up, std::uint64_t partitions) {
  return {status::success, raft_id{1}, {}, caught_up, partitions};
}

time_point at(std::int64_t milliseconds) {
  return time_point{std::chrono::milliseconds{milliseconds}};
}

} // namespace

CAF_TEST(a joining node reports each change once until it is a voter) {
  join_tracker x{true};
  CAF_CHECK((x.take_update() == join_progress{join_phase::requesting, 0, 0, {}}));
  CAF_CHECK(!x.take_update());
  x.set_last_error("no response");
  x.set_role(std::nullopt);
  CAF_CHECK((x.take_update() == join_progress{join_phase::requesting, 0, 0, "no response"}));
  x.set_role(member_role::learner);
  CAF_CHECK((x.take_update() == join_progress{join_phase::catching_up, 0, 0, {}}));
  x.set_last_error("a rejection of before"); // without effect: the node was accepted
  CAF_REQUIRE(x.start_poll(at(100)));
  x.on_response(close_in(1, 4));
  CAF_CHECK((x.take_update() == join_progress{join_phase::catching_up, 1, 4, {}}));
  x.set_role(member_role::voter);
  CAF_CHECK((x.take_update() == join_progress{join_phase::joined, 0, 0, {}}));
  x.on_response(close_in(4, 4)); // late
  CAF_CHECK(!x.take_update() && !x.is_busy());
}

CAF_TEST(only the latest progress is reported with the last error) {
  join_tracker x{true};
  x.set_role(member_role::learner);
  CAF_REQUIRE(x.start_poll(at(0)));
  x.on_response(close_in(1, 4));
  CAF_REQUIRE(x.start_poll(at(500)));
  x.on_response(close_in(3, 4));
  CAF_REQUIRE(x.start_poll(at(1000)));
  x.on_response({status::node_is_not_leader, {}, "no leader", 0, 0});
  CAF_CHECK((x.take_update() == join_progress{join_phase::catching_up, 3, 4, "no leader"}));
  CAF_REQUIRE(x.start_poll(at(1500)));
  x.on_response(close_in(3, 4));
  CAF_CHECK((x.take_update() == join_progress{join_phase::catching_up, 3, 4, {}}));
}

CAF_TEST(one poll is pending at a time with an interval before the next one) {
  join_tracker x{true};
  CAF_CHECK(!x.start_poll(at(0)) && !x.is_busy()); // not a learner yet
  x.set_role(member_role::learner);
  CAF_CHECK(x.is_busy());
  CAF_CHECK(x.start_poll(at(0)));
  CAF_CHECK(!x.start_poll(at(5000)));
  x.on_response(close_in(0, 1));
  CAF_CHECK(x.start_poll(at(500)));
  x.on_response(close_in(0, 1));
  CAF_CHECK(!x.start_poll(at(999)));
}

CAF_TEST(an initial member reports nothing unless it must join again) {
  join_tracker x{false};
  CAF_CHECK(!x.take_update());
  x.set_role(member_role::voter);
  CAF_CHECK(!x.take_update());
  x.set_role(member_role::leaving); // it was evicted
  CAF_CHECK(!x.take_update());
  x.set_role(std::nullopt);
  CAF_CHECK((x.take_update() == join_progress{join_phase::requesting, 0, 0, {}}));
  x.set_role(member_role::learner);
  x.set_role(member_role::voter);
  CAF_CHECK((x.take_update() == join_progress{join_phase::joined, 0, 0, {}}));
}

CAF_TEST(a voter of the roster still catches up until it votes in all its partitions) {
  join_tracker x{true};
  x.set_role(member_role::learner, false);
  x.set_role(member_role::voter, false);
  CAF_CHECK(x.is_busy() && x.take_update()->phase == join_phase::catching_up);
  x.on_response({status::success, {}, {}, 0, 0, join_tracker::idle_max, "partition 2 has no leader"});
  CAF_CHECK(x.take_update()->last_error == "partition 2 has no leader");
  x.set_role(member_role::voter, true);
  CAF_CHECK(x.take_update()->phase == join_phase::joined);
  x.set_role(member_role::voter, false); // a new partition
  CAF_CHECK(!x.take_update() && !x.is_busy());
}
