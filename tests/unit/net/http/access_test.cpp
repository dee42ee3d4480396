/// Tokens, certificates, permissions and cross-origin requests.
#define CAF_SUITE http
#include <caf/test/unit_test.hpp>

#include "net/http/server/access.hpp"
#include "tests/support/certificates.hpp"
#include "tests/support/eventually.hpp"
#include "tests/support/text.hpp"
#include "tests/unit/net/http/callers.hpp"

using namespace http_test;
using kommander::net::access_rules;
using kommander::test::credential_line;

namespace {

/// Settings of a node with a secret, and one token.
struct token_setting {
  explicit token_setting(const std::string& permission = "administer") {
    settings.security.mode = auth_mode::shared_secret;
    settings.security.shared_secret = std::string(32, 's');
    settings.security.credentials_file =
      test::write_credentials(directory / "credentials", credential_line("ann", permission, token));
  }

  test::temporary_directory directory;
  raft_config settings = raft_config::quick();
};

httplib::Headers bearer(const std::string& value) {
  return {{"Authorization", "Bearer " + value}};
}

int rejection_of(const std::string& host, std::map<std::string, std::string> headers, access_rules rules = {}) {
  headers["host"] = host;
  rules.control = net::access_control::open({}, std::make_shared<audit_trail>()).value();
  net::request_head head;
  head.request = {"GET", {}, {}, std::move(headers), {}};
  net::presented_credentials proof;
  try {
    check_access(head, route_of("GET", "/", {}), rules, proof);
    return 200;
  } catch (const net::http_failure& why) {
    return why.http;
  }
}

} // namespace

CAF_TEST(a short token opens nothing although the file lists it) {
  token_setting x;
  test::write_credentials(x.settings.security.credentials_file,
                          credential_line("weak", "administer", "fifteen-letters")
                            + credential_line("fair", "administer", "sixteen-letters!"));
  web_node node{x.settings};
  CAF_REQUIRE(node.is_up());
  httplib::Client client{"127.0.0.1", node.port};
  auto rejected = get(client, "/v1/settings", bearer("fifteen-letters"));
  CAF_CHECK_EQUAL(rejected.status, 401);
  CAF_CHECK(rejected.text.find("fewer than 16 characters") != std::string::npos);
  CAF_CHECK_EQUAL(get(client, "/v1/settings", bearer("sixteen-letters!")).status, 200);
}

CAF_TEST(a node with a name of its own accepts the host name of its machine) {
  auto settings = raft_config::quick();
  settings.node_name = "n1";
  web_node node{settings};
  CAF_REQUIRE(node.is_up());
  httplib::Client client{"127.0.0.1", node.port};
  auto machine = raft_config{}.effective_node_name();
  CAF_CHECK_EQUAL(get(client, "/metrics", {{"Host", machine + ":80"}}).status, 200);
  CAF_CHECK_EQUAL(get(client, "/metrics", {{"Host", machine + ".attacker.example"}}).status, 421);
}

CAF_TEST(a node accepts its host name from the list of members) {
  auto settings = raft_config::quick();
  settings.port = free_port();
  settings.initial_members = "n1@db1.example:" + std::to_string(settings.port);
  web_node node{settings};
  CAF_REQUIRE(node.is_up());
  httplib::Client client{"127.0.0.1", node.port};
  CAF_CHECK_EQUAL(get(client, "/metrics", {{"Host", "db1.example:80"}}).status, 200);
  CAF_CHECK_EQUAL(get(client, "/metrics", {{"Host", "db2.example:80"}}).status, 421);
}

