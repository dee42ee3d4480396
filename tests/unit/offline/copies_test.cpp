/// Copies of a partition's state and log on one node, in virtual time.
#define CAF_SUITE backup_copies

#include "actors/caf/copy_messages.hpp"
#include "kommander/testing/cluster.hpp"

#include <caf/test/unit_test.hpp>

#include "tests/support/cluster/vault_cluster.hpp"

using namespace kommander;
using cluster_test::vault_cluster;

namespace {

constexpr auto p = vault_cluster::p;
constexpr std::size_t part_bytes = 200;

copy_source source(vault_cluster& x, std::size_t node) {
  return caf::actor_cast<copy_source>(x.node(node));
}

testing::pending_ptr<state_part> ask_state(vault_cluster& x, std::size_t node, copy_number copy, std::uint64_t offset,
                                           std::uint64_t at = 0) {
  return x.ask<state_part>(source(x, node), copy_state{p, copy, offset, part_bytes, log_index{at}});
}

/// Returns the rest of a copy after its first part, and ends it.
std::string rest_of(vault_cluster& x, std::size_t node, copy_number copy, state_part part) {
  std::string all{part.data.view()};
  while (part.code == status::success && !part.last) {
    part = x.await(ask_state(x, node, copy, all.size()));
    all += part.data.view();
  }
  CAF_CHECK(part.code == status::success);
  caf::anon_send(source(x, node), end_copy{p, copy});
  return all;
}

log_part read_log(vault_cluster& x, std::size_t node, std::uint64_t first, bool waits = false) {
  return x.await(x.ask<log_part>(source(x, node), copy_log{p, 1, log_index{first}, std::size_t{1} << 20, waits}));
}

} // namespace

CAF_TEST(replicas stop at the same entry for a copy and then continue) {
  vault_cluster x;
  x.propose(30);
  x.check(); // a replica that still needs a snapshot would pass the entry
  auto at = x.status_of(x.leader_of(p)).commit.value() + 10;
  std::vector<testing::pending_ptr<state_part>> first;
  for (std::size_t node = 1; node <= 3; ++node)
    first.push_back(ask_state(x, node, node, 0, at));
  x.propose(5);
  for (const auto& each : first)
    CAF_CHECK(!each->done());
  x.propose(50);
  std::vector<std::string> states;
  for (std::size_t node = 1; node <= 3; ++node) {
    auto part = x.await(first[node - 1]);
    CAF_CHECK_EQUAL(part.reason, "");
    CAF_CHECK_EQUAL(part.index.value(), at);
    states.push_back(rest_of(x, node, node, part));
  }
  CAF_CHECK(states[0].size() > part_bytes);
  CAF_CHECK(states[0] == states[1]);
  CAF_CHECK(states[0] == states[2]);
  x.check();
  for (const auto& watch : x.watches)
    CAF_CHECK_EQUAL(watch->open_exports, 0u);
}

CAF_TEST(a copy of a passed entry is rejected) {
  vault_cluster x;
  x.propose(30);
  x.check_replicas();
  auto is_rejected = [](const state_part& part) {
    return part.code == status::errored && part.reason.find("has passed entry") != std::string::npos;
  };
  CAF_CHECK(is_rejected(x.await(ask_state(x, 1, 1, 0, 3))));
  // The leader's snapshot leads a replica over the wanted entry.
  auto late = x.left_behind();
  auto open = ask_state(x, late, 1, 0, x.status_of(late).last.value() + 5);
  x.network->heal();
  CAF_CHECK(is_rejected(x.await(open)));
  x.check();
}

CAF_TEST(an abandoned copy does not block the partition) {
  vault_cluster x;
  x.propose(10);
  auto at = x.status_of(1).commit.value() + 5;
  auto open = ask_state(x, 1, 1, 0, at);
  x.propose(2);
  caf::anon_send(source(x, 1), end_copy{p, 1});
  x.propose(20);
  x.check();
  CAF_CHECK(!open->value);
}

CAF_TEST(the log is read in order and only as far as it is committed) {
  vault_cluster x;
  x.propose(10);
  x.check();
  auto part = read_log(x, 2, 1);
  CAF_REQUIRE(part.code == status::success);
  CAF_REQUIRE(!part.entries.empty());
  for (std::size_t i = 0; i < part.entries.size(); ++i)
    CAF_CHECK_EQUAL(part.entries[i].index.value(), i + 1);
  auto next = part.entries.back().index.value() + 1;
  CAF_CHECK(read_log(x, 2, next).entries.empty());
  auto waiting = x.ask<log_part>(source(x, 2), copy_log{p, 1, log_index{next}, 1000, true});
  x.propose(1);
  CAF_CHECK_EQUAL(x.await(waiting).entries.front().index.value(), next);
}

CAF_TEST(a compacted entry is rejected with the first available one) {
  vault_cluster x;
  x.propose(100);
  x.check();
  auto part = read_log(x, 1, 1);
  CAF_CHECK(part.code == status::snapshot_required);
  CAF_CHECK(part.available == x.status_of(1).first);
  CAF_CHECK(part.available > log_index{1});
}

CAF_TEST(a reader that retains more than its share loses its position) {
  vault_cluster x;
  x.propose(1);
  x.check();
  auto* node = caf::actor_cast<caf::actor_control_block*>(x.node(1));
  auto from = x.status_of(1).first;
  auto held = x.await(x.ask<operation_result>(source(x, 1), retain_for_client{p, from, x.node(2), {"reports"}}));
  CAF_REQUIRE(held.code == status::success);
  x.propose(100);
  x.check();
  CAF_CHECK(read_log(x, 1, from.value()).code == status::success);
  admission_of(node->home_system, node->id())->set_limit(client_resource::retained_bytes, 100);
  x.propose(100);
  x.check();
  CAF_CHECK(read_log(x, 1, from.value()).code == status::snapshot_required);
  get_status of_first;
  of_first.node = x.await(x.ask<node_status>(x.node(1), get_status{})).self.id;
  auto limits = x.await(x.ask<node_status>(x.node(2), of_first)).client_limits;
  CAF_REQUIRE_EQUAL(limits.size(), 1u);
  CAF_CHECK(limits[0].subject == "retained log" && limits[0].text.find("reports") != std::string::npos);
}
