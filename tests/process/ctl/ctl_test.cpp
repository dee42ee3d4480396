/// kommanderctl as a person uses it, on clusters of three servers.
#define CAF_SUITE ctl

#include "kommander/kommander.hpp"

#include <caf/test/unit_test.hpp>

#include "tests/process/ctl/json.hpp"
#include "tests/process/harness/program.hpp"
#include "tests/process/harness/small_disk.hpp"
#include "tests/process/harness/test.hpp"
#include "tests/support/skip.hpp"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <sstream>

using namespace process_test;
using ctl_test::json_at;

namespace {

constexpr ending done{0, 0};
constexpr ending rejected{1, 0};
constexpr ending wrong_usage{2, 0};
constexpr ending outcome_unknown{3, 0};
constexpr ending unreachable{4, 0};

const std::set<std::size_t> all{0, 1, 2};

/// Runs kommanderctl, and checks its exit status.
std::string output_of(const cluster& servers, const std::vector<std::string>& arguments, ending wanted = done,
                      const std::set<std::size_t>& nodes = {0}) {
  auto result = run_ctl(servers, nodes, arguments);
  CAF_MESSAGE(result.output);
  CAF_CHECK(result.end == wanted);
  return result.output;
}

/// Waits until the first node rejects `status` with this reason.
bool is_rejected_with(const cluster& servers, const std::string& reason, std::vector<std::string> arguments = {}) {
  arguments.insert(arguments.begin(), {"status", "--json"});
  return eventually([&] {
    auto status = run_ctl(servers, {0}, arguments);
    return status.end == rejected && contains(status.output, reason);
  });
}

/// Returns the length of the longest line. UTF-8 characters count once.
std::size_t width_of(const std::string& text) {
  std::istringstream in{text};
  std::size_t result = 0;
  for (std::string line; std::getline(in, line);)
    result = std::max<std::size_t>(result, std::ranges::count_if(line, [](char c) { return (c & 0xc0) != 0x80; }));
  return result;
}

/// Returns options for nodes with the HTTP ports `ports`.
cluster_options with_http_ports(const std::vector<std::uint16_t>& ports) {
  auto options = long_timeout_options(1);
  options.security = [ports](std::size_t node) { return std::vector{"--http-port=" + std::to_string(ports.at(node))}; };
  return options;
}

/// Runs `test` on a cluster of which each member knows all client ports.
template <class Test>
void with_known_cluster(const cluster_options& options, Test test) {
  with_cluster(options, [&](cluster& servers, client& user) {
    auto knows_all = [&](std::size_t node) {
      auto members = user.members(node).roster.members;
      return std::ranges::none_of(members, [](const auto& member) { return member.client.port == 0; });
    };
    CAF_REQUIRE(eventually([&] { return std::ranges::all_of(all, knows_all); }));
    test(servers, user);
  });
}

} // namespace

