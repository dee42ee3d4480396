/// `/openapi.json` against the responses of all routes of the library, at three nodes.
#define CAF_SUITE http_openapi
#include <caf/test/unit_test.hpp>

#include "tests/support/openapi.hpp"
#include "tests/unit/net/http/raw_http_client.hpp"

using namespace http_test;

namespace {

constexpr std::chrono::milliseconds retry_pause{50};

struct fixture {
  std::vector<std::unique_ptr<web_node>> nodes = three_nodes();
  httplib::Client client{"127.0.0.1", nodes[0]->port};
  test::openapi described{get(client, "/openapi.json").text};

  fixture() {
    client.set_read_timeout(60);
    for (const auto& node : nodes)
      CAF_REQUIRE(node->is_up());
  }

  web_response checked(const std::string& method, const std::string& path, web_response response) {
    CAF_CHECK_EQUAL(described.check(method, path, response.status, response.type, response.text), "");
    return response;
  }

  /// Retries a request until it has the status, and checks each response.
  json read(const std::string& path, int status = 200) {
    web_response last;
    test::eventually([&] { return (last = checked("GET", path, get(client, path))).status == status; }, test::timeout,
                     retry_pause);
    CAF_CHECK_EQUAL(path + " " + std::to_string(last.status), path + " " + std::to_string(status));
    return last.content;
  }

  json write(const std::string& path, const json& body = json::object(), int status = 200) {
    web_response last;
    test::eventually([&] { return (last = checked("POST", path, post(client, path, body))).status == status; },
                     test::timeout, retry_pause);
    CAF_CHECK_EQUAL(last.status == status ? "" : path + " " + last.text, "");
    return last.content;
  }

  void open_stream(const std::string& path) {
    web_response head;
    client.Get(
      path,
      [&](const httplib::Response& found) {
        head = {found.status, found.get_header_value("Content-Type"), {}, {}};
        return false;
      },
      [](const char*, std::size_t) { return false; });
    CAF_CHECK_EQUAL(checked("GET", path, head).status, 200);
  }

  void use_the_log(const std::string& at) {
    json manual{{"key", "k"}, {"payload", "x"}, {"auto_commit", false}};
    auto decision = [&] { return json{{"key", "k"}, {"ticket", write(at + "/propose", manual)["ticket"]}}; };
    write(at + "/commit", decision());
    auto dropped = decision();
    write(at + "/rollback", dropped);
    CAF_CHECK(checked("POST", at + "/commit", post(client, at + "/commit", dropped)).status >= 400);
    manual["payload"] = "forbidden";
    write(at + "/commit", decision(), 422);
    write(at + "/propose", {{"key", "k"}, {"payloads_base64", {"/wD+", "eA=="}}});
    write(at + "/propose", {{"key", "k"}, {"payloads", {"forbidden", "x"}}}, 422);
    write(at + "/query", {{"key", "k"}});
  }

  void change_partitions() {
    const json waits{{"timeout_ms", 30'000}};
    auto split = write("/v1/partitions/1/split", waits);
    auto id = split["partition"];
    CAF_CHECK(read("/v1/operations/" + split["operation"].dump())["over"] == true);
    write("/v1/partitions/1/merge", {{"source", id}, {"timeout_ms", 30'000}});
    write("/v1/partitions/" + write("/v1/partitions", waits)["partition"].dump() + "/remove", waits);
    write("/v1/partitions/1/replication-factor", {{"factor", 3}, {"timeout_ms", 30'000}});
    write("/v1/replication-factor", {{"factor", 3}, {"timeout_ms", 30'000}});
    CAF_CHECK(checked("POST", "/v1/operations/999/cancel", post(client, "/v1/operations/999/cancel", waits)).status
              >= 400);
    write("/v1/partitions/1/transfer", {{"target", "n1"}});
    write("/v1/partitions/1/step-down");
    write("/v1/partitions/1/transfer", {{"target", "n2"}});
    write("/v1/partitions/1/reseed");
    checked("POST", "/v1/erase", post(client, "/v1/erase", {{"timeout_ms", 1}}));
    write("/v1/members/n1/drain");
    write("/v1/partitions/1/preferred-leader", {{"node", "n2"}});
    write("/v1/preferred-leader");
  }
};

} // namespace

CAF_TEST_FIXTURE_SCOPE(openapi_tests, fixture)

CAF_TEST(each route of the library responds as the document says) {
  use_the_log("/v1");
  use_the_log("/v1/partitions/1");
  for (const auto* path : {"/v1/events", "/v1/hold", "/v1/partitions/1/log?from=1", "/v1/partitions/1/state"})
    open_stream(path);
  read("/v1/partitions/1/digest");
  write("/v1/backups", {{"time_ms", 1}});
  write("/v1/archives", {{"name", "a"}});
  write("/v1/archives/a", {{"positions", "0=1,1=1"}, {"time_ms", 1}});
  open_stream("/v1/partitions/1/archives/a?from=1");
  change_partitions();
  for (const auto* path :
       {"/", "/console/main.js", "/openapi.json", "/livez", "/readyz?verbose", "/metrics", "/v1/cluster", "/v1/status",
        "/v1/status?node=n2", "/v1/members", "/v1/diagnosis?without=n2", "/v1/partitions", "/v1/partitions/0",
        "/v1/partitions/1", "/v1/operations", "/v1/whoami", "/v1/settings"})
    read(path);
  read("/v1/partitions/99", 404);
  read("/v1/operations/999", 404);
  read("/v1/risk?action=remove_partition&partition=1");
  read("/v1/risk?action=transfer&partition=1&member=n3");
  read("/v1/status?nod=n2", 400);
  for (auto on : {true, false})
    write("/v1/members/n3/maintenance", {{"on", on}});
  nodes[2]->stop_now();
  read("/readyz?can_stop", 503);
  CAF_CHECK(test::eventually([&] { return !read("/v1/diagnosis")["findings"].empty(); }));
  read("/v1/partitions/1");
  CAF_CHECK(test::eventually([&] { return read("/v1/cluster")["summary"]["members_up"] == 2; }));
  for (const auto* path : {"/v1/history", "/v1/timeline", "/v1/audit"})
    read(path);
  write("/v1/members/n3/remove");
  write("/v1/members/n3/admit");
  checked("POST", "/v1/leave", post(client, "/v1/leave", json::object()));
  CAF_CHECK_EQUAL(caf::deep_to_string(described.unchecked()), "[]");
}

CAF_TEST(the comparison finds each kind of difference) {
  auto differs = [&](int status, const std::string& type, const json& body) {
    return !described.check("POST", "/v1/leave", status, type, body.dump()).empty();
  };
  CAF_CHECK(!differs(200, "application/json", {{"code", "success"}}));
  CAF_CHECK(differs(201, "application/json", {{"code", "success"}}));
  CAF_CHECK(differs(200, "text/plain", {{"code", "success"}}));
  CAF_CHECK(differs(200, "application/json", {{"code", 1}}));
  CAF_CHECK(differs(200, "application/json", {{"code", nullptr}}));
  CAF_CHECK(differs(200, "application/json", {{"version", 1}}));
  CAF_CHECK(differs(200, "application/json", {{"code", "success"}, {"other", 1}}));
  CAF_CHECK(!described.check("GET", "/v1/leave", 200, "application/json", "{}").empty());
}

CAF_TEST_FIXTURE_SCOPE_END()