CAF_TEST(cross origin and DNS rebinding requests are rejected) {
  access_rules open;
  open.hosts = {"node.example"};
  CAF_CHECK_EQUAL(rejection_of("127.0.0.1:80", {}), 200);
  CAF_CHECK_EQUAL(rejection_of("[::1]:80", {}), 200);
  CAF_CHECK_EQUAL(rejection_of("localhost", {}), 200);
  CAF_CHECK_EQUAL(rejection_of("node.example:80", {}, open), 200);
  CAF_CHECK_EQUAL(rejection_of("Node.Example:80", {}, open), 200);
  CAF_CHECK_EQUAL(rejection_of("attacker.example:80", {}, open), 421);
  CAF_CHECK_EQUAL(rejection_of("localhost:80", {{"origin", "http://localhost:80"}}), 200);
  CAF_CHECK_EQUAL(rejection_of("localhost:80", {{"origin", "http://localhost:81"}}), 403);
  CAF_CHECK_EQUAL(rejection_of("localhost:80", {{"origin", "null"}}), 403);
  CAF_CHECK_EQUAL(rejection_of("localhost:80", {{"sec-fetch-site", "cross-site"}}), 403);
  CAF_CHECK_EQUAL(rejection_of("localhost:80", {{"sec-fetch-site", "same-origin"}}), 200);
  web_node node;
  httplib::Client client{"127.0.0.1", node.port};
  CAF_REQUIRE(node.is_up());
  CAF_CHECK_EQUAL(read_response(client.Post("/v1/query", R"({"key": "k"})", "text/plain")).status, 415);
  CAF_CHECK_EQUAL(read_response(client.Post("/v1/query", R"({"key": "k"})", "application/json")).status, 200);
}

CAF_TEST(a node with a secret needs the token except for probes) {
  token_setting secured;
  web_node node{secured.settings};
  CAF_REQUIRE_EQUAL(node.failure, "");
  CAF_REQUIRE(node.is_up());
  httplib::Client client{"127.0.0.1", node.port};
  CAF_CHECK_EQUAL(get(client, "/livez").status, 200);
  CAF_CHECK(test::eventually([&] { return get(client, "/readyz").status == 200; }));
  CAF_CHECK_EQUAL(get(client, "/").status, 200);
  for (const auto* path : {"/metrics", "/v1/status", "/v1/cluster", "/v1/events", "/v1/settings"}) {
    CAF_CHECK_EQUAL(get(client, path).status, 401);
    CAF_CHECK_EQUAL(get(client, path, bearer("0123456789abcdef-tokem")).status, 401);
    CAF_CHECK_EQUAL(get(client, path, {{"Authorization", token}}).status, 401);
  }
  CAF_CHECK_EQUAL(post(client, "/v1/partitions/1/propose", {{"payload", "x"}}).status, 401);
  CAF_CHECK_EQUAL(get(client, "/metrics", bearer(token)).status, 200);
  auto settings = get(client, "/v1/settings", bearer(token));
  CAF_CHECK(settings.content["security.shared_secret"] == "set");
  CAF_CHECK(settings.text.find(token) == std::string::npos);
}

CAF_TEST(without admin permission only the log is accessible) {
  token_setting secured{"write"};
  web_node node{secured.settings};
  CAF_REQUIRE(node.is_up());
  httplib::Client client{"127.0.0.1", node.port};
  CAF_CHECK_EQUAL(post(client, "/v1/partitions/1/propose", {{"payload", "x"}, {"key", "k"}}, bearer(token)).status,
                  200);
  CAF_CHECK_EQUAL(post(client, "/v1/partitions/1/split", json::object(), bearer(token)).status, 403);
  CAF_CHECK_EQUAL(get(client, "/v1/settings", bearer(token)).status, 403);
  auto self = get(client, "/v1/whoami", bearer(token)).content;
  CAF_CHECK((self
             == json{{"name", "ann"},
                     {"permission", "write"},
                     {"prefixes", json::array()},
                     {"actors", json::array()},
                     {"may_inspect", false},
                     {"address", "127.0.0.1"}}));
}

CAF_TEST(with certificates a client presents one or the token) {
  test::temporary_directory directory;
  auto test_ca = test::make_ca();
  auto own = test::issue(test::node_request(7), &test_ca);
  test::certificate_request wanted;
  wanted.names = {"URI:kommander:client"};
  auto caller_certificate = test::issue(wanted, &test_ca);
  auto foreign_peer = test::issue(wanted);
  auto settings = raft_config::quick();
  settings.node_id = 7;
  settings.security = test::write_settings(directory.path(), "node", own, {&test_ca});
  settings.security.credentials_file =
    test::write_credentials(directory / "credentials", credential_line("ann", "monitor", token) + "* monitor\n");
  web_node node{settings};
  CAF_REQUIRE_EQUAL(node.failure, "");
  CAF_REQUIRE(node.is_up());
  auto status_of = [&](const test::credentials* shown, const httplib::Headers& headers) {
    auto client = make_https_client(node.port, shown);
    client->set_ca_cert_path(settings.security.ca_file.c_str());
    auto response = client->Get("/metrics", headers);
    return response ? response->status : 0;
  };
  CAF_CHECK_EQUAL(status_of(nullptr, {}), 401);
  CAF_CHECK_EQUAL(status_of(nullptr, bearer(token)), 200);
  CAF_CHECK_EQUAL(status_of(&caller_certificate, {}), 200);
  CAF_CHECK_EQUAL(status_of(&foreign_peer, bearer(token)), 0);
  httplib::Client plain{"127.0.0.1", node.port};
  CAF_CHECK_EQUAL(get(plain, "/livez").status, 0);
}