CAF_TEST(one address shows the whole cluster in tables and in JSON) {
  with_known_cluster(long_timeout_options(4), [](cluster& servers, client&) {
    auto status = output_of(servers, {"status"});
    CAF_CHECK(contains(status, "3 of 3 members up, 5 of 5 partitions accept writes."));
    for (std::string name : {"n1", "n2", "n3"})
      CAF_CHECK(contains(status, "\n" + name + "  "));
    auto is_low_on_space = contains(status, "! The disk of n1 has only"); // the disk of this machine
    CAF_CHECK_EQUAL(std::ranges::count(status, '!'), is_low_on_space ? 3 : 0);
    auto partitions = output_of(servers, {"partition", "list"});
    CAF_CHECK(contains(partitions, "n1 n2 n3"));
    CAF_CHECK(width_of(status) <= 80 && width_of(partitions) <= 80);
    auto json = output_of(servers, {"status", "--json"});
    CAF_CHECK_EQUAL(json_at(json, "$.cluster"), "process-test");
    CAF_CHECK_EQUAL(json_at(json, "$.members[1].name"), "n2");
    CAF_CHECK_EQUAL(json_at(json, "$.members[2].state"), "up");
    CAF_CHECK_EQUAL(json_at(json, "$.partitions[4].partition"), "4");
    CAF_CHECK(is_low_on_space || json_at(json, "$.findings") == "[]");
    CAF_CHECK_EQUAL(json_at(output_of(servers, {"partition", "list", "9", "--json"}, rejected), "$.error"), "rejected");
    CAF_CHECK(contains(json_at(output_of(servers, {"stats", "--json"}, wrong_usage), "$.reason"), "no command"));
    CAF_CHECK_EQUAL(json_at(output_of(servers, {"member", "list", "--json"}), "$.members[0].name"), "n1");
    CAF_CHECK(contains(output_of(servers, {"partition", "list", "2"}), "Replicas"));
    CAF_CHECK(contains(output_of(servers, {"partition", "list", "9"}, rejected), "no partition 9"));
    CAF_CHECK(contains(output_of(servers, {"settings", "n2"}), "node_name"));
    CAF_CHECK(contains(output_of(servers, {"metrics", "n3"}), "# TYPE kommander_proposals_total counter"));
    CAF_CHECK(contains(output_of(servers, {"health"}, done, all), "All partitions accept writes."));
    CAF_CHECK(contains(output_of(servers, {"member", "can-stop", "--wait", "n2"}), "n2 can be stopped"));
    CAF_CHECK_EQUAL(json_at(output_of(servers, {"member", "can-stop", "n2", "n3", "--json"}, rejected), "$.can_stop"),
                    "0");
    CAF_CHECK(contains(output_of(servers, {"top"}), "Busiest partitions"));
    CAF_CHECK(contains(output_of(servers, {"settings", "n9"}, rejected), "The members are: "));
  });
}

CAF_TEST(an entry gets into the log and a query returns the state) {
  with_known_cluster(long_timeout_options(1), [](cluster& servers, client&) {
    auto json = output_of(servers, {"log", "propose", "1", "Said", "status", "--json"});
    CAF_CHECK(!json_at(json, "$.index").empty());
    CAF_CHECK(contains(output_of(servers, {"log", "query", "1", "digest"}), "entries 1"));
    CAF_CHECK(contains(output_of(servers, {"log", "query", "1", "status"}, rejected), "digest"));
    auto ticket =
      json_at(output_of(servers, {"log", "propose", "1", "Said", "later", "--manual", "--json"}), "$.ticket");
    CAF_CHECK(contains(output_of(servers, {"log", "query", "1", "digest"}), "entries 1"));
    CAF_CHECK(contains(output_of(servers, {"log", "commit", "1", ticket}), "Committed at index"));
    CAF_CHECK(contains(output_of(servers, {"log", "query", "1", "digest"}), "entries 2"));
    CAF_CHECK(contains(output_of(servers, {"log", "rollback", "1", ticket}, rejected), "was committed"));
    CAF_CHECK(contains(output_of(servers, {"log", "propose", "7", "Said", "hello"}, rejected), "no partition 7"));
  });
}

CAF_TEST(partitions are created and split and merged and removed) {
  with_known_cluster(long_timeout_options(1), [](cluster& servers, client&) {
    const std::string alone = "--application-moves-data";
    CAF_CHECK(contains(output_of(servers, {"partition", "split", "1"}, rejected), "divisible_state_machine"));
    CAF_CHECK(contains(output_of(servers, {"partition", "split", "1", alone}), "Split partition 1"));
    CAF_CHECK(contains(output_of(servers, {"partition", "list"}), "1073741824-2147483647"));
    CAF_CHECK(
      contains(output_of(servers, {"partition", "merge", "1", "2", alone}), "Merged partition 2 into partition 1."));
    CAF_CHECK(contains(output_of(servers, {"partition", "list"}), " 0-2147483647"));
    auto made = json_at(output_of(servers, {"partition", "create", "--json"}), "$.partition");
    CAF_CHECK_EQUAL(made, "3");
    CAF_CHECK(contains(output_of(servers, {"partition", "remove", made}, wrong_usage), "--yes"));
    CAF_CHECK(contains(output_of(servers, {"partition", "remove", made, "--yes"}), "Removed partition 3."));
    CAF_CHECK(contains(output_of(servers, {"partition", "remove", "1", "--yes"}, rejected), "owns key hashes"));
    CAF_CHECK(contains(output_of(servers, {"partition", "replication", "1"}, wrong_usage), "the loss of one disk"));
    CAF_CHECK(
      contains(output_of(servers, {"partition", "remove", "1", "--allow-unowned-keys"}, wrong_usage), "% of all keys"));
    CAF_CHECK(contains(output_of(servers, {"partition", "replication", "5", "1"}), "Warning: The cluster has only 3"));
    CAF_CHECK(contains(output_of(servers, {"partition", "replication", "1", "1", "--yes"}), "in effect"));
    auto replicas = json_at(output_of(servers, {"partition", "list", "1", "--json"}), "$.partitions[0].voters[1]");
    CAF_CHECK_EQUAL(replicas, "");
    output_of(servers, {"partition", "cancel", "999999"}, rejected);
  });
}

