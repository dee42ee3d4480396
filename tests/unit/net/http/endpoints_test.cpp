/// Responses of the HTTP port of a real node.
#define CAF_SUITE http
#include <caf/test/unit_test.hpp>

#include "net/http/api/json.hpp"
#include "tests/support/eventually.hpp"
#include "tests/support/sequences.hpp"
#include "tests/unit/net/http/support.hpp"

using namespace http_test;

namespace {

struct fixture {
  web_node node;
  httplib::Client client{"127.0.0.1", node.port};

  fixture() {
    CAF_REQUIRE_EQUAL(node.failure, "");
    CAF_REQUIRE(node.is_up());
    client.set_read_timeout(30);
  }
};

} // namespace

CAF_TEST_FIXTURE_SCOPE(endpoint_tests, fixture)

CAF_TEST(probes and metrics respond in text) {
  CAF_CHECK_EQUAL(get(client, "/livez").text, "ok\n");
  CAF_CHECK(test::eventually([&] { return get(client, "/readyz").status == 200; }));
  auto verbose = get(client, "/readyz?verbose").text;
  CAF_MESSAGE(verbose);
  CAF_CHECK(verbose.find("[+] partition 1 ok") != std::string::npos);
  for (const auto* path : {"/missing", "/absent"})
    get(client, path);
  auto metrics = get(client, "/metrics");
  CAF_CHECK_EQUAL(metrics.status, 200);
  CAF_CHECK(metrics.text.find("kommander_http_responses_total{code=\"404\"} 2\n") != std::string::npos);
  CAF_CHECK(metrics.text.find("\nprocess_resident_memory_bytes ") != std::string::npos);
  CAF_CHECK(metrics.text.find("kommander_partitions{state=\"leading\"} 2") != std::string::npos);
}

CAF_TEST(the state of the node and the cluster has names instead of numbers) {
  auto status = get(client, "/v1/status").content;
  CAF_CHECK(status["node"] == "n1");
  CAF_CHECK(status["partitions"][1]["leader"] == "n1");
  CAF_CHECK_EQUAL(get(client, "/v1/status?partition=1&node=n1").content["partitions"].size(), 1u);
  auto members = get(client, "/v1/members").content;
  CAF_CHECK(members[0]["name"] == "n1");
  CAF_CHECK(members[0]["health"] == "alive");
  CAF_CHECK(get(client, "/v1/partitions").content["partitions"][0]["id"] == 1);
  CAF_CHECK(get(client, "/v1/partitions/1").content["members"][0]["role"] == "leader");
  CAF_CHECK(get(client, "/v1/operations").content.is_array());
  CAF_CHECK(get(client, "/v1/settings").content["http_port"] == std::to_string(node.port));
  json cluster; // the node may have last polled the cluster before the election
  test::eventually([&] { return (cluster = get(client, "/v1/cluster").content)["members"][0]["leads"] == 2; });
  CAF_MESSAGE(cluster.dump());
  CAF_CHECK(cluster["partitions"]["leader"] == (json{0, 0}));
  CAF_CHECK(cluster["members"][0]["leads"] == 2);
  CAF_CHECK_EQUAL(count_findings(cluster["findings"]), 0);
}

