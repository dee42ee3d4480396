/// The code and the commands of the pages on HTTP, kommanderctl and repairs for durable actors, on three nodes with a failover.
#define CAF_SUITE durable_http
#include <caf/test/unit_test.hpp>

#include "kommander/durable.hpp"
#include "tests/support/console_page.hpp"
#include "tests/support/credentials.hpp"
#include "tests/support/eventually.hpp"
#include "tests/support/noting_sink.hpp"
#include "tests/support/openapi.hpp"
#include "tests/support/shell.hpp"
#include "tests/support/skip.hpp"
#include "tests/unit/net/http/raw_http_client.hpp"

#include "durable_http.inc"

using namespace http_test;

namespace {

/// The HTTP page has commands for two applications.
bool needs_approvals(const test::shown_command& shown) {
  return shown.command.find("APPROVALS") != std::string::npos;
}

struct bank_node {
  test::temporary_directory directory{true};
  test::middleman_config config;
  caf::actor_system system{config};
  raft_config settings;
  raft_actor node;

  void stop_now() {
    if (auto running = std::exchange(node, raft_actor{}))
      call(running, stop{});
  }

  ~bank_node() {
    stop_now();
  }
};

httplib::Headers as(const std::string& name) {
  return {{"Authorization", "Bearer " + name + "-0123456789abcdef"}};
}

/// A caller without a token may write and inspect. `kommanderctl` has the administrator's token.
struct three_banks {
  three_banks() {
    std::string lines = "* write inspect\n";
    for (std::string permission : {"monitor", "read", "write", "administer"})
      lines += test::credential_line(permission + "-only", permission, permission + "-0123456789abcdef");
    lines += test::credential_line("shop", "write", "shop-0123456789abcdef", "prefix=ann/");
    auto common = raft_config::quick();
    common.host = test::own_address();
    common.initial_partitions = 2;
    for (auto i = 1; i <= 3; ++i)
      common.initial_members +=
        (i > 1 ? ",n" : "n") + std::to_string(i) + "@" + common.host + ":" + std::to_string(test::next_port());
    for (std::size_t i = 0; i < 3; ++i) {
      auto& settings = nodes[i].settings = common;
      settings.node_name = "n" + std::to_string(i + 1);
      settings.data_dir = nodes[i].directory / "data";
      settings.http_port = test::next_port();
      settings.client_port = test::next_port();
      settings.security.credentials_file = test::write_credentials(nodes[i].directory / "credentials", lines);
      auto started = start_bank(nodes[i].system, settings);
      if (!started)
        CAF_FAIL(started.error().message);
      nodes[i].node = started->node();
    }
    CAF_REQUIRE(test::eventually([&] { return request(1, "GET", "/v1/actors").status == 200; }));
    described.emplace(request(1, "GET", "/openapi.json").text);
  }

  /// Compares each response with the description.
  web_response request(std::size_t at, const std::string& method, const std::string& path, const std::string& body = {},
                       const httplib::Headers& headers = {}) {
    httplib::Client client{nodes[at].settings.host, nodes[at].settings.http_port};
    client.set_read_timeout(std::chrono::minutes{1});
    auto response = read_response(method == "GET"    ? client.Get(path, headers)
                                  : method == "POST" ? client.Post(path, headers, body, "application/json")
                                                     : client.Delete(path, headers));
    CAF_MESSAGE(method << " " << path << ": " << response.text.substr(0, 500));
    if (described)
      CAF_CHECK_EQUAL(described->check(method, path, response.status, response.type, response.text), "");
    return response;
  }

  web_response send(const std::string& name_and_message, const std::string& body,
                    const httplib::Headers& headers = {}) {
    return request(0, "POST", "/v1/actors/account/" + name_and_message, body, headers);
  }

  /// Returns the ids of these dead letters, which are deposits of ann to a frozen account.
  std::vector<std::string> make_dead_letters(std::size_t count) {
    CAF_REQUIRE(send("ann/deposit", R"({"cents":100})").status == 200 && send("bob/freeze", "").status == 200);
    for (std::size_t i = 0; i < count; ++i)
      CAF_REQUIRE(send("ann/transfer", R"({"to":"bob","cents":10})").status == 200);
    std::vector<std::string> ids;
    CAF_REQUIRE(test::eventually([&] {
      ids.clear();
      for (json next = "/v1/actor-problems?kind=dead_letter&limit=1"; next.is_string();) {
        auto page = request(2, "GET", next.get<std::string>()).content;
        for (const auto& problem : page.at("problems"))
          ids.push_back(problem.at("id").get<std::string>());
        next = page.at("next");
      }
      return ids.size() == count;
    }));
    return ids;
  }

