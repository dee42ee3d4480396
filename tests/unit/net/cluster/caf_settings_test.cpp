/// Each setting of CAF works, or the start is rejected with its name. docs/operations/caf-settings.md has the same tables.
#define CAF_SUITE net_caf_settings

#include <fstream>

#include "tests/support/eventually.hpp"
#include "tests/support/skip.hpp"
#include "tests/unit/net/cluster/raft_cluster.hpp"
#include "tests/unit/net/cluster/security.hpp"

#include <caf/test/unit_test.hpp>

#ifdef KOMMANDER_HAS_CAF_OPENSSL
#  include <caf/openssl/manager.hpp>
#endif

using namespace kommander;
using namespace kommander::test;

namespace {

using adjustment = std::function<void(caf::actor_system_config&)>;

struct row {
  std::vector<std::string> options; ///< Without CAF's prefix. A rejection must name the first one.
  bool is_for_0_17 = false;         ///< True if CAF 1.x lacks one of them.
};

const std::vector<row> working{
  {{"middleman.workers=2", "scheduler.max-threads=4"}},
  {{"middleman.workers=1", "scheduler.max-threads=1", "scheduler.max-throughput=1",
    "middleman.max-consecutive-reads=1"}},
  {{"middleman.heartbeat-interval=1s", "middleman.connection-timeout=5s", "middleman.attach-utility-actors=true",
    "middleman.app-identifiers=[\"ledger\"]", "scheduler.policy=stealing", "work-stealing.aggressive-poll-attempts=1"}},
  {{"middleman.heartbeat-interval=1s", "middleman.connection-timeout=0s", "middleman.network-backend=asio",
    "scheduler.enable-profiling=true", "scheduler.profiling-output-file=/dev/null", "stream.max-batch-delay=1ms"},
   true},
};

const std::vector<row> rejected{
  {{"scheduler.max-threads=0"}},
  {{"scheduler.max-throughput=0"}},
  {{"scheduler.policy=testing"}, true},
  {{"middleman.network-backend=testing"}, true},
  {{"middleman.manual-multiplexing=true"}, true},
  {{"middleman.enable-automatic-connections=true"}},
  {{"middleman.max-consecutive-reads=0"}},
  {{"middleman.heartbeat-interval=10ms"}},
  {{"middleman.connection-timeout=2s", "middleman.heartbeat-interval=1s"}},
  {{"middleman.app-identifiers=[]"}},
};

adjustment command_line(std::vector<std::string> options) {
  for (auto& option : options)
    option = "--" + std::string{cafx::setting_prefix} + option.substr(0, option.find("=true")); // a flag has no value
  return [options](caf::actor_system_config& config) { CAF_REQUIRE(!config.parse(options)); };
}

struct adjusted_config : caf::actor_system_config {
  explicit adjusted_config(const adjustment& adjust) {
    load<caf::io::middleman>();
    setup(*this);
    adjust(*this);
  }
};

/// Connects a client to node 1, and asks for its status. Returns the error; empty: the node has responded.
std::string ask_as_client(const raft_cluster& nodes, const adjustment& adjust) {
  adjusted_config config{adjust};
  caf::actor_system system{config};
  auto security = with_secret();
  security.shared_secret = std::exchange(security.client_secret, {});
  auto node = connect(system, nodes.client_address(1), timeout, {security, raft_cluster::cluster_id(), {}});
  if (!node)
    return node.error().message;
  auto response = call(*node, get_status{});
  return response ? "" : response.error().message;
}

/// The nodes have a secret, so the sender of each frame is checked.
void check_works(const adjustment& adjust) {
  raft_cluster nodes{with_secret};
  nodes.adjust = adjust;
  CAF_REQUIRE_EQUAL(nodes.start_all(), "");
  CAF_REQUIRE(nodes.commit(1));
  CAF_REQUIRE_EQUAL(nodes.verdict(), "");
  auto connections = [&] {
    return nodes.counters(1).authenticated + nodes.counters(2).authenticated + nodes.counters(3).authenticated;
  };
  auto before = connections();
  CAF_CHECK(nodes.commit(100));
  CAF_CHECK_EQUAL(nodes.verdict(), "");
  CAF_CHECK_LESS_OR_EQUAL(connections(), before + 4); // the two followers may still dial each other
  CAF_CHECK_EQUAL(ask_as_client(nodes, adjust), "");
}

void check_rejected(const adjustment& adjust, const std::string& option) {
  adjusted_config config{adjust};
  caf::actor_system system{config};
  raft_config settings;
  settings.node_name = "n1";
  caf::scoped_actor machine{system}; // an actor on a scheduler that does not run would never end
  auto node =
    spawn_raft(system, settings, {memory_wal(), middleman_transport(), {}}, caf::actor_cast<state_machine>(machine));
  auto client = connect(system, {"127.0.0.1", 1}, timeout);
  CAF_REQUIRE(!node && !client);
  auto name = std::string{cafx::setting_prefix} + option.substr(0, option.find('='));
  auto value = option.substr(option.find('=') + 1);
  for (const auto& error : {node.error().message, client.error().message}) {
    CAF_MESSAGE(option << ": " << error);
    CAF_CHECK(error.starts_with(name + " is "));
    CAF_CHECK(error.find(value) != std::string::npos && error.find(": set ") != std::string::npos);
  }
}

} // namespace

CAF_TEST(nodes commit and a client gets a response with each accepted setting) {
  for (const auto& [options, is_for_0_17] : working) {
    CAF_MESSAGE(options.front());
    if (!is_for_0_17 || cafx::major_version == 0)
      check_works(command_line(options));
  }
}

CAF_TEST(a node and a client reject each other setting with its name and value and a remedy) {
  for (const auto& [options, is_for_0_17] : rejected)
    if (!is_for_0_17 || cafx::major_version == 0)
      check_rejected(command_line(options), options.front());
}

CAF_TEST(a setting is also rejected if it comes from code or from a file) {
  const std::string option = "middleman.max-consecutive-reads=0";
  check_rejected([](auto& config) { cafx::set_number(config, "middleman.max-consecutive-reads", 0); }, option);
  temporary_directory directory{true};
  auto file = directory / "caf.conf";
  std::string group = "middleman {\n  max-consecutive-reads = 0\n}\n";
  std::ofstream{file} << (cafx::major_version == 0 ? group : "caf {\n" + group + "}\n");
  check_rejected([&](auto& config) { CAF_REQUIRE(!config.parse(std::vector{"--config-file=" + file})); }, option);
}

CAF_TEST(a client with other identifiers than the node learns the name of the setting) {
  raft_cluster nodes{with_secret};
  CAF_REQUIRE_EQUAL(nodes.start(1), "");
  auto error = ask_as_client(nodes, command_line({"middleman.app-identifiers=[\"other\"]"}));
  CAF_CHECK(error.find("middleman.app-identifiers") != std::string::npos);
}

CAF_TEST(nodes and clients work beside the OpenSSL module of CAF) {
#ifdef KOMMANDER_HAS_CAF_OPENSSL
  check_works([](caf::actor_system_config& config) { config.load<caf::openssl::manager>(); });
#else
  test::skip("the OpenSSL module of CAF 0.17 is not in use");
#endif
}
