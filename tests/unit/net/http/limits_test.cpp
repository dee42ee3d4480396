/// Visitors beyond the limits of the HTTP port: each gets a refusal or loses its connection, and the port continues.
#define CAF_SUITE http
#include <caf/test/unit_test.hpp>

#include <array>

#include "net/http/connection.hpp"
#include "net/http/event_streams.hpp"
#include "tests/support/eventually.hpp"
#include "tests/unit/net/http/support.hpp"
#include "tests/unit/net/raw_socket.hpp"

using namespace http_test;
using namespace std::chrono_literals;

namespace {

/// Both ends of a connection with short times.
struct slow_visit {
  std::array<int, 2> sockets = [] {
    std::array<int, 2> made{};
    CAF_REQUIRE_EQUAL(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, made.data()), 0);
    return made;
  }();
  net::http_connection port{sockets[0], nullptr, {.head = 100ms, .body = 100ms, .answer = 100ms}};
  test::raw_socket visitor{sockets[1]};
};

/// Opens `count` streams at `path`. The next one gets `refusal`, until a visitor leaves.
void overfill(const std::string& path, std::size_t count, const std::string& refusal) {
  web_node node;
  CAF_REQUIRE(node.is_up());
  std::vector<std::unique_ptr<test::raw_socket>> streams;
  auto opens = [&] {
    auto next = std::make_unique<test::raw_socket>(node.where());
    next->send("GET " + path + " HTTP/1.1\r\nHost: localhost\r\n\r\n");
    if (next->receive(12) != "HTTP/1.1 200")
      return false;
    streams.push_back(std::move(next));
    return true;
  };
  while (streams.size() < count)
    CAF_REQUIRE(opens());
  httplib::Client client{"127.0.0.1", node.port};
  auto refused = get(client, path);
  CAF_MESSAGE(refused.text);
  CAF_CHECK_EQUAL(refused.status, 503);
  CAF_CHECK(refused.text.find(refusal) != std::string::npos);
  streams.pop_back();
  CAF_CHECK(test::eventually([&] { // a stream of the log notices a closed connection with its next entries
    return call(node.node, propose{.type = "t", .payloads = "x", .key = "t"}).ok() && opens();
  }));
}

} // namespace

CAF_TEST(a visitor that stops in any part of a request is given up) {
  CAF_CHECK(!slow_visit{}.port.read_head(10ms));
  slow_visit in_head;
  in_head.visitor.send("GET / HT");
  CAF_CHECK(in_head.port.read_head(1min) == "GET / HT");
  slow_visit in_body;
  in_body.visitor.send("ab");
  in_body.port.begin({}, 3);
  std::array<char, 3> body{};
  while (in_body.port.read(body.data(), body.size()) > 0)
    CAF_CHECK(body[0] == 'a');
  CAF_CHECK(in_body.port.has_unread_body());
  std::string answer(8 << 20, 'x');
  CAF_CHECK_EQUAL(slow_visit{}.port.write(answer.data(), answer.size()), -1);
}

CAF_TEST(a closed event stream makes room for the next one) {
  overfill("/v1/events", 32, "32 event streams: close one");
}

CAF_TEST(a closed copy or hold makes room for the next one) {
  overfill("/v1/partitions/1/log", 16, "16 copies already");
  overfill("/v1/hold", 16, "16 holds already");
}

CAF_TEST(a stream with too many unread events ends instead of skipping one) {
  net::event_queue events{std::make_shared<const net::wake_signal>()};
  std::string most(8 << 20, 'e');
  events.add(most);
  CAF_CHECK(events.take() == most);
  events.add(most);
  events.add("e");
  CAF_CHECK(!events.take());
}

CAF_TEST(too many values and too long a timeout are refused with the maximum) {
  web_node node;
  CAF_REQUIRE(node.is_up());
  httplib::Client client{"127.0.0.1", node.port};
  auto send = [&](json body) {
    body["key"] = "k";
    return post(client, "/v1/partitions/1/propose", body);
  };
  auto many = send({{"payloads", std::vector<std::string>(10'001, "x")}});
  CAF_CHECK(many.status == 400 && many.text.find("at most 10000 values") != std::string::npos);
  auto patient = send({{"payload", "x"}, {"timeout_ms", 60'001}});
  CAF_CHECK(patient.status == 400 && patient.text.find("60000") != std::string::npos);
  CAF_CHECK_EQUAL(send({{"payloads", std::vector<std::string>(100, "x")}, {"timeout_ms", 60'000}}).status, 200);
}