CAF_TEST(leaders move to a named node and away from a drained one) {
  auto options = long_timeout_options(4);
  with_known_cluster(options, [](cluster& servers, client& user) {
    CAF_CHECK(contains(output_of(servers, {"partition", "transfer", "2", "n3"}), "n3 leads partition 2"));
    CAF_CHECK_EQUAL(user.leader_of(2, 0).node, 2u);
    CAF_CHECK(contains(output_of(servers, {"partition", "transfer", "2", "n3"}), "as before"));
    CAF_CHECK(contains(output_of(servers, {"member", "drain", "n3"}), "n3 leads no partition"));
    for (const auto& partition : user.status(2).partitions)
      CAF_CHECK(partition.role != kommander::raft_role::leader);
    CAF_CHECK(contains(output_of(servers, {"member", "drain", "n9"}, rejected), "not a member"));
  });
}

CAF_TEST(a node in maintenance leads nothing until its end and preferences are listed) {
  with_known_cluster(long_timeout_options(2), [](cluster& servers, client& user) {
    CAF_CHECK(contains(output_of(servers, {"member", "maintenance", "on", "n2"}),
                       "n2 is in maintenance and leads no partition"));
    for (const auto& partition : user.status(1).partitions)
      CAF_CHECK(partition.role != kommander::raft_role::leader);
    CAF_CHECK(contains(output_of(servers, {"member", "list"}), "MAINTENANCE"));
    auto status = output_of(servers, {"status"});
    CAF_CHECK(contains(status, "kommanderctl member maintenance off n2"));
    CAF_CHECK(width_of(status) <= 80);
    CAF_CHECK(contains(output_of(servers, {"partition", "transfer", "1", "n2"}, rejected), "in maintenance"));
    CAF_CHECK(contains(output_of(servers, {"member", "maintenance", "off", "n2"}), "no longer in maintenance"));
    CAF_CHECK_EQUAL(json_at(output_of(servers, {"member", "list", "--json"}), "$.members[1].maintenance"), "0");
    CAF_CHECK(contains(output_of(servers, {"partition", "prefer", "n3", "--partition", "1"}), "partition 1"));
    CAF_CHECK(contains(output_of(servers, {"partition", "prefer", "--zone", "nowhere"}, rejected), "nowhere"));
    CAF_CHECK(eventually([&] { return contains(run_ctl(servers, {0}, {"partition", "prefer"}).output, "n3"); }));
    CAF_CHECK(contains(output_of(servers, {"partition", "prefer", "--none", "--partition", "1"}), "Removed"));
    output_of(servers, {"partition", "prefer", "n3", "--none"}, wrong_usage);
    CAF_CHECK(contains(output_of(servers, {"member", "maintenance", "on", "n3"}), "It can be stopped"));
    servers.kill(2);
    CAF_CHECK(
      contains(output_of(servers, {"member", "maintenance", "on", "n2"}), "Do not stop n2 yet: partitions 0 to 2"));
    CAF_CHECK(contains(output_of(servers, {"member", "drain", "n2"}), "Do not stop n2 yet"));
    CAF_CHECK(contains(output_of(servers, {"member", "can-stop", "n2"}, rejected), "n3 is down"));

    // Only n2 could take over, and it would hand the leaderships back.
    output_of(servers, {"member", "maintenance", "off", "n3"});
    CAF_CHECK(eventually([&] {
      auto drained = run_ctl(servers, {0}, {"member", "drain", "n1", "--timeout", "1s"});
      CAF_CHECK(drained.end != ending{});
      return drained.says("no other voter outside maintenance");
    }));
  });
}

