// The diagnosis of whole nodes in virtual time.
#include "actors/diagnosis/diagnosis_actor.hpp"
#include "tests/cluster/test.hpp"
#include "tests/support/cluster/vault_cluster.hpp"

#define CAF_SUITE diagnosis_cluster
#include <caf/test/unit_test.hpp>

using namespace cluster_test;
using enum finding_code;

namespace {

std::string text_of(testing::cluster& nodes, std::size_t asked, finding_code code) {
  auto found = *nodes.call(asked, get_diagnosis{});
  auto at = std::ranges::find(found.findings, code, &finding::code);
  return at != found.findings.end() ? at->text : "";
}

bool has(const std::string& text, const std::string& words) {
  CAF_MESSAGE(text.substr(0, 300));
  return text.find(words) != std::string::npos;
}

/// Polls once a second, because each request advances the time.
template <class Condition>
bool within(testing::cluster& nodes, std::chrono::seconds limit, Condition holds) {
  for (auto end = nodes.now() + limit; nodes.now() < end; nodes.scheduler.run_for(1s))
    if (holds())
      return true;
  return false;
}

bool is_well(testing::cluster& nodes, std::size_t asked) {
  return within(nodes, 60s, [&] {
    auto found = *nodes.call(asked, get_diagnosis{});
    return found.findings.empty() && found.is_ready() && found.takes_writes();
  });
}

stop_verdict can_stop(testing::cluster& nodes, std::size_t asked, std::size_t node) {
  return nodes.call(asked, get_diagnosis{{raft_id{node}}})->without;
}

} // namespace

CAF_TEST(a dead member has a finding and a metric and keeps the others from stopping) {
  virtual_cluster x{{}};
  x.start_all();
  CAF_CHECK(is_well(x, 1) && can_stop(x, 1, 2).safe);
  x.scheduler.run_for(10s);
  CAF_CHECK(x.call(2, get_diagnosis{})->partitions.at(1).health == partition_health::idle);
  CAF_CHECK(has(x.call(2, get_metrics{})->text, "kommander_log_bytes{partition=\"1\"}"));
  x.crash(3);
  CAF_CHECK(has(can_stop(x, 1, 2).reason, "partitions 0 and 1 would have no majority"));
  x.scheduler.run_for(20s); // no caller asks node 2
  const std::string metric = "kommander_findings{code=\"member_down\",severity=\"warning\"} ";
  CAF_CHECK(has(x.call(2, get_metrics{})->text, metric + "1"));
  CAF_CHECK(x.call(2, get_diagnosis{})->takes_writes() && can_stop(x, 1, 3).safe);
  auto degraded = *x.call(2, get_diagnosis{});
  CAF_CHECK(degraded.partitions.at(1).health == partition_health::degraded && summarize(degraded).tolerates == 0u);
  x.crash(2);
  CAF_CHECK(within(x, 30s, [&] { return !text_of(x, 1, no_majority).empty(); }));
  CAF_CHECK(!x.call(1, get_diagnosis{})->takes_writes());
  CAF_REQUIRE(x.start(2) && x.start(3));
  CAF_CHECK(is_well(x, 1) && is_well(x, 3) && can_stop(x, 1, 2).safe);
  CAF_CHECK(has(x.call(1, get_metrics{})->text, metric + "0"));
  CAF_CHECK(summarize(*x.call(1, get_diagnosis{})).tolerates == 1u);
  CAF_CHECK(x.call(1, get_status{.node = raft_id{3}})->uptime + 30s <= x.call(1, get_status{})->uptime);
}

CAF_TEST(all nodes agree that a broken link is not an outage) {
  virtual_cluster x{{.partitions = 3, .adjust = {}, .hooks = {}}};
  x.start_all();
  x.cut(1, 3);
  x.cut(3, 1);
  x.scheduler.run_for(20s);
  for (std::size_t asked : {1, 2, 3}) {
    CAF_CHECK(x.call(asked, get_diagnosis{})->takes_writes());
    CAF_CHECK(has(text_of(x, asked, link_down), "There is no connection between"));
  }
  CAF_CHECK(!can_stop(x, 2, 2).safe);
  x.heal();
  CAF_CHECK(is_well(x, 1));
}

