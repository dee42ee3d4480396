/// Three shop processes export one trace through opentelemetry-cpp. Built only with KOMMANDER_OPENTELEMETRY=ON.
#define CAF_SUITE process_tracing

#include "kommander/kommander.hpp"

#include <caf/test/unit_test.hpp>
#include <httplib.h>
#include <nlohmann/json.hpp>

#include "actors/durable/request_batch.hpp"
#include "tests/process/harness/test.hpp"

using namespace process_test;
using nlohmann::json;

namespace {

const std::string trace_id = "5b8aa5a2d2c872e8321cf37308d69df2", caller_span = "051581bf3cb55c13";

/// Receives OTLP, and is also the payment provider.
struct collector {
  collector() {
    server.Post("/v1/traces", [this](const httplib::Request& request, httplib::Response&) {
      std::scoped_lock lock{mutex};
      auto body = json::parse(request.body);
      for (auto span : body["resourceSpans"][0]["scopeSpans"][0]["spans"]) {
        for (const auto& each : span["attributes"])
          span[each["key"].get<std::string>()] = each["value"]["stringValue"];
        spans.emplace(span["name"].get<std::string>(), span);
      }
    });
    server.Post("/charge", [this](const httplib::Request& request, httplib::Response&) {
      std::scoped_lock lock{mutex};
      charge_header = request.get_header_value("traceparent");
    });
    listener = std::jthread{[this] { server.listen_after_bind(); }};
    eventually([this] { return server.is_running(); });
  }

  ~collector() {
    server.stop();
  }

  [[nodiscard]] std::string tree(const std::string& parent, const std::string& indent = "\n") const {
    std::string text;
    for (const auto& [name, span] : spans)
      if (span["parentSpanId"] == parent && span["traceId"] == trace_id)
        text += indent + name + " " + span.value("kommander.node", "") + " " + span.value("kommander.outcome", "")
                + tree(span.value("spanId", ""), indent + "  ");
    return text;
  }

  std::mutex mutex;
  std::multimap<std::string, json> spans;
  std::string charge_header;
  httplib::Server server;
  std::string address = "127.0.0.1:" + std::to_string(server.bind_to_any_port("127.0.0.1"));
  std::jthread listener;
};

/// Returns a name in the lower or upper half of the key space.
std::string name_in_half(const std::string& type, std::uint32_t half) {
  auto number = 17;
  while (kommander::durable::hash_of({type, std::to_string(number)}) / (kommander::hash_range{}.last / 2 + 1) != half)
    ++number;
  return std::to_string(number);
}

} // namespace

CAF_TEST(one trace shows a request and two actors on different nodes and an effect) {
  collector received;
  ::setenv("OTEL_EXPORTER_OTLP_ENDPOINT", ("http://" + received.address).c_str(), 1);
  ::setenv("OTEL_EXPORTER_OTLP_PROTOCOL", "http/json", 1);
  auto options = long_timeout_options(2);
  options.arguments.push_back("--payments=" + received.address);
  options.serves_http = true;
  options.application = KOMMANDER_SHOP;
  with_cluster(options, [&](cluster& servers, client& user) {
    CAF_CHECK(user.lead(0, 1) && user.lead(1, 2));
    httplib::Client http{servers.http_address(2).host, servers.http_address(2).port};
    http.set_read_timeout(std::chrono::minutes{1});
    auto post = [&](const std::string& path, const json& body = json::object(), const httplib::Headers& headers = {}) {
      auto response = http.Post("/v1/actors/" + path, headers, body.dump(), "application/json");
      CAF_CHECK(response && response->status / 100 == 2);
    };
    httplib::Headers traced{{"traceparent", "00-" + trace_id + "-" + caller_span + "-01"}};
    auto order = "order/" + name_in_half("order", 0), article = name_in_half("stock", 1);
    post("stock/" + article + "/fill", {{"pieces", 9}, {"cents_each", 50}}, {{"traceparent", "malformed"}});
    post(order + "/place?wait_ms=0", {{"article", article}, {"pieces", 2}, {"card", "secret"}}, traced);
    post(order + "/get_price");
    post(order + "/approve", json::object(), traced);
    post(order + "/get_outcome");
    for (auto node : servers.running()) // flushes
      CAF_CHECK(servers.terminate(node).has_value());
  });
  std::scoped_lock lock{received.mutex};
  CAF_CHECK_EQUAL(received.tree(caller_span), R"(
order.approve n1 success
  charge n1 success
  order.completed<charge> n1 success
order.place n1 accepted
  stock.take n2 success
    order.completed<take> n1 success)");
  CAF_REQUIRE(received.spans.size() == 6 && received.spans.contains("charge"));
  CAF_CHECK_EQUAL(received.charge_header,
                  "00-" + trace_id + "-" + received.spans.find("charge")->second.value("spanId", "") + "-01");
  CAF_CHECK(json(received.spans).dump().find("secret") == std::string::npos);
}
