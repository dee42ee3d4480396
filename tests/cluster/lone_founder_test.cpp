/// How a cluster grows from one node whose log is in memory, and which therefore cannot restart with other settings.
#include "kommander/kommander.hpp"
#include "tests/support/map_machine.hpp"
#include "tests/support/system_config.hpp"

#define CAF_SUITE cluster_lone_founder
#include <caf/test/unit_test.hpp>

namespace lone_founder_test {

using namespace kommander;
using namespace std::chrono_literals;

struct empty_rules : test::map_rules {
  bytes apply(const entry&) override {
    return {};
  }
};

struct memory_node {
  memory_node(const std::string& name, static_discovery members, std::chrono::milliseconds join_timeout = 60s) {
    auto settings = raft_config::quick();
    settings.node_name = name;
    settings.join_timeout = join_timeout;
    raft_parts parts{memory_wal(), middleman_transport(), std::move(members)};
    node = spawn_raft(system, settings, std::move(parts), test::spawn_map<empty_rules>(system)).value();
  }

  ~memory_node() {
    std::ignore = call(node, stop{});
  }

  [[nodiscard]] static_discovery as_contact() const {
    return {{call(node, get_membership{}).value().self}, /*join=*/true};
  }

  test::middleman_config config;
  caf::actor_system system{config};
  raft_actor node;
};

CAF_TEST(a lone founder admits no node and names the remedy for a log in memory) {
  memory_node founder{"n1", {}};
  memory_node joiner{"n2", founder.as_contact(), 10s};
  auto joined = call(joiner.node, wait_for_join{});
  CAF_REQUIRE(!joined);
  CAF_MESSAGE(joined.error().message);
  CAF_CHECK(joined.error().message.contains("bootstraps_once"));
  CAF_CHECK(joined.error().message.contains("initial-members = n1@"));
}

CAF_TEST(a founder that bootstraps only once admits a node) {
  memory_node founder{"n1", {.members = {}, .bootstraps_once = true}};
  memory_node joiner{"n2", founder.as_contact()};
  CAF_CHECK(call(joiner.node, wait_for_join{}).ok());
  auto findings = call(founder.node, get_diagnosis{}).value().findings;
  CAF_CHECK(!std::ranges::contains(findings, finding_code::unsafe_member_list, &finding::code));
}

} // namespace lone_founder_test
