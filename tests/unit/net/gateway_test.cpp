#define CAF_SUITE net_gateway

#include <optional>
#include <sstream>

#include <spdlog/sinks/ostream_sink.h>

#include "net/log.hpp"
#include "net/middleman/gateway.hpp"
#include "net/middleman/scribe.hpp"
#include "net/middleman/system_module.hpp"
#include "tests/unit/net/support.hpp"

#include <caf/test/unit_test.hpp>

using namespace kommander;
using namespace kommander::test;
using net::frame_kind;

namespace {

struct fixture {
  fixture() : log_before{spdlog::get(net::network_log()->name())} {
    node.self.id = node_2;
    node.cluster_id = "red";
    node.introduced = [this](const node_info& x) { introduced.push_back(x); };
    gate = net::spawn_gateway(system, node);
    spdlog::drop("kommander.net");
    auto sink = std::make_shared<spdlog::sinks::ostream_sink_mt>(log);
    spdlog::register_logger(std::make_shared<spdlog::logger>("kommander.net", std::move(sink)));
    link->send(gate, net::attach_link{node_1});
    hello.cluster = "red";
    hello.sender = node_1;
    hello.receiver = node_2;
    hello.epoch = 4;
    hello.sequence = 1;
    hello.kind = frame_kind::hello;
    hello.body = bytes{net::encode_introduction({"10.0.0.1", 4000})};
  }

  ~fixture() {
    spdlog::drop("kommander.net");
    spdlog::register_logger(log_before);
    self->send_exit(gate, caf::exit_reason::user_shutdown);
    self->wait_for(gate);
  }

  std::uint64_t rejections() {
    return net::state_of(system)->counters.rejected_frames;
  }

  /// Returns when the gateway has handled all earlier messages.
  void settle() {
    caf::scoped_actor asker{system};
    asker->request(gate, caf::infinite, net::attach_probe{UINT64_MAX})
      .receive([] {}, [](const caf::error&) { CAF_FAIL("the gateway has ended"); });
  }

  void send(const frame& x) {
    self->send(gate, x);
    settle();
  }

  /// Returns the message in the mailbox of `self` or `link`.
  static std::optional<frame> received(caf::scoped_actor& receiver) {
    std::optional<frame> result;
    if (receiver->has_next_message())
      receiver->receive([&](const frame& x) { result = x; });
    return result;
  }

  /// Sends `x`, which must be rejected with a line that has all of `words`, and returns the response.
  std::optional<frame> check_rejected(const frame& x, const std::vector<std::string>& words) {
    log.str("");
    auto rejected = rejections();
    send(x);
    CAF_CHECK_EQUAL(rejections(), rejected + 1);
    for (const auto& word : words)
      CAF_CHECK_NOT_EQUAL(log.str().find(word), std::string::npos);
    return received(self);
  }

  network_config config;
  caf::actor_system system{config};
  caf::scoped_actor self{system};
  caf::scoped_actor link{system};
  std::shared_ptr<spdlog::logger> log_before;
  std::ostringstream log;
  std::vector<node_info> introduced;
  transport_context node;
  caf::actor gate;
  frame hello;
};

} // namespace

CAF_TEST_FIXTURE_SCOPE(gateway_tests, fixture)

CAF_TEST(a hello to any node gets a rejection that is not counted) {
  hello.receiver = net::any_node;
  send(hello);
  auto response = received(self);
  CAF_REQUIRE(response);
  CAF_CHECK(response->kind == frame_kind::rejection);
  CAF_CHECK(response->sender == node_2);
  CAF_CHECK_EQUAL(response->epoch, hello.epoch);
  CAF_CHECK(!received(link));
  CAF_CHECK(introduced.empty());
  CAF_CHECK_EQUAL(rejections(), 0u);
  hello.cluster = "blue"; // frames of another cluster are still rejected
  check_rejected(hello, {"blue", "red"});
}

CAF_TEST(a rejection reaches its id probe only while the probe is pending) {
  std::optional<caf::scoped_actor> asker{std::in_place, system};
  frame rejection = hello;
  rejection.kind = frame_kind::rejection;
  rejection.sequence = 0;
  rejection.body = {};
  rejection.sender = raft_id{9}; // there is no link to it
  (*asker)->send(gate, net::attach_probe{4});
  send(rejection);
  auto got = received(*asker);
  CAF_REQUIRE(got);
  CAF_CHECK(got->sender == raft_id{9});
  rejection.epoch = 5; // of another id probe
  send(rejection);
  CAF_CHECK(!received(*asker));
  rejection.epoch = 4;
  asker.reset();
  check_rejected(rejection, {});
}

CAF_TEST(frames of a peer go to its link) {
  send(hello);
  auto got = received(link);
  CAF_REQUIRE(got);
  CAF_CHECK_EQUAL(got->epoch, 4u);
  CAF_CHECK_EQUAL(rejections(), 0u);
}

CAF_TEST(a frame of another protocol version is rejected with both versions named) {
  hello.version = 9;
  hello.kind = frame_kind::ack; // only version and cluster of such a frame are decoded
  auto response = check_rejected(hello, {"version is 9, not 1"});
  CAF_REQUIRE(response);
  CAF_CHECK(response->kind == frame_kind::rejection);
  CAF_CHECK_EQUAL(response->version, 1u);
  CAF_CHECK(!received(link));
}