  /// Runs a command that knows only n2.
  test::shell_result shell(const std::string& command) {
    const auto& at = nodes[1].settings;
    auto done = test::run_shell(
      "PATH='" PROGRAMS "':$PATH; TOKEN=administer-0123456789abcdef; export KOMMANDER_TOKEN_FILE='" + token_file
      + "' KOMMANDER_NODES=" + at.host + ":" + std::to_string(at.client_port) + " NODE=http://" + at.host + ":"
      + std::to_string(at.http_port) + "\n{ " + command + "\n} < /dev/null");
    CAF_MESSAGE(command << ": " << done.output);
    return done;
  }

  bool ends(int status, const std::string& words, const std::string& arguments) {
    auto done = shell("kommanderctl actor " + arguments);
    return WEXITSTATUS(done.status) == status && done.says(words);
  }

  bool has_audit_line(const std::string& words, const std::string& id) {
    return test::eventually([&] {
      std::lock_guard guard{mutex};
      return std::ranges::any_of(audit_lines,
                                 [&](const auto& x) { return test::contains(x, words) && test::contains(x, id); });
    });
  }

  std::mutex mutex;
  std::vector<std::string> audit_lines;
  test::noting_sink audit{"audit", [this](const std::string& line) {
                            std::lock_guard guard{mutex};
                            audit_lines.push_back(line);
                          }};
  std::array<bank_node, 3> nodes;
  std::optional<test::openapi> described;
  std::string token_file = test::write_credentials(nodes[1].directory / "token", "administer-0123456789abcdef");
};

bool fails(const web_response& response, int status, const std::string& outcome, const std::string& words) {
  return response.status == status && response.content.at("outcome") == outcome && test::contains(response.text, words);
}

/// One node with the approvals of the page on waiting, and few connections.
struct approvals : bank_node {
  approvals() {
    settings = raft_config::quick();
    settings.node_name = "n1";
    settings.data_dir = directory / "data";
    settings.http_port = port;
    settings.client_port = free_port();
    settings.security.credentials_file = allow("administer");
    node = start_approvals(system, settings).value().node();
    resources = admission_of(&system, node.id());
    resources->set_limit(client_resource::connections, 128);
    CAF_REQUIRE(test::eventually([&] { return post("x/get_stage").status == 200; }));
  }

  std::string allow(const std::string& permission, const std::string& limits = {}) {
    return test::write_credentials(directory / "credentials",
                                   "* write inspect\n" + test::credential_line("app", permission, token, limits));
  }

  raw_http_client& open(const std::string& method, const std::string& path, const std::string& headers = {},
                        const std::string& body = {}) {
    clients.emplace_back(port).send(request_text(method + " /v1/actors/approval/" + path, headers, body));
    return clients.back();
  }

  raw_response post(const std::string& path, const std::string& body = {}, const std::string& headers = {}) {
    return raw_http_client{port}.ask("POST /v1/actors/approval/" + path, headers, body);
  }

  bool uses(client_resource resource, std::uint64_t amount) {
    return test::eventually([&] { return resources->usage()[static_cast<std::size_t>(resource)].used == amount; });
  }

  const std::uint16_t port = free_port();
  admission_ptr resources;
  raw_http_clients clients;
};

/// Skips heartbeats and repeated states.
bool reaches_event(raw_http_client& watch, const std::string& start) {
  for (auto chunk = watch.chunk(); chunk && !chunk->empty(); chunk = watch.chunk())
    if (chunk->starts_with(start))
      return true;
  return false;
}

struct stranger {
  void on(const freeze&) {}
};
KOMMANDER_FIELDS(stranger)
KOMMANDER_DURABLE(stranger, freeze)

} // namespace

CAF_TEST(exposing a type that the node does not host is rejected at startup) {
  bank_node alone;
  auto settings = raft_config::quick();
  settings.node_name = "n1";
  settings.data_dir = alone.directory / "data";
  auto started = spawn_durable<account>(alone.system, settings, durable_options{}.offer_http<stranger, freeze>());
  CAF_CHECK(!started && test::contains(started.error().message, "offer_http names the type stranger"));
}

