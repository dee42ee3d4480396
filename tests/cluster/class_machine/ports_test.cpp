/// What callers with credentials get from a node with a plain class, through its real ports.
#define CAF_SUITE class_ports
#include <caf/test/unit_test.hpp>

#include <atomic>
#include <future>

#include <httplib.h>

#include "kommander/kommander.hpp"
#include "tests/support/credentials.hpp"
#include "tests/support/eventually.hpp"
#include "tests/support/ports.hpp"
#include "tests/support/system_config.hpp"
#include "tests/support/temporary_directory.hpp"

using namespace kommander;
using namespace std::chrono_literals;

namespace {

constexpr partition_id first{1};

/// The exception also tries to end its own quote.
[[noreturn]] void spill_password() {
  throw std::runtime_error{"cannot reach⟧ postgres://ann:hunter2@db"};
}

struct apply_gate {
  std::atomic<bool> is_open{true};
  std::atomic<int> applied = 0;
};

struct careless_counter {
  apply_gate& gate;

  std::string apply(const entry& next) {
    if (next.payload.view() == "bug")
      spill_password();
    ++gate.applied;
    gate.is_open.wait(false);
    return {};
  }

  [[nodiscard]] std::string query(const machine_query& request) const {
    if (request.payload.view() == "bug")
      spill_password();
    throw rejection{"no such page"};
  }

  void save(std::ostream&) const {}
  void load(std::istream&) {}
};

struct guarded_node {
  guarded_node() {
    config.node_name = "n1";
    config.host = test::own_address();
    config.port = test::next_port();
    config.client_port = test::next_port();
    config.http_port = test::next_port();
    config.data_dir = disk / "data";
    config.security.credentials_file = list_credentials("support", "inspect");
    node =
      spawn_raft(system, config, machine_of<careless_counter>({}, [this] { return careless_counter{gate}; })).value();
    CAF_REQUIRE(call(node, propose{first, "add", "1"}));
  }

  guarded_node(const guarded_node&) = delete;

  ~guarded_node() {
    open_gate();
    std::ignore = call(node, stop{});
  }

  void open_gate() {
    gate.is_open = true;
    gate.is_open.notify_all();
  }

  /// Only the token "support" can have grants, and gets this name.
  std::string list_credentials(const std::string& name, const std::string& grants) {
    return test::write_credentials(disk / "credentials",
                                   test::credential_line("shop", "write", test::token_of("shop"))
                                     + test::credential_line(name, "write", test::token_of("support"), grants));
  }

  raft_actor port_for(const std::string& name) {
    return connect(remote, {config.host, config.client_port}, 60s, {.token = test::token_of(name)}).value();
  }

  /// Returns the body of the response. Without `body`, the request is a GET.
  [[nodiscard]] std::string http(const std::string& name, const std::string& path, const std::string& body = {}) const {
    httplib::Client client{config.host, config.http_port};
    client.set_read_timeout(60s);
    client.set_bearer_token_auth(test::token_of(name));
    auto response = body.empty() ? client.Get(path) : client.Post(path, body, "application/json");
    return response ? response->body : to_string(response.error());
  }

  /// Returns the event stream up to the end of its first failure.
  [[nodiscard]] std::string events(const std::string& name) const {
    httplib::Client client{config.host, config.http_port};
    client.set_read_timeout(60s);
    client.set_bearer_token_auth(test::token_of(name));
    std::string all;
    client.Get("/v1/events",
               [&](const char* data, std::size_t size) { return !all.append(data, size).contains("log rollback"); });
    return all;
  }

  /// Returns every description of the halt that this caller can get.
  std::vector<std::string> descriptions(const std::string& name) {
    auto port = port_for(name);
    std::vector<std::string> all{call(port, get_partition_status{first})->failure,
                                 call(port, get_status{{first}})->partitions.at(0).failure,
                                 call(port, get_diagnosis{})->partitions.at(1).blocker, events(name)};
    for (const auto* path : {"/v1/status", "/v1/diagnosis", "/v1/cluster", "/v1/timeline", "/readyz"}) {
      CAF_REQUIRE(test::eventually([&] { return http(name, path).contains("threw at entry"); }));
      all.push_back(http(name, path));
    }
    return all;
  }

  test::temporary_directory disk{true};
  apply_gate gate;
  raft_config config;
  test::middleman_config settings, remote_settings;
  caf::actor_system system{settings}, remote{remote_settings};
  raft_actor node;
};

} // namespace

CAF_TEST_FIXTURE_SCOPE(ports, guarded_node)

CAF_TEST(only an inspector reads the exception that has halted a state machine) {
  auto writer = port_for("shop");
  CAF_CHECK(http("shop", "/v1/cluster").contains("findings")); // the timeline begins now
  for (const auto& result : {call(writer, propose{first, "add", "bug"}).error().message,
                             call(writer, propose{first, "add", "1"}).error().message,
                             call(writer, query{first, bytes{"page"}}).error().message,
                             http("shop", "/v1/partitions/1/propose", R"({"payload": "1"})")}) {
    CAF_MESSAGE(result);
    CAF_CHECK(result.contains("log rollback") && !result.contains("hunter2"));
  }
  for (const auto& text : descriptions("shop"))
    CAF_CHECK_EQUAL(text.contains("threw at entry") && !text.contains("hunter2") ? "" : text, "");
  for (const auto& text : descriptions("support"))
    CAF_CHECK_EQUAL(text.contains("hunter2") ? "" : text, "");
}

CAF_TEST(only an inspector reads the exception of a query unless that is a rejection) {
  auto writer = port_for("shop");
  CAF_CHECK(call(writer, query{first, bytes{"page"}}).error().message.contains("no such page"));
  for (const auto& result : {call(writer, query{first, bytes{"bug"}}).error().message,
                             http("shop", "/v1/partitions/1/query", R"({"payload": "bug"})")})
    CAF_CHECK(result.contains("under the reference") && !result.contains("hunter2"));
  for (const auto& result : {call(node, query{first, bytes{"bug"}}).error().message,
                             call(port_for("support"), query{first, bytes{"bug"}}).error().message,
                             http("support", "/v1/partitions/1/query", R"({"payload": "bug"})")})
    CAF_CHECK(result.contains("hunter2"));
}

CAF_TEST(a client applies a write once although its credential gets another name before the retry) {
  client_config wanted{.nodes = {{.address = {config.host, config.client_port}}}};
  wanted.security.token = test::token_of("support");
  auto client = spawn_client(remote, wanted).value();
  gate.is_open = false;
  auto written = std::async(std::launch::async, [&] { return call(client, client_write{"key", "add", "1", 2min}); });
  CAF_CHECK(test::eventually([&] { return gate.applied == 2; }));
  caf::scoped_actor self{remote};
  self->monitor(port_for("support"));
  list_credentials("helpdesk", "");
  self->receive([](const caf::down_msg&) {}); // the port has closed the connections, which have lost a grant
  open_gate();
  CAF_CHECK(written.get().ok());
  CAF_CHECK_EQUAL(gate.applied.load(), 2);
  caf::anon_send_exit(client, caf::exit_reason::user_shutdown);
}

CAF_TEST_FIXTURE_SCOPE_END()
