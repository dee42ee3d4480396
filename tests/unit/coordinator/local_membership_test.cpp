/// The requests of a node about its own membership.
#define CAF_SUITE local_membership
#include <caf/test/unit_test.hpp>

#include "actors/coordinator/members/local_membership.hpp"

using namespace kommander;

using std::chrono::milliseconds;
using std::chrono::seconds;

namespace {

/// Node 4, with its requests as words.
struct member {
  explicit member(bool joins) : core{options(joins)} {
    pass(seconds{1000});
  }

  static member_options options(bool joins) {
    member_options x;
    x.self = {raft_id{4}, {"d", 4}};
    x.zone = "south";
    x.joins = joins;
    return x;
  }

  void pass(time_span time) {
    now += time;
    core.tick(now);
  }

  /// Passes a new roster. Nodes 1 to 3 vote, and node 4 has the role `own`.
  void show(std::optional<member_role> own, endpoint address = {"d", 4}) {
    cluster_roster x;
    x.version = version = version + 1;
    for (std::uint64_t i = 1; i <= 3; ++i) {
      member_info other;
      other.id = raft_id{i};
      other.role = member_role::voter;
      x.members.push_back(other);
    }
    if (own) {
      member_info self;
      self.id = raft_id{4};
      self.address = std::move(address);
      self.zone = "south";
      self.role = *own;
      x.members.push_back(self);
    }
    core.roster(x);
  }

  std::string asked() {
    constexpr const char* names[] = {"join", "promote", "leave", "stay", "remove"};
    auto x = core.take_request();
    return x ? names[static_cast<int>(x->what)] : "";
  }

  void respond(status code, std::string reason = {}) {
    core.on_response(control_result{code, {}, {}, std::move(reason)});
  }

  /// Returns the time until the next request.
  milliseconds pause() {
    milliseconds result{0};
    while (!core.take_request() && result < seconds{60}) {
      pass(milliseconds{50});
      result += milliseconds{50};
    }
    return result;
  }

  time_point now{};
  roster_version version{0};
  local_membership core;
};

} // namespace

CAF_TEST(an initial member waits for the first roster and a new one joins at once) {
  member initial{false};
  CAF_CHECK_EQUAL(initial.asked(), "");
  CAF_CHECK(!initial.core.is_busy());
  initial.show(member_role::voter);
  initial.pass(seconds{100});
  CAF_CHECK_EQUAL(initial.asked(), "");

  member joiner{true};
  CAF_CHECK(joiner.core.must_announce_address());
  auto x = joiner.core.take_request();
  CAF_REQUIRE(x.has_value());
  CAF_CHECK(x->what == member_step::join);
  CAF_CHECK_EQUAL(x->node, raft_id{4});
  CAF_CHECK_EQUAL(x->address.port, 4);
  CAF_CHECK_EQUAL(x->zone, "south");
  joiner.pass(seconds{100});
  CAF_CHECK_EQUAL(joiner.asked(), ""); // one at a time
  joiner.respond(status::success);
  joiner.show(member_role::learner);
  joiner.pass(seconds{100});
  CAF_CHECK_EQUAL(joiner.asked(), "");
  CAF_CHECK(!joiner.core.must_announce_address());
}

CAF_TEST(a join without effect is requested again) {
  member x{true};
  CAF_CHECK_EQUAL(x.asked(), "join");
  x.respond(status::success);
  CAF_CHECK_EQUAL(x.asked(), "");
  x.pass(seconds{5});
  CAF_CHECK_EQUAL(x.asked(), "join");
}

CAF_TEST(a request that has reached no member causes no backoff and hides no rejection) {
  member x{true};
  CAF_CHECK_EQUAL(x.asked(), "join");
  x.core.on_undelivered("n1 does not respond");
  CAF_CHECK_EQUAL(x.core.last_error(), "n1 does not respond");
  CAF_CHECK_EQUAL(x.asked(), "join");
  x.respond(status::active_proposal, "the name is in use");
  CAF_CHECK(x.pause() > milliseconds{0});
  x.core.on_undelivered("n3 does not respond");
  CAF_CHECK_EQUAL(x.core.last_error(), "the name is in use");
  CAF_CHECK_EQUAL(x.asked(), "join");
}

CAF_TEST(a removed node joins again and a moved one reports its address) {
  member x{false};
  x.show(member_role::voter);
  CAF_CHECK_EQUAL(x.asked(), "");
  x.show(std::nullopt);
  CAF_CHECK_EQUAL(x.asked(), "join");
  x.respond(status::success);
  x.show(member_role::learner);
  x.show(member_role::voter, {"elsewhere", 4});
  x.pass(seconds{10});
  CAF_CHECK_EQUAL(x.asked(), "join");
  CAF_CHECK(!x.core.must_announce_address()); // it is known by its id
}