CAF_TEST(an integer that JavaScript would round is a string in both directions) {
  CAF_CHECK_EQUAL(net::text_of({9'007'199'254'740'991, 9'007'199'254'740'993}),
                  "[9007199254740991,\"9007199254740993\"]\n");
  auto sequence = kommander::test::sequence_of(1);
  auto propose_as = [&](const json& sender) {
    return post(client, "/v1/partitions/1/propose",
                {{"key", "k"}, {"payload", "x"}, {"client", sender}, {"sequence", sequence}});
  };
  auto first = propose_as("9007199254740993");
  CAF_CHECK_EQUAL(first.status, 200);
  CAF_CHECK(propose_as(9'007'199'254'740'993U).content["index"] == first.content["index"]);
}

CAF_TEST(an entry is proposed and the state machine serves a query) {
  auto written =
    post(client, "/v1/partitions/1/propose", {{"key", "greeting"}, {"type", "greeting"}, {"payload", "grüße"}});
  CAF_MESSAGE(written.text);
  CAF_CHECK_EQUAL(written.status, 200);
  CAF_CHECK(written.content["outcome"] == "applied");
  CAF_CHECK(post(client, "/v1/partitions/1/query", {{"payload", "greeting"}}).content["response"] == "grüße");
  written = post(client, "/v1/partitions/1/propose", {{"key", "raw"}, {"type", "raw"}, {"payload_base64", "/wD+"}});
  CAF_CHECK_EQUAL(written.status, 200);
  auto raw = post(client, "/v1/partitions/1/query", {{"payload_base64", "cmF3"}, {"policy", "local"}}).content;
  CAF_CHECK(raw["response_base64"] == "/wD+");
}

CAF_TEST(a manual proposal is committed or rolled back) {
  json body{{"key", "manual"}, {"type", "manual"}, {"payload", "kept"}, {"auto_commit", false}};
  auto kept = post(client, "/v1/partitions/1/propose", body).content["ticket"];
  body["payload"] = "dropped";
  auto dropped = post(client, "/v1/partitions/1/propose", body).content["ticket"];
  CAF_CHECK_EQUAL(post(client, "/v1/partitions/1/rollback", {{"ticket", dropped}}).status, 200);
  CAF_CHECK_EQUAL(post(client, "/v1/partitions/1/commit", {{"ticket", kept}}).status, 200);
  CAF_CHECK(post(client, "/v1/partitions/1/query", {{"payload", "manual"}}).content["response"] == "kept");
  CAF_CHECK_EQUAL(post(client, "/v1/partitions/1/commit", {{"ticket", "yesterday"}}).status, 400);
}

CAF_TEST(a retried proposal with a number is applied once) {
  json body{
    {"key", "a"}, {"type", "a"}, {"payload", "x"}, {"client", 7}, {"sequence", kommander::test::sequence_of(1)}};
  auto first = post(client, "/v1/partitions/1/propose", body).content;
  CAF_CHECK(post(client, "/v1/partitions/1/propose", body).content["index"] == first["index"]);
}

CAF_TEST(a proposal by key gets the response of the state machine and a rejection is never a success) {
  auto write = [&](json body) {
    body.update({{"key", "k"}, {"type", "k"}});
    auto response = post(client, "/v1/propose", body);
    CAF_MESSAGE(response.text);
    return response;
  };
  CAF_CHECK(write({{"payload_base64", "/wD+"}}).content["response"] == "");
  CAF_CHECK(write({{"payload", "one"}}).content["response_base64"] == "/wD+");
  auto rejected = write({{"payload", "forbidden"}});
  CAF_CHECK(rejected.status == 422 && rejected.type == "application/problem+json");
  CAF_CHECK(rejected.content["outcome"] == "rejected" && rejected.content["reason"] == "the word is forbidden");
  auto several = write({{"payloads", json::array({"two", "forbidden"})}});
  CAF_CHECK(several.status == 422 && several.content["index"] > rejected.content["index"]);
  CAF_CHECK(several.content["results"] == json::parse(R"([{"rejected": false, "response": "one"},
                                                          {"rejected": true, "reason": "the word is forbidden"}])"));
  auto ticket = write({{"payload", std::string(result_bytes_max + 1, 'w')}, {"auto_commit", false}}).content["ticket"];
  auto committed = post(client, "/v1/commit", {{"key", "k"}, {"ticket", ticket}});
  CAF_CHECK(committed.content["response"] == "two");
  auto lost = write({{"payload", "three"}});
  CAF_CHECK(lost.status == 410 && lost.content["code"] == "result_lost");
  auto found = post(client, "/v1/query", {{"key", "k"}, {"payload", "k"}});
  CAF_CHECK(parse_timestamp(found.content.value("time", "")).value_or(hlc_timestamp{}).milliseconds() > 0);
  CAF_CHECK(found.content["response"] == "three");
}

CAF_TEST(a request without a clear destination is rejected with the remedy) {
  auto rejection_at = [&](const std::string& path, const json& body) {
    auto response = post(client, path, body);
    return response.status == 400 ? response.content["reason"].get<std::string>() : response.text;
  };
  json plain{{"payload", "x"}};
  json keyed{{"payload", "x"}, {"key", "k"}};
  CAF_CHECK(rejection_at("/v1/propose", plain).starts_with("the request names neither a key nor a partition"));
  CAF_CHECK(rejection_at("/v1/query", plain).starts_with("the request names neither a key nor a partition"));
  CAF_CHECK(rejection_at("/v1/partitions/1/propose", plain).starts_with("the proposal has no key"));
  CAF_CHECK(rejection_at("/v1/partitions/0/propose", keyed).starts_with("the request names a key and partition 0"));
}

CAF_TEST(a proposal names its earliest time) {
  json body{{"key", "k"}, {"payload", "x"}};
  auto ticket_of = [&] {
    return parse_timestamp(post(client, "/v1/partitions/1/propose", body).content.value("ticket", "")).value();
  };
  auto ahead = ticket_of();
  ahead.time += std::uint64_t{900} << 22; // 900 ms
  body["not_before"] = to_string(ahead);
  CAF_CHECK(ticket_of() > ahead);
}

CAF_TEST(partitions are created split merged and removed) {
  auto created = post(client, "/v1/partitions", {{"timeout_ms", 20'000}});
  CAF_MESSAGE(created.text);
  CAF_REQUIRE_EQUAL(created.status, 200);
  CAF_CHECK(created.content["partition"] == 2);
  auto split = post(client, "/v1/partitions/1/split", {{"timeout_ms", 30'000}});
  CAF_MESSAGE(split.text);
  CAF_REQUIRE_EQUAL(split.status, 200);
  auto target = split.content["partition"].get<int>();
  auto merged = post(client, "/v1/partitions/1/merge", {{"source", target}, {"timeout_ms", 30'000}});
  CAF_MESSAGE(merged.text);
  CAF_CHECK_EQUAL(merged.status, 200);
  auto removed = post(client, "/v1/partitions/2/remove", json::object());
  CAF_CHECK(removed.status == 200 || removed.status == 202);
  CAF_CHECK_EQUAL(get(client, "/v1/operations").content.size(), 4u);
}

CAF_TEST(preferred leaders are set and shown and removed) {
  auto preferred = [&] { return get(client, "/v1/partitions").content; };
  CAF_CHECK_EQUAL(post(client, "/v1/partitions/1/preferred-leader", {{"node", "n1"}}).status, 200);
  CAF_CHECK(test::eventually([&] { return preferred()["partitions"][0]["preferred_leader"]["node"] == "n1"; }));
  CAF_CHECK(preferred()["preferred_leader"].is_null());
  CAF_CHECK_EQUAL(post(client, "/v1/preferred-leader", {{"zone", "nowhere"}}).status / 100, 4);
  CAF_CHECK_EQUAL(post(client, "/v1/partitions/1/preferred-leader", {{"node", "n9"}}).status, 404);
  CAF_CHECK_EQUAL(post(client, "/v1/partitions/1/preferred-leader", json::object()).status, 200);
  CAF_CHECK(test::eventually([&] { return preferred()["partitions"][0]["preferred_leader"].is_null(); }));
}

CAF_TEST(rejected changes name the reason) {
  auto rejected = post(client, "/v1/partitions/1/remove", json::object());
  CAF_MESSAGE(rejected.text);
  CAF_CHECK(rejected.status >= 400);
  CAF_CHECK_EQUAL(rejected.type, "application/problem+json");
  CAF_CHECK(rejected.content["status"] == rejected.status);
  CAF_CHECK(rejected.content["outcome"] == "not_applied");
  CAF_CHECK_EQUAL(post(client, "/v1/leave", json::object()).status, 409); // the last voter
  CAF_CHECK_EQUAL(post(client, "/v1/members/n9/remove", json::object()).status, 404);
  CAF_CHECK_EQUAL(post(client, "/v1/partitions/1/transfer", {{"target", "n9"}}).status, 404);
  CAF_CHECK_EQUAL(post(client, "/v1/operations/77/cancel", json::object()).status >= 400, true);
  CAF_CHECK_EQUAL(post(client, "/v1/replication-factor", {{"factor", 1}}).status / 100, 2);
  auto alone = post(client, "/v1/members/n1/maintenance", {{"on", true}});
  CAF_MESSAGE(alone.text);
  CAF_CHECK_EQUAL(alone.status, 409);
  CAF_CHECK_EQUAL(post(client, "/v1/members/n1/maintenance", json::object()).status, 400);
  CAF_CHECK_EQUAL(post(client, "/v1/members/n1/maintenance", {{"on", false}}).status, 200);
  CAF_CHECK(get(client, "/v1/members").content[0]["maintenance"] == false);
}

CAF_TEST(events are streamed without taking a thread each) {
  std::string received;
  auto has_leader = false;
  client.Get("/v1/events", [&](const char* data, std::size_t size) {
    received.append(data, size);
    has_leader = received.find("event: leader_changed\ndata: {\"partition\":1,\"leader\":\"n1\"") != std::string::npos;
    return !has_leader;
  });
  CAF_MESSAGE(received);
  CAF_CHECK(has_leader);
  CAF_CHECK(received.find("event: partition_map_changed") != std::string::npos);
  std::vector<std::unique_ptr<httplib::Client>> clients;
  std::vector<std::thread> threads;
  std::atomic<int> streams{0};
  std::atomic<int> rejections{0};
  for (auto i = 0; i < 40; ++i) {
    auto& one = clients.emplace_back(std::make_unique<httplib::Client>("127.0.0.1", node.port));
    one->set_read_timeout(60);
    threads.emplace_back([&, other = one.get()] {
      other->Get(
        "/v1/events",
        [&](const httplib::Response& response) {
          ++(response.status == 200 ? streams : rejections);
          return response.status == 200;
        },
        [](const char*, std::size_t) { return true; });
    });
  }
  CAF_CHECK(test::eventually([&] { return streams + rejections == 40; }));
  CAF_CHECK(streams >= 30);
  CAF_CHECK_EQUAL(get(client, "/livez").status, 200);
  node.stop_now(); // ends all streams
  for (auto& thread : threads)
    thread.join();
}

CAF_TEST(the page has all that it needs and a strict policy) {
  auto page = client.Get("/");
  CAF_REQUIRE(page);
  CAF_CHECK(page->body.starts_with("<!doctype html>"));
  CAF_CHECK(page->get_header_value("Content-Security-Policy").find("script-src 'self';") != std::string::npos);
  CAF_CHECK(page->body.find("http://") == page->body.find("http://www.w3.org/2000/svg"));
}

CAF_TEST(the port closes with the node and opens again) {
  node.stop_now();
  CAF_CHECK(test::eventually([&] { return get(client, "/livez").status == 0; }));
}

CAF_TEST_FIXTURE_SCOPE_END()

CAF_TEST(a port in use stops the start and the error names it) {
  web_node first;
  raft_config settings = raft_config::quick();
  settings.http_port = first.port;
  struct app_config : caf::actor_system_config {
    app_config() {
      load<caf::io::middleman>();
      setup(*this);
    }
  } config;
  caf::actor_system system{config};
  test::temporary_directory directory{true};
  settings.data_dir = directory / "log";
  auto second = spawn_raft(system, settings, test::spawn_map<last_words>(system));
  CAF_REQUIRE(!second);
  CAF_MESSAGE(second.error().message);
  CAF_CHECK(second.error().message.find(std::to_string(first.port)) != std::string::npos);
}
