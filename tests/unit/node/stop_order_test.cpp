// The order in which a node stops, and the start and the end of its helpers.
#define CAF_SUITE node_parts
#include <caf/test/unit_test.hpp>

#include "actors/node/helpers.hpp"
#include "actors/node/stop_order.hpp"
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
  stop_order order{node, hosted.replicas, leaders, logs, members, [this] { note("services end"); }};
};

} // namespace

CAF_TEST(the log ends after the replicas and the links end after the log) {
  stopped x;
  std::vector<node_phase> phases;
  x.host.on_down = [&](const caf::down_msg& down) {
    phases.push_back(x.node.phase);
    CAF_CHECK(x.node.phase != node_phase::ending_logs || x.hosted.replicas.have_ended());
    CAF_CHECK((x.node.phase == node_phase::ending_links) == x.logs.have_ended());
    x.hosted.on_down(down);
    x.order.continue_stop();
    if (x.node.phase == node_phase::ended)
      x.order.on_exit();
  };
  CAF_CHECK(x.answer(stop{}).code == status::success);
  std::vector expected(x.node.config.wal_writers + x.node.config.wal_readers, node_phase::ending_logs);
  expected.insert(expected.begin(), node_phase::ending_partitions);
  expected.insert(expected.end(), 2, node_phase::ending_links);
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
  auto answer = x.ask(stop{});
  x.run([&] { x.order.tick(); });
  CAF_CHECK(x.node.runs() && x.take_notes().empty());
  x.pass(stop_order::hand_over_silence_max * x.node.config.heartbeat_interval);
  x.run([&] { x.order.tick(); });
  CAF_CHECK((x.take_notes() == texts{"replica stops", "services end"}));
  x.pass(stop_order::stop_time_max);
  x.run([&] {
    x.order.tick();
    x.order.on_exit();
  });
  CAF_CHECK(answer->value()->reason == "these parts did not stop in time: partitions");
}

CAF_TEST(the helpers start with the found cluster and all of them end) {
  stage x;
  helper_actors helpers{x.node, x.logs, x.shares, nullptr};
  x.serve([&](const founding_call& call) { return helpers.on_founding_call(call); });
  auto reply = [&] { return x.ask<founding_call, founding_reply>({n2, {}})->value().value(); };
  CAF_CHECK(reply().code == status::restore_in_progress);
  x.node.founding = x.node.contacts;
  helpers.on_cluster_found({{7, {n1, n2}}});
  CAF_CHECK(x.node.founding.empty() && x.node.first_members.at(1).address == address_of(n2));
  CAF_CHECK((reply().found == cluster_record{7, {n1, n2}}));
  auto ended = 0;
  x.host.on_down = [&](const caf::down_msg&) { ++ended; };
  x.run([&] {
    helpers.start_caller();
    helpers.start_services();
    auto watch = [&](const auto&... each) { (x.node.watch(each), ...); };
    watch(helpers.caller, helpers.forwarder, helpers.coordinator, helpers.member, helpers.swim);
    helpers.end_services();
  });
  CAF_CHECK(ended == 5);
}
