/// Versions of the application's state machine, on whole nodes.
#define CAF_SUITE cluster_versions
#include <caf/test/unit_test.hpp>

#include "kommander/kommander.hpp"
#include "tests/cluster/test.hpp"
#include "tests/support/map_machine.hpp"
#include "tests/support/temporary_directory.hpp"

using namespace cluster_test;

namespace {

/// Records the version of each entry under its type. A query also reports its own version.
struct version_notes : test::map_rules {
  explicit version_notes(std::uint32_t own) : newest{own} {}

  bytes apply(const entry& next) override {
    CAF_CHECK(version_in_effect <= newest);
    return bytes{values[next.type] += std::to_string(version_in_effect)};
  }

  bytes query(const bytes& key) override {
    return bytes{std::string{map_rules::query(key).view()} + " at " + std::to_string(version_in_effect)};
  }

  std::uint32_t newest;
};

struct releases {
  /// `directory`: for the data of the state machines. Empty: a start delivers the whole log again.
  explicit releases(std::vector<std::uint32_t> first, testing::cluster_options options = {}, std::string directory = {})
    : versions{std::move(first)},
      nodes{[this, directory](caf::actor_system& system, std::size_t number) {
              auto own = versions.at(number - 1);
              auto make = [own](partition_id) { return std::make_unique<version_notes>(own); };
              auto path = directory.empty() ? directory : directory + "/" + std::to_string(number);
              return machine_handle{test::spawn_map(system, make, {path, 2, false}), own};
            },
            std::move(options)} {}

  void restart(std::size_t number, std::uint32_t version) {
    nodes.stop(number);
    versions[number - 1] = version;
    CAF_REQUIRE(nodes.start(number).ok());
  }

  void await_report(std::size_t number) {
    nodes.wait_until(
      [&] {
        auto map = *nodes.call(1, get_partition_map{});
        return map.version && map.roster.find(raft_id{number})->machine_version == versions[number - 1];
      },
      "the roster has the version of the node");
  }

  void upgrade(std::initializer_list<std::size_t> numbers, std::uint32_t version) {
    for (auto number : numbers) {
      restart(number, version);
      await_report(number);
    }
  }

  /// Finalizes the upgrade as soon as all members have reported the version.
  void finalize(std::uint32_t version) {
    auto has_it = [&](const member_info& member) { return member.machine_version == version; };
    nodes.wait_until([&] { return std::ranges::all_of(nodes.call(1, get_partition_map{})->roster.members, has_it); },
                     "all members have reported the version");
    CAF_REQUIRE(nodes.call(1, finalize_upgrade()).ok());
  }

  /// Finalizes the upgrade, and waits for the version in each replica of each running node.
  void await(std::uint32_t version) {
    finalize(version);
    auto has_it = [&](std::size_t number) {
      auto status = *nodes.call(number, get_status{});
      return status.cluster_machine_version == version
             && std::ranges::all_of(status.partitions, [&](const auto& x) { return x.machine_version == version; });
    };
    nodes.wait_until([&] { return std::ranges::all_of(nodes.up(), has_it); }, "all replicas have the version");
  }

  /// Returns the versions of all writes to the key.
  std::string write(const std::string& key = "a") {
    return std::string{nodes.propose_with_retry(key, key, "x").response.view()};
  }

  std::string read(std::size_t number, const std::string& key = "a") {
    auto found = nodes.call(number, query{.payload = bytes{key}, .policy = read_policy::follower, .key = key});
    return found ? std::string{found->response.view()} : found.error().message;
  }

  std::string upgrade_finding() {
    auto found = *nodes.call(1, get_diagnosis{});
    auto it = std::ranges::find(found.findings, finding_code::upgrade_in_progress, &finding::code);
    return it != found.findings.end() ? it->text : "";
  }

  std::vector<std::uint32_t> versions;
  testing::cluster nodes;
};

bool names_version_2(const std::string& error) {
  return error.find("has version 1 of the state machine, but the cluster uses version 2") != std::string::npos
         && error.find("start it with a release") != std::string::npos;
}

} // namespace

CAF_TEST(a new cluster applies its first entry under the version of its nodes) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    releases x{{3, 3, 3}, {.seed = seed}};
    for (std::size_t number : {1, 2, 3})
      CAF_REQUIRE(x.nodes.start(number).ok());
    std::vector<testing::pending_ptr<propose_result>> early; // some arrive before the first map
    x.nodes.wait_until(
      [&] {
        for (std::size_t number : {1, 2, 3})
          early.push_back(x.nodes.ask<propose_result>(
            x.nodes.node(number),
            propose{.partition = system_partition, .type = "a", .payloads = "x", .forward = false}));
        return x.nodes.call(1, get_partition_map{})->version.value() > 0;
      },
      "the cluster has a map");
    CAF_CHECK_EQUAL(x.write(), "3");
    auto notes = std::string{x.nodes.call(1, propose{system_partition, "a", "x"})->response.view()};
    CAF_CHECK_EQUAL(notes, std::string(notes.size(), '3'));
  }
}

