/// `kommander-server --kv-path`, and a client in another process.
#define CAF_SUITE kv

#include <caf/test/unit_test.hpp>

#include <csignal>
#include <future>
#include <mutex>

#include <caf/io/all.hpp>

#include "examples/kv/store.hpp"
#include "tests/support/child.hpp"
#include "tests/support/eventually.hpp"
#include "tests/support/linearizability/checker.hpp"
#include "tests/support/ports.hpp"
#include "tests/support/system_config.hpp"
#include "tests/support/temporary_directory.hpp"
#include "tests/support/text.hpp"

using namespace kommander;

namespace {

/// Servers with the store, and a client process.
struct servers {
  test::temporary_directory folder;
  std::string host = test::own_address();
  std::vector<std::uint16_t> raft_ports, client_ports;
  std::vector<test::child> running;
  test::middleman_config config;
  caf::actor_system system{config};

  servers() {
    for (auto i = 0; i < 3; ++i) {
      raft_ports.push_back(test::next_port());
      client_ports.push_back(test::next_port());
    }
  }

  [[nodiscard]] std::string member(std::size_t node) const {
    return "n" + std::to_string(node + 1) + "@" + host + ":" + std::to_string(raft_ports[node]);
  }

  /// Starts the next server. `cluster` is the option with the members.
  void start(const std::string& cluster) {
    auto node = running.size();
    auto name = "n" + std::to_string(node + 1);
    running.emplace_back(test::child_options{
      {KOMMANDER_SERVER, cluster, "--raft-nodename=" + name, "--raft-host=" + host,
       "--raft-port=" + std::to_string(raft_ports[node]), "--client-port=" + std::to_string(client_ports[node]),
       "--wal-path=" + (folder / (name + "-log")), "--kv-path=" + (folder / (name + "-store")),
       "--heartbeat-interval=100", "--check-leader-interval=50", "--start-election-timeout=500",
       "--end-election-timeout=1000"},
      folder / (name + "-output")});
  }

  raft_actor reach(std::size_t node) {
    result<raft_actor> found{failure{}};
    CAF_REQUIRE(test::eventually([&] {
      return (found = connect(system, {host, client_ports[node]}, std::chrono::seconds{5})).ok();
    }));
    return *found;
  }
};

/// Counter in one key, with the history of all threads.
class shared_counter {
public:
  /// Reads the value, and swaps it for the next one. Returns true if the swap is applied.
  bool count(const kv::store& store) {
    auto invoked = ++now_;
    auto found = store.get("counter/x");
    if (!found)
      return false;
    auto value = found->exists ? std::stoull(found->value) : 0;
    note(linearizability::read(0, value, invoked, ++now_));
    auto swap = linearizability::swap(0, value, value + 1, ++now_);
    auto written = store.compare_and_set("counter/x", found->changed, std::to_string(value + 1));
    if (written) {
      swap.swapped = written->applied;
      swap.answered = ++now_;
    }
    if (written || outcome(written.error().code) == proposal_outcome::unknown)
      note(swap);
    return written && written->applied;
  }

  linearizability::history history;

private:
  void note(const linearizability::operation& what) {
    std::lock_guard guard{mutex_};
    history.push_back(what);
  }

  std::atomic<linearizability::moment> now_{0};
  std::mutex mutex_;
};

} // namespace

CAF_TEST(a server keeps the store although it is killed) {
  test::temporary_directory folder;
  auto host = test::own_address();
  auto port = test::next_port();
  test::child_options options{
    {KOMMANDER_SERVER, "--raft-nodename=n1", "--raft-host=" + host, "--raft-port=" + std::to_string(test::next_port()),
     "--client-port=" + std::to_string(port), "--wal-path=" + (folder / "log"), "--kv-path=" + (folder / "store")},
    folder / "output"};
  test::middleman_config config;
  caf::actor_system system{config};
  auto client = spawn_client(system, {.nodes = {{.name = "n1", .address = {host, port}}}});
  CAF_REQUIRE(client.ok());
  kv::store store{*client};
  for (auto round = 0; round < 3; ++round) {
    test::child server{options};
    for (auto i = 0; i < 100; ++i) {
      auto key = "folder" + std::to_string(i % 7) + "/" + std::to_string(i);
      auto found = store.get(key);
      if (!found)
        CAF_FAIL(found.error().message << "; output of the server: " << test::read_file(options.output));
      CAF_REQUIRE_EQUAL(found->value, round == 0 ? "" : std::to_string(round));
      auto written = store.compare_and_set(key, found->changed, std::to_string(round + 1));
      CAF_REQUIRE(written && written->applied);
    }
    if (round < 2)
      server.kill();
    else
      server.signal(SIGTERM);
    CAF_CHECK(round < 2 || server.await_end(std::chrono::seconds{40}) == test::ending{});
  }
  caf::anon_send_exit(*client, caf::exit_reason::user_shutdown);
}

CAF_TEST(the store is linearizable while each server is paused in turn) {
  servers x;
  for (auto i = 0; i < 3; ++i)
    x.start("--initial-cluster=" + x.member(0) + "," + x.member(1) + "," + x.member(2));
  const std::vector<kv::store> stores{kv::store{x.reach(0)}, kv::store{x.reach(1)}, kv::store{x.reach(2)}};
  shared_counter counter;
  auto count_at = [&](std::size_t node) {
    return std::async(std::launch::async, [&, node] {
      auto swaps = 0;
      return test::eventually([&] { return counter.count(stores[node % 3]) && ++swaps == 10; });
    });
  };
  CAF_REQUIRE(count_at(0).get());
  for (std::size_t paused = 0; paused < 3; ++paused) {
    auto interrupted = count_at(paused);
    x.running[paused].signal(SIGSTOP);
    CAF_CHECK(count_at(paused + 1).get());
    auto late = count_at(paused); // a former leader must not answer it from its old state
    CAF_CHECK(count_at(paused + 2).get());
    x.running[paused].signal(SIGCONT);
    CAF_CHECK(interrupted.get() && late.get());
  }
  CAF_CHECK_EQUAL(linearizability::check(counter.history).why, "");
}

CAF_TEST(a call to a paused server ends after the timeout of its request) {
  servers x;
  x.start("--initial-cluster=" + x.member(0));
  auto node = x.reach(0);
  x.running[0].signal(SIGSTOP);
  CAF_REQUIRE(test::eventually([&] { return x.running[0].stopped(); }));
  CAF_CHECK(call(node, query{.timeout = std::chrono::milliseconds{1}}).error().code == status::proposal_timeout);
}

CAF_TEST(an idle client finds a new member before its only node leaves) {
  servers x;
  x.start("--initial-cluster=" + x.member(0));
  test::middleman_config config;
  caf::actor_system system{config};
  auto client = spawn_client(system, {.nodes = {{.address = {x.host, x.client_ports[0]}}}}).value();
  kv::store store{client};
  CAF_CHECK(store.put("users/ann", "Ann"));
  CAF_CHECK(store.put("users/big", std::string(7 << 20, 'x')).error().code == status::payload_too_large);
  x.start("--join=" + x.member(0));
  auto first = x.reach(0);
  CAF_CHECK(
    test::eventually([&] { return call(first, get_membership{})->roster.in_role(member_role::voter).size() == 2; }));
  CAF_CHECK(call(first, leave_cluster()));
  x.running[0].kill();
  auto found = store.get("users/ann");
  CAF_CHECK_EQUAL(found ? found->value : found.error().message, "Ann");
  caf::anon_send_exit(client, caf::exit_reason::user_shutdown);
}
