/// Clients beyond the limits of the HTTP port: each gets a rejection or loses its connection, and the port continues.
#define CAF_SUITE http
#include <caf/test/unit_test.hpp>

#include "tests/unit/net/http/raw_http_client.hpp"

using namespace http_test;
using namespace std::chrono_literals;

namespace {

constexpr std::size_t mebibyte = 1 << 20;

/// Opens `count` streams at `path`. The next one gets `rejection`, until a client leaves.
void overfill(const std::string& path, std::size_t count, const std::string& rejection) {
  auto settings = raft_config::quick();
  settings.client_connections_max = 128;
  web_node node{settings};
  CAF_REQUIRE(node.is_up());
  std::vector<std::unique_ptr<raw_http_client>> streams;
  auto opens = [&] {
    auto next = std::make_unique<raw_http_client>(node.port);
    if (next->ask("GET " + path).status != 200)
      return false;
    streams.push_back(std::move(next));
    return true;
  };
  while (streams.size() < count)
    CAF_REQUIRE(opens());
  auto rejected = raw_http_client{node.port}.ask("GET " + path);
  CAF_MESSAGE(rejected.body);
  CAF_CHECK_EQUAL(rejected.status, 503);
  CAF_CHECK(rejected.body.find(rejection) != std::string::npos);
  streams.pop_back();
  CAF_CHECK(test::eventually([&] { // a stream of the log notices a closed connection with its next entries
    return call(node.node, propose{.type = "t", .payloads = "x", .key = "t"}).ok() && opens();
  }));
}

} // namespace

CAF_TEST(a client that stalls in any part of a request is disconnected) {
  auto rest_after = [](net::http_limits limits, const std::string& text) {
    bare_port port{limits};
    raw_http_client one{port.port};
    one.send(text);
    return one.rest().value_or("still open").substr(0, 12);
  };
  CAF_CHECK_EQUAL(rest_after({.idle = 100ms}, ""), "");
  CAF_CHECK_EQUAL(rest_after({.head = 100ms}, "GET / HT"), "HTTP/1.1 408");
  CAF_CHECK_EQUAL(rest_after({.body = 100ms}, request_text("PUT /size", "Content-Length: 3\r\n") + "ab"),
                  "HTTP/1.1 408");
  tls_setting tls;
  bare_port secure{{.handshake = 100ms}, net::tls_factory::load_for_http(tls.settings.security).value()};
  raw_http_client in_handshake{secure.port};
  in_handshake.send("\x16\x03\x01");
  CAF_CHECK(in_handshake.rest() == "");
  bare_port port{{.response = 100ms}};
  raw_http_client deaf{port.port}, gone{port.port};
  call_count closed;
  auto reply = port.stream_to(deaf);
  reply->on_close(closed.callback());
  reply->write(std::string(32 * mebibyte, 'x'));
  CAF_CHECK(closed.reaches(1));
  gone.send(request_text("GET /held"));
  gone.end_sending();
  CAF_CHECK(gone.rest() == "");
}

CAF_TEST(the kernel buffers few responses for an unauthenticated client that does not read) {
  bare_port port{{.idle = 1h, .response = 100ms}};
  raw_http_client deaf{port.port};
  deaf.fix_receive_buffer();
  std::string requests;
  for (auto i = 0; i < 5000; ++i) // the usual buffer of the kernel would take all responses
    requests += "GET /probe HTTP/1.1\r\nHost: x\r\n\r\n";
  deaf.send(requests);
  CAF_CHECK(test::eventually([&] { return !deaf.send("\r\n"); }));
}

CAF_TEST(an idle event stream gets comments) {
  bare_port port{{.silence = 10ms}};
  raw_http_client one{port.port};
  auto reply = port.stream_to(one, "text/event-stream");
  CAF_CHECK(one.chunk() == ": still here\n\n" && one.chunk() == ": still here\n\n");
}

CAF_TEST(no comment interrupts a line of an event stream) {
  bare_port port{{.silence = 10ms}};
  raw_http_client one{port.port}, idle{port.port};
  auto reply = port.stream_to(one, "text/event-stream");
  reply->write("data: a");
  while (one.chunk() == ": still here\n\n")
    continue;
  auto other = port.stream_to(idle, "text/event-stream");
  CAF_CHECK(idle.chunk() == ": still here\n\n" && idle.chunk() == ": still here\n\n");
  reply->write("b\n\n");
  CAF_CHECK(one.chunk() == "b\n\n");
}