CAF_TEST(a new cluster of different releases begins with the oldest one) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    releases x{{3, 2, 3}, {.seed = seed}};
    x.nodes.start_all();
    CAF_CHECK_EQUAL(x.write(), "2");
    x.nodes.check_replicas();
  }
}

CAF_TEST(the version rises when the upgrade is finalized and idle partitions follow and quiesce again) {
  releases x{{1, 1, 1}, {.partitions = 4}};
  x.nodes.start_all();
  x.upgrade({1, 2}, 3);
  CAF_CHECK_EQUAL(x.write(), "1");
  CAF_CHECK_EQUAL(
    x.upgrade_finding(),
    "An upgrade is in progress: n3 still has a state machine below version 3, so the cluster stays at version 1.");
  auto status = *x.nodes.call(1, get_status{.node = raft_id{2}});
  CAF_CHECK(status.machine_version == 3 && status.cluster_machine_version == 1);
  x.upgrade({2}, 1); // a downgrade is still possible
  x.upgrade({2}, 3);
  CAF_CHECK(x.nodes.call(1, finalize_upgrade()).error().message.find("n3 still has") != std::string::npos);
  x.upgrade({3}, 3);
  auto findings = x.nodes.call(1, get_diagnosis{})->findings;
  CAF_CHECK_EQUAL(std::ranges::count(findings, finding_code::upgrade_not_finalized, &finding::code), 1);
  CAF_CHECK_EQUAL(x.write("b"), "1");
  x.upgrade({3}, 1); // even after the last member
  x.upgrade({1, 2}, 2);

  // The report of the last node arrives when all other partitions are quiescent.
  auto rest = [&] {
    auto all = *x.nodes.call(1, get_status{});
    return std::ranges::all_of(all.partitions, [](const auto& each) { return each.quiesced || !each.partition; });
  };
  x.nodes.stop(3);
  x.nodes.leader_of(system_partition); // as a leader, node 3 would take its own report
  x.nodes.lose<node_call>();
  x.versions[2] = 2;
  x.nodes.start_all();
  x.nodes.wait_until(rest, "the partitions rest");
  CAF_REQUIRE(x.nodes.call(1, get_partition_map{})->machine_version == 1);
  x.nodes.lose<>();
  x.await(2);
  x.nodes.wait_until(rest, "the partitions rest again");
  CAF_CHECK_EQUAL(x.read(3), "1 at 2");
  CAF_CHECK(x.nodes.call(2, read_barrier{.key = "a"})->machine_version == 2u);
  CAF_CHECK(x.nodes.call(1, get_metrics{})->text.find("kommander_partition_machine_version{partition=\"4\"} 2")
            != std::string::npos);

  CAF_CHECK_EQUAL(x.write(), "12");
  x.upgrade({1, 2, 3}, 3);
  x.await(3);
  CAF_CHECK_EQUAL(x.write(), "123");
  CAF_CHECK_EQUAL(x.upgrade_finding(), "");
  x.nodes.crash(2);
  x.nodes.start_all();
  CAF_CHECK_EQUAL(x.read(2), "123 at 3"); // the restore reports the old versions
  x.nodes.check_replicas();
}

CAF_TEST(a dead member holds the version back until it is removed) {
  releases x{{2, 2, 1}};
  x.nodes.start_all();
  x.await_report(1);
  x.await_report(2);
  x.nodes.crash(3);
  x.nodes.scheduler.run_for(20s);
  CAF_CHECK_EQUAL(x.write(), "1");
  CAF_CHECK(x.upgrade_finding().find("n3 still has") != std::string::npos);
  CAF_REQUIRE(x.nodes.call(1, remove_member(raft_id{3})).ok());
  x.await(2);
  CAF_CHECK_EQUAL(x.write(), "12");
}

CAF_TEST(an older node neither starts nor joins) {
  releases x{{2, 2, 2, 1}};
  x.nodes.start_all();
  x.nodes.stop(3);
  x.versions[2] = 1;
  auto rejected = x.nodes.start(3);
  CAF_CHECK(!rejected && names_version_2(rejected.error().message));

  CAF_REQUIRE(x.nodes.start(x.nodes.add_node()).ok());
  x.nodes.scheduler.run_for(20s);
  CAF_CHECK_EQUAL(x.nodes.call(1, get_membership{})->roster.members.size(), 3u);
  x.restart(4, 2);
  x.versions[2] = 2;
  x.nodes.start_all();
  CAF_CHECK(x.nodes.call(4, wait_for_join{}).ok());
}

