#include "tests/bench/failover.hpp"

#include <array>
#include <caf/io/all.hpp>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <future>
#include <thread>

#include "kommander/kommander.hpp"
#include "tests/bench/node.hpp"
#include "tests/bench/process.hpp"
#include "tests/bench/report.hpp"

namespace kommander::bench {

namespace {

using namespace std::chrono_literals;
using clock = std::chrono::steady_clock;

struct client_system_config : caf::actor_system_config {
  client_system_config() {
    load<caf::io::middleman>();
    kommander::setup(*this);
  }
};

struct leader_fault {
  const char* name;
  int signal;
  std::chrono::milliseconds idle; ///< Time without writes before the signal.
};

constexpr std::array leader_faults{leader_fault{"killed", SIGKILL, 0ms}, leader_fault{"killed_quiesced", SIGKILL, 3s},
                                   leader_fault{"silent", SIGSTOP, 0ms}};

/// Three processes with a connection to each.
class cluster {
public:
  cluster(caf::actor_system& system, bench_options options) : self_{system}, options_{std::move(options)} {
    for (auto& port : client_ports_)
      port = free_port();
    for (std::uint32_t node = 1; node <= 3; ++node)
      start(node);
  }

  void start(std::uint32_t node) {
    auto options = options_;
    options.client_port = client_ports_[node - 1];
    processes_[node - 1] = start_copy(node_arguments(options, node, 1, true));
    handles_[node - 1] = raft_actor{};
  }

  void kill(std::uint32_t node) {
    processes_[node - 1].kill();
    handles_[node - 1] = raft_actor{};
  }

  void signal(std::uint32_t node, int number) const {
    processes_[node - 1].signal(number);
  }

  [[nodiscard]] client_config client_settings() const {
    client_config result;
    for (std::uint32_t node = 1; node <= 3; ++node)
      result.nodes.push_back(
        {.name = "node" + std::to_string(node), .address = {"127.0.0.1", client_ports_[node - 1]}});
    return result;
  }

  /// Proposes to any node until a write is committed. Returns the leader's number. 0: none after a minute.
  std::uint32_t commit_one() {
    auto deadline = clock::now() + 60s;
    while (clock::now() < deadline) {
      for (std::uint32_t node = 1; node <= 3; ++node) {
        if (propose_at(node, false)) // a follower that forwards the proposal would look like the leader
          return node;
      }
      std::this_thread::sleep_for(1ms);
    }
    return 0;
  }

  /// Waits until each node reaches the leader, because a node that still starts would change the next election.
  /// False after a minute.
  bool await_all() {
    auto deadline = clock::now() + 60s;
    for (std::uint32_t node = 1; node <= 3; ++node)
      for (; !propose_at(node, true); std::this_thread::sleep_for(1ms))
        if (clock::now() >= deadline)
          return false;
    return true;
  }

  bool propose_at(std::uint32_t node, bool forwards) {
    if (processes_[node - 1].pid() == 0)
      return false;
    auto& handle = handles_[node - 1];
    if (!handle) {
      auto connected = connect(self_->system(), {"127.0.0.1", client_ports_[node - 1]}, 500ms);
      if (!connected.ok())
        return false;
      handle = *connected;
    }
    auto committed = false;
    propose request{partition_id{1}, "bench", bytes{"failover"}};
    request.forward = forwards;
    self_->request(handle, forwards ? 15s : 1s, std::move(request))
      .receive([&](const propose_result& x) { committed = x.code == status::success; },
               [&](const caf::error&) { handle = raft_actor{}; });
    return committed;
  }

private:
  caf::scoped_actor self_;
  bench_options options_;
  std::array<child, 3> processes_;
  std::array<raft_actor, 3> handles_;
  std::array<std::uint16_t, 3> client_ports_{};
};

bool write_through(caf::actor_system& system, const client_actor& client) {
  caf::scoped_actor self{system};
  auto committed = false;
  self->request(client, 15s, client_write{"key", "bench", {bytes{"failover"}}})
    .receive([&](const client_write_result& x) { committed = x.result.code == status::success; },
             [](const caf::error&) {});
  return committed;
}

void print_failovers(const leader_fault& fault, const char* through, std::vector<double> milliseconds) {
  json_line{}
    .add("bench", "failover")
    .add("fault", fault.name)
    .add("through", through)
    .add("trials", static_cast<double>(milliseconds.size()))
    .add("median_milliseconds", quantile(milliseconds, 0.5))
    .add("max_milliseconds", quantile(milliseconds, 1))
    .print();
}

/// Each caller sends a single write, so the times include the library's retries and backoffs.
bool measure_fault(caf::actor_system& system, cluster& nodes, const leader_fault& fault, std::uint32_t trials) {
  std::vector<double> through_node, through_client;
  for (std::uint32_t trial = 0; trial < trials; ++trial) {
    auto is_ready = nodes.await_all();
    auto client = spawn_client(system, nodes.client_settings());
    if (!is_ready || !client || !write_through(system, *client))
      return false;
    std::this_thread::sleep_for(1s + 500ms * trial / trials); // the restarted node settles; varies the heartbeat phase
    auto leader = write_through(system, *client) ? nodes.commit_one() : 0;
    if (leader == 0)
      return false;
    std::this_thread::sleep_for(fault.idle);
    auto record = [begun = clock::now()](std::vector<double>& times, bool committed) {
      times.push_back(std::chrono::duration<double, std::milli>(clock::now() - begun).count());
      return committed;
    };
    nodes.signal(leader, fault.signal);
    auto other = std::async(std::launch::async, [&] { return record(through_client, write_through(system, *client)); });
    auto committed = record(through_node, nodes.propose_at((leader + trial % 2) % 3 + 1, true));
    committed = other.get() && committed;
    caf::anon_send_exit(*client, caf::exit_reason::user_shutdown);
    if (!committed)
      return false;
    nodes.kill(leader);
    nodes.start(leader);
  }
  print_failovers(fault, "node", through_node);
  print_failovers(fault, "client", through_client);
  return true;
}

} // namespace

int run_failover(bench_options options) {
  client_system_config config;
  caf::actor_system system{config};
  options.ports = {free_port(), free_port(), free_port()};
  cluster nodes{system, options};
  for (const auto& fault : leader_faults)
    if (!measure_fault(system, nodes, fault, options.trials)) {
      std::fprintf(stderr, "a write has failed with the fault \"%s\"\n", fault.name);
      return 1;
    }
  return 0;
}

} // namespace kommander::bench
