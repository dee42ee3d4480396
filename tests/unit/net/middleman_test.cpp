#define CAF_SUITE net_middleman

#include <optional>
#include <set>

#include "net/codec/frame.hpp"
#include "net/middleman/port.hpp"
#include "net/middleman/system_module.hpp"
#include "tests/support/skip.hpp"
#include "tests/unit/net/raw_socket.hpp"
#include "tests/unit/net/support.hpp"

#include <caf/io/basp_broker.hpp>
#include <caf/test/unit_test.hpp>

using namespace kommander;
using namespace kommander::test;

namespace {

/// True if `messages` are numbered 1, 2, 3 …
bool numbered(const std::vector<raft_message>& messages) {
  std::uint64_t expected = 0;
  for (const auto& x : messages)
    if (number_of(x) != ++expected)
      return false;
  return true;
}

} // namespace

CAF_TEST(messages flow both ways and in order) {
  test_node one{node_1};
  test_node two{node_2};
  CAF_REQUIRE(join_nodes(one, two));
  constexpr std::size_t count = 20'000;
  for (std::uint64_t i = 1; i <= count; ++i) {
    one.send(node_2, {make_append(i, "from one", node_1, node_2)});
    two.send(node_1, {make_append(i, "from two", node_2, node_1)});
  }
  auto at_two = two.in().await(node_1, count);
  auto at_one = one.in().await(node_2, count);
  CAF_CHECK_EQUAL(at_two.size(), count);
  CAF_CHECK_EQUAL(at_one.size(), count);
  CAF_CHECK(numbered(at_two));
  CAF_CHECK(numbered(at_one));
  CAF_CHECK(at_two.front() == make_append(1, "from one", node_1, node_2));
  // The link has combined them.
  CAF_CHECK_LESS(one.status(node_2).frames_sent, count);
  CAF_CHECK(one.await(node_2, [](const link_status& x) { return x.unacked_bytes == 0; }));
}

CAF_TEST(each frame passes the broker of its sender and that of its receiver) {
  test_node one{node_1};
  test_node two{node_2};
  two.open_link(one.self());
  CAF_REQUIRE(!two.status(node_1).connected); // the link exists now, so the gateway rejects no hello
  one.open_link(two.self());
  CAF_REQUIRE(one.await_connected(node_2));
  constexpr std::size_t count = 500;
  for (std::uint64_t i = 1; i <= count; ++i) {
    one.send(node_2, {make_append(i, std::string(i == count ? 3'000'000 : 10, 'x'), node_1, node_2)});
    CAF_REQUIRE_EQUAL(two.in().await(node_1, i).size(), i);
    two.send(node_1, {make_heartbeat(i)});
    CAF_REQUIRE_EQUAL(one.in().await(node_2, i).size(), i);
  }
  for (auto [node, peer] : {std::pair{&one, node_2}, std::pair{&two, node_1}}) {
    const auto& broker = net::state_of(node->system())->counters;
    CAF_CHECK(node->await(peer, [&](const link_status& link) {
      return broker.from_broker == link.frames_sent && broker.to_broker == link.frames_received + link.frames_rejected;
    }));
    CAF_CHECK_GREATER(broker.from_broker.load(), count);
    CAF_CHECK_GREATER(broker.to_broker.load(), count);
  }
}

CAF_TEST(the thread of the network neither calls nor destroys the functions of the application) {
  struct witness {
    void note() {
      std::lock_guard guard{mutex};
      threads.insert(std::this_thread::get_id());
    }

    std::mutex mutex;
    std::set<std::thread::id> threads;
  } seen;
  std::atomic<int> outsiders{0};
  std::atomic<int> delivered{0};
  std::thread::id network;
  {
    test_node two{node_2, 0, "test", [&](transport_context& x) {
                    std::shared_ptr<witness> held{&seen, [](witness* last) { last->note(); }};
                    x.deliver = [held, &delivered](raft_id, std::vector<raft_message>&&) {
                      held->note();
                      ++delivered;
                    };
                    x.introduced = [held, &outsiders](const node_info& peer) {
                      held->note();
                      outsiders += peer.id == node_3;
                    };
                    x.name_of = [held](raft_id) {
                      held->note();
                      return std::string{"a node"};
                    };
                    x.identity = [held] {
                      held->note();
                      return peer_identity{};
                    };
                  }};
    network = two.system().middleman().backend().thread_id();
    test_node one{node_1};
    test_node three{node_3};
    CAF_REQUIRE(join_nodes(one, two));
    one.send(node_2, {make_heartbeat(1)});
    three.open_link(two.self(), true);
    CAF_REQUIRE(eventually([&] { return delivered > 0 && outsiders > 0; }));
  }
  CAF_CHECK(network != std::thread::id{} && !seen.threads.contains(network));
}

