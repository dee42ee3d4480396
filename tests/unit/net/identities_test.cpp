/// Identities of nodes with numbered disks, over real sockets.
#define CAF_SUITE net_peer_identity

#include <algorithm>
#include <atomic>

#include <spdlog/sinks/ringbuffer_sink.h>

#include "net/log.hpp"
#include "tests/unit/net/support.hpp"

#include <caf/test/unit_test.hpp>

using namespace kommander;
using namespace kommander::test;

namespace {

const raft_id present_disk{(7ull << 32) + 2}; ///< Ids of node 2 with two disks.
const raft_id former_disk{(6ull << 32) + 2};

/// True if the log has a line with this text.
bool has_line(const std::shared_ptr<spdlog::sinks::ringbuffer_sink_mt>& log, const std::string& text) {
  auto contains = [&](const std::string& line) { return line.find(text) != std::string::npos; };
  return std::ranges::any_of(log->last_formatted(), contains);
}

} // namespace

CAF_TEST(a link carries no messages for another disk of its peer) {
  test_node one{node_1};
  test_node two{node_2, 0, "test", [](transport_context& x) {
                  x.identity = [] { return peer_identity{present_disk, 0, 0}; };
                }};
  CAF_REQUIRE(join_nodes(one, two));
  one.send(node_2, {make_heartbeat(1, node_1, former_disk), make_heartbeat(2, node_1, present_disk),
                    make_heartbeat(3, node_1, node_2)});
  auto at_two = two.in().await(node_1, 2);
  CAF_REQUIRE_EQUAL(at_two.size(), 2u);
  CAF_CHECK(at_two[0] == make_heartbeat(2, node_1, present_disk));
  CAF_CHECK(at_two[1] == make_heartbeat(3, node_1, present_disk));
  CAF_CHECK_EQUAL(one.status(node_2).dropped_messages, 1u);
  two.send(node_1, {make_heartbeat(4, present_disk, node_1)});
  auto at_one = one.in().await(present_disk, 1);
  CAF_REQUIRE_EQUAL(at_one.size(), 1u);
  CAF_CHECK(at_one[0] == make_heartbeat(4, present_disk, node_1));
}

CAF_TEST(a peer with a rejected identity learns the reason and is accepted with another identity) {
  auto lines = std::make_shared<spdlog::sinks::ringbuffer_sink_mt>(1000);
  auto log = spdlog::get(net::network_log()->name());
  log->sinks().push_back(lines);
  std::atomic<std::uint64_t> start{3};
  {
    test_node one{node_1, 0, "test", [&](transport_context& x) {
                    x.identity = [&start] { return peer_identity{node_1, 0, start.load()}; };
                  }};
    test_node two{node_2, 0, "test", [](transport_context& x) {
                    x.check_peer = [](const peer_identity& peer, const endpoint&) {
                      return std::string{peer.start < 7 ? "its disk is an old copy" : ""};
                    };
                  }};
    two.open_link(one.self());
    CAF_CHECK(!two.status(node_1).connected); // the response shows that the link exists
    one.open_link(two.self());
    CAF_CHECK(eventually([&] { return has_line(lines, "is rejected there, because its disk is an old copy"); }));
    CAF_CHECK_EQUAL(two.status(node_1).connects, 0u);
    start = 7;
    CAF_CHECK(two.await_connected(node_1));
  }
  log->sinks().pop_back();
}

CAF_TEST(a later start from the disk of a peer replaces it unless the peer renews its record) {
  for (auto renews : {true, false}) {
    std::atomic<std::uint64_t> renewals{1};
    auto shows = [&](std::uint64_t start, bool changes) {
      return [&renewals, start, changes](transport_context& x) {
        x.identity = [&renewals, start, changes] {
          return peer_identity{present_disk, 0, start, {start}, {changes ? renewals.fetch_add(1) : 1}};
        };
      };
    };
    test_node one{node_1, 0, "test", [](transport_context& x) { x.renewal_time_max = std::chrono::seconds{1}; }};
    test_node before{node_2, 0, "test", shows(3, renews)};
    CAF_REQUIRE(join_nodes(one, before));
    test_node after{node_2, 0, "test", shows(4, false)};
    after.open_link(one.self(), true);
    if (!renews) {
      CAF_CHECK(after.await_connected(node_1));
      continue;
    }
    CAF_CHECK(one.await(node_2, [](const link_status& x) { return x.frames_rejected >= 12; })); // more than a second
    CAF_CHECK(!after.status(node_1).connected);
  }
}

CAF_TEST(a connected process gives way to the member with its name unless that one is rejected) {
  auto has_disk = [](raft_id id) {
    return [id](transport_context& x) { x.identity = [id] { return peer_identity{id, 0, 0}; }; };
  };
  std::atomic<bool> rejects_member{true};
  test_node one{node_1, 0, "test", [&](transport_context& x) {
                  x.is_member = [](raft_id id) { return id == present_disk; };
                  x.check_peer = [&](const peer_identity& peer, const endpoint&) {
                    return std::string{rejects_member && peer.node == present_disk ? "its disk is an old copy" : ""};
                  };
                }};
  test_node foreign_peer{node_2, 0, "test", has_disk(former_disk)};
  CAF_REQUIRE(join_nodes(one, foreign_peer));
  test_node member{node_2, 0, "test", has_disk(present_disk)};
  member.open_link(one.self(), true);
  auto is_rejected = [](const link_status& x) { return x.rejection.find("in use") != std::string::npos; };
  CAF_CHECK(member.await(node_1, is_rejected));
  CAF_CHECK_EQUAL(foreign_peer.status(node_1).connects, 1u);
  rejects_member = false;
  CAF_REQUIRE(member.await_connected(node_1));
  CAF_CHECK(foreign_peer.await(node_1, is_rejected));
  one.send(node_2, {make_heartbeat(1, node_1, present_disk)});
  CAF_CHECK_EQUAL(member.in().await(node_1, 1).size(), 1u);
}
