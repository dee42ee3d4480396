/// The example in docs/reference/versions.md, in a rolling upgrade with a failover.
#define CAF_SUITE versions_example
#include <caf/test/unit_test.hpp>

#include <kommander/kommander.hpp>
#include <kommander/testing/cluster.hpp>

#include <cstdlib>
#include <map>
#include <set>

using namespace kommander;

namespace {

#include "versions_example.inc"

/// The release before the example.
state_machine::behavior_type old_purses() {
  auto euros = std::make_shared<std::int64_t>(0);
  return {
    [euros](const apply_entries& committed) {
      return apply_each(committed, [&](const entry& next) {
        if (next.type != "euros")
          throw rejection{"unknown type"};
        *euros += std::atoi(std::string{next.payload.view()}.c_str());
      });
    },
    [euros](const machine_query&) { return machine_response{bytes{std::to_string(*euros * 100) + " cents"}}; },
  };
}

} // namespace

CAF_TEST(all replicas count alike through a rolling upgrade and a failover) {
  constexpr partition_id one{1};
  std::set<std::size_t> upgraded;
  testing::cluster nodes{[&](caf::actor_system& system, std::size_t number) {
    return upgraded.contains(number) ? spawn_purses(system) : machine_handle{system.spawn(old_purses)};
  }};
  auto add = [&](const char* type, const char* number) {
    return nodes.call(nodes.leader_of(one), propose{.type = type, .payloads = number, .key = "purse"});
  };
  auto all_have = [&](const std::string& amount) {
    for (auto number : nodes.up()) {
      auto found = nodes.call(number, query{.policy = read_policy::follower, .key = "purse"});
      CAF_CHECK_EQUAL(found ? std::string{found->response.view()} : found.error().message, amount);
    }
  };
  auto upgrade = [&](std::size_t number) {
    nodes.stop(number);
    upgraded.insert(number);
    nodes.start_all();
  };
  nodes.start_all();
  for (std::size_t number : {1, 2}) {
    upgrade(number);
    CAF_CHECK(add("euros", "2").ok());
    auto early = add("cents", "5");
    CAF_CHECK(!early && early.error().code == status::rejected);
  }
  all_have("400 cents");
  upgrade(3);
  nodes.wait_until([&] { return nodes.call(1, finalize_upgrade()).ok(); }, "all members have reported version 2");
  nodes.wait_until(
    [&] {
      auto barrier = nodes.call(1, read_barrier{.key = "purse"});
      return barrier && barrier->machine_version == 2;
    },
    "version 2 is in effect");
  all_have("400 cents"); // the data are not converted yet
  CAF_CHECK(add("cents", "5").ok());
  nodes.crash(nodes.leader_of(one));
  CAF_CHECK(add("euros", "1").ok());
  nodes.start_all();
  all_have("505 cents"); // the restarted node has rejected the early cents again
  nodes.check_replicas();
}

CAF_TEST(a proposer learns that a new cluster takes cents) {
  caf::actor_system_config config;
  setup(config);
  caf::actor_system system{config};
  raft_parts parts{memory_wal(), in_process_transport(in_process_network::make()), {}};
  auto node = spawn_raft(system, raft_config::quick(), std::move(parts), spawn_purses(system));
  CAF_REQUIRE(node);
  CAF_CHECK(call(*node, propose{.type = "cents", .payloads = "5", .key = "purse"}).ok());
  CAF_CHECK(takes_cents(*node, "purse"));
  CAF_CHECK(call(*node, stop{}).ok());
}
