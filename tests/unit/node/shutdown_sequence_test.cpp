// The order in which a node stops, and the start and the end of its helpers.
#define CAF_SUITE node_parts
#include <caf/test/unit_test.hpp>

#include "actors/node/helper_actors.hpp"
#include "actors/node/shutdown_sequence.hpp"
#include "tests/unit/node/node_stage.hpp"

using namespace node_test;

namespace {

struct stopped : stage {
  stopped() {
    run([&] { members.start(true); });
    take_notes();
    serve([this](const stop&) { return order.on_stop(); }, [](const leader_update&) {});
  }

  staged_replicas hosted{*this};
  shutdown_sequence order{node, hosted.replicas, leaders, logs, members, [this] { note("services end"); }};
};

} // namespace

CAF_TEST(the log ends after the replicas and the links end after the log) {
  stopped x;
  std::vector<node_phase> phases;
  x.host.on_down = [&](const caf::down_msg& down) {
    phases.push_back(x.node.phase);
    CAF_CHECK(x.node.phase != node_phase::stopping_logs || x.hosted.replicas.all_stopped());
    CAF_CHECK((x.node.phase == node_phase::stopping_links) == x.logs.all_stopped());
    x.hosted.on_down(down);
    x.order.continue_stop();
    if (x.node.phase == node_phase::ended)
      x.order.on_exit();
  };
  CAF_CHECK(x.respond(stop{}).code == status::success);
  std::vector expected(x.node.config.wal_writers + x.node.config.wal_readers, node_phase::stopping_logs);
  expected.insert(expected.begin(), node_phase::stopping_partitions);
  expected.insert(expected.end(), 2, node_phase::stopping_links);
  CAF_CHECK(phases == expected);
  CAF_CHECK((x.take_notes() == texts{"services end", "transport stops"}));
}

CAF_TEST(a silent transfer and a part that hangs delay the stop only for a limited time) {
  stopped x;
  x.hosted.replicas.running()[p].actor =
    x.fake<partition_actor>([](const transfer_leadership&) { return caf::delegated<operation_result>{}; },
                            [&](const partition_stop&) { x.note("replica stops"); });
  x.set_leader(p, n1);
  x.host.on_down = [](const caf::down_msg&) {}; // so partition 0 never ends
  auto response = x.ask(stop{});
  x.run([&] { x.order.tick(); });
  CAF_CHECK(x.node.is_running() && x.take_notes().empty());
  x.pass(shutdown_sequence::transfer_stall_heartbeats * x.node.config.heartbeat_interval);
  x.run([&] { x.order.tick(); });
  CAF_CHECK((x.take_notes() == texts{"replica stops", "services end"}));
  x.pass(shutdown_sequence::shutdown_timeout);
  x.run([&] {
    x.order.tick();
    x.order.on_exit();
  });
  CAF_CHECK(response->value()->reason == "these parts did not stop in time: partitions");
}

CAF_TEST(the helpers start once the cluster is known and all of them stop) {
  stage x;
  helper_actors helpers{x.node, x.logs, x.shares, nullptr};
  x.serve([&](const bootstrap_call& call) { return helpers.on_bootstrap_call(call); });
  auto reply = [&] { return x.ask<bootstrap_call, bootstrap_reply>({n2, {}})->value().value(); };
  CAF_CHECK(reply().code == status::restore_in_progress);
  x.node.bootstrap_members = x.node.contacts;
  helpers.on_cluster_found({{7, {n1, n2}}});
  CAF_CHECK(x.node.bootstrap_members.empty() && x.node.initial_members.at(1).address == address_of(n2));
  CAF_CHECK((reply().found == cluster_record{7, {n1, n2}}));
  auto ended = 0;
  x.host.on_down = [&](const caf::down_msg&) { ++ended; };
  x.run([&] {
    helpers.start_caller();
    helpers.start_services();
    auto watch = [&](const auto&... each) { (x.node.monitored(each), ...); };
    watch(helpers.caller, helpers.forwarder, helpers.coordinator, helpers.member, helpers.swim);
    helpers.stop_services();
  });
  CAF_CHECK(ended == 5);
}
