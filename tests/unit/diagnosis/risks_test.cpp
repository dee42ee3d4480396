// What the console and kommanderctl say before each action.
#include "actors/diagnosis/drain.hpp"
#include "kommander/administration.hpp"
#include "tests/unit/diagnosis/facts.hpp"

#define CAF_SUITE diagnosis_risks
#include <caf/test/unit_test.hpp>

using namespace diagnosis_test;
using kommander::planned_action;
using kind = kommander::admin_action;

namespace {

constexpr raft_id n1{1}, n2{2}, n3{3}, n4{4};
constexpr partition_id p1{1}, p2{2};

/// Returns nothing if the action has the verdict and one risk has the words. Otherwise returns the response.
std::string differs(const healthy& x, const planned_action& action, std::string_view verdict,
                    std::string_view words = {}) {
  auto found = kommander::assess_risk(action, diagnose(x, kommander::diagnosis_request_for(action)), x.map);
  std::string text;
  for (const auto& risk : found.risks)
    text += " " + risk;
  auto fits =
    kommander::to_string(found.verdict) == verdict && (words.empty() ? text.empty() : text.find(words) != text.npos);
  return fits ? "" : std::string{kommander::to_string(found.verdict)} + ":" + text;
}

/// Partitions 1 and 2 own a half of the keys each.
healthy routed(std::uint64_t nodes = 3) {
  healthy x{nodes};
  x.map.partitions[0].routed = x.map.partitions[1].routed = true;
  x.map.partitions[0].range.last = key_hash_max / 2;
  x.map.partitions[1].range.first = key_hash_max / 2 + 1;
  return x;
}

} // namespace

CAF_TEST(the stop of a member that a majority needs is dangerous) {
  CAF_CHECK_EQUAL(differs(healthy{5}, {kind::stop, n2}, "safe"), "");
  healthy x;
  CAF_CHECK_EQUAL(differs(x, {kind::stop, n2}, "safe", "the next failure stops partitions 0 to 2"), "");
  x.kill(3);
  CAF_CHECK_EQUAL(differs(x, {kind::stop, n2}, "dangerous", "n3 is down"), "");
  CAF_CHECK_EQUAL(differs(x, {kind::drain, n1}, "risky", "Do not stop n1"), "");
  CAF_CHECK_EQUAL(differs(x, {kind::maintenance, n2}, "risky", "Do not stop n2"), "");
  CAF_CHECK_EQUAL(differs(x, {kind::maintenance, n3}, "safe"), "");
  CAF_CHECK_EQUAL(differs(x, {kind::drain, n3}, "impossible", "n3 does not respond"), "");
  CAF_CHECK_EQUAL(differs(x, {kind::stop, n4}, "impossible", "not a member"), "");
}

CAF_TEST(a drain and a maintenance need another leader) {
  healthy x;
  CAF_CHECK_EQUAL(differs(x, {kind::end_maintenance, n2}, "impossible", "not in maintenance"), "");
  x.map.roster.members[1].maintenance = x.map.roster.members[2].maintenance = true;
  CAF_CHECK_EQUAL(differs(x, {kind::drain, n1}, "impossible", "No other voter can lead partitions 0 to 2"), "");
  CAF_CHECK_EQUAL(differs(x, {kind::maintenance, n1}, "impossible", "No other voter"), "");
  CAF_CHECK_EQUAL(differs(x, {kind::maintenance, n2}, "impossible", "already"), "");
  CAF_CHECK_EQUAL(differs(x, {kind::end_maintenance, n2}, "safe"), "");
  x.kill(2);
  CAF_CHECK_EQUAL(differs(x, {kind::end_maintenance, n2}, "risky", "may remove a dead member"), "");
}

CAF_TEST(the removal of a member is dangerous and impossible without a remaining majority) {
  CAF_CHECK_EQUAL(differs(healthy{5}, {kind::remove_member, n2}, "dangerous", "permanent"), "");
  CAF_CHECK_EQUAL(differs(healthy{1}, {kind::remove_member, n1}, "impossible", "too few voters"), "");
  healthy x;
  x.kill(3);
  CAF_CHECK_EQUAL(differs(x, {kind::remove_member, n3}, "dangerous", "Only two voters would remain"), "");
  CAF_CHECK_EQUAL(differs(x, {kind::remove_member, n2}, "impossible", "n3 is down"), "");
}

CAF_TEST(a transfer needs a target that can lead) {
  healthy x{4};
  x.place(1, {n1, n2, n3});
  CAF_CHECK_EQUAL(differs(x, {kind::transfer, n2, p1}, "safe"), "");
  CAF_CHECK_EQUAL(differs(x, {kind::transfer, {}, system_partition}, "safe"), "");
  CAF_CHECK_EQUAL(differs(x, {kind::transfer, n1, p1}, "impossible", "already"), "");
  CAF_CHECK_EQUAL(differs(x, {kind::transfer, n4, p1}, "impossible", "not a voter"), "");
  CAF_CHECK_EQUAL(differs(x, {kind::transfer, n2, partition_id{9}}, "impossible", "no partition 9"), "");
  x.map.preferred.node = n3;
  CAF_CHECK_EQUAL(differs(x, {kind::transfer, n2, p1}, "risky", "preferred leader"), "");
  CAF_CHECK_EQUAL(differs(x, {kind::transfer, n3, p1}, "safe"), "");
  x.replica(3).applied = log_index{100};
  CAF_CHECK_EQUAL(differs(x, {kind::transfer, n3, p1}, "impossible", "has not caught up"), "");
}