CAF_TEST(the queries of the page on indexes work and match their description) {
  if (test::skipped(test::missing_program("curl")))
    return;
  bank_node alone;
  auto settings = raft_config::quick();
  settings.node_name = "n1";
  settings.data_dir = alone.directory / "data";
  settings.http_port = free_port();
  settings.initial_partitions = 2;
  settings.security.credentials_file =
    test::write_credentials(alone.directory / "credentials",
                            "* write\n" + test::credential_line("s", "read", test::token_of("s"), "actor=article/s*"));
  auto blog = start_blog(alone.system, settings).value();
  alone.node = blog.node();
  CAF_REQUIRE(test::eventually([&] { return blog.count(by_tag()).get().ok(); }));
  auto variables = "NODE=http://127.0.0.1:" + std::to_string(settings.http_port) + "\n";
  for (const auto& each : test::commands_in(KOMMANDER_SOURCE_DIR "/docs/reference/durable-indexes.md")) {
    if (each.command.starts_with("QUERY="))
      variables += each.command + "\n";
    if (auto done = test::run_shell(variables + each.command); !test::fits(each.output, done.output))
      CAF_ERROR(each.command << " prints " << done.output << " instead of " << each.output);
  }
  CAF_CHECK((newest_titles(blog, "dragons") == std::vector<std::string>{"Fafnir", "Smaug"}));
  CAF_CHECK((names_since(blog, "dragons", {}) == std::vector<std::string>{"smaug", "fafnir"}));

  httplib::Client client{"127.0.0.1", settings.http_port};
  client.set_read_timeout(std::chrono::minutes{1});
  test::openapi described{get(client, "/openapi.json").text};
  auto post = [&](const std::string& index, const std::string& body, const httplib::Headers& headers = {}) {
    auto path = "/v1/actor-queries/article/" + index;
    auto response = read_response(client.Post(path, headers, body, "application/json"));
    CAF_CHECK_EQUAL(described.check("POST", path, response.status, response.type, response.text), "");
    return response;
  };
  auto first = post("by_tag", R"({"where": {"tags": "dragons"}, "limit": 1})").content;
  auto second = post("by_tag", json{{"where", {{"tags", "dragons"}}}, {"after", first.at("next")}}.dump()).content;
  CAF_CHECK(first["actors"][0]["name"] == "smaug" && second["actors"][0]["name"] == "fafnir"
            && second["next"].is_null());
  CAF_CHECK(post("by_tag", R"({"count": true})", {{"Authorization", "Bearer " + test::token_of("s")}}).content["count"]
            == 2);
  CAF_CHECK(fails(post("by_title", ""), 404, "not_applied", "It offers article/by_tag"));
  CAF_CHECK(fails(post("by_tag", R"({"read": {"publish": {}}})"), 404, "not_applied", "does not offer the read"));
  CAF_CHECK(fails(post("by_tag", R"({"from": 5})"), 400, "not_applied", "for the field tags"));
  CAF_CHECK(fails(post("by_tag", R"({"limit": -1})"), 400, "not_applied", "must be a positive integer"));
  CAF_CHECK(fails(post("by_tag", R"({"limt": 1})"), 400, "not_applied", "a query has no field"));
  CAF_CHECK(fails(post("by_tag", R"({"after": "x"})"), 400, "not_applied", "is not from this query"));
  CAF_CHECK(fails(post("by_tag", "[1"), 400, "not_applied", "not valid JSON"));
}

CAF_TEST(a traceparent header gives a span and a malformed one is ignored) {
  static std::atomic<std::size_t> spans;
  bank_node alone;
  auto settings = raft_config::quick();
  settings.node_name = "n1";
  settings.data_dir = alone.directory / "data";
  settings.http_port = free_port();
  durable_options options{.on_spans = [](const auto& more) { spans += more.size(); }};
  alone.node = spawn_durable<account>(alone.system, settings, options.offer_http<account, freeze>()).value().node();
  httplib::Client client{"127.0.0.1", settings.http_port};
  client.set_read_timeout(std::chrono::minutes{1});
  for (const auto* header : {"nonsense", "00-5b8aa5a2d2c872e8321cf37308d69df2-051581bf3cb55c13-01"})
    CAF_CHECK_EQUAL(
      read_response(client.Post("/v1/actors/account/ann/freeze", {{"Traceparent", header}}, "{}", "application/json"))
        .status,
      200);
  alone.stop_now();
  CAF_CHECK(test::eventually([] { return spans == 1; }));
}

CAF_TEST(the liveness probe fails while the report asks for a restart) {
  static std::atomic<bool> is_stuck;
  bank_node alone;
  auto settings = raft_config::quick();
  settings.node_name = "n1";
  settings.data_dir = alone.directory / "data";
  settings.http_port = free_port();
  durable_options options{.report = [] { return application_report{.restart_reason = is_stuck ? "no\nthreads" : ""}; }};
  alone.node = spawn_durable<account>(alone.system, settings, options).value().node();
  httplib::Client client{"127.0.0.1", settings.http_port};
  for (auto stuck : {true, false}) {
    is_stuck = stuck;
    CAF_CHECK(test::eventually([&] {
      auto probe = get(client, "/livez");
      return stuck ? probe.status == 503 && probe.text == "[-] no threads\nfailed\n" : probe.status == 200;
    }));
  }
}