CAF_TEST(a message of five mebibytes arrives whole and a larger one than allowed does not ) {
  test_node one{node_1, 0, "test", [](transport_context& x) { x.message_bytes_max = std::size_t{6} << 20; }};
  test_node two{node_2};
  CAF_REQUIRE(join_nodes(one, two));
  auto large = make_append(1, std::string(std::size_t{5} << 20, 'x'));
  one.send(node_2, {make_append(7, std::string(std::size_t{7} << 20, 'x')), large, make_heartbeat(2)});
  auto got = two.in().await(node_1, 2);
  CAF_REQUIRE_EQUAL(got.size(), 2u);
  // The heartbeat does not wait for the large message.
  CAF_CHECK(got[0] == make_heartbeat(2));
  CAF_CHECK(got[1] == large);
  CAF_CHECK_EQUAL(one.status(node_2).dropped_messages, 1u);
}

CAF_TEST(a peer that restarts on its port is found again whichever side dials) {
  for (auto [stays_id, restarts_id] : {std::pair{node_1, node_2}, std::pair{node_2, node_1}}) {
    test_node stays{stays_id};
    std::optional<test_node> restarts;
    restarts.emplace(restarts_id);
    CAF_REQUIRE(join_nodes(stays, *restarts));
    auto port = restarts->self().address.port;
    restarts.reset();
    CAF_REQUIRE(stays.await(restarts_id, [](const link_status& x) { return !x.connected; }));
    restarts.emplace(restarts_id, port);
    CAF_REQUIRE_EQUAL(restarts->error(), "");
    restarts->open_link(stays.self());
    CAF_REQUIRE(stays.await_connected(restarts_id));
    CAF_REQUIRE(restarts->await_connected(stays_id));
    CAF_CHECK_GREATER_OR_EQUAL(stays.status(restarts_id).connects, 2u); // after a second, both dial
    stays.send(restarts_id, {make_heartbeat(1)});
    restarts->send(stays_id, {make_heartbeat(2)});
    CAF_CHECK_EQUAL(restarts->in().await(stays_id, 1).size(), 1u);
    CAF_CHECK_EQUAL(stays.in().await(restarts_id, 1).size(), 1u);
  }
}

CAF_TEST(the end of a peer is reported once even if it restarts at once) {
  for (auto [stays_id, ends_id] : {std::pair{node_1, node_2}, std::pair{node_2, node_1}}) {
    std::atomic<int> reports{0};
    test_node stays{stays_id, 0, "test", [&](transport_context& x) {
                      x.deliver = [&](raft_id, std::vector<raft_message>&& messages) { reports += messages.empty(); };
                    }};
    std::optional<test_node> ends{std::in_place, ends_id};
    CAF_REQUIRE(join_nodes(stays, *ends));
    CAF_CHECK_EQUAL(reports.load(), 0);
    auto connects = stays.status(ends_id).connects;
    auto port = ends->self().address.port;
    ends.emplace(ends_id, port);
    ends->open_link(stays.self());
    CAF_REQUIRE(stays.await(ends_id, [=](const link_status& x) { return x.connected && x.connects > connects; }));
    CAF_CHECK_EQUAL(reports.load(), 1);
    ends.reset();
    CAF_CHECK(eventually([&] { return reports == 2; }));
  }
}

CAF_TEST(both links come up again if CAF ends the handle of the peer) {
  test_node one{node_1};
  test_node two{node_2};
  CAF_REQUIRE(join_nodes(one, two));
  auto connects = one.status(node_2).connects;
  auto access = net::access_network(one.system());
  CAF_REQUIRE(access.ok());
  auto& broker = dynamic_cast<caf::io::basp_broker&>(*caf::actor_cast<caf::abstract_actor*>(access->broker));
  CAF_REQUIRE(!broker.proxies().empty());
  broker.proxies().clear();
  CAF_REQUIRE(one.await(node_2, [=](const link_status& x) { return x.connected && x.connects > connects; }));
  CAF_REQUIRE(two.await_connected(node_1));
  one.send(node_2, {make_heartbeat(1)});
  two.send(node_1, {make_heartbeat(2)});
  CAF_CHECK_EQUAL(two.in().await(node_1, 1).size(), 1u);
  CAF_CHECK_EQUAL(one.in().await(node_2, 1).size(), 1u);
}