CAF_TEST(a comment between two lines does not end their event) {
  bare_port port{{.silence = 10ms}};
  raw_http_client one{port.port};
  auto reply = port.stream_to(one, "text/event-stream");
  reply->write("data: a\n");
  while (one.chunk() == ": still here\n\n")
    continue;
  CAF_CHECK(one.chunk() == ": still here\n");
}

CAF_TEST(at a full port unauthenticated connections evict only each other) {
  bare_port port;
  port.resources->set_limit(client_resource::connections, 16);
  raw_http_client idle{port.port}, watching{port.port}, probing{port.port};
  CAF_REQUIRE_EQUAL(idle.ask("PUT /size").status, 200);
  auto stream = port.stream_to(watching);
  raw_http_clients flood;
  while (flood.size() < 100)
    flood.emplace_back(port.port, nullptr, "127.0.0.2").send(flood.size() % 2 == 0 ? "GET /pro" : "x\r\n\r\n..");
  CAF_CHECK_EQUAL(raw_http_client(port.port, nullptr, "127.0.0.2").ask("GET /probe").status, 200);
  CAF_CHECK(flood.front().rest().has_value());
  CAF_CHECK_EQUAL(probing.ask("GET /probe").status,
                  200); // the oldest unauthenticated connection, but from another address
  CAF_CHECK_EQUAL(idle.ask("PUT /size").status, 200);
  stream->write("alive");
  CAF_CHECK(watching.chunk() == "alive");
}

CAF_TEST(a new client does not wait for a request of each unauthenticated connection) {
  std::promise<void> gate;
  call_count stopped;
  std::atomic<std::size_t> flooding{0}, before_probe{0};
  bare_port port{{}, {}, [&, opened = gate.get_future().share()](const std::string& target) {
                   if (target == "/gate") {
                     stopped.callback()();
                     opened.wait_for(test::timeout);
                   }
                   flooding += target == "/flood" ? 1 : 0;
                   before_probe = target == "/probe" ? flooding.load() : before_probe.load();
                 }};
  raw_http_clients flood;
  while (flood.size() < 300)
    CAF_REQUIRE_EQUAL(flood.emplace_back(port.port).ask("GET /first").status, 404);
  flood.front().send(request_text("GET /gate"));
  CAF_REQUIRE(stopped.reaches(1));
  for (auto& each : flood)
    each.send(request_text("GET /flood") + request_text("GET /flood"));
  raw_http_client probing{port.port};
  probing.send(request_text("GET /probe"));
  gate.set_value();
  CAF_CHECK_EQUAL(probing.response().status, 200);
  CAF_CHECK_LESS(before_probe.load(), flood.size() / 2);
  CAF_CHECK(flood.back().response().status == 404 && flood.back().response().status == 404);
}

CAF_TEST(connections with credentials replace idle ones and leave slots for probes) {
  bare_port port;
  port.resources->set_limit(client_resource::connections, 16);
  raw_http_client idle{port.port};
  CAF_REQUIRE_EQUAL(idle.ask("PUT /size").status, 200);
  raw_http_clients busy;
  std::vector<reply_ptr> replies;
  while (busy.size() < 11) {
    busy.emplace_back(port.port).send(request_text("GET /held"));
    replies.push_back(port.held.next());
  }
  CAF_CHECK(idle.rest() == "");
  auto rejected = raw_http_client{port.port}.ask("PUT /size");
  CAF_CHECK(rejected.status == 503 && rejected.body.find("connections: it holds 11") != std::string::npos);
  CAF_CHECK_EQUAL(raw_http_client(port.port, nullptr, "127.0.0.2").ask("PUT /size").status, 200);
  CAF_CHECK_EQUAL(raw_http_client{port.port}.ask("GET /probe").status, 200);
  replies.front()->send({});
  CAF_CHECK_EQUAL(busy.front().response().status, 200);
  CAF_CHECK_EQUAL(raw_http_client{port.port}.ask("PUT /size").status, 200);
}

CAF_TEST(unfinished handshakes are closed when they need too much memory) {
  tls_setting tls;
  bare_port port{{.unauthenticated_bytes = mebibyte, .handshake = 1h},
                 net::tls_factory::load_for_http(tls.settings.security).value()};
  raw_http_client authenticated{port.port, tls.dialing.get()};
  CAF_REQUIRE_EQUAL(authenticated.ask("PUT /size").status, 200);
  raw_http_clients flood;
  while (flood.size() < 50)
    flood.emplace_back(port.port).send("\x16\x03\x01");
  CAF_CHECK(flood.front().rest() == "");
  CAF_CHECK_EQUAL(raw_http_client(port.port, tls.dialing.get()).ask("GET /probe").status, 200);
  CAF_CHECK_EQUAL(authenticated.ask("PUT /size").status, 200);
}