CAF_TEST(only an unlimited inspector reads the details of problems) {
  bank_node alone;
  auto line = [](const char* name, const char* permission, const char* grants) {
    return test::credential_line(name, permission, test::token_of(name), grants);
  };
  auto settings = raft_config::quick();
  settings.node_name = "n1";
  settings.data_dir = alone.directory / "data";
  settings.http_port = free_port();
  settings.security.credentials_file = test::write_credentials(
    alone.directory / "credentials", line("support", "read", "inspect") + line("monitor", "monitor", "")
                                       + line("writer", "write", "") + line("eu", "write", "inspect actor=account/eu-*")
                                       + line("keys", "write", "inspect prefix=a/"));
  reported_problem outage{"SECRET", "SECRET", "SECRET", "account", "SECRET", finding_code::application_outage};
  durable_options options{
    .report = [=] { return application_report{.problems = {outage}, .restart_reason = "SECRET"}; }};
  alone.node = spawn_durable<account>(alone.system, settings, options).value().node();
  httplib::Client client{"127.0.0.1", settings.http_port};
  const std::map<std::string, std::string> remainders{{"/livez", "needs a restart"},
                                                      {"/v1/status", "needs a restart"},
                                                      {"/v1/diagnosis", "partly_down"},
                                                      {"/v1/cluster", "partly_down"},
                                                      {"/v1/timeline", "application_outage"}};
  for (const auto& route : remainders) {
    CAF_MESSAGE(route.first);
    auto shows = [&](const char* name, const std::string& word) {
      return test::contains(get(client, route.first, {{"Authorization", "Bearer " + test::token_of(name)}}).text, word);
    };
    CAF_REQUIRE(test::eventually([&] { return shows("support", "SECRET"); }));
    for (const auto* name : {"monitor", "writer", "eu", "keys"}) {
      CAF_REQUIRE(!shows(name, "SECRET"));
      CAF_CHECK(test::eventually([&] { return shows(name, route.second); }));
    }
  }
}

CAF_TEST_FIXTURE_SCOPE(with_approvals, approvals)

CAF_TEST(the commands of the page on waiting work and kommanderctl does not wait) {
  if (test::skipped(test::missing_program("curl")))
    return;
  auto commands = test::commands_in(KOMMANDER_SOURCE_DIR "/docs/reference/durable-http.md");
  std::erase_if(commands, std::not_fn(needs_approvals));
  CAF_CHECK(commands.size() > 5);
  for (const auto& each : commands)
    if (auto done = test::run_shell("APPROVALS=http://127.0.0.1:" + std::to_string(port) + "/v1/actors/approval\n"
                                    + each.command);
        !test::fits(each.output, done.output))
      CAF_ERROR(each.command << " prints " << done.output << " instead of " << each.output);
  auto ends = [&](int status, const std::string& words, const std::string& message) {
    auto done = test::run_shell("'" PROGRAMS "/kommanderctl' --node 127.0.0.1:" + std::to_string(settings.client_port)
                                + " --token-file '" + test::write_credentials(directory / "token", token)
                                + "' actor send approval a " + message);
    CAF_MESSAGE(done.output);
    return WEXITSTATUS(done.status) == status && done.says(words);
  };
  CAF_CHECK(ends(0, "Accepted: ", "submit --idempotency-key 1"));
  CAF_CHECK(ends(0, R"("outcome":"applied")", "submit --idempotency-key 1 --json"));
  CAF_CHECK(ends(1, "no result yet", "get_verdict --idempotency-key 2"));
  CAF_CHECK_EQUAL(post("a/decide").status, 200);
  CAF_CHECK(ends(0, "approved", "get_verdict --idempotency-key 2"));
}

CAF_TEST(waits leave connections for others and a workflow beyond the limit is applied) {
  constexpr std::size_t share = 79; // of the 120 streams
  const std::string key = "Idempotency-Key: k\r\n", approved = "{\"response\":\"approved\"}\n";
  for (std::size_t i = 0; i < share; ++i) {
    i % 2 == 0 ? open("POST", "a/submit?wait_ms=600000", key) : open("POST", "a/get_verdict?wait_ms=600000");
    CAF_REQUIRE(uses(client_resource::streams, i + 1));
  }
  CAF_CHECK(uses(client_resource::requests, 0));
  test::openapi described{raw_http_client{port}.ask("GET /openapi.json").body};
  for (auto [path, expected] : {std::pair{"b/get_verdict", 503}, {"b/submit", 202}}) {
    auto full = post(path);
    CAF_CHECK(full.status == expected && test::contains(full.body, "streams: it holds 79"));
    CAF_CHECK_EQUAL(described.check("POST", std::string{"/v1/actors/approval/"} + path, full.status,
                                    "application/problem+json", full.body),
                    "");
  }
  CAF_CHECK(test::contains(post("b/get_stage").body, "submitted"));
  CAF_CHECK_EQUAL(raw_http_client{port}.ask("GET /livez").status, 200);
  clients.front().end_sending();
  CAF_CHECK(uses(client_resource::streams, share - 1));
  clients.pop_front();
  CAF_CHECK_EQUAL(post("a/decide").status, 200);
  for (auto& each : clients)
    CAF_CHECK_EQUAL(each.response().body, approved);
  CAF_CHECK(uses(client_resource::streams, 0));
  for (std::string wrong : {"", "-1", "1s", "3600001"})
    CAF_CHECK_EQUAL(post("c/submit?wait_ms=" + wrong).status, 400);
}