CAF_TEST(dead members are removed and running ones leave) {
  with_known_cluster(long_timeout_options(1), [](cluster& servers, client& user) {
    CAF_CHECK(contains(output_of(servers, {"member", "remove", "n2"}, wrong_usage), "--yes"));
    CAF_CHECK(eventually([&] {
      return run_ctl(servers, {0}, {"member", "remove", "n2"}).says("two voters would remain");
    }));
    servers.kill(1);
    CAF_CHECK(contains(output_of(servers, {"member", "remove", "n2", "--yes"}), "n2 is no longer a member."));
    CAF_CHECK(user.await_voters(0, {0, 2}));
    CAF_CHECK(contains(output_of(servers, {"status"}), "The cluster has only 2 voters"));
    CAF_CHECK(contains(output_of(servers, {"member", "remove", "n2", "--yes"}), "member admit n2")); // a retry
    CAF_CHECK(contains(output_of(servers, {"member", "admit", "n9"}, rejected), "not a member"));
    CAF_CHECK(contains(output_of(servers, {"member", "remove", "n3", "--yes"}), "It is still running: stop it"));
    CAF_CHECK(user.await_voters(0, {0}));
    output_of(servers, {"partition", "create"}, done, {2}); // the node that has left names a member
    CAF_CHECK(contains(output_of(servers, {"status"}, done, {2}), "1 of 1 member"));
  });
}

CAF_TEST(a running member with a failed disk is removed) {
  for (auto fails_earlier : {true, false}) {
    temporary_directory scratch;
    small_disk disk{scratch / "disk.img", std::uint64_t{1} << 30};
    if (skipped("the right to mount", disk.problem()))
      return;
    cluster servers{long_timeout_options(1)};
    servers.data_dir(0) = disk.path() + "/data";
    servers.start_all();
    client user{servers};
    user.await_all_ready();
    CAF_REQUIRE(eventually([&] {
      return std::ranges::none_of(user.members(0).roster.members, [](const auto& x) { return x.client.port == 0; });
    }));
    CAF_REQUIRE(user.lead(1, 0));
    if (skipped("a file system that can be aborted", disk.abort() ? "" : "it still accepts writes"))
      return;
    if (fails_earlier) { // otherwise the removal is the first write of partition 0 that fails
      output_of(servers, {"partition", "prefer", "n2"}, done, {1});
      CAF_REQUIRE(eventually([&] { return user.status(0).partitions.at(0).role == kommander::raft_role::failed; }));
    }
    CAF_CHECK(contains(output_of(servers, {"member", "remove", "n1", "--yes"}), "n1 is no longer a member."));
    CAF_CHECK(user.await_voters(1, {1, 2}));
  }
}

CAF_TEST(a program with a pin or with CAs does not talk to a node without TLS) {
  with_known_cluster(long_timeout_options(1), [](cluster& servers, client&) {
    output_of(servers, {"status", "--pinned-certificate", std::string(64, 'a')}, unreachable);
    CAF_CHECK(contains(output_of(servers, {"status", "--ca-file", "missing.pem"}, wrong_usage), "missing.pem"));
  });
}

CAF_TEST(nodes with a secret accept only programs that know it) {
  temporary_directory files;
  const std::string secret = "this is the secret of the clients.";
  std::ofstream{files / "secret"} << secret << '\n';
  cluster_options options{.partitions = 1};
  options.security = [&](std::size_t) -> std::vector<std::string> {
    return {"--node-auth-mode=shared-secret", "--shared-secret=" + std::string(32, 'n'),
            "--client-secret-file=" + (files / "secret")};
  };
  options.clients.security.mode = kommander::auth_mode::shared_secret;
  options.clients.security.shared_secret = secret;
  options.clients.cluster_id = options.cluster_id;
  with_known_cluster(options, [&](cluster& servers, client&) {
    auto known = "--client-secret-file=" + (files / "secret");
    auto name = "--cluster-id=" + options.cluster_id;
    CAF_CHECK(contains(output_of(servers, {"status"}, unreachable), "--client-secret-file"));
    std::ofstream{files / "wrong"} << "this is not the secret of the nodes.\n";
    auto wrong = "--client-secret-file=" + (files / "wrong");
    CAF_CHECK(contains(output_of(servers, {"status", wrong, name}, unreachable), "both sides have the same secret"));
    CAF_CHECK(contains(output_of(servers, {"status", known}, unreachable), "check the port, the cluster id"));
    CAF_CHECK(contains(output_of(servers, {"status", known, name}), "3 of 3 members up"));
    for (auto command : {std::vector<std::string>{"partition", "create"}, {"check"}, {"settings"}}) {
      command.insert(command.end(), {known, name}); // without a credentials file, the secret gives write permission
      CAF_CHECK(contains(output_of(servers, command, rejected), "administer"));
    }
    CAF_CHECK(contains(output_of(servers, {"status", "--client-secret-file=/nowhere"}, wrong_usage), "/nowhere"));
  });
}

