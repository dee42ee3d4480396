// Nodes that do not know each other or their addresses, over real sockets.
#define CAF_SUITE net_unknown_peers

#include <optional>

#include "tests/unit/net/messages.hpp"
#include "tests/unit/net/raw_socket.hpp"
#include "tests/unit/net/support.hpp"

#include <caf/test/unit_test.hpp>

using namespace kommander;
using namespace kommander::test;

namespace {

/// Nodes that were introduced to a node.
class introductions {
public:
  std::function<void(transport_context&)> into() {
    return [this](transport_context& x) {
      x.introduced = [this](const node_info& peer_info) {
        std::lock_guard guard{mutex_};
        all_.push_back(peer_info);
        changed_.notify_all();
      };
    };
  }

  [[nodiscard]] bool none() {
    std::lock_guard guard{mutex_};
    return all_.empty();
  }

  /// Returns the latest address of `id`. Port 0: there was none in time.
  node_info await(raft_id id, const endpoint& where) {
    std::unique_lock guard{mutex_};
    auto is_it = [&](const node_info& x) { return x.id == id && x.address == where; };
    changed_.wait_for(guard, timeout, [&] { return std::ranges::any_of(all_, is_it); });
    auto found = std::ranges::find_if(all_, is_it);
    return found != all_.end() ? *found : node_info{};
  }

private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::vector<node_info> all_;
};

/// Checks that messages pass in both directions through one link.
void check_talk(test_node& x, test_node& y) {
  CAF_REQUIRE(x.await_connected(y.self().id));
  CAF_REQUIRE(y.await_connected(x.self().id));
  auto before = y.in().size(x.self().id);
  x.send(y.self().id, {make_heartbeat(1)});
  CAF_CHECK_EQUAL(y.in().await(x.self().id, before + 1).size(), before + 1);
  before = x.in().size(y.self().id);
  y.send(x.self().id, {make_heartbeat(2)});
  CAF_CHECK_EQUAL(x.in().await(y.self().id, before + 1).size(), before + 1);
}

} // namespace

CAF_TEST(an unknown node introduces itself and gets a link whichever id is smaller) {
  for (auto [member_id, outsider_id] : {std::pair{node_1, node_2}, std::pair{node_2, node_1}}) {
    introductions told;
    test_node member{member_id, 0, "test", told.into()};
    test_node foreign_peer{outsider_id};
    foreign_peer.open_link(member.self(), true);
    auto peer_info = told.await(outsider_id, foreign_peer.self().address);
    CAF_REQUIRE_EQUAL(peer_info.address.port, foreign_peer.self().address.port);
    member.open_link(peer_info);
    check_talk(member, foreign_peer);
  }
}

CAF_TEST(a node that waits for a connection dials by itself after a second) {
  introductions told;
  test_node one{node_1, 0, "test", told.into()};
  test_node two{node_2};
  auto begin = std::chrono::steady_clock::now();
  two.open_link(one.self()); // the node with the lower id dials, but node 1 does not know node 2
  auto peer_info = told.await(node_2, two.self().address);
  CAF_REQUIRE_EQUAL(peer_info.address.port, two.self().address.port);
  CAF_CHECK(std::chrono::steady_clock::now() - begin >= std::chrono::seconds{1});
  one.open_link(peer_info);
  check_talk(one, two);
}

CAF_TEST(two nodes that both introduce themselves agree on one connection) {
  for (auto i = 0; i < 5; ++i) {
    test_node one{node_1};
    test_node two{node_2};
    one.open_link(two.self(), true);
    two.open_link(one.self(), true);
    check_talk(one, two);
  }
}

CAF_TEST(a node that moves is found again whichever side dials and the other side learns where it is) {
  for (auto [stays_id, moves_id] : {std::pair{node_1, node_2}, std::pair{node_2, node_1}}) {
    introductions told;
    test_node stays{stays_id, 0, "test", told.into()};
    std::optional<test_node> moves;
    moves.emplace(moves_id);
    CAF_REQUIRE(join_nodes(stays, *moves));
    moves.reset();
    raw_listener elsewhere; // reserves a port, so that the node gets another one
    moves.emplace(moves_id);
    moves->open_link(stays.self(), true);
    CAF_CHECK_EQUAL(told.await(moves_id, moves->self().address).address.port, moves->self().address.port);
    check_talk(stays, *moves);
  }
}

CAF_TEST(a link dials its new address) {
  test_node one{node_1};
  test_node two{node_2};
  raw_listener silent{0};
  one.open_link({node_2, silent.where()});
  two.open_link(one.self());
  one.retarget(node_2, {two.self().address});
  check_talk(one, two);
}

CAF_TEST(a passive link dials when it has to introduce itself) {
  introductions told;
  test_node one{node_1, 0, "test", told.into()};
  test_node two{node_2};
  two.open_link(one.self());
  two.retarget(node_1, {one.self().address, true});
  auto peer_info = told.await(node_2, two.self().address);
  one.open_link(peer_info);
  check_talk(one, two);
}

CAF_TEST(a link may be opened again after it was closed) {
  test_node one{node_1};
  test_node two{node_2};
  CAF_REQUIRE(join_nodes(one, two));
  one.close_link(node_2);
  one.open_link(two.self());
  check_talk(one, two);
}

CAF_TEST(identify finds the id for an address and a link is possible then) {
  introductions told;
  test_node one{node_1, 0, "test", told.into()};
  test_node two{node_2};
  CAF_CHECK(two.identify(one.self().address) == node_1);
  CAF_CHECK(one.identify(two.self().address) == node_2);
  CAF_CHECK(two.identify(one.self().address) == node_1); // again, on a new connection
  CAF_CHECK(told.none());                                // an id probe does not ask for a link
  two.open_link(one.self(), true);
  one.open_link(told.await(node_2, two.self().address));
  check_talk(one, two);
  two.identify(one.self().address); // the response does not matter, but the link must not be disturbed
  check_talk(one, two);
}

CAF_TEST(identify returns no id if no node of the cluster responds) {
  auto hasty = [](transport_context& x) {
    x.connect_timeout = std::chrono::milliseconds{200};
    x.handshake_timeout = std::chrono::milliseconds{200};
  };
  test_node one{node_1, 0, "test", hasty};
  test_node other{node_2, 0, "another cluster"};
  raw_listener silent;
  endpoint closed;
  {
    raw_listener gone;
    closed = gone.where();
  }
  CAF_CHECK(!one.identify(other.self().address));
  CAF_CHECK(!one.identify(silent.where()));
  CAF_CHECK(!one.identify(closed));
  CAF_CHECK(!one.identify({"nowhere", 1}));
  CAF_CHECK(!one.identify(one.self().address)); // no connection to itself
  one.stop();
  CAF_CHECK(!one.identify(other.self().address));
}

CAF_TEST(nodes with a secret reveal their ids only to each other) {
  auto with = [](const std::string& secret) {
    return [=](transport_context& x) {
      x.security.mode = auth_mode::shared_secret;
      x.security.shared_secret = secret;
      x.handshake_timeout = std::chrono::milliseconds{500};
    };
  };
  test_node one{node_1, 0, "test", with(std::string(32, 'a'))};
  test_node two{node_2, 0, "test", with(std::string(32, 'a'))};
  test_node foreign_peer{raft_id{3}, 0, "test", with(std::string(32, 'b'))};
  CAF_CHECK(two.identify(one.self().address) == node_1);
  CAF_CHECK(!foreign_peer.identify(one.self().address));
}
