// The requests that move replicas.
#define CAF_SUITE placement_core
#include <caf/test/unit_test.hpp>

#include <algorithm>

#include "actors/coordinator/placement/placement_core.hpp"
#include "tests/unit/coordinator/membership_stage.hpp"

using namespace kommander;
using namespace kommander::test;

namespace {

/// "1: 2 3 + 4" as in membership_stage.hpp, "1 adding 2 4", "1 switching"
std::string describe_step(const node_request& request) {
  const auto* proposal = std::get_if<control_proposal>(&request);
  if (proposal == nullptr)
    return describe_request(request);
  auto command = decode_map_command(proposal->payload);
  const auto& step = std::get<map_place_replicas>(*command);
  return to_string(step.partition) + " " + std::string{to_string(step.to)}
         + (step.replicas.empty() ? "" : " " + text_of(step.replicas));
}

class stage {
public:
  explicit stage(std::uint64_t members, std::uint64_t partitions, std::uint32_t factor, placement_options options = {})
    : core{with_self(options)} {
    story.commit(map_initialize{partitions, first_members(members), factor});
    core.tick(now);
    for (const auto& x : story.state.map().roster.members)
      believe(x.id.value(), liveness::alive);
  }

  void commit(const map_command& command) {
    story.commit(command);
    show();
  }

  void show() {
    core.map(std::make_shared<const partition_map>(story.state.map()));
  }

  void lead(std::uint64_t term = 1) {
    show();
    core.set_leader_term(raft_term{term});
  }

  void pass(time_span time) {
    now += time;
    core.tick(now);
  }

  void believe(std::uint64_t id, liveness state) {
    states[raft_id{id}] = state;
    auto view = std::make_shared<liveness_view>();
    for (const auto& [node, known] : states)
      if (node != raft_id{1})
        view->nodes.push_back({node, known, 0, {}});
    core.set_liveness(view);
  }

  /// Returns the new requests as text, separated by commas, and stores them for responses.
  std::string asked() {
    std::string result;
    for (auto& x : core.take_requests()) {
      result += (result.empty() ? "" : ", ") + describe_step(x.what);
      open.push_back(std::move(x));
    }
    return result;
  }

  task_request take(const std::string& text) {
    auto found = std::ranges::find_if(open, [&](const auto& x) { return describe_step(x.what) == text; });
    CAF_REQUIRE(found != open.end());
    auto result = std::move(*found);
    open.erase(found);
    return result;
  }

  /// Reports that the group has the requested members. The learners miss `lag` entries.
  void reached(const std::string& text, std::uint64_t lag = 0, bool known = true) {
    auto x = take(text);
    const auto& goal = std::get<group_request>(x.what);
    group_report report{status::success, goal.voters.front(), {}, true, goal.voters, goal.learners, {}};
    for (auto id : goal.learners)
      report.peers.push_back({id, lag, known});
    core.on_response(x.number, report);
  }

  /// Commits the proposed step, responds to it, and shows the new map.
  void accepted(const std::string& text) {
    auto x = take(text);
    auto command = decode_map_command(std::get<control_proposal>(x.what).payload);
    CAF_CHECK_EQUAL(story.word(*command), "changed");
    core.on_response(x.number, control_result{status::success, log_index{story.index}, {}, {}});
    show();
  }

  void rejected(const std::string& text, status code = status::node_is_not_leader) {
    auto x = take(text);
    if (std::holds_alternative<group_request>(x.what))
      core.on_response(x.number, group_report{code, {}, "r", false, {}, {}, {}});
    else
      core.on_response(x.number, control_result{code, {}, {}, "r"});
  }

  map_story story;
  placement_core core;
  time_point now{seconds{1000}};
  std::map<raft_id, liveness> states;
  std::vector<task_request> open;

private:
  static placement_options with_self(placement_options x) {
    x.self = raft_id{1};
    return x;
  }
};

map_place_replicas moving(const stage& cluster, std::uint64_t partition, std::vector<raft_id> replicas) {
  return {partition_id{partition}, cluster.story.partition(partition).placement.version, placement_phase::adding,
          std::move(replicas)};
}

} // namespace

