/// End-to-end checks in which the clients are separate processes too.
#define CAF_SUITE process_smoke
#include <caf/test/unit_test.hpp>

#include <sys/stat.h>

#include <csignal>
#include <filesystem>
#include <fstream>
#include <map>
#include <set>
#include <sstream>
#include <string>
#include <vector>

#include "tests/support/child.hpp"
#include "tests/support/eventually.hpp"
#include "tests/support/ports.hpp"
#include "tests/support/shell.hpp"
#include "tests/support/temporary_directory.hpp"
#include "tests/support/text.hpp"

using namespace kommander::test;
using namespace std::chrono_literals;

namespace {

constexpr std::size_t line_count = 30'000;

std::string text_of(std::size_t number) {
  return std::string(number % 80, static_cast<char>('a' + number % 26));
}

bool await(const std::function<bool()>& condition) {
  return eventually(condition, 60s, 50ms);
}

child start_server(const std::vector<std::string>& arguments, const std::string& output) {
  std::filesystem::remove(output);
  child server{{.arguments = arguments, .output = output}};
  if (!await([&] { return contains(read_file(output), " is up"); }))
    CAF_FAIL(read_file(output));
  return server;
}

bool exits_cleanly(child& process, std::chrono::seconds limit) {
  auto end = process.await_end(limit);
  return end && end->code == 0 && end->signal == 0;
}

bool stops_cleanly(child& server) {
  server.signal(SIGTERM);
  return exits_cleanly(server, 30s);
}

/// A line of the file that `replicate --acks` writes.
struct acknowledgement {
  std::size_t number = 0;
  std::string partition, index, node, time;
};

struct three_ledgers {
  temporary_directory dir;
  std::map<std::string, std::string> client_ports;
  std::map<std::string, child> nodes;
  std::string members, client_addresses;

  three_ledgers() {
    for (const std::string name : {"n1", "n2", "n3"}) {
      auto prefix = (members.empty() ? "" : ",") + name + "@127.0.0.1:";
      client_ports[name] = std::to_string(free_port());
      members += prefix + std::to_string(free_port());
      client_addresses += prefix + client_ports[name];
    }
    for (const auto& [name, port] : client_ports)
      start(name);
  }

  void start(const std::string& name) {
    auto stem = dir / name;
    nodes[name] = start_server({PROGRAMS "/ledger-node", "--node-name=" + name, "--initial-members=" + members,
                                "--initial-partitions=4", "--client-port=" + client_ports[name], "--data-dir=" + stem,
                                "--apply-log=" + stem + ".applied", "--digest-file=" + stem + ".digest",
                                "--heartbeat-interval=100ms", "--check-leader-interval=50ms",
                                "--start-election-timeout=400ms", "--end-election-timeout=800ms"},
                               stem + ".log");
  }

  std::vector<acknowledgement> acknowledgements() const {
    std::vector<acknowledgement> all;
    std::ifstream in{dir / "acks"};
    for (acknowledgement x; in >> x.number >> x.partition >> x.index >> x.node >> x.time;)
      all.push_back(x);
    return all;
  }

  bool digests_agree() {
    std::set<std::string> digests;
    for (auto& [name, node] : nodes) {
      auto path = dir / (name + ".digest");
      std::filesystem::remove(path);
      node.signal(SIGUSR1);
      // The file appears atomically, and is empty if a restarted node has applied nothing yet.
      CAF_REQUIRE(await([&] { return std::filesystem::exists(path); }));
      digests.insert(read_file(path));
    }
    return digests.size() == 1 && !digests.contains("");
  }

  /// Counts the acknowledged lines that a node has applied at their index and with their text.
  std::size_t applied_on(const std::string& name) const {
    std::set<std::string> applied;
    for (const std::string partition : {"1", "2", "3", "4"}) {
      std::ifstream in{dir / (name + ".applied/partition-" + partition + ".log")};
      for (std::string line; std::getline(in, line);)
        applied.insert(partition + " " + line);
    }
    std::size_t found = 0;
    for (const auto& x : acknowledgements())
      found += applied.erase(x.partition + " " + x.index + " " + std::to_string(x.number) + " " + text_of(x.number));
    return found;
  }
};

} // namespace

CAF_TEST(every acknowledged line is on all nodes after the leader is killed half way) {
  three_ledgers cluster;
  auto found = run_shell("'" PROGRAMS "/replicate' --leader-of 1 --nodes " + cluster.client_addresses + " 2>/dev/null");
  CAF_REQUIRE_EQUAL(found.status, 0);
  auto leader = found.output.substr(0, 2);
  auto input = cluster.dir / "input"; // a pipe, so that the kill falls between the two halves
  CAF_REQUIRE(::mkfifo(input.c_str(), 0600) == 0);
  child client{{.arguments = {PROGRAMS "/replicate", "--nodes=" + cluster.client_addresses, "--partitions=4",
                              "--acks=" + cluster.dir / "acks", input},
                .output = {}}};
  std::ofstream lines{input};
  for (std::size_t number = 1; number <= line_count; ++number) {
    lines << text_of(number) << '\n';
    if (number == line_count / 2)
      cluster.nodes.at(leader).kill();
  }
  lines.close();
  CAF_CHECK(await([&] {
    for (const auto& x : cluster.acknowledgements())
      if (x.number > line_count / 2 && x.partition == "1" && x.node != leader)
        return true;
    return false;
  }));
  cluster.start(leader);
  CAF_CHECK(exits_cleanly(client, 120s));
  CAF_CHECK(cluster.acknowledgements().size() == line_count);
  CAF_CHECK(await([&] { return cluster.digests_agree(); }));
  for (auto& [name, node] : cluster.nodes) {
    CAF_MESSAGE(last_lines(cluster.dir / (name + ".log"), 15));
    CAF_CHECK(cluster.applied_on(name) == line_count);
    CAF_CHECK(stops_cleanly(node));
  }
}

CAF_TEST(kommanderctl gets the value that it has put into a server with default settings) {
  temporary_directory dir;
  auto port = std::to_string(free_port());
  auto server =
    start_server({PROGRAMS "/kommander-server", "--data-dir", dir / "data", "--client-port", port}, dir / "log");
  auto ctl = "'" PROGRAMS "/kommanderctl' --node 127.0.0.1:" + port;
  CAF_CHECK(run_shell(ctl + " put users/ann Ann").status == 0);
  CAF_CHECK(run_shell("[ \"$(" + ctl + " get users/ann)\" = Ann ]").status == 0);
  CAF_CHECK(stops_cleanly(server));
}
