// The actor that gets a request, and the refusal if there is none.
#define CAF_SUITE node_parts
#include <caf/test/unit_test.hpp>

#include "actors/node/requests.hpp"
#include "tests/unit/node/node_stage.hpp"

using namespace node_test;

namespace {

/// The reason of each answer names the actor that has given it.
struct routed : stage {
  routed() {
    auto answers_as = [](std::string name) {
      return [=](const checkpoint&) { return refused_with<propose_result>(status::success, name); };
    };
    helpers.forwarder = fake<forwarder_actor>(answers_as("forwarder"));
    running[p].actor =
      fake<partition_actor>(answers_as("replica"), [](const read_barrier&) { return caf::delegated<read_result>{}; });
    running[p].proposals = std::make_shared<budget_share>(std::make_shared<node_budget>(queue_cost{2, 1000}));
    node.links->set_map(two_partitions());
    set_leader(p, n1);
    serve([this](const checkpoint& x) { return router.append(x, small_request); },
          [this](const read_barrier& x) { return router.on_read(x); },
          [this](const transfer_leadership& x) { return router.on_transfer(x); },
          [this](const change_partitions& x) { return router.on_change(x); });
  }

  propose_result append(partition_id id, bool forward) {
    checkpoint request{id};
    request.forward = forward;
    return answer(request);
  }

  request_router router{node, running, leaders, places, helpers};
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
  x.node.phase = node_phase::ending_partitions;
  CAF_CHECK(x.append(p, true).code == status::stopping);
}

CAF_TEST(a proposal above the budget of the node does not reach its replica) {
  routed x;
  x.append(p, false);
  x.append(p, false);
  CAF_CHECK(x.append(p, false).code == status::proposal_queue_full);
  CAF_CHECK(x.running[p].proposed == 2);
}

CAF_TEST(a read ends with its own timeout if the replica is silent) {
  routed x;
  read_barrier read{p};
  read.timeout = 100ms;
  auto answer = x.ask(read);
  x.pass(99ms);
  CAF_CHECK(!*answer);
  x.pass(2ms);
  CAF_CHECK(answer->value()->code == status::proposal_timeout);
  read.timeout = -1ms;
  CAF_CHECK(x.answer(read).code == status::invalid_argument);
}

CAF_TEST(a refused transfer is repeated for four heartbeats) {
  routed x;
  x.set_leader(p, n2);
  x.helpers.caller = x.fake<node_caller_actor>([&](const handover_request&) {
    x.note("asked");
    return control_result{status::errored, {}, {}, "not ready"};
  });
  auto answer = x.ask(transfer_leadership{p, n3});
  x.run([&] { x.router.repeat_transfers(); });
  CAF_CHECK(!*answer);
  x.pass(4 * x.node.config.heartbeat_interval);
  x.run([&] { x.router.repeat_transfers(); });
  CAF_CHECK(answer->value()->reason == "not ready");
  CAF_CHECK(x.take_notes().size() == 3);
}

CAF_TEST(a split needs a cluster and a state machine that can divide its state) {
  routed x;
  change_partitions split;
  split.what = map_change::split;
  split.partition = p;
  CAF_CHECK(x.answer(split).code == status::snapshot_required);
  x.running[p].divisible = true;
  CAF_CHECK(x.answer(split).code == status::restore_in_progress);
}

CAF_TEST(each cause of an absent partition has its own status) {
  stage x;
  x.run([&] { x.members.start(true); });
  CAF_CHECK(contains(x.places.absence(p).reason, "this node asks to join through n2 at host:7002, n3"));
  x.node.founding = x.node.contacts;
  CAF_CHECK(contains(x.places.absence(p).reason, "a new cluster begins when"));
  x.node.links->set_map(two_partitions());
  x.leaders.add(p);
  CAF_CHECK(x.places.absence(p).code == status::restore_in_progress);
  x.leaders.fail(p, "broken");
  CAF_CHECK(x.places.absence(p).code == status::errored);
  CAF_CHECK(x.places.absence(q).reason == "partition 2 is on n2, n3");
  CAF_CHECK(contains(x.places.absence(partition_id{9}).reason, "this cluster has partitions 0 to 2"));
}

CAF_TEST(a node without a replica names a host that is alive) {
  stage x;
  x.run([&] { x.members.start(true); });
  x.node.links->set_map(two_partitions());
  CAF_CHECK(x.places.leader_of(q).leader.id == n2);
  x.members.believe(view_of(liveness::dead, liveness::alive));
  CAF_CHECK(x.places.leader_of(q).leader.id == n3);
  x.set_leader(p, n2);
  CAF_CHECK(x.places.own_leadership(p).reason == "n2 leads partition 1");
}