CAF_TEST(results that exceed the response memory end their waits) {
  auto& workflow = open("POST", "a/submit?wait_ms=600000");
  auto& watch = open("GET", "a/get_verdict/watch");
  CAF_REQUIRE(watch.head().status == 200 && uses(client_resource::streams, 2));
  resources->set_limit(client_resource::response_bytes, 0);
  CAF_CHECK_EQUAL(post("a/decide").status, 200);
  auto full = workflow.response();
  CAF_CHECK(full.status == 202 && test::contains(full.body, "response memory"));
  CAF_CHECK(reaches_event(watch, "event: error\ndata: {\"status\":503,"));
}

CAF_TEST(a committed workflow is never reported as not applied) {
  CAF_CHECK_EQUAL(post("a/submit?wait_ms=1").status, 202);
  auto& suspended = open("POST", "b/submit?wait_ms=2000");
  auto& stopped = open("POST", "c/submit?wait_ms=600000");
  for (std::string name : {"b", "c"})
    CAF_REQUIRE(test::eventually([&] { return test::contains(post(name + "/get_stage").body, "submitted"); }));
  CAF_CHECK_EQUAL(raw_http_client{port}.ask("POST /v1/actor-repairs/suspend/approval/b").status, 200);
  CAF_CHECK_EQUAL(suspended.response().status, 202);
  stop_now();
  auto last = stopped.response();
  CAF_CHECK(last.status == 0 || last.status == 202);
}

CAF_TEST(a failed or broken workflow is applied and its key keeps that result) {
  auto ends_with = [&](const std::string& name, int http_status, const std::string& code) {
    auto ended = post(name + "/submit?wait_ms=0", "", "Idempotency-Key: k\r\n");
    return ended.status == http_status && test::contains(ended.body, "\"" + code + R"(","outcome":"applied")");
  };
  CAF_CHECK(ends_with("a", 202, "accepted") && ends_with("b", 202, "accepted"));
  CAF_CHECK(test::contains(raw_http_client{port}.ask("GET /v1/actors").body, R"("promises":2)"));
  CAF_CHECK_EQUAL(post("a/decide", R"({"approves":false})").status, 200);
  CAF_CHECK_EQUAL(post("a/decide").status, 200);
  CAF_CHECK_EQUAL(raw_http_client{port}.ask("POST /v1/actor-repairs/destroy/approval/b").status, 200);
  CAF_CHECK(ends_with("a", 422, "workflow_failed") && ends_with("b", 410, "broken_promise"));
}

CAF_TEST(a watch follows its read until an error or a disconnect or the loss of its permission) {
  CAF_CHECK_EQUAL(open("GET", "a/submit/watch").response().status, 400);
  CAF_CHECK_EQUAL(open("GET", "a/other/watch").response().status, 404);
  CAF_CHECK(test::contains(open("GET", "a/get_stage/watch?fields=%7B%22x%22:1%7D").response().body, "unknown field"));
  auto& stage = open("GET", "a/get_stage/watch");
  auto& verdict = open("GET", "a/get_verdict/watch");
  auto& leaving = open("GET", "b/get_verdict/watch");
  for (auto* each : {&stage, &verdict, &leaving})
    CAF_REQUIRE(each->head().has("Content-Type: text/event-stream"));
  CAF_CHECK(reaches_event(stage, "data: {\"response\":\"new\"}\n\n"));
  CAF_CHECK_EQUAL(post("a/decide", R"({"approves":false})").status, 200);
  CAF_CHECK(reaches_event(stage, "data: {\"response\":\"denied\"}\n\n"));
  CAF_CHECK(reaches_event(verdict, "event: error\ndata: {\"status\":422,") && verdict.chunk() == "");
  leaving.end_sending();
  CAF_CHECK(uses(client_resource::streams, 1));
  allow("read", "actor=approval/b");
  CAF_REQUIRE(uses(client_resource::streams, 0));
  CAF_CHECK(stage.rest().has_value());
  CAF_CHECK_EQUAL(open("GET", "a/get_stage/watch").head().status, 403);
  CAF_CHECK_EQUAL(open("GET", "b/get_stage/watch").head().status, 200);
}

CAF_TEST_FIXTURE_SCOPE_END()

CAF_TEST_FIXTURE_SCOPE(with_banks, three_banks)