CAF_TEST(status continues with another node and names partitions without a majority and the remedy) {
  auto options = long_timeout_options(2);
  options.arguments.emplace_back("--enable-check-quorum=false"); // n3 then still leads without a majority
  with_known_cluster(options, [](cluster& servers, client&) {
    output_of(servers, {"partition", "transfer", "1", "n3"});
    servers.kill(0);
    CAF_CHECK(eventually([&] { return contains(run_ctl(servers, all, {"status"}).output, "n1 is down"); }));
    servers.kill(1);
    std::string status;
    CAF_CHECK(eventually([&] {
      status = run_ctl(servers, all, {"status"}).output;
      return contains(status, "Partitions 0 to 2 have no majority");
    }));
    CAF_MESSAGE(status);
    CAF_CHECK(contains(status, "n1 and n2"));
    CAF_CHECK(contains(status, "Start them again"));
    CAF_CHECK(contains(status, "kommanderctl backup salvage"));
    CAF_CHECK(width_of(status) <= 80);
    auto json = output_of(servers, {"status", "--json"}, done, all);
    CAF_CHECK_EQUAL(json_at(json, "$.findings[0].code"), "no_majority");
    CAF_CHECK_EQUAL(json_at(json, "$.findings[0].severity"), "critical");
    auto health = output_of(servers, {"health"}, rejected, all);
    CAF_CHECK(contains(health, "No writes in partitions 0 to 2.") && contains(health, "[no_majority]"));
    CAF_CHECK_EQUAL(json_at(json, "$.partitions[0].state"), "no majority");
    // n3 appends the entry, but a majority is missing, so the outcome stays unknown.
    output_of(servers, {"log", "propose", "1", "Said", "hello", "--timeout", "1s"}, outcome_unknown, all);
    CAF_CHECK(contains(output_of(servers, {"status"}, unreachable, {0, 1}), "no node responds"));
  });
}

CAF_TEST(health fails if its addresses belong to two clusters with the same names) {
  with_cluster({.nodes = 1, .partitions = 1}, [](cluster& first, client&) {
    with_cluster({.nodes = 1, .partitions = 1}, [&](cluster& second, client&) {
      auto arguments = ctl_line(second, {0}, {"health"});
      arguments.erase(arguments.begin());
      CAF_CHECK(contains(output_of(first, arguments, rejected), "belong to different clusters"));
      second.kill(0);
      auto address = to_string(second.client_address(0));
      CAF_CHECK(contains(output_of(first, arguments), "The cluster of " + address + " is unknown"));
      arguments.emplace_back("--json");
      CAF_CHECK_EQUAL(json_at(output_of(first, arguments), "$.unverified_addresses[0].address"), address);
    });
  });
}

CAF_TEST(status names an initial member that is missing or has another list) {
  cluster servers{long_timeout_options(1)};
  servers.start(0);
  servers.start(1);
  auto third = "n3 at " + to_string(servers.raft_address(2));
  CAF_CHECK(is_rejected_with(servers, "no connection to " + third + "."));
  auto command = servers.command_line(2);
  for (auto& argument : command)
    argument += argument.starts_with("--initial-cluster=") ? ",n4@" + to_string(servers.client_address(2)) : "";
  servers.process(2) = child{{command, servers.scratch() / "other-list"}};
  CAF_CHECK(
    is_rejected_with(servers, third + " rejects the cluster bootstrap: it was started with other initial members"));
}

