/// Recorded traffic between two nodes of a cluster, sent again to one of them.
#define CAF_SUITE net_replay

#include "tests/support/eventually.hpp"
#include "tests/unit/net/cluster/raft_cluster.hpp"
#include "tests/unit/net/cluster/security.hpp"
#include "tests/unit/net/secret/tapped_wire.hpp"

#include <caf/test/unit_test.hpp>

using namespace kommander;
using namespace kommander::test;

namespace {

/// Sends the recorded bytes again, and waits until node 3 has rejected them.
void play(raft_cluster& nodes, const std::string& recorded) {
  CAF_REQUIRE(eventually([&] { return nodes.counters(3).authenticated >= 2; })); // both other nodes connect to it
  auto authenticated = nodes.counters(3).authenticated.load();
  auto auth_failures = nodes.counters(3).auth_failures.load();
  raw_socket socket{nodes.raft_address(3)};
  CAF_REQUIRE(socket.connected());
  socket.send(recorded); // the node may close the connection before the end
  CAF_CHECK(socket.await_close());
  CAF_CHECK(eventually([&] { return nodes.counters(3).auth_failures > auth_failures; }));
  CAF_CHECK_EQUAL(nodes.counters(3).authenticated.load(), authenticated);
}

void check_replay(const raft_cluster::security_maker& security) {
  raft_cluster nodes{security};
  tapped_wire wire{nodes.raft_address(3)};
  nodes.detour(1, 3, wire.where());
  // Node 3 must not connect first: node 1 would learn its true address, which differs from the list, and reject it.
  nodes.detour(3, 1, {nodes.raft_address(1).host, 0});
  for (std::uint64_t id : {3, 2, 1}) // node 1 connects at once: later it would take the address from the roster
    CAF_REQUIRE_EQUAL(nodes.start(id), "");
  CAF_REQUIRE(nodes.commit(50));
  CAF_REQUIRE_EQUAL(nodes.verdict(), "");
  auto recorded = wire.recorded();
  CAF_REQUIRE_GREATER(recorded.size(), 1000u); // the record has the session, not only its handshake
  auto term = nodes.term(3);
  play(nodes, recorded);
  CAF_CHECK(nodes.commit(20));
  CAF_CHECK_EQUAL(nodes.verdict(), "");
  CAF_CHECK_EQUAL(nodes.term(3), term);
  nodes.stop(3);
  CAF_CHECK(nodes.commit(20));
  CAF_REQUIRE_EQUAL(nodes.start(3), "");
  CAF_CHECK(nodes.commit(1));
  CAF_CHECK_EQUAL(nodes.verdict(), "");
  play(nodes, recorded);
  CAF_CHECK(nodes.commit(20));
  CAF_CHECK_EQUAL(nodes.verdict(), "");
}

} // namespace

CAF_TEST(a recorded session between nodes with a secret cannot be replayed) {
  check_replay(with_secret);
}

CAF_TEST(a recorded session between nodes with TLS cannot be replayed) {
  certificate_office office;
  check_replay(std::cref(office));
}