CAF_TEST(a client that has left costs no handshake and one that sends in parts gets it) {
  struct gated_factory : net::layer_factory {
    net::layer_ptr make(net::layer_side side, raft_id expected, const std::string& host) const override {
      ++made;
      opened.wait_for(test::timeout);
      return real->make(side, expected, host);
    }

    std::string describe() const override {
      return {};
    }

    net::layer_factory_ptr real;
    std::shared_future<void> opened;
    mutable std::atomic<int> made{0};
  };
  tls_setting tls;
  std::promise<void> gate;
  auto factory = std::make_shared<gated_factory>();
  factory->real = net::tls_factory::load_for_http(tls.settings.security).value();
  factory->opened = gate.get_future().share();
  bare_port port{{}, factory};
  net::layer_bytes hello;
  CAF_REQUIRE(tls.dialing->make(net::layer_side::dialing, {}, "127.0.0.1")->start(hello));
  raw_http_client in_parts{port.port};
  in_parts.send({hello.begin(), hello.begin() + 9});
  CAF_REQUIRE(test::eventually([&] { return factory->made == 1; }));
  in_parts.send({hello.begin() + 9, hello.end()});
  for (auto i = 0; i < 20; ++i) {
    raw_http_client leaving{port.port, tls.dialing.get()};
    leaving.end_sending();
    CAF_REQUIRE(leaving.rest() == "");
  }
  gate.set_value();
  CAF_CHECK_EQUAL(raw_http_client(port.port, tls.dialing.get()).ask("GET /probe").status, 200);
  CAF_CHECK_EQUAL(factory->made.load(), 2);
  CAF_CHECK(in_parts.take(2) == "\x16\x03");
}

CAF_TEST(large bodies wait for memory and all arrive while small ones pass) {
  bare_port port{{.body_bytes = 2 * mebibyte}};
  std::vector<std::future<int>> senders;
  while (senders.size() < 40)
    senders.push_back(std::async(std::launch::async, [&] {
      return raw_http_client{port.port}.ask("PUT /held", {}, std::string(mebibyte, 'x')).status;
    }));
  std::size_t most = 0;
  for (std::size_t left = senders.size(); left > 0; --left) {
    CAF_REQUIRE(test::eventually([&] { return port.held.size() >= std::min<std::size_t>(left, 2); }));
    for (auto i = 0; i < 20; ++i) // each gives the port a turn to read more
      CAF_REQUIRE_EQUAL(raw_http_client{port.port}.ask("PUT /size", {}, "small").body, "5");
    most = std::max(most, port.held.size());
    port.held.next()->send({});
  }
  CAF_CHECK(most <= 4);
  for (auto& each : senders)
    CAF_CHECK_EQUAL(each.get(), 200);
}

