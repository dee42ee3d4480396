/// Thousands of connections and streams at a real node, and clients that try to starve its probes.
#define CAF_SUITE http_load
#include <caf/test/unit_test.hpp>

#include <filesystem>

#include "tests/support/skip.hpp"
#include "tests/support/this_process.hpp"
#include "tests/unit/net/http/raw_http_client.hpp"

using namespace http_test;

namespace {

const std::string json_type = "Content-Type: application/json\r\n";

/// Both ends of the connections are in this process.
bool lacks_descriptors() {
  return test::skipped(test::raise_descriptors(12'288) < 12'288 ? "the limit of open files is below 12288" : "");
}

std::ptrdiff_t count_threads() {
  std::filesystem::directory_iterator all{"/proc/self/task"};
  return std::distance(begin(all), end(all));
}

void hold(std::size_t count, const raft_config& settings, const net::layer_factory* tls) {
  web_node node{settings};
  CAF_REQUIRE(node.is_up());
  auto threads = count_threads();
  raw_http_clients all;
  while (all.size() < count)
    CAF_REQUIRE_EQUAL(all.emplace_back(node.port, tls).ask("GET /v1/operations").status, 200);
  const std::string question = R"({"key": "k", "policy": "local", "timeout_ms": 60000})";
  for (auto& each : all) // all at the same time
    each.send(request_text("POST /v1/query", json_type, question));
  std::map<int, std::vector<raw_http_client*>> by_status;
  for (auto& each : all)
    by_status[each.response().status].push_back(&each);
  // If the port is faster than the state machine, the node reaches its limit of 3,500 open queries, and only then rejects.
  CAF_CHECK(by_status[200].size() >= std::min<std::size_t>(count, 3500));
  CAF_CHECK_EQUAL(by_status[200].size() + by_status[503].size(), all.size());
  for (auto* rejected : by_status[503])
    CAF_CHECK_EQUAL(rejected->ask("POST /v1/query", json_type, question).status, 200);
  CAF_CHECK_EQUAL(raw_http_client(node.port, tls).ask("GET /livez").status, 200);
  CAF_CHECK(count_threads() < threads + 16);
  node.stop_now();
  CAF_CHECK(std::ranges::all_of(all, [](raw_http_client& each) { return each.rest() == ""; }));
}

void probe(const web_node& node, const net::layer_factory* tls) {
  CAF_CHECK_EQUAL(raw_http_client(node.port, tls).ask("GET /livez").status, 200);
  CAF_CHECK(raw_http_client(node.port, tls).ask("GET /readyz").body.ends_with("ready\n"));
}

} // namespace

CAF_TEST(5000 connections get two responses each and end with the node) {
  if (!lacks_descriptors())
    hold(5000, raft_config::quick(), nullptr);
}

// Fewer connections, because 5,000 handshakes take a minute on a slow processor.
CAF_TEST(500 connections with TLS get two responses each and end with the node) {
  tls_setting tls;
  if (!lacks_descriptors())
    hold(500, tls.settings, tls.dialing.get());
}

CAF_TEST(1500 streams get their pieces and end with the node) {
  if (lacks_descriptors())
    return;
  reply_queue held;
  web_node node{raft_config::quick(), {route_of("GET", "/news", held.handler())}};
  CAF_REQUIRE(node.is_up());
  auto threads = count_threads();
  raw_http_clients all;
  std::vector<reply_ptr> replies;
  call_count sent, closed;
  while (all.size() < 1500) {
    all.emplace_back(node.port).send(request_text("GET /news"));
    replies.push_back(held.next());
    replies.back()->on_close(closed.callback());
    replies.back()->begin_stream({200, {}, "text/plain"});
    CAF_REQUIRE_EQUAL(all.back().head().status, 200);
  }
  for (std::size_t i = 0; i < all.size(); ++i)
    replies[i]->write(std::to_string(i), sent.callback());
  for (std::size_t i = 0; i < all.size(); ++i)
    CAF_REQUIRE(all[i].chunk() == std::to_string(i));
  CAF_CHECK(sent.reaches(all.size()));
  CAF_CHECK(count_threads() < threads + 16);
  probe(node, nullptr);
  CAF_CHECK_EQUAL(closed.now(), 0u);
  node.stop_now();
  CAF_CHECK(closed.reaches(all.size()));
  CAF_CHECK(!all.front().chunk()); // incomplete
}

CAF_TEST(clients without credentials starve neither probes nor streams) {
  tls_setting tls;
  web_node node{tls.settings};
  CAF_REQUIRE(node.is_up());
  raw_http_client idle{node.port, tls.dialing.get()};
  CAF_REQUIRE_EQUAL(idle.ask("GET /v1/members").status, 200);
  raw_http_clients outsiders;
  for (auto round = 0; round < 5; ++round) {
    for (auto i = 0; i < 10; ++i) {
      outsiders.emplace_back(node.port);
      outsiders.emplace_back(node.port).send("x\r\n\r\n..");
      outsiders.emplace_back(node.port, tls.dialing.get()); // only the first message of the handshake
      outsiders.emplace_back(node.port, tls.dialing.get()).send("x\r\n\r\n..");
      outsiders.emplace_back(node.port, tls.dialing.get()).send("GET /livez HT");
      outsiders.emplace_back(node.port, tls.dialing.get())
        .send(request_text("GET /readyz?can_stop") + request_text("GET /"));
    }
    probe(node, tls.dialing.get());
  }
  CAF_CHECK_EQUAL(idle.ask("GET /v1/members").status, 200);
}

CAF_TEST(changes that wait for a majority fill only their own thread pool) {
  auto nodes = three_nodes();
  CAF_REQUIRE(nodes[0]->is_up());
  nodes[1]->stop_now();
  nodes[2]->stop_now();
  // A leader fails its open changes when it steps down, which would make room in the pool.
  CAF_REQUIRE(test::eventually([&] {
    auto state = call(nodes[0]->node, get_partition_status{partition_id{0}});
    return state && state->role != raft_role::leader;
  }));
  raw_http_clients slow;
  while (slow.size() < 300)
    slow.emplace_back(nodes[0]->port).send(request_text("POST /v1/partitions", json_type, R"({"timeout_ms": 60000})"));
  probe(*nodes[0], nullptr); // all changes have arrived before its second request
  CAF_CHECK_EQUAL(raw_http_client{nodes[0]->port}.ask("GET /metrics").status, 200);
  auto rejected = raw_http_client{nodes[0]->port}.ask("POST /v1/leave", json_type);
  CAF_CHECK(rejected.status == 503 && rejected.body.find("too many requests of this kind") != std::string::npos);
}

CAF_TEST(slow copies and a blocked handler delay no probe) {
  std::promise<void> release;
  call_count blocked;
  auto block = [until = release.get_future().share(), note = blocked.callback()](const http_request&,
                                                                                 const reply_ptr& reply) {
    note();
    until.wait_for(test::timeout);
    reply->send({});
  };
  web_node node{raft_config::quick(), {route_of("GET", "/blocks", block)}};
  CAF_REQUIRE(node.is_up());
  raw_http_clients slow;
  for (const auto* line : {"GET /v1/hold", "GET /v1/partitions/1/digest?at=1000000"})
    for (auto i = 0; i < 100; ++i)
      slow.emplace_back(node.port).send(request_text(line));
  probe(node, nullptr);
  CAF_CHECK_EQUAL(
    raw_http_client{node.port}.ask("POST /v1/propose", json_type, R"({"key": "k", "payload": "x"})").status, 200);
  slow.emplace_back(node.port).send(request_text("GET /blocks"));
  CAF_REQUIRE(blocked.reaches(1));
  probe(node, nullptr);
  CAF_CHECK_EQUAL(raw_http_client{node.port}.ask("GET /metrics").status, 200);
  release.set_value();
  CAF_CHECK_EQUAL(slow.back().response().status, 200);
}
