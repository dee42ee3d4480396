// Callers that wait for a leader or for the join, and listeners.
#define CAF_SUITE node_parts
#include <caf/test/unit_test.hpp>

#include "actors/node/leader_waits.hpp"
#include "actors/node/subscribers.hpp"
#include "tests/unit/node/node_stage.hpp"

using namespace node_test;

namespace {

struct waiting : stage {
  waiting() {
    leaders.add(p);
    serve([this](const wait_for_leader& x) { return waits.on_wait_for_leader(x); },
          [this](const wait_for_join&) { return waits.on_join(); });
  }

  leader_waits waits{node, leaders, locator, helpers.member};
};

} // namespace

CAF_TEST(a wait ends with a leader or with its timeout or with the node) {
  waiting x;
  auto brief = x.ask(wait_for_leader{p, 0ms, 1s});
  auto long_timeout = x.ask(wait_for_leader{p, 0ms, 9s});
  auto demanding = x.ask(wait_for_leader{p, 5s, 9s});
  x.pass(1s);
  x.run([&] { x.waits.complete_waits(); });
  CAF_CHECK(brief->value()->code == status::proposal_timeout && !*long_timeout);
  x.set_leader(p, n1);
  x.run([&] { x.waits.complete_waits(); });
  CAF_CHECK(long_timeout->value()->leader.id == n1 && !*demanding);
  x.run([&] { x.waits.fail_all("over"); });
  CAF_CHECK(demanding->value()->code == status::stopping);
}

CAF_TEST(a join before the cluster exists waits for the member actor until its timeout) {
  waiting x;
  auto early = x.ask(wait_for_join{});
  x.pass(x.node.config.join_timeout);
  auto late = x.ask(wait_for_join{});
  x.run([&] { x.waits.expire_joins(); });
  CAF_CHECK(early->value()->code == status::proposal_timeout && !*late);
  x.helpers.member = x.fake<member_actor>([](const await_voter&) {
    return membership_result{status::errored, {}, "from the member"};
  });
  x.run([&] { x.waits.on_cluster_found(); });
  CAF_CHECK(late->value()->reason == "from the member");
}

CAF_TEST(a new listener first learns the present state and a removed one learns nothing) {
  stage x;
  subscribers events{x.node, x.leaders};
  texts heard;
  auto listener = x.fake<event_listener>([&](const partition_map_changed&) { heard.push_back("map"); },
                                         [&](const leader_changed&) { heard.push_back("leader"); },
                                         [&](const partition_failed& news) { heard.push_back(news.reason); },
                                         [&](const join_progress&) { heard.push_back("join"); });
  x.node.links->set_map(two_partitions());
  x.set_leader(p, n1);
  x.leaders.add(q);
  x.leaders.fail(q, "broken");
  x.run([&] {
    events.publish(join_progress{});
    events.add(listener);
    events.add(listener);
    events.publish(partition_failed{p, "once"});
    events.remove(listener.address());
    events.publish(partition_failed{p, "never"});
  });
  CAF_CHECK((heard == texts{"map", "leader", "broken", "join", "once"}));
}
