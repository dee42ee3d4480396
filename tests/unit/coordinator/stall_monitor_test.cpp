// The time without progress of joins, leaves and moves, and its causes.
#define CAF_SUITE stall_monitor
#include "tests/unit/replicated/map_story.hpp"

#include "actors/coordinator/stall_monitor.hpp"

using namespace kommander;
using namespace kommander::test;
using namespace std::chrono_literals;

namespace {

/// Node 1 leads three voters with partitions 1 and 2.
struct watched {
  watched() {
    pass(1000s);
    watch.map(std::make_shared<const partition_map>(story.state.map()));
    watch.set_leader_term(raft_term{1});
  }

  void commit(const map_command& command) {
    CAF_REQUIRE(story.commit(command).changed);
    watch.map(std::make_shared<const partition_map>(story.state.map()));
  }

  void pass(time_span time) {
    watch.tick(now += time);
  }

  group_request goal_of(std::uint64_t partition) const {
    const auto& roster = story.state.map().roster;
    return {partition_id{partition}, true, roster.in_role(member_role::voter), roster.in_role(member_role::learner),
            roster.version};
  }

  void reach(const group_request& goal, std::vector<group_peer> peers = {}) {
    watch.on_group_report(goal, {status::success, raft_id{1}, {}, true, goal.voters, goal.learners, std::move(peers)});
  }

  /// A second later, the leader of partition 1 reports on node 4.
  void learner_has(std::uint64_t lag, std::uint64_t snapshot_bytes = 0, std::string obstacle = {}) {
    pass(1s);
    reach(goal_of(1), {{raft_id{4}, lag, true, snapshot_bytes, std::move(obstacle)}});
  }

  /// Returns all work, each with its seconds without progress.
  std::string text() const {
    std::string result;
    for (const auto& work : watch.work_in_progress())
      result += (result.empty() ? "" : "\n") + std::to_string(work.stalled_for / 1s) + " s: " + work.cause;
    return result;
  }

  map_story story{2};
  stall_monitor watch{raft_id{1}, 10};
  time_point now{};
};

} // namespace

CAF_TEST(a learner advances only with a lag below all earlier ones) {
  watched x;
  x.commit(joining(4));
  for (std::uint64_t lag = 900; lag >= 500; --lag)
    x.learner_has(lag);
  CAF_CHECK(x.text().starts_with("0 s: the join of node 4 waits: in partition 1, node 4 lacks 500 entries"));
  for (std::uint64_t lag : {700u, 600u, 800u}) {
    x.learner_has(lag);
    x.reach(x.goal_of(2), {{raft_id{4}, 0, true}}); // complete after the first report
  }
  CAF_CHECK_EQUAL(x.text(), "2 s: the join of node 4 waits: in partition 1, node 4 lacks 800 entries, and the log "
                            "grows faster than it receives them");
  x.watch.set_leader_term(std::nullopt);
  CAF_CHECK_EQUAL(x.text(), "");
}

CAF_TEST(the bytes of a snapshot are progress unless snapshots repeat without end) {
  watched x;
  x.commit(joining(4));
  for (auto i = 0; i < 31; ++i)
    x.learner_has(100, 0, "waits for a snapshot");
  CAF_CHECK_EQUAL(x.text(), "30 s: the join of node 4 waits: in partition 1, node 4 waits for a snapshot");
  for (unsigned snapshot = 1; snapshot <= catch_up_meter::snapshots_max + 1; ++snapshot) {
    for (std::uint64_t sent = 1; sent <= 100; ++sent)
      x.learner_has(1000 * snapshot + sent, sent);
    CAF_CHECK_EQUAL(x.text().starts_with("0 s"), snapshot <= catch_up_meter::snapshots_max);
  }
  CAF_CHECK(x.text().ends_with("node 4 has begun 4 snapshots without catching up"));
}

CAF_TEST(a leave names the partition that does not release the member) {
  watched x;
  x.commit(step_of(member_step::leave, 3));
  for (auto i = 0; i < 31; ++i) {
    x.pass(1s);
    x.reach(x.goal_of(1));
    x.watch.on_group_report(x.goal_of(2),
                            {status::node_is_not_leader, {}, "it has no known leader", false, {}, {}, {}});
  }
  CAF_CHECK_EQUAL(x.text(),
                  "30 s: the leave of node 3 waits: partition 2 does not change its members: it has no known leader");
  CAF_CHECK(x.watch.work_in_progress().at(0).kind == work_kind::leave);
  CAF_CHECK(x.watch.work_in_progress().at(0).partition == partition_id{2});
  x.commit(step_of(member_step::remove, 3));
  x.reach(x.goal_of(2));
  CAF_CHECK_EQUAL(x.text(), "");
}

CAF_TEST(a move of a replica names its new node and ends when it has settled) {
  watched x;
  auto step = [&](placement_phase to, std::vector<raft_id> replicas = {}) {
    x.commit(
      map_place_replicas{partition_id{1}, x.story.state.map().find(partition_id{1})->placement.version, to, replicas});
  };
  step(placement_phase::adding, ids({1}));
  step(placement_phase::settled);
  step(placement_phase::adding, ids({2}));
  group_request goal{partition_id{1}, true, ids({1}), ids({2}), {}, x.story.state.map().version};
  for (auto i = 0; i < 31; ++i) {
    x.pass(1s);
    x.reach(goal, {{raft_id{2}, 50, false, 0, "waits for a snapshot"}});
  }
  CAF_CHECK_EQUAL(x.text(), "30 s: the change of the replicas of partition 1 waits: in partition 1, node 2 waits for "
                            "a snapshot");
  CAF_CHECK(x.watch.work_in_progress().at(0).node == raft_id{2});
  step(placement_phase::switching);
  step(placement_phase::settled);
  x.reach(goal); // late
  CAF_CHECK_EQUAL(x.text(), "");
}
