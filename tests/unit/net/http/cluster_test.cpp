/// Three nodes: the view of the whole cluster from any node, and a lost majority.
#define CAF_SUITE http
#include <caf/test/unit_test.hpp>

#include "tests/support/eventually.hpp"
#include "tests/unit/net/http/support.hpp"

using namespace http_test;

namespace {

struct fixture {
  std::vector<std::unique_ptr<web_node>> nodes;

  fixture() {
    std::string members;
    std::vector<std::uint16_t> ports;
    for (auto i = 1; i <= 3; ++i) {
      ports.push_back(free_port());
      members += (i > 1 ? ",n" : "n") + std::to_string(i) + "@127.0.0.1:" + std::to_string(ports.back());
    }
    for (auto i = 1; i <= 3; ++i) {
      auto settings = raft_config::quick();
      settings.node_name = "n" + std::to_string(i);
      settings.initial_members = members;
      settings.initial_partitions = 6;
      nodes.push_back(std::make_unique<web_node>(settings));
      CAF_REQUIRE_EQUAL(nodes.back()->failure, "");
    }
    for (const auto& node : nodes)
      CAF_REQUIRE(node->is_up());
  }

  web_response get_from(std::size_t i, const std::string& path) {
    httplib::Client client{"127.0.0.1", nodes[i]->port};
    client.set_read_timeout(30);
    return get(client, path);
  }

  web_response post_to(std::size_t i, const std::string& path, const json& body) {
    httplib::Client client{"127.0.0.1", nodes[i]->port};
    client.set_read_timeout(30);
    return post(client, path, body);
  }
};

} // namespace

CAF_TEST_FIXTURE_SCOPE(cluster_tests, fixture)

CAF_TEST(each node shows and changes the whole cluster) {
  for (std::size_t i = 0; i < 3; ++i) {
    auto sees_all = [&] {
      auto seen = get_from(i, "/v1/cluster").content;
      return seen.is_object() && count_findings(seen["findings"]) == 0 && seen["members"].size() == 3
             && seen["partitions"]["leader"].size() == 7;
    };
    CAF_CHECK(test::eventually(sees_all));
  }
  for (std::size_t i = 0; i < 3; ++i) {
    auto target = "n" + std::to_string(i + 1);
    auto moved = [&] { return post_to((i + 1) % 3, "/v1/partitions/1/transfer", {{"target", target}}).status == 200; };
    CAF_CHECK(test::eventually(moved));
    auto leads = [&] {
      auto partition = get_from((i + 2) % 3, "/v1/partitions/1").content;
      for (const auto& replica : partition["members"])
        if (replica["node"] == target && replica["role"] == "leader")
          return true;
      return false;
    };
    CAF_CHECK(test::eventually(leads));
  }
  auto status = get_from(0, "/v1/status?node=n3").content;
  CAF_CHECK(status["node"] == "n3");
  CAF_CHECK_EQUAL(status["partitions"].size(), 7u);
}

CAF_TEST(any node drains another one) {
  CAF_REQUIRE(test::eventually([&] {
    return post_to(0, "/v1/partitions/1/transfer", {{"target", "n2"}}).status == 200;
  }));
  CAF_REQUIRE(test::eventually([&] { return get_from(1, "/v1/status").content["partitions"][1]["quiesced"] == true; }));
  CAF_REQUIRE(test::eventually([&] { return post_to(0, "/v1/members/n2/drain", json::object()).status == 200; }));
  CAF_CHECK(get_from(1, "/v1/status").content["partitions"][1]["role"] != "leader");
  CAF_CHECK_EQUAL(post_to(0, "/v1/members/n9/drain", json::object()).status, 404);
}

CAF_TEST(with a dead member the others are ready but cannot stop) {
  CAF_REQUIRE(test::eventually([&] { return get_from(0, "/readyz?can_stop").status == 200; }));
  CAF_CHECK(get_from(0, "/v1/diagnosis?without=n2&without=n3").content["without"]["can_stop"] == false);
  CAF_CHECK_EQUAL(get_from(0, "/v1/diagnosis?without=n9").status, 404);
  nodes[2]->stop_now();
  CAF_CHECK(
    test::eventually([&] { return get_from(0, "/readyz?can_stop").text.find("n3 is down") != std::string::npos; }));
  CAF_CHECK_EQUAL(get_from(0, "/readyz?can_stop").status, 503);
  CAF_CHECK(test::eventually([&] { return get_from(0, "/readyz").status == 200; }));
  CAF_CHECK(test::eventually([&] {
    auto found = get_from(1, "/v1/diagnosis").content;
    return found["takes_writes"] == true && found["findings"][0]["code"] == "member_down";
  }));
}