CAF_TEST(a node that is downgraded before the raise stops and applies nothing under the new version) {
  auto stops = 0;
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    releases x{{2, 1, 2}, {.seed = seed}};
    x.nodes.start_all();
    x.await_report(1);
    x.await_report(3);
    CAF_REQUIRE(x.nodes.call(1, begin_maintenance(raft_id{3})).ok()); // as a leader, it would take its own report
    x.nodes.network->lose([](const raft_message& message) {
      return without_disk(message.from) == raft_id{3} && std::holds_alternative<node_call>(message.body);
    });
    x.restart(3, 1);
    x.upgrade({2}, 2);
    x.finalize(2);
    x.nodes.wait_until([&] { return x.write().ends_with("2"); }, "the version rises");
    x.nodes.scheduler.run_for(10s);
    if (x.nodes.is_up(3)) { // the members have rejected it before it has learnt the version
      CAF_CHECK(x.nodes.call(3, get_partition_status{p})->machine_version == 1u);
      x.nodes.stop(3);
    } else {
      ++stops;
      auto rejected = x.nodes.start(3);
      CAF_CHECK(!rejected && names_version_2(rejected.error().message));
    }
    x.nodes.lose<>();
    x.versions[2] = 2;
    x.nodes.start_all();
    x.nodes.check_replicas();
  }
  CAF_CHECK(stops > 0);
}

CAF_TEST(a manual proposal is applied under the version at its decision) {
  releases x{{2, 2, 1}};
  x.nodes.start_all();
  auto open = x.nodes.call(1, propose{.type = "a", .payloads = "x", .auto_commit = false, .key = "a"});
  CAF_REQUIRE(open.ok());
  x.upgrade({3}, 2);
  x.await(2);
  CAF_REQUIRE(x.nodes.call(1, commit_proposal{p, open->ticket}).ok());
  CAF_CHECK_EQUAL(x.read(3), "2 at 2");
}

CAF_TEST(keys keep their version in a split and a merge and a snapshot brings it) {
  test::temporary_directory files;
  releases x{
    {2, 2, 1, 2}, {.adjust = [](raft_config& config) { config.compact_every_operations = 4; }}, files / "data"};
  x.nodes.start_all();
  const std::vector<std::string> keys{"a", "b", "c", "d", "e", "f"};
  for (const auto& key : keys)
    x.write(key);
  x.upgrade({3}, 2);
  x.await(2);
  auto split = x.nodes.call(1, split_partition{p});
  CAF_REQUIRE(split.ok());
  for (const auto& key : keys)
    CAF_CHECK_EQUAL(x.write(key), "12");
  CAF_REQUIRE(x.nodes.call(1, merge_partitions{p, split->partition}).ok());
  for (const auto& key : keys)
    CAF_CHECK_EQUAL(x.write(key), "122");
  x.nodes.add_node();
  x.nodes.start_all();
  CAF_REQUIRE(x.nodes.call(4, wait_for_join{}).ok());
  CAF_CHECK(x.nodes.call(4, get_partition_status{p})->first > log_index{1});
  x.write();
  CAF_CHECK_EQUAL(x.read(4), "1222 at 2");
  x.nodes.check_replicas();
}

CAF_TEST(a factory must give all machines one version above 0) {
  releases x{{1}, {.nodes = 1}};
  auto& system = *x.nodes.system;
  auto start = [&](std::uint32_t of_zero, std::uint32_t of_others) {
    return spawn_raft(system, x.nodes.config_of(1), x.nodes.parts_of(1), [=, &system](partition_id id) {
      auto make = [](partition_id) { return std::make_unique<version_notes>(2); };
      return machine_handle{test::spawn_map(system, make, {.detached = false}), id ? of_others : of_zero};
    });
  };
  auto zero = start(0, 0);
  CAF_CHECK(!zero && zero.error().message.find("must be at least 1") != std::string::npos);
  auto mixed = start(2, 1);
  CAF_REQUIRE(mixed.ok());
  x.nodes.scheduler.run_for(5s);
  auto replica = x.nodes.await(x.nodes.ask<partition_status>(*mixed, get_partition_status{p}));
  CAF_CHECK(replica.failure.find("has version 1, but that of partition 0 has version 2") != std::string::npos);
  x.nodes.await(x.nodes.ask<operation_result>(*mixed, stop{}));
  x.nodes.scheduler.run_for(1s);
  auto again = start(2, 1);
  CAF_CHECK(!again && again.error().message.find("the same version") != std::string::npos);
}