CAF_TEST(partitions with a replica on each member need no requests) {
  stage x{3, 4, 0};
  x.lead();
  CAF_CHECK_EQUAL(x.asked(), "");
  CAF_CHECK(!x.core.due());
}

CAF_TEST(each leader checks each settled group once) {
  stage x{3, 2, 2, {{.enable_replica_balancer = false}}};
  x.lead();
  CAF_CHECK_EQUAL(x.asked(), "1: 1 2, 2: 1 3");
  x.reached("1: 1 2");
  x.reached("2: 1 3");
  x.pass(seconds{100});
  CAF_CHECK_EQUAL(x.asked(), "");
  CAF_CHECK(!x.core.due());
  x.core.set_leader_term(std::nullopt);
  x.lead(2);
  CAF_CHECK_EQUAL(x.asked(), "1: 1 2, 2: 1 3");
}

CAF_TEST(a group with other members is asked again) {
  stage x{3, 1, 2, {{.enable_replica_balancer = false}}};
  x.lead();
  CAF_CHECK_EQUAL(x.asked(), "1: 1 2");
  x.rejected("1: 1 2");
  CAF_CHECK_EQUAL(x.asked(), "");
  CAF_REQUIRE(x.core.due().has_value());
  x.pass(*x.core.due() - x.now);
  CAF_CHECK_EQUAL(x.asked(), "1: 1 2");
}

CAF_TEST(replicas move when the new nodes have caught up) {
  stage x{4, 1, 2, {{.learner_promotion_lag = 10, .enable_replica_balancer = false}}};
  x.lead();
  x.asked();
  x.reached("1: 1 2");
  x.commit(moving(x, 1, ids({2, 4})));
  CAF_CHECK_EQUAL(x.asked(), "1: 1 2 + 4");
  x.reached("1: 1 2 + 4", 11);
  CAF_CHECK_EQUAL(x.asked(), "");
  x.pass(milliseconds{250});
  CAF_CHECK_EQUAL(x.asked(), "1: 1 2 + 4");
  x.reached("1: 1 2 + 4", 0, false); // the leader has not heard of it
  x.pass(milliseconds{250});
  CAF_CHECK_EQUAL(x.asked(), "1: 1 2 + 4");
  x.reached("1: 1 2 + 4", 10);
  CAF_CHECK_EQUAL(x.asked(), "1 switching");
  x.accepted("1 switching");
  CAF_CHECK_EQUAL(x.asked(), "1: 2 4");
  x.reached("1: 2 4");
  CAF_CHECK_EQUAL(x.asked(), "1 settled");
  x.accepted("1 settled");
  CAF_CHECK(x.story.partition(1).placement.replicas == ids({2, 4}));
  CAF_CHECK(x.story.partition(1).placement.phase == placement_phase::settled);
  CAF_CHECK_EQUAL(x.asked(), "1: 2 4");
  x.reached("1: 2 4");
  x.pass(seconds{1});
  CAF_CHECK_EQUAL(x.asked(), "");
  CAF_CHECK(!x.core.due());
}

CAF_TEST(a new leader continues each phase) {
  for (auto steps = 0; steps < 3; ++steps) {
    stage x{4, 1, 2, {{.enable_replica_balancer = false}}};
    x.story.commit(moving(x, 1, ids({2, 4})));
    if (steps > 0)
      x.story.commit(
        map_place_replicas{partition_id{1}, x.story.partition(1).placement.version, placement_phase::switching, {}});
    if (steps > 1)
      x.story.commit(
        map_place_replicas{partition_id{1}, x.story.partition(1).placement.version, placement_phase::settled, {}});
    x.lead();
    CAF_CHECK_EQUAL(x.asked(), steps == 0 ? "1: 1 2 + 4" : "1: 2 4");
  }
}

CAF_TEST(responses to an earlier step have no effect) {
  stage x{4, 1, 2, {{.enable_replica_balancer = false}}};
  x.lead();
  CAF_CHECK_EQUAL(x.asked(), "1: 1 2");
  x.commit(moving(x, 1, ids({2, 4})));
  CAF_CHECK_EQUAL(x.asked(), "1: 1 2 + 4");
  x.reached("1: 1 2");
  CAF_CHECK_EQUAL(x.asked(), "");
  x.reached("1: 1 2 + 4");
  CAF_CHECK_EQUAL(x.asked(), "1 switching");
}

