/// Audit lines at the HTTP port, and credentials that change while a node runs.
#define CAF_SUITE http_audit
#include <caf/test/unit_test.hpp>

#include "tests/support/noting_sink.hpp"
#include "tests/support/sequences.hpp"
#include "tests/unit/net/http/callers.hpp"

using namespace http_test;
using kommander::test::credential_line;

namespace {

using texts = std::vector<std::string>;

http_route route_with_keys(decltype(http_route::handle) handle) {
  auto route = route_of("GET", "/keys", std::move(handle));
  route.checks_keys = true;
  return route;
}

/// `token` belongs to ann. `/change` and `/keys` leave their responses to the test.
struct fixture {
  tls_setting tls;
  reply_queue held;
  web_node node{
    tls.settings,
    {route_of("PUT", "/change", held.handler(), access_level::administer), route_with_keys(held.handler())}};
  std::shared_ptr<audit_trail> audit;

  fixture() {
    CAF_REQUIRE(node.is_up());
    audit = audit_at(node.node);
    give(credential_line("ann", "administer", token));
  }

  /// Replaces the file, and waits until the node uses it.
  void give(const std::string& lines) {
    auto mark = "mark-" + std::to_string(++files);
    test::write_credentials(tls.settings.security.credentials_file,
                            lines + credential_line(mark, "monitor", test::token_of(mark)) + "* monitor\n");
    auto probe = [&] { return ask_as({test::token_of(mark)}, node.port, "GET /v1/whoami").status == 200; };
    CAF_REQUIRE(test::eventually(probe, test::timeout, std::chrono::milliseconds{100}));
  }

  std::unique_ptr<raw_http_client> sends(const std::string& line, const std::string& headers = {}) {
    auto one = std::make_unique<raw_http_client>(node.port, tls.dialing.get());
    one->send(request_text(line, headers));
    return one;
  }

  bool shows(const std::string& request, const texts& results, bool with_running = false) {
    return test::eventually([&] { return results_of(*audit, "ann", request, with_running) == results; });
  }

  int files = 0;
};

/// Keeps the lines of `kommander.audit`.
struct audit_log {
  std::string text() {
    std::lock_guard guard{mutex};
    return lines;
  }

  bool says(const std::string& words) {
    return test::eventually([&] { return text().find(words) != std::string::npos; });
  }

  std::mutex mutex;
  std::string lines;
  test::noting_sink sink{"audit", [this](const std::string& line) {
                           std::lock_guard guard{mutex};
                           lines += line + "\n";
                         }};
};

/// Three nodes with certificates, and two partitions besides partition 0.
struct certified_cluster {
  explicit certified_cluster(const std::string& credentials) {
    auto settings = raft_config::quick();
    settings.initial_partitions = 2;
    for (auto i = 1; i <= 3; ++i)
      settings.initial_members +=
        (i > 1 ? ",n" : "n") + std::to_string(i) + "@127.0.0.1:" + std::to_string(free_port());
    for (const auto* name : {"n1", "n2", "n3"}) {
      settings.node_name = name;
      auto wanted = test::node_request(settings.effective_node_id().value());
      wanted.subject = name;
      own.push_back(test::issue(wanted, &test_ca));
      settings.security = test::write_settings(directory.path(), name, own.back(), {&test_ca});
      settings.security.credentials_file = test::write_credentials(directory / "credentials", credentials);
      nodes.push_back(std::make_unique<web_node>(settings, web_node::route_maker{}, true));
    }
    for (const auto& node : nodes)
      CAF_REQUIRE(node->is_up());
  }

  /// Retries a request at n1 while the cluster cannot take it.
  web_response ask(const web_caller& sender, const std::string& line, const json& body = {}) {
    web_response last;
    auto is_final = [&] {
      last = ask_as(sender, nodes[0]->port, line, body.is_null() ? "" : body.dump());
      return last.status != 409 && last.status < 500;
    };
    test::eventually(is_final, test::timeout, std::chrono::milliseconds{50});
    CAF_MESSAGE(line << ": " << last.text);
    return last;
  }

  test::temporary_directory directory;
  test::credentials test_ca = test::make_ca();
  std::vector<test::credentials> own;
  std::vector<std::unique_ptr<web_node>> nodes;
};

} // namespace