CAF_TEST(the console shows a dead member with its time and its degraded partitions) {
  json seen;
  auto tolerates = [&](int failures) {
    return test::eventually([&] {
      seen = get_from(0, "/v1/cluster").content;
      return seen.is_object() && seen["summary"]["tolerates"] == failures;
    });
  };
  CAF_REQUIRE(tolerates(1));
  CAF_CHECK(seen["name"] == "default" && seen["versions"].size() == 1);
  CAF_CHECK(seen["members"][2]["http_address"] == to_string(nodes[2]->where()));
  CAF_CHECK(seen["members"][2]["uptime_ms"].is_number() && seen["members"][2]["down_since_ms"].is_null());
  CAF_CHECK(
    test::eventually([&] { return get_from(0, "/v1/risk?action=stop&member=n2").content["verdict"] == "safe"; }));
  nodes[2]->stop_now();
  CAF_CHECK(test::eventually(
    [&] { return tolerates(0) && seen["members"][2]["health"] == "down" && seen["summary"]["degraded"] == 7; }));
  auto dead = seen["members"][2];
  CAF_CHECK(dead["down_since_ms"].is_number() && dead["down_since_ms"] <= seen["time_ms"]
            && dead["uptime_ms"].is_null());
  CAF_CHECK(seen["summary"]["state"] == "degraded" && seen["partitions"]["missing"][1] == json::array({2}));
  auto events = get_from(0, "/v1/timeline").content["events"];
  CAF_CHECK(std::ranges::any_of(events, [](const json& x) { return x["text"] == "n3 is down."; }));
  CAF_CHECK(get_from(0, "/v1/timeline?after=1000000").content["events"].empty());
  auto risk = get_from(0, "/v1/risk?action=stop&member=n2").content;
  CAF_CHECK(risk["verdict"] == "dangerous" && risk["confirm"] == "n2");
}

CAF_TEST(a risk request must have exactly the parameters of its action) {
  for (const auto* query : {"", "action=burn", "action=merge&partition=1", "action=stop&member=n2&partition=1",
                            "action=split&partition=x", "action=replication"})
    CAF_CHECK_EQUAL(get_from(0, std::string{"/v1/risk?"} + query).status, 400);
  CAF_CHECK_EQUAL(get_from(0, "/v1/risk?action=stop&member=n9").status, 404);
  CAF_CHECK_EQUAL(get_from(0, "/v1/risk?action=replication&factor=3").status, 200);
}

CAF_TEST(each node shows the audit lines of all members and names those that are missing) {
  CAF_REQUIRE(test::eventually([&] { return post_to(1, "/v1/replication-factor", {{"factor", 3}}).status < 300; }));
  CAF_CHECK(call(nodes[1]->node, get_status{})->audit.empty());
  nodes[2]->stop_now();
  json found;
  CAF_REQUIRE(test::eventually([&] { return !(found = get_from(0, "/v1/audit").content)["lines"].empty(); }));
  CAF_CHECK(found["lines"][0]["node"] == "n2" && found["missing"] == json::array({"n3"}));
  CAF_CHECK(found["lines"][0]["request"].get<std::string>().starts_with("POST /v1/replication-factor"));
}

CAF_TEST(a request of an earlier term gets a conflict at each node) {
  constexpr partition_id one{1};
  auto term = [&] { return call(nodes[0]->node, wait_for_leader{one})->term.value(); };
  json body{{"key", "k"}, {"payload", "k"}, {"expected_term", term()}};
  for (auto i = 0; route_key(body["key"].get<std::string>()) > key_hash_max / 8; ++i) // a key of partition 1
    body["key"] = std::to_string(i);
  for (const auto* target : {"n1", "n2"})
    CAF_REQUIRE(test::eventually([&] {
      return post_to(0, "/v1/partitions/1/transfer", {{"target", target}}).status == 200;
    }));
  for (const auto* path : {"/v1/partitions/1/propose", "/v1/partitions/1/query"})
    for (std::size_t i = 0; i < 3; ++i) {
      auto late = post_to(i, path, body);
      CAF_CHECK(late.status == 409 && late.content["code"] == "term_changed");
    }
  CAF_CHECK(test::eventually([&] {
    body["expected_term"] = term();
    return post_to(2, "/v1/partitions/1/propose", body).status == 200;
  }));
}

CAF_TEST(without a majority a node is not ready and says why) {
  CAF_REQUIRE(test::eventually([&] { return get_from(0, "/readyz").status == 200; }));
  nodes[1]->stop_now();
  nodes[2]->stop_now();
  CAF_CHECK(test::eventually([&] { return get_from(0, "/readyz").status == 503; }));
  CAF_CHECK(test::eventually([&] {
    return get_from(0, "/readyz").text.find("[-] partition 1 has no leader: a majority of its replicas must be running")
           != std::string::npos;
  }));
  CAF_CHECK_EQUAL(get_from(0, "/livez").status, 200);
  json seen;
  CAF_CHECK(test::eventually([&] {
    seen = get_from(0, "/v1/cluster").content;
    return seen.is_object() && count_findings(seen["findings"]) == 3 && seen["partitions"]["health"][1] == 8;
  }));
  CAF_MESSAGE(seen["findings"].dump(2));
  CAF_CHECK(seen["health_names"][8] == "no_majority" && seen["partitions"]["rate"][1].is_null());
  CAF_CHECK(seen["summary"]["state"] == "down" && seen["summary"]["tolerates"].is_null());
  CAF_CHECK(test::eventually([&] {
    auto history = get_from(0, "/v1/history").content;
    return history["unavailable"].back() == 7 && history["rate"].back().is_null() && history["p99_us"].back().is_null();
  }));
  CAF_CHECK(get_from(0, "/v1/risk?action=split&partition=1").content["verdict"] == "impossible");
  CAF_CHECK(seen["findings"][0]["text"].get<std::string>().find("n2 and n3") != std::string::npos);
  CAF_CHECK(get_from(0, "/v1/partitions/1").content["events"][0]["text"] == "There is no leader.");
  // Partition 3 owns the key. Any other one may reject it without a majority.
  auto rejected = post_to(0, "/v1/partitions/3/propose", {{"payload", "x"}, {"key", "k"}, {"timeout_ms", 300}});
  CAF_MESSAGE(rejected.text);
  CAF_CHECK(rejected.status == 503 || rejected.status == 504);
}

CAF_TEST_FIXTURE_SCOPE_END()