CAF_TEST(a rejected step is proposed again after another check of the group) {
  stage x{4, 1, 2, {{.enable_replica_balancer = false}}};
  x.story.commit(moving(x, 1, ids({2, 4})));
  x.lead();
  x.asked();
  x.reached("1: 1 2 + 4");
  CAF_CHECK_EQUAL(x.asked(), "1 switching");
  x.rejected("1 switching");
  CAF_CHECK_EQUAL(x.asked(), "");
  x.pass(seconds{1});
  CAF_CHECK_EQUAL(x.asked(), "1: 1 2 + 4");
  x.reached("1: 1 2 + 4");
  CAF_CHECK_EQUAL(x.asked(), "1 switching");
}

CAF_TEST(replicas on a leaving node are replaced at once) {
  stage x{4, 1, 2, {{.enable_replica_balancer = false}}};
  x.lead();
  x.asked();
  x.reached("1: 1 2");
  x.commit(step_of(member_step::leave, 2, true));
  x.pass(seconds{1});
  CAF_CHECK_EQUAL(x.asked(), "1 adding 1 3");
  x.pass(seconds{10});
  CAF_CHECK_EQUAL(x.asked(), ""); // the proposal is open
  x.accepted("1 adding 1 3");
  CAF_CHECK_EQUAL(x.asked(), "1: 1 2 + 3");
  x.commit(step_of(member_step::leave, 3, true)); // the new node is lost, too
  x.pass(seconds{1});
  auto more = x.asked();
  if (more.empty()) {
    x.reached("1: 1 2 + 3", 1000);
    x.pass(seconds{1});
    more = x.asked();
  }
  CAF_CHECK_NOT_EQUAL(more.find("1 adding 1 4"), std::string::npos);
}

CAF_TEST(no group is asked for leaving members) {
  stage x{3, 6, 2, {{.enable_replica_balancer = false, .replica_moves_max = 1}}};
  x.story.commit(step_of(member_step::leave, 2, true));
  x.lead();
  auto text = x.asked();
  CAF_CHECK_NOT_EQUAL(text.find("adding"), std::string::npos);
  for (const auto& each : x.open)
    if (const auto* group = std::get_if<group_request>(&each.what))
      CAF_CHECK(std::ranges::find(group->voters, raft_id{2}) == group->voters.end());
}

CAF_TEST(a rejected plan is made again) {
  stage x{3, 1, 2, {{.enable_replica_balancer = false}}};
  x.lead();
  x.asked();
  x.reached("1: 1 2");
  x.commit(step_of(member_step::leave, 2));
  x.pass(seconds{1});
  CAF_CHECK_EQUAL(x.asked(), "1 adding 1 3");
  x.rejected("1 adding 1 3", status::proposal_timeout);
  x.pass(seconds{2});
  auto text = x.asked();
  CAF_CHECK_NOT_EQUAL(text.find("1 adding 1 3"), std::string::npos);
}

CAF_TEST(a partition that follows the roster is placed although a proposal is lost) {
  stage x{3, 1, 0, {{.enable_replica_balancer = false}}};
  x.lead();
  x.commit(map_replication{partition_id{}, 2});
  x.pass(seconds{1});
  CAF_CHECK_EQUAL(x.asked(), "1 adding 1 2");
  x.commit(joining(7)); // another version of the map comes meanwhile
  CAF_CHECK_EQUAL(x.asked(), "");
  x.rejected("1 adding 1 2", status::proposal_timeout);
  x.pass(seconds{2});
  x.pass(seconds{2});
  CAF_CHECK_EQUAL(x.asked(), "1 adding 1 2");
  auto lost = x.take("1 adding 1 2");
  x.core.on_response(lost.number, control_result{status::success, log_index{9}, {}, {}}); // without effect
  x.pass(seconds{2});
  x.pass(seconds{2});
  CAF_CHECK_EQUAL(x.asked(), "1 adding 1 2");
  x.accepted("1 adding 1 2");
  CAF_CHECK_EQUAL(x.asked(), "1: 1 2");
}

