/// The code of docs/reference/kv.md, on three nodes with a failover.
#define CAF_SUITE kv_readme

#include "tests/support/eventually.hpp"
#include "tests/support/system_config.hpp"
#include "tests/unit/kv/store_cluster.hpp"

#include <caf/test/unit_test.hpp>

#include "kv_readme.inc"

CAF_TEST(the examples of the page work before and after a failover) {
  using namespace kv_test;
  test::temporary_directory directory;
  test::plain_config config;
  caf::actor_system system{config};
  auto network = in_process_network::make();
  static_discovery members;
  client_config reach;
  for (const auto* name : {"n1", "n2", "n3"}) {
    members.members.push_back({derive_node_id(name), {"127.0.0.1", 0}});
    reach.nodes.push_back({.id = derive_node_id(name), .name = name});
  }
  for (auto& each : reach.nodes) {
    auto settings = raft_config::quick();
    settings.node_name = each.name;
    each.local =
      start_node(system, settings, {memory_wal(), in_process_transport(network), members}, directory / each.name);
  }
  auto client = spawn_client(system, reach).value();
  kv::store store{system, client, std::chrono::minutes{2}};
  CAF_CHECK_EQUAL(rename_ann(store), "users/anna");
  auto lock = lock_door(store, "ann");
  CAF_CHECK(lock && !lock->lease.empty());
  auto leader = call(reach.nodes[0].local, wait_for_leader{partition_id{1}})->leader.id;
  CAF_CHECK(call(std::ranges::find(reach.nodes, leader, &client_node::id)->local, stop{}));
  CAF_CHECK(rename_ann(store).starts_with("changed: the key \"users/anna\" has revision "));
  (void)store.remove("locks/door"); // unless its lease has ended
  auto next = lock_door(store, "bob");
  CAF_CHECK(lock && next && next->mod_revision > lock->mod_revision);
  caf::anon_send_exit(client, caf::exit_reason::user_shutdown);
  for (const auto& each : reach.nodes)
    (void)call(each.local, stop{});
}

CAF_TEST(a node with the default parts expires leases and keeps its keys across a restart) {
  using namespace kv_test;
  test::temporary_directory directory;
  test::middleman_config config;
  caf::actor_system system{config};
  auto settings = raft_config::quick();
  settings.node_name = "n1";
  settings.data_dir = directory / "data";
  for (auto is_first : {true, false}) {
    auto node = must(kv::spawn_node(system, settings));
    auto client = spawn_client(system, {.nodes = {{.name = "n1", .local = node}}}).value();
    kv::store store{system, client, std::chrono::minutes{2}};
    CAF_CHECK_EQUAL(store.commit(kv::transaction{}.expect("kept", {}).put("kept", "1")).ok(), is_first);
    CAF_CHECK(store.commit(kv::transaction{.ttl = std::chrono::milliseconds{1}}.put("brief", "1")).ok());
    CAF_CHECK(test::eventually([&] { return rejection_in(store.get("brief")) == kv::rejection_code::missing; }));
    caf::anon_send_exit(client, caf::exit_reason::user_shutdown);
    CAF_CHECK(call(node, stop{}));
  }
  raft_parts parts{memory_wal(), middleman_transport()};
  parts.confine = kv::confinement();
  auto with_own_check = kv::spawn_node(system, settings, parts, {directory / "other"});
  CAF_CHECK(!with_own_check && with_own_check.error().code == status::invalid_argument);
}
