/// Wrong, hostile and random requests: each gets a response with its reason, and the node continues.
#define CAF_SUITE http
#include <caf/test/unit_test.hpp>

#include "actors/node/status_encoding.hpp"
#include "net/http/server/problem.hpp"
#include "net/http/server/wire.hpp"
#include "tests/fuzz/mutation.hpp"
#include "tests/support/eventually.hpp"
#include "tests/unit/net/http/support.hpp"
#include "tests/unit/net/raw_socket.hpp"

using namespace http_test;

namespace {

constexpr std::size_t body_max = 1000;

/// Returns the status of the rejection, or 200. 0: the head is incomplete.
int judge(std::string input) try {
  auto head = net::request_reader{}.read_head(input);
  net::check_body_size(head ? head->body_bytes : 0, body_max);
  return head ? 200 : 0;
} catch (const net::http_failure& why) {
  return why.http;
}

int judge_headers(const std::string& headers, const std::string& method = "POST") {
  return judge(method + " /a HTTP/1.1\r\nHost: x\r\n" + headers + "\r\n");
}

struct fixture {
  web_node node{small()};

  fixture() {
    CAF_REQUIRE(node.is_up());
  }

  static raft_config small() {
    auto settings = raft_config::quick();
    settings.payload_bytes_max = 1000;
    return settings;
  }

  /// Returns the status in the response to raw bytes; 0 without a response.
  int status_of(const std::string& request) {
    test::raw_socket socket{node.where()};
    socket.send(request);
    auto response = socket.receive(12);
    return response.size() == 12 ? std::atoi(response.c_str() + 9) : 0;
  }

  int propose_status(const std::string& body) {
    httplib::Client client{"127.0.0.1", node.port};
    auto response = read_response(client.Post("/v1/partitions/1/propose", body, "application/json"));
    CAF_MESSAGE(response.text);
    return response.status;
  }

  bool is_alive() {
    httplib::Client client{"127.0.0.1", node.port};
    return get(client, "/livez").status == 200;
  }
};

} // namespace

CAF_TEST(a valid head is passed on with its values unchanged) {
  std::string input =
    "POST /a?b=c HTTP/1.1\r\nHOST: h:1\r\nAuthorization: Bearer 100%25\r\nContent-Length: 7\r\n\r\nbody";
  auto head = net::request_reader{}.read_head(input);
  CAF_REQUIRE(head);
  const std::map<std::string, std::string> headers{
    {"host", "h:1"}, {"authorization", "Bearer 100%25"}, {"content-length", "7"}};
  CAF_CHECK(head->request.method == "POST" && head->target == "/a?b=c" && head->request.headers == headers);
  CAF_CHECK_EQUAL(head->body_bytes, 7u);
  CAF_CHECK(head->framing.keep_alive);
  CAF_CHECK_EQUAL(input, "body");
}

CAF_TEST(a request may arrive byte by byte) {
  const std::pair<std::string, std::string> bodies[] = {
    {"0\r\n\r\n", ""}, {"1\r\na\r\n0\r\n\r\n", "a"}, {"01\r\n0\r\n00\r\n\r\n", "0"}, {"0\r\nA: b\r\n\r\n", ""}};
  for (const auto& [chunks, body] : bodies) {
    net::request_reader reader;
    std::string input;
    auto has_head = false, is_complete = false;
    for (auto c : "PUT / HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n" + chunks) {
      input += c;
      has_head = has_head || reader.read_head(input);
      is_complete = has_head && reader.read_body(input, body_max);
    }
    CAF_CHECK(is_complete && input.empty() && reader.body() == body);
  }
}