CAF_TEST(replicas move for an even distribution only in a stable cluster) {
  stage x{3, 3, 1, {{.replica_balancer_interval = seconds{30}}}};
  x.story.commit(moving(x, 2, ids({1})));
  for (auto to : {placement_phase::switching, placement_phase::settled})
    x.story.commit(map_place_replicas{partition_id{2}, x.story.partition(2).placement.version, to, {}});
  x.lead();
  x.asked();
  x.reached("1: 1");
  x.reached("2: 1");
  x.reached("3: 3");
  x.pass(seconds{29});
  CAF_CHECK_EQUAL(x.asked(), "");
  x.believe(3, liveness::suspect);
  x.pass(seconds{29});
  CAF_CHECK_EQUAL(x.asked(), "");
  x.believe(3, liveness::alive);
  CAF_REQUIRE(x.core.due().has_value());
  x.pass(seconds{29});
  CAF_CHECK_EQUAL(x.asked(), "");
  x.pass(seconds{1});
  CAF_CHECK_EQUAL(x.asked(), "1 adding 2");
}

CAF_TEST(a partition that the map has forgotten needs no requests) {
  stage x{3, 2, 2, {{.enable_replica_balancer = false}}};
  x.lead();
  CAF_CHECK_EQUAL(x.asked(), "1: 1 2, 2: 1 3");
  x.story.finish(x.story.remove(1));
  x.story.forget_removed();
  CAF_REQUIRE(x.story.state.map().find(partition_id{1}) == nullptr);
  x.show();
  x.reached("1: 1 2");
  x.reached("2: 1 3");
  x.pass(seconds{10});
  CAF_CHECK_EQUAL(x.asked(), "");
  CAF_CHECK(!x.core.due());
}

CAF_TEST(a removed partition needs no requests) {
  stage x{3, 2, 2, {{.enable_replica_balancer = false}}};
  x.lead();
  CAF_CHECK_EQUAL(x.asked(), "1: 1 2, 2: 1 3");
  x.story.finish(x.story.remove(1));
  x.show();
  x.reached("1: 1 2");
  x.reached("2: 1 3");
  x.pass(seconds{10});
  CAF_CHECK_EQUAL(x.asked(), "");
  CAF_CHECK(!x.core.due());
}

CAF_TEST(with sizes each round of moves needs only a present measurement and no pause) {
  stage x{1, 4, 1, {{.replica_moves_max = 1}}};
  auto measure = [&] {
    replica_sizes sizes{.version = x.story.state.map().version};
    for (std::uint64_t id = 1; id <= 4; ++id)
      sizes.bytes[partition_id{id}] = id << 30;
    x.core.set_sizes(sizes);
    x.pass(seconds{1});
    return x.asked();
  };
  x.story.commit(joining(2));
  x.story.commit(step_of(member_step::promote, 2));
  x.believe(2, liveness::alive);
  x.lead();
  x.asked();
  for (auto text : {"1: 1", "2: 1", "3: 1", "4: 1"})
    x.reached(text);
  CAF_CHECK_EQUAL(measure(), "");
  x.pass(seconds{25});
  x.commit(map_pause{});
  CAF_CHECK_EQUAL(measure(), "");
  x.pass(resizing_pause - seconds{3});
  CAF_CHECK_EQUAL(measure(), "");
  CAF_CHECK_EQUAL(measure(), "4 adding 2"); // the largest one
  x.accepted("4 adding 2");
  for (auto [goal, step] : {std::pair{"4: 1 + 2", "4 switching"}, {"4: 2", "4 settled"}}) {
    x.asked();
    x.reached(goal);
    x.asked();
    x.accepted(step);
  }
  x.asked();
  x.reached("4: 2");
  x.pass(seconds{1});
  CAF_CHECK(x.asked().empty() && !x.core.due());
  CAF_CHECK_EQUAL(measure(), "1 adding 2");
}
