/// State machine versions in the identities that nodes present when they connect.
#include "kommander/kommander.hpp"
#include "tests/support/eventually.hpp"
#include "tests/support/map_machine.hpp"
#include "tests/support/ports.hpp"
#include "tests/support/system_config.hpp"
#include "tests/support/temporary_directory.hpp"

#define CAF_SUITE cluster_versions_tcp
#include <caf/test/unit_test.hpp>

using namespace kommander;

namespace {

struct tells_version : test::map_rules {
  bytes apply(const entry&) override {
    return bytes{std::to_string(version_in_effect)};
  }
};

struct versioned_node {
  versioned_node(const std::string& name, std::uint32_t version, raft_config settings) {
    settings.node_name = name;
    settings.data_dir = files / "log";
    node = spawn_raft(system, settings, machine_handle{test::spawn_map<tells_version>(system), version}).value();
  }

  ~versioned_node() {
    call(node, stop{});
  }

  test::temporary_directory files;
  test::middleman_config config;
  caf::actor_system system{config};
  raft_actor node;
};

} // namespace

CAF_TEST(a new cluster begins with its oldest member and tells an older node the remedy) {
  auto member = [](const std::string& name) { return name + "@127.0.0.1:" + std::to_string(test::free_port()); };
  auto first = raft_config::quick();
  first.initial_members = member("a") + "," + member("b") + "," + member("c");
  versioned_node a{"a", 3, first}, b{"b", 2, first}, c{"c", 3, first};
  CAF_REQUIRE(test::eventually([&] { return call(a.node, wait_for_leader{partition_id{1}}).ok(); }));
  CAF_CHECK(call(a.node, propose{.payloads = "x", .key = "k"})->response.view() == "2");

  auto later = raft_config::quick();
  later.port = test::free_port();
  later.join = first.initial_members;
  versioned_node old{"d", 1, later};
  CAF_CHECK(test::eventually([&] {
    auto status = call(old.node, get_status{});
    return std::ranges::any_of(status->rejections, [](const std::string& why) {
      return why.find("has version 1 of the state machine, but the cluster uses version 2") != std::string::npos;
    });
  }));
}