CAF_TEST(slow senders lose the memory that others wait for) {
  bare_port port{{.body_bytes = mebibyte / 8, .body = 1h}};
  raw_http_clients slow;
  while (slow.size() < 4) // the buffers of the kernel take the bytes that the port does not read
    slow.emplace_back(port.port).send(request_text("PUT /size", "Content-Length: 2000000\r\n")
                                      + std::string(60'000, 'x'));
  CAF_CHECK_EQUAL(raw_http_client{port.port}.ask("PUT /size", {}, std::string(2 * mebibyte, 'x')).body, "2097152");
  CAF_CHECK_EQUAL(slow.front().response().status, 408);
}

CAF_TEST(the slowest reader is closed when the unsent responses need too much memory) {
  bare_port port{{.response = 1h}};
  port.resources->set_limit(client_resource::response_bytes, 80 * mebibyte);
  raw_http_client deaf{port.port}, reading{port.port};
  std::vector<reply_ptr> replies;
  for (auto* each : {&deaf, &reading}) {
    each->send(request_text("GET /held"));
    replies.push_back(port.held.next());
  }
  for (const auto& reply : replies)
    reply->send({200, std::string(48 * mebibyte, 'x')});
  CAF_CHECK_EQUAL(reading.response().body.size(), 48 * mebibyte);
  CAF_CHECK(deaf.rest().value().size() < 48 * mebibyte);
}

CAF_TEST(a read waits for the response memory of its own consumer only) {
  bare_port port{{.body = 1h}};
  port.resources->set_limit(client_resource::response_bytes, 64 * mebibyte);
  admission_control::claim at_other_port{port.resources, client_resource::response_bytes, {"*anonymous at 127.0.0.1"}};
  at_other_port.resize(32 * mebibyte);
  raw_http_client waiting{port.port};
  waiting.send(request_text("GET /held"));
  CAF_REQUIRE(test::eventually([&] { return at_other_port.delays_reads(); }));
  CAF_CHECK_EQUAL(raw_http_client(port.port, nullptr, "127.0.0.2").ask("PUT /size").status, 200);
  CAF_CHECK_EQUAL(raw_http_client{port.port}.ask("POST /write").status, 200);
  CAF_CHECK_EQUAL(port.held.size(), 0u);
  at_other_port.resize(0);
  port.held.next()->send({});
  CAF_CHECK_EQUAL(waiting.response().status, 200);
}

CAF_TEST(a read that times out does not count as a small response) {
  bare_port port;
  port.resources->set_limit(client_resource::response_bytes, 32 * mebibyte); // one read then fills the window
  raw_http_client one{port.port};
  auto reserved_for_failing_read = [&] {
    one.send(request_text("GET /held"));
    auto reply = port.held.next();
    auto used = port.resources->usage().at(static_cast<std::size_t>(client_resource::response_bytes)).used;
    reply->send({504, "too slow"});
    CAF_REQUIRE_EQUAL(one.response().status, 504);
    return used;
  };
  auto first = reserved_for_failing_read();
  CAF_CHECK_GREATER_OR_EQUAL(reserved_for_failing_read() / mebibyte, first / mebibyte);
}

CAF_TEST(a read that waits too long for response memory is rejected) {
  bare_port port{{.body = 100ms}};
  port.resources->set_limit(client_resource::response_bytes, 0);
  auto rejected = raw_http_client{port.port}.ask("GET /held");
  CAF_CHECK(rejected.status == 503 && rejected.body.find("response memory") != std::string::npos);
}

CAF_TEST(a stalled reader gives way to the reads that wait for its memory) {
  bare_port port{{.body = 1h, .response = 1h}};
  port.resources->set_limit(client_resource::response_bytes, 64 * mebibyte);
  raw_http_client deaf{port.port};
  deaf.send(request_text("GET /held"));
  port.held.next()->send({200, std::string(32 * mebibyte, 'x')});
  CAF_REQUIRE_EQUAL(deaf.head().status, 200);
  CAF_CHECK_EQUAL(raw_http_client{port.port}.ask("PUT /size").status, 200);
  CAF_CHECK(deaf.rest().value().size() < 32 * mebibyte);
}

CAF_TEST(a closed event stream frees a slot for the next one) {
  overfill("/v1/events", 105, "streams: it holds 105");
}

CAF_TEST(a closed copy or hold frees a slot for the next one) {
  overfill("/v1/partitions/1/log", 21, "copies: it holds 21");
  overfill("/v1/hold", 28, "copies: it holds 28");
}

CAF_TEST(a stream with too many unread events ends instead of skipping one) {
  bare_port port;
  raw_http_client one{port.port};
  auto reply = port.stream_to(one);
  call_count sent;
  std::string most(8 * mebibyte, 'e');
  reply->write(most, sent.callback());
  CAF_CHECK(one.chunk() == most && sent.reaches(1));
  for (const auto& piece : {most, most, most, std::string{"after the gap"}}) // more than the buffers of the kernel take
    reply->write(piece);
  CAF_CHECK(one.rest().value().find("gap") == std::string::npos);
}

CAF_TEST(too many values and too long a timeout are rejected with the maximum) {
  web_node node;
  CAF_REQUIRE(node.is_up());
  httplib::Client client{"127.0.0.1", node.port};
  auto send = [&](json body) {
    body["key"] = "k";
    return post(client, "/v1/partitions/1/propose", body);
  };
  auto many = send({{"payloads", std::vector<std::string>(10'001, "x")}});
  CAF_CHECK(many.status == 400 && many.text.find("at most 10000 values") != std::string::npos);
  auto long_timeout = send({{"payload", "x"}, {"timeout_ms", 60'001}});
  CAF_CHECK(long_timeout.status == 400 && long_timeout.text.find("60000") != std::string::npos);
  CAF_CHECK_EQUAL(send({{"payloads", std::vector<std::string>(100, "x")}, {"timeout_ms", 60'000}}).status, 200);
}
