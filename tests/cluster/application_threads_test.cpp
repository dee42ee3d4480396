// No application code runs on the log writer thread or the network thread.
#define CAF_SUITE application_threads
#include <caf/test/unit_test.hpp>

#include <atomic>
#include <future>
#include <thread>

#include "net/log.hpp"
#include "tests/support/eventually.hpp"
#include "tests/support/noting_sink.hpp"
#include "tests/support/ports.hpp"
#include "tests/support/system_config.hpp"
#include "tests/unit/node/wrapped_wal.hpp"

using namespace kommander;
using namespace std::chrono_literals;

namespace {

thread_local bool is_library_thread = false;

/// Counts the calls of the application's code.
struct calls {
  void note() {
    misplaced += is_library_thread ? 1 : 0;
    ++all;
  }

  std::atomic<int> all = 0;
  std::atomic<int> misplaced = 0;
};

struct fixture {
  calls destructors, handlers;
  int watched = 0;
  test::middleman_config config;
  caf::actor_system system{config};

  /// Returns an object of the application, for example its database.
  std::shared_ptr<void> resource() {
    ++watched;
    return {this, [](fixture* self) { self->destructors.note(); }};
  }

  /// Returns a node that holds the only handles of its state machines and its listener.
  raft_actor start() {
    raft_config settings;
    settings.node_name = "n1";
    settings.host = test::own_address();
    settings.port = test::next_port();
    settings.slow_wal_log = 1ms;
    auto slow = [own = std::this_thread::get_id()](test::wrapped_wal& log) {
      log.before_change = [own]() -> failure_or<done> {
        is_library_thread = std::this_thread::get_id() != own;
        std::this_thread::sleep_for(2ms); // a slow disk, which the writer logs
        return done{};
      };
    };
    raft_parts parts{test::wrapping(memory_wal(), slow), middleman_transport()};
    parts.listeners = {listen<leader_changed>(system, [this, held = resource()](const auto&) { handlers.note(); })};
    state_machine_factory machines = [this, held = resource(), data = resource()](partition_id) {
      return machine_handle{system.spawn([this, data]() -> state_machine::behavior_type {
        return {[this, data](const apply_entries&) {
                  handlers.note();
                  return applied{};
                },
                no_queries};
      })};
    };
    auto node = spawn_raft(system, settings, std::move(parts), std::move(machines));
    CAF_REQUIRE(node.ok());
    on_network([] { is_library_thread = true; });
    return *node;
  }

  void on_network(const std::function<void()>& work) {
    auto ended = std::make_shared<std::promise<void>>();
    system.middleman().run_later([work, ended] {
      work();
      ended->set_value();
    });
    ended->get_future().wait();
  }

  static void write(const raft_actor& node) {
    CAF_REQUIRE(test::eventually([&] { return bool{call(node, propose{partition_id{1}, "a", bytes::copy("b")})}; }));
  }
};

} // namespace

CAF_TEST_FIXTURE_SCOPE(application_thread_tests, fixture)

CAF_TEST(handlers and destructors run on other threads however a node stops) {
  for (auto round = 0; round < 30; ++round) {
    auto node = start();
    write(node);
    if (round % 2 == 0) // the writer then has a handle of the partition
      caf::anon_send(node, propose{partition_id{1}, "a", bytes::copy("b")});
    if (round % 3 == 0)
      CAF_CHECK(call(node, stop{}));
    else
      caf::anon_send_exit(node, round % 3 == 1 ? caf::exit_reason::kill : caf::exit_reason::user_shutdown);
    node = raft_actor{};
    CAF_REQUIRE(test::eventually([&] { return destructors.all == watched; }));
  }
  CAF_CHECK(handlers.all >= 30);
  CAF_CHECK(handlers.misplaced == 0);
  CAF_CHECK(destructors.misplaced == 0);
}

CAF_TEST(log lines from the writer and network threads reach their sinks on another thread) {
  calls of_writer, of_network;
  test::noting_sink wal_sink{"wal", [&](const std::string&) { of_writer.note(); }};
  test::noting_sink net_sink{"net", [&](const std::string& line) {
                               if (line == "a line")
                                 of_network.note();
                             }};
  auto node = start();
  write(node);
  on_network([] { net::network_log()->warn("a line"); });
  CAF_CHECK(test::eventually([&] { return of_writer.all > 0 && of_network.all > 0; }));
  CAF_CHECK(of_writer.misplaced == 0);
  CAF_CHECK(of_network.misplaced == 0);
  CAF_CHECK(call(node, stop{}));
}

CAF_TEST_FIXTURE_SCOPE_END()
