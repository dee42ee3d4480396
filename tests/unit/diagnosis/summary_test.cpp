// Whether a cluster works, and how many failures it can still take.
#include "tests/unit/diagnosis/facts.hpp"

#define CAF_SUITE diagnosis_summary
#include <caf/test/unit_test.hpp>

using namespace diagnosis_test;

namespace {

/// Returns for example "degraded 0".
std::string summary_of(const healthy& x) {
  auto found = summarize(x.judged());
  return std::string{to_string(found.state)} + (found.tolerates ? " " + std::to_string(*found.tolerates) : "");
}

} // namespace

CAF_TEST(a cluster tolerates as many failures as its weakest partition) {
  CAF_CHECK_EQUAL(summary_of(healthy{1}), "healthy 0");
  CAF_CHECK_EQUAL(summary_of(healthy{3}), "healthy 1");
  CAF_CHECK_EQUAL(summary_of(healthy{4}), "healthy 1");
  healthy x{5};
  CAF_CHECK_EQUAL(summary_of(x), "healthy 2");
  x.place(2, {raft_id{1}, raft_id{2}, raft_id{3}});
  CAF_CHECK_EQUAL(summary_of(x), "healthy 1");
  x.kill(5);
  CAF_CHECK_EQUAL(summary_of(x), "degraded 1");
  CAF_CHECK(x.judged().partitions[2].health == partition_health::good);
  CAF_CHECK_EQUAL(summarize(x.judged()).degraded, 2u);
  x.kill(3);
  CAF_CHECK_EQUAL(summary_of(x), "degraded 0");
  x.kill(4);
  CAF_CHECK_EQUAL(summary_of(x), "partly_down");
  CAF_CHECK(summarize(x.judged()).headline == "Partitions 0 and 1 accept no writes.");
  x.kill(2);
  CAF_CHECK_EQUAL(summary_of(x), "down");
  x.map = {};
  CAF_CHECK_EQUAL(summary_of(x), "no_cluster");
}

CAF_TEST(a dead member degrades all its partitions including quiesced ones) {
  healthy x;
  x.rest();
  CAF_CHECK(x.judged().partitions[1].health == partition_health::idle);
  x.kill(3);
  for (const auto& each : x.judged().partitions) {
    CAF_CHECK(each.health == partition_health::degraded && each.tolerates == 0);
    CAF_CHECK(each.missing == std::vector{raft_id{3}});
  }
  CAF_CHECK(x.judged().takes_writes() && x.judged().is_ready());
}

CAF_TEST(a running voter counts only if it can store the next entries) {
  using damage = void (*)(healthy&);
  const std::pair<damage, partition_health> cases[] = {
    {[](healthy& x) { x.node(3).disk_full = true; }, partition_health::degraded},
    {[](healthy& x) { x.node(3).log_failure = "input/output error"; }, partition_health::degraded},
    {[](healthy& x) { x.replica(3).quarantined = true; }, partition_health::degraded},
    {[](healthy& x) { x.replica(3).load.disk_stalled = true; }, partition_health::degraded},
    {[](healthy& x) { x.statuses.erase(raft_id{3}); }, partition_health::degraded},
    {[](healthy& x) { x.node(3).disconnected = {raft_id{1}}; }, partition_health::degraded},
    {[](healthy& x) { x.node(3).disconnected = {raft_id{2}}; }, partition_health::degraded},
    {[](healthy& x) { x.replica(3).failure = "the state machine has thrown"; }, partition_health::failed},
    {[](healthy& x) { x.replica(3).applied = log_index{100}; }, partition_health::lagging},
    {[](healthy& x) { x.peer(3).snapshot = snapshot_progress::sending; }, partition_health::lagging},
  };
  for (const auto& [spoil, health] : cases) {
    healthy x;
    spoil(x);
    CAF_CHECK_EQUAL(summary_of(x), "degraded 0");
    CAF_CHECK(x.judged().partitions[1].health == health);
    CAF_CHECK(x.judged().partitions[1].missing == std::vector{raft_id{3}});
    auto can_stop = [&](std::uint64_t node) { return diagnose(x, {{raft_id{node}}}).without.safe; };
    CAF_CHECK(!can_stop(1) || !can_stop(2)); // both responses agree that a node is needed
  }
}

CAF_TEST(a follower that lacks only the last entries counts) {
  healthy x;
  x.replica(3).applied = log_index{990};
  CAF_CHECK_EQUAL(summary_of(x), "healthy 1");
}

CAF_TEST(during a change of replicas the weaker majority decides) {
  healthy x{5};
  x.replica(1).former_voters = {raft_id{1}, raft_id{2}, raft_id{3}};
  CAF_CHECK_EQUAL(summary_of(x), "healthy 1");
}

CAF_TEST(the new partition of a split is not degraded while its replicas start) {
  healthy x;
  x.map.partitions[1].state = partition_state::receiving;
  x.node(3).partitions.pop_back();
  CAF_CHECK_EQUAL(summary_of(x), "healthy 1");
  CAF_CHECK(x.judged().partitions[2].health == partition_health::changing);
}

CAF_TEST(rejected and different credentials have findings) {
  healthy x{4};
  for (std::uint64_t i : {1, 2, 3}) // n4 has no port
    x.node(i).credentials_digest = "one";
  CAF_CHECK_EQUAL(x.codes(), "");
  x.node(2).credentials_digest = "other";
  CAF_CHECK(x.says(finding_code::credentials_differ, "2 different lists of credentials: on n1 and n3; on n2."));
  x.node(2).credentials_problem = "line 3 has no right";
  CAF_CHECK(x.says(finding_code::credentials_rejected, "n2 still uses its previous credentials: line 3 has no right."));
  CAF_CHECK_EQUAL(summary_of(x), "degraded 1");
}