CAF_TEST(the commands of the pages work after the leader has failed) {
  if (test::skipped(test::missing_program("curl") + test::missing_program("jq")))
    return;
  auto first = call(nodes[0].node, get_membership{})->self.id;
  for (auto partition : {partition_id{1}, partition_id{2}})
    CAF_REQUIRE(test::eventually([&] { return call(nodes[0].node, transfer_leadership{partition, first}).ok(); }));
  nodes[0].stop_now();
  for (auto commands :
       {test::commands_in(KOMMANDER_SOURCE_DIR "/docs/reference/durable-http.md"),
        test::commands_in(KOMMANDER_SOURCE_DIR "/docs/operations/kommanderctl-actors.md", "Inspecting actors"),
        test::commands_in(KOMMANDER_SOURCE_DIR "/docs/reference/durable-supervision.md")}) {
    std::erase_if(commands, needs_approvals);
    CAF_CHECK(commands.size() > 5);
    for (const auto& each : commands)
      if (auto done = shell(each.command); done.status != 0 || !test::fits(each.output, done.output))
        CAF_FAIL(each.command << " prints " << done.output << " instead of " << each.output);
  }
  CAF_CHECK(test::eventually(
    [&] { return request(2, "GET", "/v1/actors/account/eu%2Fbob").content["state"]["balance"] == 70; }));
}

CAF_TEST(a key makes a retry at another node safe and wrong requests change nothing) {
  const httplib::Headers key{{"Idempotency-Key", "k"}};
  for (std::size_t at = 0; at < 3; ++at)
    CAF_CHECK(request(at, "POST", "/v1/actors/account/ann/deposit", R"({"cents":"5"})", key).content["response"] == 5);
  CAF_CHECK(fails(send("ann/deposit", R"({"cents":6})", key), 409, "unknown", "key_conflict"));
  CAF_CHECK(fails(send("ann/deposit", R"({"cent":6})"), 400, "not_applied", "unknown field"));
  CAF_CHECK(fails(send("ann/transfer", R"({"to":"bob","cents":6})"), 422, "rejected", "not enough money"));
  CAF_CHECK(fails(send("ann/steal", "{}"), 404, "not_applied", "It offers deposit, freeze, transfer"));
  CAF_CHECK(
    fails(request(0, "POST", "/v1/actors/vault/ann/deposit"), 404, "not_applied", "The offered types are account"));
  CAF_CHECK(fails(send("a%00b/deposit", "{}"), 400, "not_applied", "name"));
  CAF_CHECK(fails(send(std::string(513, 'a') + "/deposit", "{}"), 400, "not_applied", "512"));
  auto large = R"({"to":")" + std::string(durable_message_bytes_max, 'x') + "\"}";
  CAF_CHECK(fails(send("ann/transfer", large), 413, "not_applied", "transfer.to"));
  CAF_CHECK(fails(request(0, "GET", "/v1/actors/account/bob"), 404, "not_applied", "bob"));
  CAF_CHECK(fails(request(0, "GET", "/v1/actors/vault"), 400, "not_applied", "vault"));
  for (std::string path : {"actors/acount", "actors/acount/ann", "actor-problems?type=acount"})
    CAF_CHECK(fails(request(0, "GET", "/v1/" + path), 400, "not_applied", "use one of account"));
  for (std::string limit : {"", "0", "1001", "1x", "-1"})
    CAF_CHECK(fails(request(0, "GET", "/v1/actors/account?limit=" + limit), 400, "not_applied", "1 to 1000"));
  CAF_CHECK(fails(request(0, "GET", "/v1/actor-problems?kind=x"), 400, "not_applied", "dead_letter"));
  CAF_CHECK(request(2, "GET", "/v1/actors/account/ann").content["state"]["balance"] == 5);
}

