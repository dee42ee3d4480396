/// What proxies, client libraries and other users of the machine send.
#define CAF_SUITE http
#include <caf/test/unit_test.hpp>

#include <sys/fsuid.h>

#include "tests/support/skip.hpp"
#include "tests/unit/net/http/raw_http_client.hpp"

namespace other_software_test {

using namespace http_test;
using namespace std::string_literals;

constexpr uid_t stranger = 65'534;
const std::string json_type = "Content-Type: application/json\r\n";
const std::string proposal = R"({"key": "k", "type": "say", "payload": "x"})";

/// A socket belongs to the file system user of the thread that creates it.
template <class Connect>
auto as_stranger(Connect connect) {
  ::setfsuid(stranger);
  auto result = connect();
  ::setfsuid(0);
  return result;
}

CAF_TEST(the scheme of a token may have any case) {
  tls_setting secure;
  secure.settings.security.require_tls = true;
  web_node node{secure.settings};
  raw_http_client client{node.port, secure.dialing.get()};
  auto status_with = [&](const std::string& scheme) {
    client.send("GET /v1/settings HTTP/1.1\r\nHost: localhost\r\nAuthorization: " + scheme + token + "\r\n\r\n");
    return client.response().status;
  };
  for (const auto* scheme : {"Bearer ", "bearer ", "BEARER  "})
    CAF_CHECK_EQUAL(status_with(scheme), 200);
  CAF_CHECK_EQUAL(status_with("Bearer"), 403); // without a token, the unlisted certificate counts
}

CAF_TEST(an absolute target names the host) {
  bare_port port;
  raw_http_client client{port.port};
  CAF_CHECK_EQUAL(client.ask("PUT HTTP://localhost:80/size", {}, "abc").body, "3");
  CAF_CHECK_EQUAL(client.ask("GET http://127.0.0.1?x").status, 404);
  CAF_CHECK_EQUAL(client.ask("PUT http://rebound.example/size", {}, "abc").status, 421);
}

CAF_TEST(a page behind a proxy that replaces the host may write and gets its events at once) {
  bare_port port;
  auto write_from = [&](const std::string& origin, const std::string& site) {
    auto headers = "Origin: " + origin + "\r\n" + (site.empty() ? "" : "Sec-Fetch-Site: " + site + "\r\n");
    return raw_http_client{port.port}.ask("POST /write", headers, "x").status;
  };
  CAF_CHECK_EQUAL(write_from("http://127.0.0.1:7209", "same-origin"), 200);
  CAF_CHECK_EQUAL(write_from("http://127.0.0.1:7209", "same-site"), 403);
  CAF_CHECK_EQUAL(write_from("http://127.0.0.1:7209", ""), 403);
  CAF_CHECK_EQUAL(write_from("http://rebound.example:7209", "same-origin"), 403);
  raw_http_client client{port.port};
  client.send(request_text("GET /held"));
  port.held.next()->begin_stream({200, {}, "text/event-stream"});
  CAF_CHECK(client.head().head.contains("X-Accel-Buffering: no"));
}

CAF_TEST(a write with a header or a part of its body that would be ignored is rejected) {
  web_node node;
  auto propose_with = [&](const std::string& headers, const std::string& body) {
    return raw_http_client{node.port}.ask("POST /v1/propose", json_type + headers, body);
  };
  CAF_REQUIRE(test::eventually([&] { return propose_with({}, proposal).status == 200; }));
  for (const auto* header : {"Idempotency-Key: 17", "If-Match: \"17\"", "If-None-Match: *"}) {
    auto response = propose_with(header + "\r\n"s, proposal);
    CAF_CHECK(response.status == 400 && response.body.contains("would have no effect"));
  }
  CAF_CHECK(propose_with({}, proposal + '\0' + proposal).body.contains("is zero"));
  CAF_CHECK(propose_with({}, R"({"key": "k", "type": "say", "payload": "x", "payload": "y"})").body.contains("twice"));
  auto query =
    raw_http_client{node.port}.ask("POST /v1/query", json_type + "Idempotency-Key: 17\r\n", R"({"key": "k"})");
  CAF_CHECK_EQUAL(query.status, 200);
}

CAF_TEST(a TLS connection ends with a close notification) {
  tls_setting secure;
  bare_port port{{}, net::tls_factory::load_for_http(secure.settings.security).value()};
  raw_http_client client{port.port, secure.dialing.get()};
  CAF_CHECK_EQUAL(client.ask("GET /probe", "Connection: close\r\n").status, 200);
  CAF_CHECK(client.rest() == "");
  CAF_CHECK_EQUAL(client.tls_end(), "TLS: the peer closed the connection");
}

CAF_TEST(without authentication another user of the machine gets only the probes) {
  if (test::skipped(::geteuid() == 0 ? "" : "only root can open a socket for another user"))
    return;
  for (auto is_listed : {false, true}) {
    auto settings = raft_config::quick();
    settings.port = free_port();
    settings.client_port = free_port();
    if (is_listed)
      settings.security.local_users = {std::to_string(stranger)};
    web_node node{settings};
    auto client = as_stranger([&] { return std::make_unique<raw_http_client>(node.port); });
    CAF_CHECK_EQUAL(client->ask("GET /livez").status, 200);
    auto response = client->ask("GET /v1/settings");
    CAF_CHECK(is_listed ? response.status == 200
                        : response.status == 403 && response.body.contains("local-users = 65534"));
    CAF_CHECK_EQUAL(raw_http_client{node.port}.ask("GET /v1/settings").status, 200);

    test::middleman_config config;
    caf::actor_system system{config};
    auto remote = as_stranger([&] { return connect(system, {"127.0.0.1", settings.client_port}, test::timeout); });
    auto found = call(remote.value(), get_settings{});
    CAF_CHECK(is_listed ? found.ok() : found.error().message.contains("local-users = 65534"));
  }
}

CAF_TEST(without authentication the Raft port closes the connection of another user) {
  if (test::skipped(::geteuid() == 0 ? "" : "only root can open a socket for another user"))
    return;
  auto settings = raft_config::quick();
  settings.port = free_port();
  web_node node{settings};
  auto client = as_stranger([&] { return std::make_unique<raw_http_client>(settings.port); });
  const auto* counted = "kommander_rejected_connections_total{reason=\"authentication\"} 1";
  CAF_CHECK(test::eventually([&] { return call(node.node, get_metrics{}).value().text.contains(counted); }));
}

CAF_TEST(a connection that its process has closed has no user) {
  auto users = net::local_users::of({}).value();
  auto port = free_port();
  auto listening = net::listen_at({"127.0.0.1", port}).value();
  auto client = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  sockaddr_in address{
    .sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}, .sin_zero = {}};
  CAF_REQUIRE_EQUAL(::connect(client, reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
  auto accepted = -1;
  CAF_REQUIRE(test::eventually([&] { return (accepted = ::accept(listening, nullptr, nullptr)) >= 0; }));
  CAF_CHECK_EQUAL(users->refusal(accepted), "");
  ::close(client); // a request that it has sent could still be read
  CAF_CHECK(users->refusal(accepted).contains("does not tell"));
  ::close(accepted);
  ::close(listening);
}

} // namespace other_software_test