CAF_TEST(a node without a leader for long joins again) {
  member x{false};
  x.show(member_role::voter);
  x.core.set_leader_known(false);
  CAF_CHECK(x.core.is_busy());
  x.pass(milliseconds{7999});
  CAF_CHECK_EQUAL(x.asked(), "");
  x.pass(milliseconds{1});
  CAF_CHECK(x.core.must_announce_address());
  CAF_CHECK_EQUAL(x.asked(), "join");
  x.respond(status::success);
  CAF_CHECK_EQUAL(x.asked(), ""); // the time begins again
  x.pass(milliseconds{7999});
  CAF_CHECK_EQUAL(x.asked(), "");
  x.core.set_leader_known(true);
  x.pass(seconds{100});
  CAF_CHECK_EQUAL(x.asked(), "");
  CAF_CHECK(!x.core.is_busy());
}

CAF_TEST(the backoff after rejections grows to a limit and the last rejection is kept) {
  member x{true};
  CAF_CHECK_EQUAL(x.asked(), "join");
  auto last = milliseconds{0};
  for (int i = 0; i < 40; ++i) {
    x.respond(status::node_is_not_leader, "no leader");
    CAF_CHECK_EQUAL(x.core.last_error(), "no leader");
    auto pause = x.pause();
    CAF_CHECK(pause >= last);
    CAF_CHECK(pause >= milliseconds{200});
    CAF_CHECK(pause <= seconds{5});
    last = pause;
  }
  CAF_CHECK(last == seconds{5});
  x.respond(status::success);
  CAF_CHECK_EQUAL(x.core.last_error(), "");
}

CAF_TEST(a leave is retried until the members no longer know the node) {
  member x{false};
  x.show(member_role::voter);
  x.core.leave();
  CAF_CHECK(x.core.must_announce_address());
  CAF_CHECK_EQUAL(x.asked(), "leave");
  x.respond(status::drain_in_progress, "not yet");
  CAF_CHECK_EQUAL(x.core.last_error(), "");
  CAF_CHECK(!x.core.has_left());
  CAF_CHECK(x.pause() <= milliseconds{200});
  x.respond(status::drain_in_progress);
  x.show(member_role::leaving);
  CAF_CHECK(!x.core.has_left());
  CAF_CHECK(x.pause() <= milliseconds{200});
  x.respond(status::success); // another node has withdrawn it, and it begins again
  CAF_CHECK(!x.core.has_left());
  CAF_CHECK(x.pause() <= milliseconds{200});
  x.respond(status::member_not_found, "no such member");
  CAF_CHECK(x.core.has_left());
  CAF_CHECK_EQUAL(x.core.last_error(), "");
  x.pass(seconds{100});
  CAF_CHECK_EQUAL(x.asked(), "");
  CAF_CHECK(!x.core.is_busy());
}

CAF_TEST(a node that is not in the roster asks whether it has left) {
  member x{false};
  x.show(member_role::voter);
  x.core.leave();
  CAF_CHECK_EQUAL(x.asked(), "leave");
  x.show(std::nullopt);
  CAF_CHECK(!x.core.has_left()); // the roster may be older than its return
  x.respond(status::member_not_found, "no such member");
  CAF_CHECK(x.core.has_left());
  x.core.stay(); // too late
  CAF_CHECK(x.core.has_left());
}

CAF_TEST(a withdrawal of a leave is requested until it is accepted) {
  member x{false};
  x.show(member_role::voter);
  x.core.leave();
  CAF_CHECK_EQUAL(x.asked(), "leave");
  x.core.stay();
  CAF_CHECK_EQUAL(x.asked(), ""); // the leave is still under way
  x.respond(status::success);
  CAF_CHECK(!x.core.has_left());
  x.pass(seconds{5});
  CAF_CHECK_EQUAL(x.asked(), "stay");
  x.respond(status::node_is_not_leader, "no leader");
  x.pass(seconds{5});
  CAF_CHECK_EQUAL(x.asked(), "stay");
  x.respond(status::success);
  x.pass(seconds{100});
  CAF_CHECK_EQUAL(x.asked(), "");
}

CAF_TEST(a node that was removed before the withdrawal joins again) {
  member x{false};
  x.show(member_role::voter);
  x.core.leave();
  CAF_CHECK_EQUAL(x.asked(), "leave");
  x.core.stay();
  x.respond(status::success);
  x.show(std::nullopt);
  x.pass(seconds{5});
  CAF_CHECK_EQUAL(x.asked(), "stay");
  x.respond(status::member_not_found, "no such member");
  x.pass(seconds{5});
  CAF_CHECK_EQUAL(x.asked(), "join");
  CAF_CHECK(!x.core.has_left());
}
