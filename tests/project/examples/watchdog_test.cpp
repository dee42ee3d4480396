/// The messages of kommander-server to the systemd watchdog. A socket of the test stands for systemd.
#include "actors/service/systemd.hpp"

#define CAF_SUITE server_watchdog
#include <caf/test/unit_test.hpp>

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <array>
#include <cstdlib>
#include <future>
#include <latch>
#include <string>

#include "tests/support/map_machine.hpp"
#include "tests/support/ports.hpp"
#include "tests/support/temporary_directory.hpp"

using namespace kommander;

namespace {

class fake_systemd {
public:
  fake_systemd() {
    sockaddr_un address{AF_UNIX, {}};
    (directory_ / "notify").copy(address.sun_path, sizeof address.sun_path - 1);
    CAF_REQUIRE_EQUAL(::bind(socket_, reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
    ::setenv("NOTIFY_SOCKET", address.sun_path, 1);
    ::setenv("WATCHDOG_USEC", "200000", 1);
    ::setenv("WATCHDOG_PID", std::to_string(::getpid()).c_str(), 1);
  }

  ~fake_systemd() {
    ::close(socket_);
  }

  fake_systemd(const fake_systemd&) = delete;
  fake_systemd& operator=(const fake_systemd&) = delete;

  /// Returns the next message. The time limit of the suite ends the wait.
  [[nodiscard]] std::string next() const {
    std::array<char, 1024> text{};
    CAF_REQUIRE(::recv(socket_, text.data(), text.size() - 1, 0) > 0);
    return text.data();
  }

  void await(const std::string& beginning) const {
    while (!next().starts_with(beginning))
      ;
  }

private:
  test::temporary_directory directory_;
  int socket_ = ::socket(AF_UNIX, SOCK_DGRAM, 0);
};

struct no_rules : test::map_rules {
  bytes apply(const entry&) override {
    return {};
  }
};

/// One of three initial members. The others never start, so it has no majority.
struct lonely_node {
  test::temporary_directory directory;
  application_config config;
  std::optional<caf::actor_system> system;
  raft_actor node;

  lonely_node() {
    CAF_REQUIRE(!config.parse({"--" + std::string{cafx::setting_prefix} + "scheduler.max-threads=2"}));
    system.emplace(config);
    auto raft = raft_config::quick();
    raft.node_name = "n1";
    raft.data_dir = directory / "data";
    raft.initial_members = "n1@127.0.0.1:" + std::to_string(test::free_port()) + ",n2@127.0.0.1:1,n3@127.0.0.1:2";
    auto spawned = spawn_raft(*system, raft, test::spawn_map<no_rules>(*system, {.detached = false}));
    CAF_REQUIRE(spawned.ok());
    node = *spawned;
  }

  ~lonely_node() {
    static_cast<void>(call(node, stop{}));
    node = nullptr;
  }
};

} // namespace

CAF_TEST(a node without a majority feeds the watchdog until it ends) {
  fake_systemd systemd;
  lonely_node lonely;
  auto watchdog = server::feed_watchdog(lonely.node);
  for (auto i = 0; i < 3; ++i)
    systemd.await("WATCHDOG=1");
  CAF_REQUIRE(call(lonely.node, stop{}).ok());
  for (auto in_a_row = 0; in_a_row < 3;)
    in_a_row = systemd.next().starts_with("STATUS=The node does not respond") ? in_a_row + 1 : 0;
}

CAF_TEST(a node with blocked threads does not feed the watchdog until it responds again) {
  fake_systemd systemd;
  lonely_node lonely;
  std::promise<void> release;
  auto released = release.get_future().share();
  auto blocked = std::make_shared<std::latch>(2);
  for (auto i = 0; i < 2; ++i)
    lonely.system->spawn([blocked, released] {
      blocked->count_down();
      released.wait();
    });
  blocked->wait();
  auto watchdog = server::feed_watchdog(lonely.node);
  for (auto i = 0; i < 3; ++i)
    CAF_CHECK(systemd.next().starts_with("STATUS=The node does not respond"));
  release.set_value();
  systemd.await("WATCHDOG=1\nSTATUS=The node responds again");
}

CAF_TEST(there is no thread without a watchdog for this process) {
  fake_systemd systemd;
  ::setenv("WATCHDOG_PID", "0", 1);
  CAF_CHECK(!server::feed_watchdog({}).joinable());
  ::unsetenv("WATCHDOG_PID");
  ::unsetenv("WATCHDOG_USEC");
  CAF_CHECK(!server::feed_watchdog({}).joinable());
}
