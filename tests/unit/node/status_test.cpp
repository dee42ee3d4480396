// The status that a node collects from its links and replicas.
#define CAF_SUITE node_parts
#include <caf/test/unit_test.hpp>

#include "actors/node/status.hpp"
#include "tests/unit/node/node_stage.hpp"

using namespace node_test;

namespace {

struct described : stage {
  described() {
    serve([this](const get_status& x) { return collector.on_get_status(x); });
  }

  status_collector collector{node, {logs, members, running, shares, leaders, locator, helpers}};
};

} // namespace

CAF_TEST(a status has all replicas in order and also those that end or have failed) {
  described x;
  x.run([&] { x.members.start(true); });
  x.running[system_partition].actor =
    x.fake<partition_actor>([](const get_partition_status&) { return partition_status{}; });
  x.running[p].actor = x.fake<partition_actor>([](bool) {});
  x.run([&] { shut_down(x.running[p].actor); });
  x.leaders.add(q);
  x.leaders.fail(q, "broken");
  auto found = x.respond(get_status{});
  texts failures;
  for (const auto& each : found.partitions)
    failures.push_back(each.failure);
  CAF_CHECK((failures == texts{"", "the partition has ended on this node", "broken"}));
  CAF_CHECK(found.disconnected == std::vector{n3});
}

CAF_TEST(a node without links and replicas has a status but rejects a long list of partitions) {
  described x;
  CAF_CHECK(x.respond(get_status{}).self.id == n1);
  CAF_CHECK(x.ask(get_status{std::vector<partition_id>(1025, p)})->value().error().code == status::invalid_argument);
}

CAF_TEST(the shown settings have no secret) {
  raft_config config;
  config.security.shared_secret = "hidden";
  auto set = 0;
  for (const auto& [name, value] : redacted_settings(config).settings) {
    CAF_CHECK(!contains(value, "hidden"));
    set += value == "set" ? 1 : 0;
  }
  CAF_CHECK(set == 1);
}
