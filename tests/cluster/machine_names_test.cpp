/// Nodes and logs of state machines with different names.
#include "kommander/kommander.hpp"
#include "tests/support/eventually.hpp"
#include "tests/support/map_machine.hpp"
#include "tests/support/ports.hpp"
#include "tests/support/system_config.hpp"
#include "tests/support/temporary_directory.hpp"

#define CAF_SUITE cluster_machine_names
#include <caf/test/unit_test.hpp>

using namespace kommander;

namespace {

struct counts_nothing : test::map_rules {
  bytes apply(const entry&) override {
    return {};
  }
};

machine_handle machine_named(caf::actor_system& system, const std::string& name) {
  machine_handle machine{test::spawn_map<counts_nothing>(system)};
  machine.name = name;
  return machine;
}

/// One start of a node, with its data in a directory of `files`.
struct started_node {
  started_node(const test::temporary_directory& files, const std::string& name, const std::string& machine,
               raft_config settings = raft_config::quick()) {
    settings.node_name = name;
    settings.data_dir = files / name;
    auto made = spawn_raft(system, settings, machine_named(system, machine));
    if (made)
      node = *made;
    else
      error = made.error().message;
  }

  ~started_node() {
    if (node)
      call(node, stop{});
  }

  [[nodiscard]] bool takes_writes() const {
    return test::eventually([&] { return call(node, propose{.payloads = "x", .key = "k"}).ok(); });
  }

  /// Waits for a finding of a rejected connection, and returns its text.
  [[nodiscard]] std::string rejection() const {
    std::string text;
    test::eventually([&] {
      if (auto found = call(node, get_diagnosis{}))
        for (const auto& each : found->findings)
          if (each.code == finding_code::connection_refused)
            text = each.text;
      return !text.empty();
    });
    return text;
  }

  test::middleman_config config;
  caf::actor_system system{config};
  raft_actor node;
  std::string error;
};

bool has_all(const std::string& text, std::initializer_list<const char*> parts) {
  CAF_MESSAGE(text);
  return std::ranges::all_of(parts, [&](const char* part) { return text.find(part) != std::string::npos; });
}

bool names_both(const std::string& text) {
  return has_all(text, {"\"bank\"", "\"shop\"", "with the same state machine"});
}

std::string listed(const std::string& name) {
  return name + "@127.0.0.1:" + std::to_string(test::free_port());
}

} // namespace

CAF_TEST(initial members with different state machines do not bootstrap until the machines match) {
  test::temporary_directory files;
  auto first = raft_config::quick();
  first.initial_members = listed("a") + "," + listed("b");
  started_node a{files, "a", "bank", first};
  {
    started_node b{files, "b", "shop", first};
    for (const auto* each : {&a, &b}) {
      CAF_CHECK(names_both(each->rejection()));
      auto led =
        call(each->node, wait_for_leader{.partition = system_partition, .timeout = std::chrono::milliseconds{1}});
      CAF_CHECK(!led && names_both(led.error().message));
    }
  }
  started_node b{files, "b", "bank", first};
  CAF_REQUIRE_EQUAL(b.error, "");
  CAF_CHECK(b.takes_writes());
  CAF_CHECK(call(b.node, get_status{}).value().machine_name == "bank");
}

CAF_TEST(a node with another state machine cannot join until it starts with that of the cluster) {
  test::temporary_directory files;
  auto first = raft_config::quick();
  first.initial_members = listed("a");
  CAF_REQUIRE(started_node(files, "a", "bank", first).takes_writes());
  auto later = raft_config::quick();
  later.port = test::free_port();
  later.join = first.initial_members;
  first.initial_members += ",b@127.0.0.1:" + std::to_string(later.port); // a list of one admits nobody
  started_node a{files, "a", "bank", first};
  CAF_REQUIRE(a.takes_writes());
  auto members = [&] { return call(a.node, get_membership{}).value().roster.members.size(); };
  {
    auto impatient = later;
    impatient.join_timeout = std::chrono::milliseconds{200};
    started_node b{files, "b", "shop", impatient};
    CAF_CHECK(names_both(b.rejection()));
    auto joined = call(b.node, wait_for_join{});
    CAF_CHECK(!joined && names_both(joined.error().message));
    CAF_CHECK_EQUAL(members(), 1u);
  }
  started_node b{files, "b", "bank", later};
  CAF_REQUIRE_EQUAL(b.error, "");
  CAF_CHECK(test::eventually([&] { return members() == 2; }));
}

CAF_TEST(a log rejects another state machine without a change and so does its copy) {
  for (const std::string own : {"bank", ""}) {
    test::temporary_directory files;
    CAF_REQUIRE(started_node(files, "a", own).takes_writes());
    auto starts = [&] { return wal_by_name("auto", files / "a/log")().value()->get_metadata("starts").value(); };
    auto before = starts();
    const auto* words =
      own.empty() ? "belongs to a state machine without a name" : "belongs to the state machine \"bank\"";
    CAF_CHECK(has_all(started_node(files, "a", "shop").error, {words, "serves the state machine \"shop\"", "former"}));
    CAF_CHECK(starts() == before);
    CAF_CHECK(started_node(files, "a", own).takes_writes());
    CAF_REQUIRE(copy_offline(wal_by_name("auto", files / "a/log"), sqlite_wal(files / "copy")).ok());
    CAF_CHECK(inspect_offline(sqlite_wal(files / "copy")).value().machine_name == own);
  }
}

CAF_TEST(after a copy of its log a node starts only with the copy) {
  test::temporary_directory files;
  CAF_REQUIRE(started_node(files, "a", "bank").takes_writes());
  CAF_REQUIRE(copy_offline(wal_by_name("auto", files / "a/log"), sqlite_wal(files / "copy")).ok());
  CAF_CHECK(has_all(started_node(files, "a", "bank").error, {"copy_offline has replaced this log", "with the copy"}));
  std::filesystem::remove_all(files / "a/log");
  std::filesystem::rename(files / "copy", files / "a/log");
  CAF_CHECK(started_node(files, "a", "bank").takes_writes());
}

CAF_TEST(a name of more than 64 bytes and a factory with two names are rejected) {
  test::temporary_directory files;
  CAF_CHECK(has_all(started_node(files, "a", std::string(65, 'x')).error, {"65 bytes", "at most 64"}));
  CAF_REQUIRE(started_node(files, "a", std::string(64, 'x')).takes_writes());
  test::middleman_config config;
  caf::actor_system system{config};
  auto settings = raft_config::quick();
  settings.node_name = "a";
  auto mixed = spawn_raft(system, settings, {wal_by_name("auto", files / "a/log"), middleman_transport()},
                          [&](partition_id id) { return machine_named(system, id ? "shop" : std::string(64, 'x')); });
  CAF_CHECK(!mixed && has_all(mixed.error().message, {"partition 1 has the name \"shop\"", "the same name"}));
}

CAF_TEST(a log directory is not accepted as a data directory) {
  test::temporary_directory files;
  CAF_REQUIRE(started_node(files, "a", "bank").takes_writes());
  CAF_CHECK(log_directory_of(files / "a").value() == files / "a/log");
  auto inner = log_directory_of(files / "a/log");
  CAF_CHECK(!inner && has_all(inner.error().message, {"a/log", "the directory above"}));
}