CAF_TEST(each kind of invalid head has its status) {
  CAF_CHECK_EQUAL(judge("GET / HTTP/1.1\r\nHost: x\r\n\r\n"), 200);
  CAF_CHECK_EQUAL(judge("GET / HTTP/1.1\r\n\r\n"), 400);
  CAF_CHECK_EQUAL(judge("GET / HTTP/1.1\r\nHost: x\r\n"), 0);
  CAF_CHECK_EQUAL(judge("GET / HTTP/2\r\nHost: x\r\n\r\n"), 505);
  CAF_CHECK_EQUAL(judge("BREW / HTTP/1.1\r\nHost: x\r\n\r\n"), 405);
  CAF_CHECK_EQUAL(judge("GET http://x/ HTTP/1.1\r\nHost: x\r\n\r\n"), 200);
  CAF_CHECK_EQUAL(judge("GET ftp://x/ HTTP/1.1\r\nHost: x\r\n\r\n"), 400);
  CAF_CHECK_EQUAL(judge("GET /" + std::string(net::target_bytes_max, 'a') + " HTTP/1.1\r\nHost: x\r\n\r\n"), 414);
  CAF_CHECK_EQUAL(judge(std::string(net::head_bytes_max, 'a')), 431);
  CAF_CHECK_EQUAL(judge_headers("Host: y\r\n"), 400);
  CAF_CHECK_EQUAL(judge_headers("no colon\r\n"), 400);
  CAF_CHECK_EQUAL(judge_headers(" folded: x\r\n"), 400);
  CAF_CHECK_EQUAL(judge_headers("a: b\nc: d\r\n"), 400);
  CAF_CHECK_EQUAL(judge_headers(std::string{"a: \0b\r\n", 7}), 400);
  CAF_CHECK_EQUAL(judge_headers("Transfer-Encoding: chunked\r\n"), 200);
  CAF_CHECK_EQUAL(judge_headers("Transfer-Encoding: gzip\r\n"), 411);
  CAF_CHECK_EQUAL(judge_headers("Transfer-Encoding: gzip, chunked\r\n"), 411);
  CAF_CHECK_EQUAL(judge_headers("Transfer-Encoding: chunked\r\nContent-Length: 1\r\n"), 400);
  CAF_CHECK_EQUAL(judge_headers("Content-Length: 1\r\nTransfer-Encoding: chunked\r\n"), 400);
  CAF_CHECK_EQUAL(judge_headers("Content-Length: 1\r\nContent-Length: 1\r\n"), 400);
  CAF_CHECK_EQUAL(judge_headers("Content-Encoding: gzip\r\n"), 415);
  CAF_CHECK_EQUAL(judge_headers("Content-Length: 1001\r\n"), 413);
  CAF_CHECK_EQUAL(judge_headers("Content-Length: 9999999999999999999\r\n"), 413);
  CAF_CHECK_EQUAL(judge_headers("Content-Length: 99999999999999999999999\r\n"), 400);
  CAF_CHECK_EQUAL(judge_headers("Content-Length: -1\r\n"), 400);
  CAF_CHECK_EQUAL(judge_headers("Content-Length: 5\r\n", "GET"), 400);
  std::string many;
  for (auto i = 0; i < 200; ++i)
    many += "a" + std::to_string(i) + ": b\r\n";
  CAF_CHECK_EQUAL(judge_headers(many), 431);
}