CAF_TEST(
  the certificates of Prometheus and of a removed node neither download nor delete and the log names each caller) {
  audit_log log;
  certified_cluster cluster{"admin administer certificate\nprometheus monitor certificate\n"};
  auto admin = client_certificate("admin", cluster.test_ca);
  auto prometheus = client_certificate("prometheus", cluster.test_ca);
  cluster.nodes[2]->stop_now();
  CAF_REQUIRE_EQUAL(cluster.ask({{}, &admin}, "POST /v1/members/n3/remove", json::object()).status, 200);
  for (auto i = 0; i < 200; ++i) {
    auto guess = "wrong-token-number-" + std::to_string(i);
    CAF_REQUIRE_EQUAL(ask_as({guess}, cluster.nodes[0]->port, "GET /v1/members?token=" + guess).status, 401);
  }
  auto audit = audit_at(cluster.nodes[0]->node);
  CAF_CHECK_EQUAL(audit->rejections(access_port::http).unknown, 200u);
  CAF_CHECK(
    call(cluster.nodes[0]->node, get_metrics{})->text.find(R"(rejections_total{port="http",reason="unknown"} 200)")
    != std::string::npos);
  const json removal{{"allow_unowned_range", true}, {"timeout_ms", 20'000}};
  for (const auto* shown : {&prometheus, &cluster.own[2]}) {
    CAF_CHECK_EQUAL(cluster.ask({{}, shown}, "GET /v1/partitions/2/state").status, 403);
    CAF_CHECK_EQUAL(cluster.ask({{}, shown}, "POST /v1/partitions/2/remove", removal).status, 403);
  }
  CAF_CHECK_EQUAL(cluster.ask({{}, &prometheus}, "GET /metrics").status, 200);
  CAF_CHECK_EQUAL(cluster.ask({{}, &prometheus}, "GET /v1/partitions/2").status, 200);
  CAF_CHECK_EQUAL(cluster.ask({{}, &admin}, "POST /v1/partitions/2/remove", removal).status, 200);
  CAF_CHECK(log.says(
    R"(credential="prometheus" address="127.0.0.1" request="POST /v1/partitions/2/remove" result="rejected: )"));
  CAF_CHECK(
    log.says(R"(credential="*node n3" address="127.0.0.1" request="GET /v1/partitions/2/state" result="rejected: )"));
  CAF_CHECK(log.says(R"(credential="admin" address="127.0.0.1" request="POST /v1/partitions/2/remove )"
                     R"({'allow_unowned_range':true,'timeout_ms':20000}" result="success")"));
  auto text = log.text();
  CAF_CHECK(text.find("the token is wrong") != std::string::npos && text.find("wrong-token") == std::string::npos);
  CAF_CHECK(std::ranges::count(text, '\n') < 200);
}

CAF_TEST(a credential neither shares the session nor decides the proposal of another one) {
  certified_cluster cluster{credential_line("ann", "write", test::token_of("ann"))
                            + credential_line("bob", "write", test::token_of("bob"))};
  const web_caller ann{test::token_of("ann")}, bob{test::token_of("bob")};
  const json entry{{"key", "k"}, {"payload", "x"}, {"client", 7}, {"sequence", kommander::test::sequence_of(1)}};
  auto first = cluster.ask(ann, "POST /v1/propose", entry).content.at("index");
  CAF_CHECK(cluster.ask(bob, "POST /v1/propose", entry).content.at("index") > first);
  CAF_CHECK(cluster.ask(ann, "POST /v1/propose", entry).content.at("index") == first);
  auto manual = cluster.ask(ann, "POST /v1/propose", {{"key", "k"}, {"payload", "y"}, {"auto_commit", false}});
  const json decision{{"key", "k"}, {"ticket", manual.content.at("ticket")}};
  for (const auto* line : {"POST /v1/commit", "POST /v1/rollback"})
    CAF_CHECK_EQUAL(cluster.ask(bob, line, decision).status, 403);
  CAF_CHECK_EQUAL(audit_at(cluster.nodes[0]->node)->rejections(access_port::http).forbidden, 2u);
  CAF_CHECK_EQUAL(cluster.ask(ann, "POST /v1/commit", decision).status, 200);
}

CAF_TEST_FIXTURE_SCOPE(audit_tests, fixture)

CAF_TEST(a rejected credentials file has a finding until it is corrected) {
  auto has_finding = [&] {
    auto found = *call(node.node, get_diagnosis{});
    return std::ranges::count(found.findings, finding_code::credentials_rejected, &finding::code) == 1;
  };
  test::write_credentials(tls.settings.security.credentials_file, "ann everything\n");
  CAF_CHECK(test::eventually(has_finding, test::timeout, std::chrono::milliseconds{100}));
  give("");
  CAF_CHECK(!has_finding());
}

CAF_TEST(a change has one line with its result) {
  const std::pair<http_response, std::string> cases[] = {
    {{200}, "success"},
    {{202}, "accepted"},
    {http_error({status::errored, "why\nnot"}), "errored: why\\x0anot"},
    {{418}, "HTTP status 418"}};
  texts results;
  for (const auto& [response, result] : cases) {
    auto one = sends("PUT /change");
    held.next()->send(response);
    CAF_CHECK_EQUAL(one->response().status, response.status);
    results.push_back(result);
    CAF_CHECK_EQUAL(results_of(*audit, "ann", "PUT /change"), results);
  }
}

CAF_TEST(a long change is visible before its end and has its result after the client has left) {
  auto one = sends("PUT /change");
  auto reply = held.next();
  CAF_CHECK(shows("PUT /change", {"running"}, true));
  call_count closed;
  reply->on_close(closed.callback());
  one = nullptr;
  CAF_REQUIRE(closed.reaches(1));
  reply->send({200});
  CAF_CHECK(shows("PUT /change", {"running", "success"}, true));
}

CAF_TEST(a change without a response and without a client has a line) {
  auto one = sends("PUT /change");
  auto reply = held.next();
  call_count closed;
  reply->on_close(closed.callback());
  one = nullptr;
  CAF_REQUIRE(closed.reaches(1));
  reply = nullptr;
  CAF_CHECK(shows("PUT /change", {"running", "unknown: the request ended without a response"}, true));
}

CAF_TEST(the line of a download reports whether it was complete) {
  auto whole = sends("GET /v1/partitions/1/log?follow=0");
  CAF_CHECK(shows("GET /v1/partitions/1/log?follow=0", {"success"}));
  CAF_CHECK_EQUAL(sends("GET /v1/partitions/1/log?follow=1")->head().status, 200);
  CAF_CHECK(shows("GET /v1/partitions/1/log?follow=1", {"closed before its end"}));
}

CAF_TEST(a rejection of a handler counts and has a line) {
  auto one = sends("GET /keys");
  held.next()->send(http_error({status::unauthorized, "not this key"}));
  CAF_CHECK_EQUAL(one->response().status, 403);
  CAF_CHECK_EQUAL(audit->rejections(access_port::http).forbidden, 1u);
  CAF_CHECK(std::ranges::any_of(audit->recent(), [](const audit_line& x) {
    return x.is_rejection && x.credential == "ann" && x.request == "GET /keys" && x.result.ends_with("not this key");
  }));
}

CAF_TEST(a token is rotated and revoked on an open connection) {
  auto one = sends("GET /metrics");
  CAF_CHECK_EQUAL(one->response().status, 200);
  give(credential_line("ann", "administer", token, "token-sha256=" + net::token_hash(test::token_of("next"))));
  CAF_CHECK_EQUAL(one->ask("GET /v1/settings").status, 200);
  CAF_CHECK_EQUAL(ask_as({test::token_of("next")}, node.port, "GET /v1/settings").status, 200);
  give(credential_line("ann", "administer", test::token_of("next")));
  CAF_CHECK(one->rest() == ""); // an idle connection would keep its slot
  CAF_CHECK_EQUAL(sends("GET /metrics")->response().status, 401);
  CAF_CHECK_EQUAL(ask_as({test::token_of("next")}, node.port, "GET /v1/settings").status, 200);
}

CAF_TEST(a stream ends when its credential gets other prefixes or a lower access level or is revoked) {
  give(credential_line("ann", "read", token, "prefix=a/"));
  for (const auto& next :
       {credential_line("ann", "read", token, "prefix=b/"), credential_line("ann", "monitor", token)}) {
    auto one = sends("GET /keys");
    auto reply = held.next();
    reply->begin_stream({200, "first", "text/plain"});
    CAF_REQUIRE(one->head().status == 200 && one->chunk() == "first");
    give(next);
    CAF_CHECK(one->rest() == ""); // without the last chunk
  }
  auto events = sends("GET /v1/events");
  CAF_REQUIRE_EQUAL(events->head().status, 200);
  give("");
  CAF_CHECK(events->rest().has_value());
}

CAF_TEST(a stream continues while its credential stays and a slow body ends with its credential) {
  auto one = sends("GET /keys");
  auto reply = held.next();
  reply->begin_stream({200, {}, "text/plain"});
  CAF_REQUIRE_EQUAL(one->head().status, 200);
  give(credential_line("ann", "administer", token) + credential_line("bob", "administer", test::token_of("bob")));
  raw_http_client slow{node.port, tls.dialing.get()};
  slow.send("PUT /change HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer " + test::token_of("bob")
            + "\r\nExpect: 100-continue\r\nContent-Length: 1\r\n\r\n");
  CAF_REQUIRE_EQUAL(slow.head().status, 100);
  give(credential_line("ann", "administer", token));
  CAF_CHECK(slow.rest() == "");
  reply->write("more");
  CAF_CHECK(one->chunk() == "more");
}

CAF_TEST(readers of the log neither end a hold nor take the last slots for copies) {
  give(credential_line("ann", "read", token) + credential_line("admin", "administer", test::token_of("admin")));
  CAF_CHECK_EQUAL(sends("GET /v1/partitions/1/log?hold=1")->response().status, 403);
  std::vector<std::unique_ptr<raw_http_client>> readers;
  while (readers.size() < 21)
    CAF_REQUIRE_EQUAL(readers.emplace_back(sends("GET /v1/partitions/1/log"))->head().status, 200);
  CAF_CHECK_EQUAL(sends("GET /v1/partitions/1/log")->head().status, 503);
  CAF_CHECK_EQUAL(ask_as({test::token_of("admin")}, node.port, "GET /v1/partitions/1/log?follow=0").status, 200);
}

CAF_TEST_FIXTURE_SCOPE_END()
