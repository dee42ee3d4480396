// Whether each partition keeps a caught-up majority without some nodes.
#include <functional>

#include "tests/unit/diagnosis/facts.hpp"

#define CAF_SUITE diagnosis_stop
#include <caf/test/unit_test.hpp>

using namespace diagnosis_test;

namespace {

stop_verdict without(const healthy& facts, std::initializer_list<std::uint64_t> nodes, bool departs = false) {
  get_diagnosis question{.departs = departs};
  for (auto node : nodes)
    question.without.emplace_back(node);
  return diagnose(facts, question).without;
}

} // namespace

CAF_TEST(one of three healthy voters can stop and two cannot) {
  CAF_CHECK(without(healthy{}, {1}).safe && without(healthy{}, {2}).safe);
  CAF_CHECK(!without(healthy{}, {2, 3}).safe);
  CAF_CHECK(without(healthy{5}, {2, 3}).safe);
  CAF_CHECK(!without(healthy{1}, {1}).safe && !without(healthy{1}, {1}, true).safe);
  CAF_CHECK(!healthy{}.judged().without.safe);
}

CAF_TEST(no node stops while another voter is missing for any reason) {
  const std::pair<std::string, std::function<void(healthy&)>> cases[] = {
    {"is down", [](healthy& x) { x.kill(3); }},
    {"does not respond", [](healthy& x) { x.statuses.erase(raft_id{3}); }},
    {"has not caught up", [](healthy& x) { x.replica(3).applied = log_index{999}; }},
    {"waits for a snapshot", [](healthy& x) { x.peer(3).snapshot = snapshot_progress::waiting; }},
    {"does not vote yet", [](healthy& x) { x.replica(3).votes = false; }},
    {"has not replaced its former disk yet", [](healthy& x) { x.replica(1).peers.push_back(x.peer(3)); }},
    {"may lack acknowledged entries, and does not vote", [](healthy& x) { x.replica(3).quarantined = true; }},
    {"has a stopped state machine", [](healthy& x) { x.replica(3).failure = "it has thrown"; }},
    {"has a stopped replica", [](healthy& x) { x.replica(3).role = raft_role::failed; }},
    {"has no replica yet", [](healthy& x) { x.node(3).partitions.pop_back(); }},
    {"follows no leader", [](healthy& x) { x.replica(3).leader = {}; }},
    {"has a stalled disk", [](healthy& x) { x.replica(3).load.disk_stalled = true; }},
    {"has a full disk", [](healthy& x) { x.node(3).disk_full = true; }},
  };
  for (const auto& [cause, damage] : cases) {
    healthy x;
    damage(x);
    auto verdict = without(x, {2});
    CAF_MESSAGE(verdict.reason);
    CAF_CHECK(!verdict.safe && verdict.reason.ends_with(": n3 " + cause));
    CAF_CHECK(!without(x, {2}, true).safe);
    CAF_CHECK(without(x, {3}).safe && without(x, {3}, true).safe);
  }
}

CAF_TEST(under load a voter has caught up when it has the entries of the first round) {
  healthy x;
  x.replica(3).applied = log_index{990};
  CAF_CHECK(without(x, {2}).partitions == std::vector{partition_id{1}});
  x.previous_commits = commit_indexes_of(x);
  x.replica(1).commit = x.replica(1).applied = log_index{2000};
  CAF_CHECK(!without(x, {2}).safe);
  x.replica(3).applied = log_index{1000};
  CAF_CHECK(without(x, {2}).safe);
}

CAF_TEST(a node cannot stop while it is the only link between the others) {
  healthy x;
  x.node(2).disconnected = {raft_id{3}};
  CAF_CHECK(without(x, {1}).reason.ends_with(": n2 has no connection to n3"));
  CAF_CHECK(!without(x, {1}, true).safe);
  CAF_CHECK(without(x, {2}).safe);
}

CAF_TEST(not even a learner can stop while a partition has no majority) {
  healthy x{4};
  x.place(2, {raft_id{4}});
  x.kill(4);
  x.map.roster.members.emplace_back().id = raft_id{5};
  CAF_CHECK(without(x, {5}).partitions == std::vector{partition_id{2}});
  CAF_CHECK(without(x, {5}, true).safe);
}

CAF_TEST(a member that leaves already does not count) {
  healthy x{4};
  x.kill(4);
  CAF_CHECK(without(x, {3}, true).safe);
  CAF_CHECK(!without(x, {3}).safe);
  x.map.roster.members[2].role = member_role::leaving;
  CAF_CHECK(!without(x, {2}, true).safe);
}

CAF_TEST(the only replica of a partition can move away but cannot stop) {
  healthy x;
  x.place(2, {raft_id{3}});
  CAF_CHECK(without(x, {2}).safe);
  CAF_CHECK(without(x, {3}).partitions == std::vector{partition_id{2}});
  CAF_CHECK(without(x, {3}, true).safe);
}
