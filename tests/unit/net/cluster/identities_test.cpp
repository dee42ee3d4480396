/// Access of nodes, clients and nodes that are not members, each with its own secret or certificate.
#define CAF_SUITE net_identities

#include "kommander/detail/formats.hpp"
#include "net/security/tls_factory.hpp"
#include "tests/unit/net/cluster/raft_cluster.hpp"
#include "tests/unit/net/cluster/security.hpp"
#include "tests/unit/net/secret/secret_socket.hpp"
#include "tests/unit/net/support.hpp"

#include <caf/test/unit_test.hpp>

using namespace kommander;
using namespace kommander::test;

namespace {

const std::string secret_of_clients = "the secret of clients is as long";
const std::string next_secret_of_clients = "the one that replaces it later on";
const raft_id outsider_id{7};

security_config with_two_secrets(std::uint64_t = 0) {
  auto x = with_secret();
  x.client_secret = secret_of_clients;
  x.accepted_client_secret = next_secret_of_clients;
  return x;
}

security_config knowing(const std::string& secret) {
  security_config x;
  x.mode = auth_mode::shared_secret;
  x.shared_secret = secret;
  return x;
}

/// Process that is not a node of the cluster.
struct outsider {
  network_config config;
  caf::actor_system system{config};

  /// True if the client port of node 1 accepts the process, and responds.
  bool reaches(raft_cluster& nodes, const security_config& security) {
    auto found = connect(system, nodes.client_address(1), timeout, {security, raft_cluster::cluster_id(), {}});
    if (!found)
      return false;
    auto seen = call(*found, get_status{});
    return seen && seen->self.id == node_1;
  }
};

/// True if the Raft port of node 1 accepts `secret`.
bool opens_raft_port(raft_cluster& nodes, const std::string& secret, net::layer_purpose purpose) {
  auto self = purpose == net::layer_purpose::nodes ? outsider_id : raft_id{};
  secret_socket x{nodes.raft_address(1), {purpose, self, raft_cluster::cluster_id(), secret, {}}, node_1};
  return x.is_open();
}

bool reaches_raft_port(raft_cluster& nodes, const security_config& security) {
  auto made = net::tls_factory::load(security, true);
  CAF_REQUIRE(made);
  layer_socket x{nodes.raft_address(1), (*made)->make(net::layer_side::dialing, node_1, nodes.raft_address(1).host)};
  return !x.receive(1).empty();
}

/// Authenticated node that is not a member.
struct outsider_node {
  raft_cluster& nodes;
  test_node self{outsider_id, 0, raft_cluster::cluster_id(), [](transport_context& x) {
                   x.security = with_secret();
                   x.identity = [] {
                     peer_identity own;
                     own.format = format_max(); // or the members would reject it for its release
                     return own;
                   };
                 }};

  explicit outsider_node(raft_cluster& all) : nodes{all} {
    for (std::uint64_t id = 1; id <= 3; ++id)
      self.open_link({raft_id{id}, nodes.raft_address(id)}, true);
    for (std::uint64_t id = 1; id <= 3; ++id)
      CAF_REQUIRE(self.await_connected(raft_id{id}));
  }

  /// Sends all `bodies` to each node, also for partition 0.
  void say(std::uint64_t term, const std::vector<raft_message_body>& bodies) {
    for (std::uint64_t id = 1; id <= 3; ++id)
      for (const auto& x : bodies)
        for (std::uint64_t partition : {0, 1})
          self.send(raft_id{id}, {{partition_id{partition}, outsider_id, raft_id{id}, raft_term{term}, x}});
  }

  /// Checks that the nodes have processed all frames, because they have acknowledged the last one.
  void await_heard() {
    for (std::uint64_t id = 1; id <= 3; ++id)
      CAF_CHECK(self.await(raft_id{id}, [](const link_status& x) { return x.queued_bytes + x.unacked_bytes == 0; }));
  }
};

/// Checks that no leader was deposed, and no entry lost.
void check_undisturbed(raft_cluster& nodes, std::uint64_t term) {
  CAF_CHECK(nodes.commit(20));
  for (std::uint64_t id = 1; id <= 3; ++id)
    CAF_CHECK_EQUAL(nodes.term(id), term);
  CAF_CHECK_EQUAL(nodes.verdict(), "");
}

} // namespace

CAF_TEST(a secret of clients opens the client port and not the one for nodes) {
  raft_cluster nodes{with_two_secrets};
  CAF_REQUIRE_EQUAL(nodes.start_all(), "");
  CAF_REQUIRE(nodes.commit(5));
  outsider client;
  CAF_CHECK(client.reaches(nodes, knowing(secret_of_clients)));
  CAF_CHECK(client.reaches(nodes, knowing(next_secret_of_clients)));
  CAF_CHECK(!client.reaches(nodes, knowing(cluster_secret)));
  for (auto purpose : {net::layer_purpose::nodes, net::layer_purpose::clients})
    for (const auto& secret : {secret_of_clients, next_secret_of_clients})
      CAF_CHECK(!opens_raft_port(nodes, secret, purpose));
  CAF_CHECK(opens_raft_port(nodes, cluster_secret, net::layer_purpose::nodes));
  CAF_CHECK(nodes.commit(5));
  CAF_CHECK_EQUAL(nodes.verdict(), "");
}

CAF_TEST(a certificate of a client opens the client port and not the one for nodes) {
  certificate_office office;
  raft_cluster nodes{std::cref(office)};
  CAF_REQUIRE_EQUAL(nodes.start_all(), "");
  outsider client;
  auto certificate = office.for_client();
  CAF_CHECK(client.reaches(nodes, certificate));
  CAF_CHECK(!reaches_raft_port(nodes, certificate));
  CAF_CHECK(reaches_raft_port(nodes, office(outsider_id.value())));
}

CAF_TEST(a node outside the cluster cannot depose a leader by requesting votes) {
  raft_cluster nodes{with_secret};
  CAF_REQUIRE_EQUAL(nodes.start_all(), "");
  CAF_REQUIRE(nodes.commit(20));
  auto term = nodes.term(1);
  outsider_node foreign_peer{nodes};
  for (std::uint64_t ahead = 1; ahead <= 50; ++ahead)
    foreign_peer.say(term + ahead, {vote_request{}, vote_request{false, true, {}}, vote_request{true, false, {}},
                                    vote_request{false, true, {log_index{1'000'000}, raft_term{term + ahead}}}});
  foreign_peer.await_heard();
  check_undisturbed(nodes, term);
}

CAF_TEST(a node outside the cluster cannot depose a leader by claiming to lead) {
  raft_cluster nodes{with_secret};
  CAF_REQUIRE_EQUAL(nodes.start_all(), "");
  CAF_REQUIRE(nodes.commit(20));
  auto term = nodes.term(1);
  outsider_node foreign_peer{nodes};
  for (std::uint64_t ahead = 0; ahead <= 50; ++ahead) {
    auto claimed = term + ahead * ahead * ahead * 1000;
    entry own{log_index{1}, raft_term{claimed}, {}, entry_kind::command, "entry", bytes{"a stranger's"}};
    foreign_peer.say(claimed, {heartbeat{}, append_request{{}, log_index{1}, {own}},
                               snapshot_chunk{1, {log_index{1'000'000}, raft_term{claimed}}, {}, {}, 0, {}, 1, true},
                               timeout_now{}, heartbeat_reply{}, append_reply{true, {}, {}, {}}, vote_reply{}});
    CAF_CHECK(nodes.commit(1));
  }
  foreign_peer.await_heard();
  check_undisturbed(nodes, term);
}