CAF_TEST(messages without a connection are dropped and counted) {
  test_node one{node_1};
  raw_listener silent{0};
  one.open_link({node_2, silent.where()});
  one.send(node_2, {make_heartbeat(1), make_heartbeat(2)});
  CAF_CHECK(one.await(node_2, [](const link_status& x) { return x.dropped_messages == 2; }));
}

CAF_TEST(a port in use is an error that names it) {
  test_node one{node_1};
  test_node two{node_2, one.self().address.port};
  CAF_CHECK_NOT_EQUAL(two.error().find(to_string(one.self().address)), std::string::npos);
  CAF_MESSAGE(two.error());
}

CAF_TEST(a host name of another machine is an error that names it) {
  test_node one{node_1, 0, "test", [](transport_context& x) { x.self.address.host = "example.org"; }};
  CAF_CHECK_NOT_EQUAL(one.error().find("example.org"), std::string::npos);
}

CAF_TEST(localhost and IPv6 addresses work) {
  for (const auto* host : {"localhost", "::1"}) {
    auto at = [host](transport_context& x) { x.self.address.host = host; };
    test_node one{node_1, 0, "test", at};
    if (!one.error().empty() && std::string{host} == "::1") {
      kommander::test::skip("this machine has no IPv6: " + one.error());
      continue;
    }
    test_node two{node_2, 0, "test", at};
    CAF_REQUIRE(join_nodes(one, two));
    one.send(node_2, {make_heartbeat(1)});
    CAF_CHECK_EQUAL(two.in().await(node_1, 1).size(), 1u);
  }
}

CAF_TEST(a port is free again when the transport has stopped) {
  test_node one{node_1};
  auto port = one.self().address.port;
  one.stop();
  test_node again{node_1, port};
  CAF_CHECK_EQUAL(again.error(), "");
}

CAF_TEST(a node of another cluster is rejected) {
  test_node one{node_1, 0, "red"};
  test_node two{node_2, 0, "blue"};
  test_node three{node_3, 0, "blue"};
  one.open_link(two.self());
  two.open_link(one.self());
  // Meanwhile, the two nodes of cluster "blue" connect.
  CAF_REQUIRE(join_nodes(two, three));
  CAF_REQUIRE(one.await(node_2, [](const link_status& x) { return x.frames_sent >= 3; }));
  CAF_CHECK(!one.status(node_2).connected);
  CAF_CHECK_EQUAL(two.status(node_1).connects, 0u);
  CAF_CHECK(two.status(node_3).connected);
}

CAF_TEST(a node without a link is rejected) {
  test_node one{node_1};
  test_node two{node_2};
  one.open_link(two.self());
  CAF_REQUIRE(one.await(node_2, [](const link_status& x) { return x.frames_sent >= 2; }));
  CAF_CHECK(!one.status(node_2).connected);
  CAF_CHECK_EQUAL(two.in().size(node_1), 0u);
}

CAF_TEST(shutdown does not wait for a connection that hangs) {
  // A listener with a full backlog: the kernel drops further attempts, like a dead network.
  raw_listener full{0};
  raw_socket fills_it{full.where()};
  CAF_REQUIRE(fills_it.connected());
  auto begin = std::chrono::steady_clock::now();
  {
    test_node one{node_1};
    one.open_link({node_2, full.where()});
    one.send(node_2, {make_heartbeat(1)});
    CAF_CHECK(!one.status(node_2).connected);
  }
  // With CAF's own connect, the actor system could not end for about 130 seconds.
  CAF_CHECK(std::chrono::steady_clock::now() - begin < timeout);
}

CAF_TEST(an actor system that was not set up gives an error and not a crash) {
  caf::actor_system_config config;
  config.content = network_config{}.content; // only the settings: ThreadSanitizer cannot follow CAF's default scheduler
  caf::actor_system system{config};
  auto net = middleman_transport();
  transport_context context;
  context.self = {node_1, {"127.0.0.1", 0}};
  context.cluster_id = "test";
  auto x = net->start(system, context);
  CAF_REQUIRE(!x.ok());
  CAF_CHECK_NOT_EQUAL(x.error().message.find("kommander::setup"), std::string::npos);
}

CAF_TEST(an actor system runs one node at a time) {
  test_node one{node_1};
  auto second = middleman_transport();
  transport_context context;
  context.self = {node_2, {"127.0.0.1", 0}};
  context.cluster_id = "test";
  auto rejected = second->start(one.system(), context);
  CAF_REQUIRE(!rejected.ok());
  CAF_CHECK_NOT_EQUAL(rejected.error().message.find("an actor system of its own"), std::string::npos);
  one.stop();
  CAF_CHECK(second->start(one.system(), context).ok());
  second->stop();
}
