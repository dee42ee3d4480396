// The actor that gets a request, and the rejection if there is none.
#define CAF_SUITE node_parts
#include <caf/test/unit_test.hpp>

#include "actors/node/request_router.hpp"
#include "tests/unit/node/node_stage.hpp"

using namespace node_test;

namespace {

/// The reason of each response names the actor that has given it.
struct routed : stage {
  routed() {
    auto responses_as = [](std::string name) {
      return [=](const checkpoint&) { return error_response_of<propose_result>(status::success, name); };
    };
    helpers.forwarder = fake<forwarder_actor>(responses_as("forwarder"));
    running[p].actor =
      fake<partition_actor>(responses_as("replica"), [](const read_barrier&) { return caf::delegated<read_result>{}; });
    running[p].proposals = std::make_shared<budget_share>(std::make_shared<node_budget>(queue_cost{2, 1000}));
    node.links->set_map(two_partitions());
    set_leader(p, n1);
    serve([this](const checkpoint& x) { return router.append(x, small_request_cost); },
          [this](const read_barrier& x) { return router.on_read(x); },
          [this](const transfer_leadership& x) { return router.on_transfer(x); },
          [this](const change_partitions& x) { return router.on_change(x); });
  }

  propose_result append(partition_id id, bool forward) {
    checkpoint request{id};
    request.forward = forward;
    return respond(request);
  }

  request_router router{node, running, leaders, locator, helpers};
};

} // namespace

CAF_TEST(the forwarder gets a request only if another node leads and the caller allows it) {
  routed x;
  CAF_CHECK(x.append(p, true).reason == "replica");
  x.set_leader(p, n2);
  CAF_CHECK(x.append(p, true).reason == "forwarder");
  CAF_CHECK(x.append(p, false).reason == "replica");
  CAF_CHECK(x.append(q, true).reason == "forwarder");
  CAF_CHECK(x.append(q, false).code == status::not_hosted);
  CAF_CHECK(x.append(partition_id{9}, true).code == status::unknown_partition);
  x.node.phase = node_phase::stopping_partitions;
  CAF_CHECK(x.append(p, true).code == status::stopping);
}

CAF_TEST(a proposal above the budget of the node does not reach its replica) {
  routed x;
  x.append(p, false);
  x.append(p, false);
  CAF_CHECK(x.append(p, false).code == status::proposal_queue_full);
  CAF_CHECK(x.running[p].operations == 2);
}

CAF_TEST(a read ends with its own timeout if the replica is silent) {
  routed x;
  read_barrier read{p};
  read.timeout = 100ms;
  auto response = x.ask(read);
  x.pass(99ms);
  CAF_CHECK(!*response);
  x.pass(2ms);
  CAF_CHECK(response->value()->code == status::proposal_timeout);
  read.timeout = -1ms;
  CAF_CHECK(x.respond(read).code == status::invalid_argument);
}

CAF_TEST(a rejected transfer is retried for four heartbeats) {
  routed x;
  x.set_leader(p, n2);
  x.helpers.caller = x.fake<node_caller_actor>([&](const leader_transfer_request&) {
    x.note("asked");
    return control_result{status::errored, {}, {}, "not ready"};
  });
  auto response = x.ask(transfer_leadership{p, n3});
  x.run([&] { x.router.retry_transfers(); });
  CAF_CHECK(!*response);
  x.pass(4 * x.node.config.heartbeat_interval);
  x.run([&] { x.router.retry_transfers(); });
  CAF_CHECK(response->value()->reason == "not ready");
  CAF_CHECK(x.take_notes().size() == 3);
}

CAF_TEST(a split needs a cluster and a state machine that can divide its state) {
  routed x;
  change_partitions split;
  split.what = map_change::split;
  split.partition = p;
  CAF_CHECK(x.respond(split).code == status::snapshot_required);
  x.running[p].divisible = true;
  CAF_CHECK(x.respond(split).code == status::restore_in_progress);
}

CAF_TEST(each cause of an absent partition has its own status) {
  stage x;
  x.run([&] { x.members.start(true); });
  CAF_CHECK(contains(x.locator.why_unavailable(p).reason, "this node is trying to join through n2 at host:7002, n3"));
  x.node.bootstrap_members = x.node.contacts;
  CAF_CHECK(contains(x.locator.why_unavailable(p).reason, "a new cluster starts once"));
  x.node.links->set_map(two_partitions());
  x.leaders.add(p);
  CAF_CHECK(x.locator.why_unavailable(p).code == status::restore_in_progress);
  x.leaders.fail(p, "broken");
  CAF_CHECK(x.locator.why_unavailable(p).code == status::errored);
  CAF_CHECK(x.locator.why_unavailable(q).reason == "partition 2 is on n2, n3");
  CAF_CHECK(contains(x.locator.why_unavailable(partition_id{9}).reason, "this cluster has partitions 0 to 2"));
}

CAF_TEST(a node without a replica names a host that is alive) {
  stage x;
  x.run([&] { x.members.start(true); });
  x.node.links->set_map(two_partitions());
  CAF_CHECK(x.locator.leader_of(q).leader.id == n2);
  x.members.update_liveness(view_of(liveness::dead, liveness::alive));
  CAF_CHECK(x.locator.leader_of(q).leader.id == n3);
  x.set_leader(p, n2);
  CAF_CHECK(x.locator.local_leadership(p).reason == "n2 leads partition 1");
}