CAF_TEST(status names an initial member with another secret) {
  temporary_directory files;
  std::ofstream{files / "clients"} << std::string(32, 'c');
  cluster_options options{.nodes = 2, .partitions = 1};
  options.security = [&](std::size_t node) -> std::vector<std::string> {
    auto file = files / std::to_string(node);
    std::ofstream{file} << "this is the secret of only node " << node << '\n';
    return {"--node-auth-mode=shared-secret", "--node-shared-secret-file=" + file,
            "--client-secret-file=" + (files / "clients")};
  };
  cluster servers{options};
  servers.start_all();
  CAF_CHECK(is_rejected_with(servers,
                             "n2 runs, but has no connection to n1: it closed the connection during authentication",
                             {"--client-secret-file=" + (files / "clients"), "--cluster-id=" + options.cluster_id}));
}

CAF_TEST(events and entries are printed line by line) {
  with_known_cluster(with_http_ports({next_port(), next_port(), next_port()}), [](cluster& servers, client&) {
    CAF_CHECK(contains(output_of(servers, {"events", "n2", "--count", "3"}), "leader_changed"));
    CAF_CHECK_EQUAL(json_at(output_of(servers, {"events", "--count", "1", "--json"}), "$.event"),
                    "partition_map_changed");
    auto index = json_at(output_of(servers, {"log", "propose", "1", "Said", "hello\x1bworld", "--json"}), "$.index");
    CAF_CHECK(contains(output_of(servers, {"log", "show", "1", "--from", index, "--follow", "--count", "1"}),
                       "hello\\x1bworld\n"));
    CAF_CHECK_EQUAL(
      json_at(output_of(servers, {"log", "show", "1", "--from", index, "--count", "1", "--json"}), "$.type"), "Said");
    CAF_CHECK(contains(output_of(servers, {"log", "show", "1"}), "noop"));
    output_of(servers, {"log", "show", "9"}, rejected);
    output_of(servers, {"backup", "create", servers.scratch() / "backup"});
    CAF_CHECK(std::filesystem::status(servers.scratch() / "backup").permissions() == std::filesystem::perms::owner_all);
  });
}

CAF_TEST(commands over HTTP reach a node whose IPv6 address has letters) {
  temporary_directory files;
  auto in_own_network = [&](const std::string& script) {
    return run_program(files, {"/usr/bin/unshare", "--net", "sh", "-c",
                               "ip link set lo up && ip address add fd00::1 dev lo nodad || exit; " + script,
                               server_path(), ctl_path(), files / "data"});
  };
  if (kommander::test::skipped(in_own_network("true").end == done ? "" : "it needs root, iproute2 and IPv6"))
    return;
  auto events = in_own_network(R"(
    "$0" --host=fd00::1 --port=7001 --client-port=7101 --http-port=7201 --data-dir="$2" --allow-unauthenticated-cluster &
    trap 'kill $!; wait' EXIT
    until "$1" '--node=[fd00::1]:7101' health; do kill -0 $! || exit; sleep 0.1; done
    "$1" '--node=[fd00::1]:7101' events --count=1)");
  CAF_MESSAGE(events.output);
  CAF_CHECK(events.end == done);
}

CAF_TEST(a member with an empty disk does not count for a majority until it has returned) {
  with_known_cluster(long_timeout_options(2), [](cluster& servers, client&) {
    servers.kill(1);
    servers.kill(2);
    std::filesystem::remove_all(servers.wal_path(2));
    servers.start(2);
    std::string status;
    CAF_CHECK(eventually([&] {
      status = run_ctl(servers, all, {"status"}).output;
      return contains(status, "Partitions 0 to 2 have no majority")
             && contains(status, "n3 is running with an empty disk");
    }));
    CAF_MESSAGE(status);
    CAF_CHECK(!contains(status, "--force") && !contains(status, "empty directory")); // both would delete data
    auto metrics = output_of(servers, {"metrics", "n1"});
    for (std::string name : {"\nkommander_missed_pings_total ", "\nkommander_wal_entries_total "})
      CAF_CHECK(contains(metrics, name) && !contains(metrics, name + "0"));
    CAF_CHECK(contains(metrics, "kommander_rejected_connections_total{reason=\"authentication\"} 0"));
    servers.start(1);
    CAF_CHECK(
      eventually([&] { return contains(servers.output_of(0), "the new disk of n3 has replaced the old one"); }));
    CAF_CHECK(contains(servers.output_of(0), "n3 returned with an empty disk: replacing its 3 replicas"));
  });
}