CAF_TEST(a frame of another cluster is rejected with both clusters named) {
  hello.cluster = "blue";
  auto response = check_rejected(hello, {"'blue'", "'red'"});
  CAF_REQUIRE(response);
  CAF_CHECK(response->kind == frame_kind::rejection);
  CAF_CHECK_EQUAL(response->cluster, "red");
  CAF_CHECK_EQUAL(response->epoch, 4u);
  CAF_CHECK(!received(link));
}

CAF_TEST(a frame for another node is rejected with both nodes named) {
  hello.receiver = node_3;
  CAF_CHECK(check_rejected(hello, {"node 3", "node 2"}));
  CAF_CHECK(!received(link));
}

CAF_TEST(a frame from an unknown node is rejected with that node named) {
  hello.sender = node_3;
  auto response = check_rejected(hello, {"node 3 is not a member"});
  CAF_REQUIRE(response);
  CAF_CHECK_EQUAL(response->body.view(), "node 3 is not a member");
}

CAF_TEST(an unknown node is reported only if it says hello) {
  hello.sender = node_3;
  CAF_CHECK(check_rejected(hello, {}));
  CAF_CHECK(introduced == std::vector{node_info(node_3, {"10.0.0.1", 4000})});
  hello.cluster = "blue";
  CAF_CHECK(check_rejected(hello, {}));
  CAF_CHECK_EQUAL(introduced.size(), 1u);
}

CAF_TEST(a rejection never gets a response) {
  hello.kind = frame_kind::rejection;
  hello.cluster = "blue";
  CAF_CHECK(!check_rejected(hello, {"'blue'"}));
  // The link learns that no welcome will follow.
  CAF_CHECK(received(link));
}

CAF_TEST(rejections fill neither the log nor the network) {
  hello.cluster = "blue";
  CAF_CHECK(check_rejected(hello, {"'blue'"}));
  hello.kind = frame_kind::data;
  for (auto i = 0; i < 100; ++i)
    CAF_CHECK(!check_rejected(hello, {}));
  CAF_CHECK_EQUAL(log.str(), "");
  CAF_CHECK_EQUAL(rejections(), 101u);
}

CAF_TEST(after a link has gone its frames are rejected) {
  {
    caf::scoped_actor replaced{system};
    replaced->send(gate, net::attach_link{node_1});
    link->send(gate, net::attach_link{node_1});
    settle();
  }
  send(hello);
  CAF_CHECK(received(link));
  {
    caf::scoped_actor last{system};
    last->send(gate, net::attach_link{node_1});
    settle();
  }
  CAF_CHECK(check_rejected(hello, {"node 1 is not a member"}));
}

CAF_TEST(messages that are no frames are rejected) {
  self->send(gate, caf::message{});
  caf::anon_send(gate, 42);
  send(hello);
  CAF_CHECK_EQUAL(rejections(), 1u);
  CAF_CHECK_NOT_EQUAL(log.str().find("it cannot be read"), std::string::npos);
  CAF_CHECK(received(link));
}

CAF_TEST(the id of a gateway cannot be guessed) {
  auto other = net::spawn_gateway(system, node);
  auto distance = std::max(gate.id(), other.id()) - std::min(gate.id(), other.id());
  CAF_CHECK_GREATER(distance, 1'000'000u);
  self->send_exit(other, caf::exit_reason::user_shutdown);
}

CAF_TEST(a connection may only carry frames of the node that it has authenticated) {
  auto reason = [](net::layer_peer peer) { return net::check_frame_sender(peer, node_1); };
  CAF_CHECK_EQUAL(reason({}), "its connection is not authenticated as node 1");
  CAF_CHECK_EQUAL(reason({true, true, {}, {}}), "a client sends it in the name of node 1");
  CAF_CHECK_EQUAL(reason({true, false, {}, {}}), ""); // a member of the cluster with an unknown id
  CAF_CHECK_EQUAL(reason({true, false, node_1, {}}), "");
  cache_node_name("n3");
  CAF_CHECK_EQUAL(reason({true, false, derive_node_id("n3"), {}}),
                  "node n3 sends it in the name of node 1: give each node a certificate with its own name");
}

CAF_TEST(the sender of each kind of frame is found before the broker reads it) {
  hello.sender = node_3;
  for (auto kind : {frame_kind::hello, frame_kind::rejection, frame_kind::data}) {
    hello.kind = kind;
    CAF_CHECK(net::sender_of_frame(cafx::save(nullptr, hello)) == node_3);
  }
  CAF_CHECK(!net::sender_of_frame(cafx::save(nullptr, hello).substr(0, 9)));
  ++hello.version; // the gateway rejects it
  CAF_CHECK(!net::sender_of_frame(cafx::save(nullptr, hello)));
}

CAF_TEST(the log names a node that is not a member yet) {
  hello.sender = derive_node_id("newcomer");
  hello.body = bytes{net::encode_introduction({"10.0.0.1", 4000}, {}, "newcomer")};
  check_rejected(hello, {"newcomer is not a member"});
}

CAF_TEST_FIXTURE_SCOPE_END()
