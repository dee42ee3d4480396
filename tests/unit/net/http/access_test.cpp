/// Tokens, certificates, rights, and requests of foreign web pages.
#define CAF_SUITE http
#include <caf/test/unit_test.hpp>

#include "net/http/access.hpp"
#include "tests/support/certificates.hpp"
#include "tests/support/eventually.hpp"
#include "tests/unit/net/http/visitor.hpp"

using namespace http_test;
using kommander::net::access_rules;
using kommander::net::refuse_request;

namespace {

raft_config with_token(client_rights rights = client_rights::administration) {
  auto settings = raft_config::quick();
  settings.security.mode = auth_mode::shared_secret;
  settings.security.shared_secret = std::string(32, 's');
  settings.security.http_token = token;
  settings.security.clients = rights;
  return settings;
}

httplib::Headers bearer(const std::string& value) {
  return {{"Authorization", "Bearer " + value}};
}

int refusal_of(const std::string& host, std::map<std::string, std::string> headers, access_rules rules = {},
               const std::string& method = "GET", bool certificate = false) {
  headers["host"] = host;
  http_request request{method, {}, {}, std::move(headers), {}};
  auto refused = refuse_request(request, http_right::reading, rules, certificate);
  return refused ? refused->http : 200;
}

} // namespace

CAF_TEST(requests of foreign pages are refused) {
  access_rules open;
  open.hosts = {"node.example"};
  CAF_CHECK_EQUAL(refusal_of("127.0.0.1:80", {}), 200);
  CAF_CHECK_EQUAL(refusal_of("[::1]:80", {}), 200);
  CAF_CHECK_EQUAL(refusal_of("localhost", {}), 200);
  CAF_CHECK_EQUAL(refusal_of("node.example:80", {}, open), 200);
  CAF_CHECK_EQUAL(refusal_of("attacker.example:80", {}, open), 421);
  CAF_CHECK_EQUAL(refusal_of("localhost:80", {{"origin", "http://localhost:80"}}), 200);
  CAF_CHECK_EQUAL(refusal_of("localhost:80", {{"origin", "http://localhost:81"}}), 403);
  CAF_CHECK_EQUAL(refusal_of("localhost:80", {{"origin", "null"}}), 403);
  CAF_CHECK_EQUAL(refusal_of("localhost:80", {{"sec-fetch-site", "cross-site"}}), 403);
  CAF_CHECK_EQUAL(refusal_of("localhost:80", {{"sec-fetch-site", "same-origin"}}), 200);
  web_node node;
  httplib::Client client{"127.0.0.1", node.port};
  CAF_REQUIRE(node.is_up());
  CAF_CHECK_EQUAL(read_answer(client.Post("/v1/query", R"({"key": "k"})", "text/plain")).status, 415);
  CAF_CHECK_EQUAL(read_answer(client.Post("/v1/query", R"({"key": "k"})", "application/json")).status, 200);
}

CAF_TEST(a node with a secret needs the token except for probes) {
  web_node node{with_token()};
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
  CAF_CHECK(settings.content["security.http_token"] == "set");
  CAF_CHECK(settings.text.find(token) == std::string::npos);
}

CAF_TEST(without the right to administrate only the log is open) {
  web_node node{with_token(client_rights::propose_and_read)};
  CAF_REQUIRE(node.is_up());
  httplib::Client client{"127.0.0.1", node.port};
  CAF_CHECK_EQUAL(post(client, "/v1/partitions/1/propose", {{"payload", "x"}, {"key", "k"}}, bearer(token)).status,
                  200);
  CAF_CHECK_EQUAL(post(client, "/v1/partitions/1/split", json::object(), bearer(token)).status, 403);
  CAF_CHECK_EQUAL(get(client, "/v1/settings", bearer(token)).status, 403);
  CAF_CHECK(get(client, "/v1/cluster", bearer(token)).content["administration"] == false);
}

CAF_TEST(with certificates a visitor shows one or the token) {
  test::temporary_directory directory;
  auto authority = test::make_authority();
  auto own = test::issue(test::node_request(7), &authority);
  test::certificate_request wanted;
  wanted.names = {"URI:kommander:client"};
  auto visitor = test::issue(wanted, &authority);
  auto stranger = test::issue(wanted);
  auto settings = raft_config::quick();
  settings.node_id = 7;
  settings.security = test::write_settings(directory.path(), "node", own, {&authority});
  settings.security.http_token = token;
  web_node node{settings};
  CAF_REQUIRE_EQUAL(node.failure, "");
  CAF_REQUIRE(node.is_up());
  auto status_of = [&](const test::credentials* shown, const httplib::Headers& headers) {
    auto client = shown != nullptr ? std::make_unique<httplib::SSLClient>("127.0.0.1", node.port,
                                                                          shown->certificate.get(), shown->key.get())
                                   : std::make_unique<httplib::SSLClient>("127.0.0.1", node.port);
    client->set_ca_cert_path(settings.security.authorities_file.c_str());
    auto answer = client->Get("/metrics", headers);
    return answer ? answer->status : 0;
  };
  CAF_CHECK_EQUAL(status_of(nullptr, {}), 401);
  CAF_CHECK_EQUAL(status_of(nullptr, bearer(token)), 200);
  CAF_CHECK_EQUAL(status_of(&visitor, {}), 200);
  CAF_CHECK_EQUAL(status_of(&stranger, bearer(token)), 0);
  httplib::Client plain{"127.0.0.1", node.port};
  CAF_CHECK_EQUAL(get(plain, "/livez").status, 0);
}

CAF_TEST(new connections get a reloaded certificate and open ones continue) {
  tls_setting before, after;
  web_node node{before.settings};
  CAF_REQUIRE(node.is_up());
  visitor open{node.port, before.dialing.get()};
  CAF_CHECK_EQUAL(open.ask("GET /livez").status, 200);
  CAF_CHECK_EQUAL(visitor(node.port, after.dialing.get()).ask("GET /livez").status, 0);
  for (auto file :
       {&security_config::certificate_file, &security_config::private_key_file, &security_config::authorities_file})
    std::filesystem::copy_file(after.settings.security.*file, before.settings.security.*file,
                               std::filesystem::copy_options::overwrite_existing);
  CAF_REQUIRE(net::tls_factory::reload_all());
  CAF_CHECK_EQUAL(visitor(node.port, after.dialing.get()).ask("GET /livez").status, 200);
  CAF_CHECK_EQUAL(open.ask("GET /livez").status, 200);
}

CAF_TEST(a weak token stops the start) {
  test::temporary_directory directory;
  test::write_text(directory / "token", "short\n");
  auto settings = with_token();
  settings.security.http_token = {};
  settings.security.http_token_file = directory / "token";
  web_node node{settings};
  CAF_MESSAGE(node.failure);
  CAF_CHECK(node.failure.find("http_token has only 5 characters") != std::string::npos);
}