CAF_TEST(pages and kommanderctl reach names with any bytes) {
  for (std::string name : {"%1B%5Bm", "a%20b%2B%26%25", "a%2Fb", "list", "%FF"})
    CAF_REQUIRE(send(name + "/deposit", R"({"cents":1})").status == 200);
  auto names = json::array();
  for (json next = "/v1/actors/account?limit=1"; next.is_string();) {
    auto page = request(2, "GET", next.get<std::string>()).content;
    names.insert(names.end(), page.at("names").begin(), page.at("names").end());
    next = page.at("next");
  }
  CAF_CHECK_EQUAL(names.dump(), R"(["\u001b[m","a b+&%","a/b","list",{"base64":"/w=="}])");
  CAF_CHECK_EQUAL(shell("kommanderctl actor list account").output,
                  "{\"name\":\"\\u001b[m\"}\na b+&%\na/b\nlist\n{\"name\":{\"base64\":\"/w==\"}}\n");
  CAF_CHECK_EQUAL(shell("kommanderctl actor list account --after 'a b+&%' --count 1 --json").output,
                  "{\"name\":\"a/b\"}\n");
  for (std::string name : {"'a b+&%'", "list", "$(printf '\\377')"})
    CAF_CHECK(ends(0, R"("state":{"balance":1,)", "show account " + name + " --json"));
  CAF_CHECK(ends(0, R"("actors":5,)", "types --json"));
  CAF_CHECK(ends(1, "bob", "show account bob"));
  CAF_CHECK(ends(1, "vault", "list vault"));
}

CAF_TEST(each operation has its own name) {
  std::set<std::string> names;
  auto document = json::parse(request(1, "GET", "/openapi.json").text);
  for (const auto& path : document.at("paths").items())
    for (const auto& operation : path.value())
      CAF_CHECK(names.insert(operation.at("operationId").get<std::string>()).second);
  CAF_CHECK(names.contains("account.deposit") && names.contains("showActor") && names.contains("splitPartition"));
}

CAF_TEST(each route needs its permission and a credential with prefixes gets only the counts) {
  CAF_REQUIRE(send("ann/deposit", R"({"cents":1})").status == 200);
  for (std::string name : {"monitor", "read", "write", "shop"}) {
    CAF_CHECK_EQUAL(request(2, "GET", "/v1/actors", {}, as(name)).status, 200);
    for (std::string path : {"actors/account", "actors/account/ann", "actor-problems"})
      CAF_CHECK_EQUAL(request(2, "GET", "/v1/" + path, {}, as(name)).status, 403);
    CAF_CHECK_EQUAL(request(2, "POST", "/v1/actors/account/ann/deposit", R"({"cents":1})", as(name)).status,
                    name == "write" ? 200 : 403);
    CAF_CHECK_EQUAL(request(2, "POST", "/v1/actors/account/ann/steal", "{}", as(name)).status,
                    name == "read" || name == "write" ? 404 : 403);
  }
  CAF_CHECK(request(2, "GET", "/v1/actors/account/ann").content["state"]["balance"] == 2);
}

CAF_TEST(only an administrator retries or deletes a dead letter and each id works once) {
  auto ids = make_dead_letters(5);
  auto next = request(2, "GET", "/v1/actors/account/ann?limit=3").content["sections"][2]["next"].get<std::string>();
  CAF_CHECK(request(1, "GET", next).content["sections"][0]["items"][0]["problem"] == ids[3]);
  CAF_CHECK(ends(0, "--section dead_letters", "show account ann --count 3"));
  CAF_CHECK(ends(0, "problem:  " + ids[4], "show account ann --section dead_letters"));
  const std::string path = "/v1/actor-problems/";
  CAF_CHECK(fails(request(2, "POST", path + ids[0] + "/retry", {}, as("write")), 403, "not_applied", "administer"));
  CAF_CHECK(fails(request(2, "DELETE", path + ids[0], {}, as("write")), 403, "not_applied", "administer"));
  CAF_CHECK(fails(request(0, "DELETE", path + "zz", {}, as("administer")), 400, "not_applied", "id"));
  CAF_REQUIRE(send("bob/freeze", R"({"on":false})").status == 200);
  CAF_CHECK_EQUAL(request(0, "DELETE", path + ids[0], {}, as("administer")).status, 200);
  CAF_CHECK(ends(2, "--yes", "delete-problem " + ids[1]));
  CAF_CHECK(ends(0, R"({"deleted":")" + ids[1], "delete-problem --yes --json " + ids[1]));
  CAF_CHECK_EQUAL(request(0, "POST", path + ids[2] + "/retry", {}, as("administer")).status, 200);
  CAF_CHECK_EQUAL(request(1, "POST", path + ids[2] + "/retry", {}, as("administer")).status, 404);
  CAF_CHECK(ends(1, "Started a retry of " + ids[3], "retry " + ids[3] + " " + ids[0]));
  CAF_CHECK(has_audit_line("success", "DELETE " + path + ids[0]) && has_audit_line("success", ids[2] + "/retry"));
  test::middleman_config own_config;
  caf::actor_system own{own_config};
  const auto& entered = nodes[2].settings;
  client_config as_admin{.nodes = {{.address = {entered.host, entered.client_port}}}};
  as_admin.security.token = "administer-0123456789abcdef";
  auto remote = connect_durable(own, as_admin).value();
  CAF_CHECK(call(remote.inspector(), delete_problem{ids[4]}).ok() && has_audit_line("request to delete", ids[4]));
  CAF_CHECK(!call(remote.inspector(), retry_problem{ids[4]}) && has_audit_line("request to retry", ids[4]));
  CAF_REQUIRE(test::eventually([&] { return request(0, "GET", "/v1/actors").content["types"][0]["outbox"] == 0; }));
  CAF_CHECK(request(2, "GET", "/v1/actors/account/bob").content["state"]["balance"] == 20);
  CAF_CHECK(request(2, "GET", "/v1/actor-problems").content["problems"].empty());
}

CAF_TEST(a wrong repair changes nothing and audit lines have no content) {
  auto repair = [&](const std::string& rest, const std::string& body = {}) {
    return request(0, "POST", "/v1/actor-repairs/" + rest, body, as("administer"));
  };
  CAF_REQUIRE(repair("set/account/ann?version=0", R"({"balance":9})").status == 200);
  CAF_REQUIRE(repair("suspend/account/bob?reason=fraud").status == 200);
  CAF_CHECK(fails(send("bob/deposit", "{}"), 423, "not_applied", "fraud"));
  CAF_CHECK(request(2, "GET", "/v1/actors/account/bob").content.at("state").is_null());
  auto id = request(2, "GET", "/v1/actor-problems").content.at("problems").at(0).at("id").get<std::string>();
  CAF_CHECK(fails(request(2, "POST", "/v1/actor-problems/" + id + "/retry", {}, as("write")), 403, "not_applied",
                  "administer"));
  CAF_CHECK(fails(repair("destroy/account/ann?version=0"), 409, "not_applied", "version_conflict"));
  CAF_CHECK(fails(repair("destroy/account/ann", R"({"version":0})"), 400, "not_applied", "no body"));
  CAF_CHECK(fails(repair("set/account/cy?version=0", R"({"secret":1})"), 400, "not_applied", "secret"));
  for (const auto* wrong :
       {"destroy/account/ann?version=", "purge/account/ann?receiver=bob", "purge/account/ann?receiver=account/",
        "set/account/ann", "send/account/ann?message=freeze", "suspend/acount", "suspend/acount/ann"})
    CAF_CHECK_EQUAL(repair(wrong).status, 400);
  for (const auto* unconfirmed :
       {"destroy account ann", "purge account ann", "suspend account", "set account ann {} --if-version 0"})
    CAF_CHECK(ends(2, "--yes", unconfirmed));
  CAF_CHECK(ends(2, "empty", "suspend account '' --yes"));
  CAF_CHECK(ends(1, "version", "destroy account ann --if-version 0 --yes"));
  CAF_CHECK(ends(1, "fraud", "send account bob freeze --idempotency-key k"));
  for (const auto* key : {"a", "a", "b", "c"})
    CAF_CHECK(
      ends(0, "", std::string{R"(send account ann transfer '{"to":"bob","cents":1}' --idempotency-key )"} + key));
  CAF_CHECK(ends(3, "key", "send account ann freeze --idempotency-key a"));
  CAF_CHECK(ends(0, "Purged 0 messages", "purge account ann --to account/cy --yes"));
  CAF_CHECK(ends(2, "--yes", "purge-effects account ann") && ends(2, "--yes", "purge-timers account ann"));
  CAF_CHECK(ends(0, "Purged 0 effects", "purge-effects account ann --yes"));
  CAF_CHECK_EQUAL(repair("purge_effects/account/ann?after=z").status, 400);
  CAF_CHECK(ends(0, "Purged 1 message; more remain", "purge account ann --count 1 --yes"));
  CAF_CHECK_EQUAL(repair("purge/account/ann").content.at("possibly_delivered").size(), 2u);
  CAF_CHECK(request(2, "GET", "/v1/actors/account/ann").content["state"]["balance"] == 6);
  CAF_CHECK(has_audit_line("success", "set/account/ann?version=0")
            && has_audit_line("invalid_argument", "set/account/cy"));
  std::lock_guard guard{mutex};
  for (const auto& line : audit_lines)
    CAF_CHECK(!test::contains(line, "secret") && !test::contains(line, "balance") && !test::contains(line, "cents"));
}

CAF_TEST(each view shows dead letters and the code of the page retries them after a failover) {
  make_dead_letters(3);
  nodes[0].stop_now();
  test::shell_result shown;
  CAF_REQUIRE(test::eventually([&] { return (shown = shell("kommanderctl status")).says("Dead letters of account"); }));
  CAF_CHECK(shown.says("Metrics of \"durable\"") && shown.says("DEAD LETTERS"));
  CAF_CHECK(test::eventually([&] {
    auto run_stats = json::parse(shell("kommanderctl status --json").output).at("metrics").at("durable").at(0);
    return run_stats.at("type") == "account" && run_stats.at("actors") == 2 && run_stats.at("dead_letters") == 3;
  }));
  CAF_CHECK(request(1, "GET", "/v1/status").content["metrics"][0]["rows"][0]["key"] == "account");
  CAF_CHECK(test::eventually(
    [&] { return request(1, "GET", "/v1/cluster").content["metrics"][0]["rows"][0]["values"][9] == 3; }));
  CAF_REQUIRE(request(1, "POST", "/v1/actors/account/bob/freeze", R"({"on":false})").status == 200);
  CAF_CHECK((retry_dead_letters({nodes[2].node, std::chrono::seconds{30}}).value() == 3));
  CAF_CHECK(
    test::eventually([&] { return request(2, "GET", "/v1/actors/account/bob").content["state"]["balance"] == 30; }));
}

CAF_TEST_FIXTURE_SCOPE_END()