CAF_TEST(new connections get a reloaded certificate and open ones continue) {
  tls_setting before, after;
  web_node node{before.settings};
  CAF_REQUIRE(node.is_up());
  raw_http_client open{node.port, before.dialing.get()};
  CAF_CHECK_EQUAL(open.ask("GET /livez").status, 200);
  CAF_CHECK(!raw_http_client(node.port, after.dialing.get()).send(request_text("GET /livez"))); // the handshake fails
  const auto& trusted_cas = before.settings.security.ca_file;
  test::write_text(trusted_cas, test::read_file(trusted_cas) + test::read_file(after.settings.security.ca_file));
  for (auto file : {&security_config::certificate_file, &security_config::private_key_file})
    std::filesystem::copy_file(after.settings.security.*file, before.settings.security.*file,
                               std::filesystem::copy_options::overwrite_existing);
  CAF_REQUIRE(net::tls_factory::reload_all());
  CAF_CHECK_EQUAL(raw_http_client(node.port, after.dialing.get()).ask("GET /livez").status, 200);
  CAF_CHECK_EQUAL(open.ask("GET /livez").status, 200);
}

CAF_TEST(a wrong credentials file stops the start) {
  token_setting secured{"everything"};
  web_node node{secured.settings};
  CAF_MESSAGE(node.failure);
  CAF_CHECK(node.failure.find("line 1") != std::string::npos);
}

CAF_TEST(probes show details only to an authorized caller) {
  token_setting secured{"monitor"};
  secured.settings.initial_members =
    "n1@127.0.0.1:" + std::to_string(free_port()) + ",n2@127.0.0.1:" + std::to_string(free_port());
  web_node node{secured.settings}; // n2 never starts
  CAF_REQUIRE_EQUAL(node.failure, "");
  httplib::Client client{"127.0.0.1", node.port};
  client.set_read_timeout(60);
  CAF_CHECK(get(client, "/readyz", bearer(token)).text.starts_with("[-] "));
  auto foreign = bearer(token);
  foreign.emplace("Sec-Fetch-Site", "cross-site");
  for (const auto& headers : {httplib::Headers{}, bearer("a wrong token"), foreign}) {
    auto response = get(client, "/readyz?verbose", headers);
    CAF_CHECK_EQUAL(response.status, 503);
    CAF_CHECK_EQUAL(response.text, "not ready\n");
  }
  CAF_CHECK_EQUAL(audit_at(node.node)->rejections(access_port::http).unknown, 1u); // the wrong token
}

CAF_TEST(without authentication a file gives tokens their permissions and other origins get nothing) {
  test::temporary_directory directory;
  auto settings = raft_config::quick();
  settings.security.credentials_file =
    test::write_credentials(directory / "credentials", credential_line("ann", "administer", token) + "* monitor\n");
  web_node node{settings};
  CAF_REQUIRE(node.is_up());
  httplib::Client client{"127.0.0.1", node.port};
  CAF_CHECK_EQUAL(get(client, "/metrics").status, 200);
  CAF_CHECK_EQUAL(get(client, "/v1/settings").status, 403);
  CAF_CHECK_EQUAL(get(client, "/v1/settings", bearer(token)).status, 200);
  CAF_CHECK_EQUAL(get(client, "/metrics", bearer("a wrong token")).status, 401);
  CAF_CHECK_EQUAL(get(client, "/metrics", {{"Host", "attacker.example"}}).status, 421);
  CAF_CHECK_EQUAL(get(client, "/metrics", {{"Origin", "http://attacker.example"}}).status, 403);
  CAF_CHECK(test::eventually([&] { return get(client, "/readyz?verbose").text.starts_with("[+] "); }));
  CAF_CHECK(get(client, "/readyz?verbose", {{"Host", "attacker.example"}}).text.find('[') == std::string::npos);
}