CAF_TEST(the status of another node survives its encoding and damage is harmless) {
  node_status all;
  all.self = {raft_id{3}, {"::1", 7000}, "n3"};
  all.cluster_id = "default";
  all.clock = {77, 3};
  auto& partition = all.partitions.emplace_back();
  partition.partition = partition_id{9};
  partition.role = raft_role::leader;
  partition.commit = log_index{12'345};
  partition.restored = true;
  partition.load.operations_per_second = 12.5;
  partition.load.commit_wait_p99 = std::chrono::microseconds{700};
  partition.failure = "none";
  partition.peers.push_back({raft_id{2}, log_index{7}, log_index{8}, true, std::chrono::milliseconds{5}, 9,
                             catch_up_state::snapshot, snapshot_progress::sending, 10});
  auto sent = encode(all);
  auto found = decode_node_status(sent);
  CAF_REQUIRE(found);
  CAF_CHECK(caf::deep_to_string(*found) == caf::deep_to_string(all));
  test::mutator mutator{1};
  for (auto i = 0; i < 20'000; ++i)
    if (auto damaged = decode_node_status(bytes{mutator.spoil(std::string{sent.view()})}))
      CAF_REQUIRE(damaged->partitions.size() < 100u);
}

CAF_TEST_FIXTURE_SCOPE(input_tests, fixture)

CAF_TEST(wrong paths methods and sizes have their status) {
  CAF_CHECK_EQUAL(status_of("GET /nowhere HTTP/1.1\r\nHost: localhost\r\n\r\n"), 404);
  CAF_CHECK_EQUAL(status_of("POST /livez HTTP/1.1\r\nHost: localhost\r\n\r\n"), 405);
  CAF_CHECK_EQUAL(status_of("GET /v1/partitions/one HTTP/1.1\r\nHost: localhost\r\n\r\n"), 400);
  CAF_CHECK_EQUAL(status_of("GET /v1/partitions/99 HTTP/1.1\r\nHost: localhost\r\n\r\n"), 404);
  CAF_CHECK_EQUAL(status_of("GET /%00%ff/../ HTTP/1.1\r\nHost: localhost\r\n\r\n"), 404);
  CAF_CHECK_EQUAL(status_of("hello\r\n\r\n"), 400);
  CAF_CHECK_EQUAL(status_of("POST /v1/leave HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9000000\r\n\r\n"), 413);
  CAF_CHECK_EQUAL(status_of(std::string(net::head_bytes_max + 1, 'a')), 431);
  CAF_CHECK(is_alive());
}

CAF_TEST(wrong bodies name the field and the rule) {
  CAF_CHECK_EQUAL(propose_status("{"), 400);
  CAF_CHECK_EQUAL(propose_status("[]"), 400);
  CAF_CHECK_EQUAL(propose_status(R"({"key":"k"})"), 400);
  CAF_CHECK_EQUAL(propose_status(R"({"key":"k","payload":"x","payloat":"x"})"), 400);
  CAF_CHECK_EQUAL(propose_status(R"({"key":"k","payload":7})"), 400);
  CAF_CHECK_EQUAL(propose_status(R"({"key":"k","payload":"x","payload_base64":"eA=="})"), 400);
  CAF_CHECK_EQUAL(propose_status(R"({"key":"k","payload_base64":"x"})"), 400);
  CAF_CHECK_EQUAL(propose_status(R"({"payload":"x","key":"k","timeout_ms":-5})"), 400);
  CAF_CHECK_EQUAL(propose_status(R"({"payload":"x","key":"k","client":1.5})"), 400);
  CAF_CHECK_EQUAL(propose_status("{\"key\":\"k\",\"payload\":\"\xff\"}"), 400);
  CAF_CHECK_EQUAL(propose_status("{\"payload\":" + std::string(20'000, '[')), 400);
  CAF_CHECK_EQUAL(propose_status(R"({"key":"k","payload":")" + std::string(1001, 'x') + R"("})"), 413);
  CAF_CHECK_EQUAL(propose_status(R"({"payload":"x","key":"k","not_before":"soon"})"), 400);
  CAF_CHECK_EQUAL(propose_status(R"({"payload":"x","key":"k"})"), 200);
}

CAF_TEST(silent clients do not keep others out) {
  std::vector<std::unique_ptr<test::raw_socket>> silent;
  for (auto i = 0; i < 150; ++i)
    silent.push_back(std::make_unique<test::raw_socket>(node.where()));
  CAF_CHECK(test::eventually([&] { return is_alive(); }));
}

CAF_TEST(a connection serves several requests) {
  test::raw_socket socket{node.where()};
  const std::string request = "GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n";
  socket.send(request + request + "GET /livez HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n");
  auto all = socket.receive(100'000);
  std::size_t count = 0;
  for (auto at = all.find("ok\n"); at != std::string::npos; at = all.find("ok\n", at + 1))
    ++count;
  CAF_CHECK_EQUAL(count, 3u);
}

CAF_TEST(random requests do not end the node) {
  const std::string head = " HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: ";
  auto with = [&](const std::string& line, const std::string& body) {
    return line + head + std::to_string(body.size()) + "\r\n\r\n" + body;
  };
  const std::vector<std::string> inputs{
    with("POST /v1/partitions/1/propose",
         R"({"type":"a","key":"a","payloads":["x","y"],"client":3,"sequence":1,"timeout_ms":50})"),
    with("POST /v1/partitions/1/query", R"({"payload_base64":"cmF3","policy":"local","timeout_ms":50})"),
    with("POST /v1/partitions/1/transfer", R"({"target":"n1"})"),
    with("POST /v1/operations/5/cancel", R"({"timeout_ms":50})"),
    with("GET /v1/status?partition=1&node=n1", ""),
    with("GET /v1/partitions/1", ""),
  };
  test::mutator mutator{4711};
  std::size_t requests = 0;
  for (auto end = std::chrono::steady_clock::now() + std::chrono::seconds{4}; std::chrono::steady_clock::now() < end;) {
    test::raw_socket socket{node.where()};
    socket.send(mutator.spoil(inputs[mutator.random()() % inputs.size()]));
    socket.end_sending(); // an incomplete request ends at once
    socket.receive(1000);
    ++requests;
  }
  CAF_MESSAGE(requests << " requests");
  CAF_CHECK(requests > 100);
  CAF_CHECK(is_alive());
  CAF_CHECK(node.is_up());
}

CAF_TEST_FIXTURE_SCOPE_END()
