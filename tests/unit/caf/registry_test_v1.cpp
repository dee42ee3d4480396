/// An application on CAF 1.x finds the metrics of its nodes in CAF's registry.
#define CAF_SUITE caf_registry
#include <caf/test/unit_test.hpp>

#include <caf/telemetry/collector/prometheus.hpp>

#include "kommander/kommander.hpp"
#include "kommander/testing/cluster.hpp"

using namespace kommander;

CAF_TEST(the registry has the metrics of each node with their labels) {
  auto accept_all = []() -> state_machine::behavior_type {
    return {[](const apply_entries&) { return applied{}; }, no_queries};
  };
  testing::cluster nodes{
    [=](caf::actor_system& system, std::size_t) -> machine_handle { return system.spawn(accept_all); }};
  nodes.start_all();
  nodes.propose_with_retry(partition_id{1}, "Order", "apples");
  nodes.scheduler.run_for(std::chrono::seconds{6});
  caf::telemetry::collector::prometheus exporter;
  std::string text{exporter.collect_from(nodes.system->metrics())};
  auto node = "node=\"" + nodes.config_of(nodes.leader_of(partition_id{1})).effective_node_name() + "\"";
  for (const auto& line :
       {"kommander_members{" + node + ",state=\"all\"} 3", "kommander_commit_seconds_count{" + node + "} ",
        "kommander_commit_seconds_bucket{le=\"+Inf\"," + node + "} "})
    CAF_CHECK_NOT_EQUAL(text.find(line), std::string::npos);
}
