/// Workers with real threads and a real client port.
#define CAF_SUITE cluster_worker_threads
#include <caf/test/unit_test.hpp>

#include <future>

#include "kommander/kommander.hpp"
#include "kommander/testing/in_process_network.hpp"
#include "tests/support/map_machine.hpp"

using namespace kommander;
using namespace std::chrono_literals;

namespace {

constexpr partition_id p{1};

worker_actor::behavior_type echo() {
  return {[](const worker_task& task) {
    if (task.payload.empty())
      throw rejection{"there is nothing to repeat"};
    return worker_response{task.payload};
  }};
}

any_actor spawn_echo(caf::actor_system& system, const worker_context&) {
  return system.spawn(echo);
}

struct forgetful : test::map_rules {
  bytes apply(const entry&) override {
    return {};
  }
};

struct one_node {
  application_config config;
  caf::actor_system system{config};
  raft_actor node =
    spawn_raft(system, raft_config::quick(), {memory_wal(), in_process_transport(in_process_network::make())},
               test::spawn_map<forgetful>(system))
      .value();
};

} // namespace

CAF_TEST(another process reaches a worker through the client port) {
  one_node x;
  CAF_REQUIRE(spawn_on_leader(x.node, p, spawn_echo, "echo"));
  auto port = publish_client_port(x.system, x.node, {"127.0.0.1", 0});
  CAF_REQUIRE(port);
  application_config other_config;
  caf::actor_system other{other_config};
  auto client = spawn_client(other, {.nodes = {{.address = *port}}}).value();
  auto remote = connect(other, *port, 10s).value();
  auto check = [](const auto& through) {
    auto by_key = call(through, worker_request{.name = "echo", .payload = bytes{"a"}, .key = "k"});
    CAF_CHECK(by_key && by_key->response.view() == "a");
    auto by_partition = call(through, worker_request{p, "echo", bytes{"b"}});
    CAF_CHECK(by_partition && by_partition->response.view() == "b");
    auto empty = call(through, worker_request{p, "echo"});
    CAF_CHECK(empty.error().code == status::rejected && empty.error().message == "there is nothing to repeat");
    CAF_CHECK(call(through, worker_request{.name = "echo"}).error().code == status::invalid_argument);
    CAF_CHECK(call(through, worker_request{partition_id{9}, "echo"}).error().code == status::unknown_partition);
  };
  check(client);
  check(remote);
  CAF_CHECK(spawn_on_leader(remote, p, spawn_echo).error().code == status::invalid_argument);
  caf::anon_send_exit(client, caf::exit_reason::user_shutdown);
  CAF_CHECK(call(x.node, stop{}));
}

CAF_TEST(blocked factories stop neither the node nor other workers and their late workers end) {
  std::promise<void> gate;
  auto opened = gate.get_future().share();
  auto count = 2 * std::max(2U, std::thread::hardware_concurrency()); // more than CAF has threads
  std::vector<std::promise<void>> entered(count), ended(count);
  one_node x;
  for (unsigned i = 0; i < count; ++i) {
    auto blocks = [&, i, opened](caf::actor_system& system, const worker_context&) {
      entered[i].set_value();
      opened.wait();
      auto worker = system.spawn([](caf::event_based_actor* self) -> caf::behavior {
        return {[own = caf::actor{self}](bool) {}}; // only an exit message ends it
      });
      worker->attach_functor([&, i] { ended[i].set_value(); });
      return worker;
    };
    CAF_REQUIRE(spawn_on_leader(x.node, p, blocks));
    entered[i].get_future().wait();
  }
  CAF_CHECK(spawn_on_leader(x.node, p, spawn_echo, "echo"));
  CAF_CHECK(call(x.node, worker_request{p, "echo", bytes{"a"}}));
  CAF_CHECK(call(x.node, stop{}));
  gate.set_value();
  for (auto& each : ended)
    each.get_future().wait();
}