CAF_TEST(a follower that gets no snapshot is not ready and has a finding with the cause) {
  vault_cluster x;
  auto& nodes = x;
  auto behind = x.left_behind();
  auto leader = nodes.leader_of(p);
  nodes.heal();
  nodes.lose<snapshot_chunk>();
  nodes.scheduler.run_for(5s);
  CAF_CHECK(!nodes.call(behind, get_diagnosis{})->is_ready());
  CAF_CHECK(has(can_stop(nodes, behind, leader).reason, "a snapshot"));
  CAF_CHECK(within(nodes, 40s, [&] { return !text_of(nodes, leader, replica_stalled).empty(); }));
  CAF_CHECK(has(text_of(nodes, behind, replica_stalled), "snapshot"));
  nodes.lose<>();
  CAF_CHECK(is_well(nodes, behind) && can_stop(nodes, behind, leader).safe);
}

CAF_TEST(a leader that commits nothing has a finding although its followers respond) {
  virtual_cluster x{{}};
  x.start_all();
  auto leader = x.leader_of(p);
  x.lose<append_request>();
  x.propose_async(leader, p, "never arrives");
  CAF_CHECK(within(x, 40s, [&] { return !x.call(leader, get_diagnosis{})->takes_writes(); }));
  CAF_CHECK(has(text_of(x, leader % 3 + 1, writes_stalled), "no majority has stored"));
  x.lose<>();
  CAF_CHECK(is_well(x, leader));
}

CAF_TEST(a forgotten hold has a finding even on a quiesced partition) {
  vault_cluster x;
  auto& nodes = x;
  any_actor owner{nodes.node(1)};
  CAF_REQUIRE(nodes.call(2, retain{p, {}, owner}));
  x.propose(60);
  nodes.scheduler.run_for(31s);
  CAF_CHECK(has(text_of(nodes, 3, compaction_stalled), "retains the entries"));
  CAF_REQUIRE(nodes.call(2, release{p, owner}));
  CAF_CHECK(is_well(nodes, 3));
}

CAF_TEST(the diagnosis returns after a burst of requests for the status) {
  virtual_cluster x{{}};
  x.start_all();
  x.silence(2); // the requests stay open
  for (std::size_t i = 0; i < 1100; ++i)
    x.ask<node_status>(x.node(1), get_status{.node = raft_id{2}});
  x.scheduler.run_for(100ms);
  auto rejected = x.call(1, get_diagnosis{});
  CAF_CHECK(!rejected && rejected.error().code == status::proposal_queue_full);
  x.heal();
  x.scheduler.run_for(20s);
  CAF_CHECK(x.call(1, get_diagnosis{}));
}

CAF_TEST(too many callers and too many nodes are rejected) {
  virtual_cluster x{{}};
  x.start_all();
  CAF_CHECK(x.call(1, get_diagnosis{std::vector<raft_id>(members_max + 1)}).error().code == status::invalid_argument);
  std::vector<pending_ptr<diagnosis>> open;
  for (std::size_t i = 0; i < diagnosis_callers_max + 50; ++i)
    open.push_back(x.ask<diagnosis>(x.node(1), get_diagnosis{{raft_id{1}, raft_id{2}}}));
  x.wait_until([&] { return std::ranges::all_of(open, [](const auto& each) { return each->done(); }); }, "all end");
  CAF_CHECK(open.front()->value);
  CAF_REQUIRE(open.back()->error);
  CAF_CHECK(failure_of(*open.back()->error).code == status::proposal_queue_full);
  CAF_CHECK(x.call(1, get_diagnosis{}));
}