CAF_TEST(a split and a merge name what would stall them) {
  auto x = routed();
  const planned_action splits{kind::split, {}, p1}, merges{kind::merge, {}, p2, p1};
  CAF_CHECK_EQUAL(differs(x, splits, "safe") + differs(x, merges, "safe"), "");
  CAF_CHECK_EQUAL(differs(x, {kind::split, {}, system_partition}, "impossible", "Partition 0"), "");
  CAF_CHECK_EQUAL(differs(x, {kind::merge, {}, p1, p1}, "impossible", "itself"), "");
  x.replica(1).state_bytes = 100 << 20;
  x.node(2).available_bytes = 70 << 20;
  CAF_CHECK_EQUAL(differs(x, splits, "safe") + differs(x, merges, "risky", "fill the disk of n2"), "");
  x.kill(3);
  CAF_CHECK_EQUAL(differs(x, splits, "risky", "lacks the voter n3"), "");
  ++x.map.partitions[1].range.first;
  CAF_CHECK_EQUAL(differs(x, merges, "impossible", "not neighbours"), "");
  x.replica(1).basis.current = generation{1};
  CAF_CHECK_EQUAL(differs(x, splits, "impossible", "divisible_state_machine"), "");
}

CAF_TEST(a running operation blocks its partitions and can be cancelled until it is committed) {
  auto x = routed();
  auto& running = x.map.operations.emplace_back();
  running.id = operation_id{7};
  running.kind = operation_kind::split;
  running.source = p1;
  const planned_action cancels{.kind = kind::cancel, .operation = running.id};
  CAF_CHECK_EQUAL(differs(x, {kind::merge, {}, p2, p1}, "impossible", "Operation 7 is in progress"), "");
  CAF_CHECK_EQUAL(differs(x, cancels, "safe"), "");
  running.phase = operation_phase::committed;
  CAF_CHECK_EQUAL(differs(x, cancels, "impossible", "is committed"), "");
  running.phase = operation_phase::done;
  CAF_CHECK_EQUAL(differs(x, cancels, "impossible", "not in progress"), "");
}

CAF_TEST(actions that delete data say so) {
  auto x = routed(5);
  CAF_CHECK_EQUAL(differs(x, {kind::remove_partition, {}, p1}, "dangerous", "50 % of all keys"), "");
  CAF_CHECK_EQUAL(differs(x, {.kind = kind::replication, .factor = 1}, "dangerous", "one disk"), "");
  CAF_CHECK_EQUAL(
    differs(x, {kind::replication, {}, p2, {}, 3}, "risky", "partition 2. With 3, a partition tolerates 1"), "");
  CAF_CHECK_EQUAL(differs(x, {.kind = kind::replication, .factor = 5}, "safe"), "");
  CAF_CHECK_EQUAL(differs(x, {.kind = kind::replication, .factor = 7}, "risky", "only 5 of the 7"), "");
  CAF_CHECK_EQUAL(differs(x, {.kind = kind::replication, .factor = 65}, "impossible", "at most 64"), "");
  CAF_CHECK_EQUAL(differs(x, {kind::reseed, {}, p1}, "risky", "state on n1 is lost"), "");
  x.place(1, {n2, n3, n4});
  CAF_CHECK_EQUAL(differs(x, {kind::reseed, {}, p1}, "impossible", "n1 has no replica"), "");
}

CAF_TEST(without a majority no change is possible) {
  auto x = routed();
  x.kill(2);
  x.kill(3);
  for (auto known : {true, false}) {
    if (!known)
      x.map = {};
    for (std::size_t i = 2; i <= static_cast<std::size_t>(kind::cancel); ++i)
      CAF_CHECK_EQUAL(differs(x, {static_cast<kommander::admin_action>(i), n2, p1, p2, 3}, "impossible", "."), "");
  }
}

CAF_TEST(a drain spreads the leaders over the peers that are ready to lead) {
  using damage = void (*)(healthy&);
  const damage obstacles[] = {
    [](healthy& x) { x.peer(2).votes = false; },
    [](healthy& x) { x.peer(2).quarantined = true; },
    [](healthy& x) { x.peer(2).lag = 5000; },
    [](healthy& x) { x.peer(2).silent_for = 2s; },
    [](healthy& x) { x.peer(2).stalled_for = 2s; },
    [](healthy& x) { x.members.dead = {n2}; },
    [](healthy& x) { x.members.roster.members[1].maintenance = true; },
    [](healthy& x) { x.members.roster.members[1].read_only = true; },
  };
  for (auto obstruct : obstacles) {
    healthy x;
    CAF_CHECK(choose_successor(x.replica(1), x.members, {{n2, {.succeeded = 1}}}) == n3);
    CAF_CHECK(choose_successor(x.replica(1), x.members, {{n3, {.succeeded = 1}}}) == n2);
    obstruct(x);
    CAF_CHECK(choose_successor(x.replica(1), x.members, {{n3, {.succeeded = 1}}}) == n3);
    CAF_CHECK(choose_successor(x.replica(1), x.members, {{n3, {.failed = 1}}}) == raft_id{}); // the leader chooses
  }
  healthy two{2};
  two.members.roster.members[1].maintenance = true;
  CAF_CHECK(!choose_successor(two.replica(1), two.members, {}));
}
