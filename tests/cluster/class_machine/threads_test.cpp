/// A plain class on real threads, where a save runs beside the actors.
#define CAF_SUITE class_threads
#include <caf/test/unit_test.hpp>

#include <array>
#include <atomic>
#include <thread>

#include "kommander/testing/machine_conformance.hpp"
#include "tests/cluster/class_machine/notebook.hpp"
#include "tests/support/system_config.hpp"

using namespace class_test;
using namespace std::chrono_literals;

namespace {

void wait_until(const std::function<bool()>& condition) {
  while (!condition()) // caf-test ends a test that takes too long
    std::this_thread::sleep_for(5ms);
}

/// Holds the saves of a node until the test opens it.
struct save_gate {
  std::atomic<bool> is_open{true};
};

struct gated_counter {
  save_gate& gate;
  std::uint64_t count = 0;

  std::string apply(const entry&) {
    return std::to_string(++count);
  }

  void save(std::ostream& out) const {
    gate.is_open.wait(false);
    out << count;
  }

  void load(std::istream& in) {
    in >> count;
  }
};

/// Three nodes on the in-process transport.
struct three_nodes {
  test::temporary_directory root{true};
  std::array<save_gate, 3> gates;
  test::plain_config config;
  caf::actor_system system{config};
  std::shared_ptr<in_process_network> network = in_process_network::make();
  std::array<wal_factory, 3> logs{memory_wal(), memory_wal(), memory_wal()};
  std::array<raft_actor, 3> nodes;

  three_nodes() {
    for (std::size_t i = 0; i < nodes.size(); ++i)
      start(i);
    for (const auto& node : nodes)
      CAF_REQUIRE(call(node, wait_for_join{}));
  }

  three_nodes(const three_nodes&) = delete;

  ~three_nodes() {
    open_gates();
    for (const auto& node : nodes)
      caf::anon_send_exit(node, caf::exit_reason::kill);
  }

  void start(std::size_t i) {
    raft_config settings;
    settings.node_id = i + 1;
    settings.port = static_cast<std::uint16_t>(7001 + i);
    settings.data_dir = root / std::to_string(i);
    settings.log_level = "off";
    settings.initial_partitions = 2;
    settings.compact_every_operations = 50;
    settings.machine_stall_timeout = 1s;
    settings.enable_leader_balancer = false;
    raft_parts parts{logs[i], in_process_transport(network)};
    for (std::uint16_t id = 1; id <= 3; ++id)
      parts.bootstrap.members.push_back({raft_id{id}, {"127.0.0.1", static_cast<std::uint16_t>(7000 + id)}});
    auto started =
      spawn_raft(system, settings, parts, machine_of<gated_counter>({}, [this, i] { return gated_counter{gates[i]}; }));
    CAF_REQUIRE_EQUAL(started ? "" : started.error().message, "");
    nodes[i] = *started;
  }

  void open_gates() {
    for (auto& gate : gates) {
      gate.is_open = true;
      gate.is_open.notify_all();
    }
  }

  partition_status status_of(std::size_t i) {
    return call_unchecked(nodes[i], get_partition_status{one}).value();
  }
};

} // namespace

CAF_TEST(a slow save causes no election and pauses no other partition) {
  three_nodes x;
  CAF_REQUIRE(call(x.nodes[0], writing("", "first")));
  auto before = x.status_of(0);
  auto leader = without_disk(before.leader.id).value() - 1;
  // The followers stay healthy, so a leader that counted as hung would find a successor, after an election timeout.
  x.gates[leader].is_open = false;
  std::atomic<int> acknowledged{1};
  std::jthread writer{[&] {
    auto request = writing("", "x");
    request.client = client_id{1};
    request.sequence = static_cast<std::uint64_t>(std::chrono::system_clock::now().time_since_epoch() / 1us);
    for (; acknowledged < 200; ++acknowledged, ++request.sequence)
      wait_until([&] { return call(x.nodes[0], request).ok(); });
  }};
  wait_until([&] { return x.status_of(leader).stalled_for >= 8s || x.status_of(leader).term != before.term; });
  CAF_CHECK(x.status_of(leader).load.machine_stalled);
  CAF_CHECK(call(x.nodes[1], writing("", "elsewhere", partition_id{2})));
  x.open_gates();
  writer.join();
  CAF_CHECK(call(x.nodes[0], writing("", "last"))->response.view() == "201");
  CAF_CHECK(x.status_of(0).term == before.term);
}

CAF_TEST(a node starts again in the same process right after it has stopped) {
  three_nodes x;
  auto request = writing("", "x");
  request.client = client_id{1};
  request.sequence = static_cast<std::uint64_t>(std::chrono::system_clock::now().time_since_epoch() / 1us);
  for (std::size_t count = 1; count <= 300; ++count, ++request.sequence) {
    std::string response;
    wait_until([&] {
      auto written = call(x.nodes[0], request);
      response = written ? written->response.view() : "";
      return written.ok();
    });
    CAF_REQUIRE_EQUAL(response, std::to_string(count));
    if (count % 98 != 0)
      continue;
    CAF_REQUIRE(call(std::exchange(x.nodes[count % 3], {}), stop{}));
    x.start(count % 3);
  }
}

CAF_TEST(a class passes the conformance cases) {
  test::temporary_directory root{true};
  test::plain_config config;
  caf::actor_system system{config};
  auto round = 0;
  testing::machine_conformance_fixture with;
  with.system = &system;
  with.start = [&](caf::actor_system& home, std::size_t node) {
    return machine_of<notebook>().spawn(home, root / (std::to_string(round) + "." + std::to_string(node))).value();
  };
  with.clear = [&] { ++round; };
  with.make_entry = [](std::uint64_t number) {
    entry next;
    next.type = "page" + std::to_string(number % 3);
    next.payload = bytes{number % 7 == 0 ? "no" : std::to_string(number)};
    return next;
  };
  with.queries = {bytes{"page0"}, bytes{"page1"}, bytes{"page2"}};
  for (const auto& each : testing::machine_conformance_cases())
    CAF_CHECK_EQUAL(each.name + ": " + each.run(with), each.name + ": ");
}
