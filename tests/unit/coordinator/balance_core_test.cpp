// When leaders move, and when not.
#define CAF_SUITE balance_core
#include <caf/test/unit_test.hpp>

#include <algorithm>
#include <memory>
#include <string>

#include "actors/coordinator/placement/balance_core.hpp"

using namespace kommander;
using std::chrono::seconds;

namespace {

/// Node 1 leads partition 0 and balances three live voters. Each test sets the leaders of the other partitions.
struct stage {
  explicit stage(coordinator_settings settings = {.leader_balancer_moves_max = 4}) : core{{settings, raft_id{1}}} {
    map.version = map_version{1};
    map.roster.version = roster_version{1};
    for (std::uint64_t i = 1; i <= 3; ++i) {
      map.roster.members.push_back({raft_id{i}, {"h", 1}, {}, member_role::voter, {}, false});
      view.nodes.push_back({raft_id{i}, liveness::alive, 0, {}});
    }
    core.tick(now);
    show_map();
    show_view();
    core.set_leader_term(raft_term{1});
  }

  void show_map() {
    map.version = map.version + 1;
    core.map(std::make_shared<const partition_map>(map));
  }

  void show_view() {
    core.set_liveness(std::make_shared<const liveness_view>(view));
  }

  void believe(std::uint64_t id, liveness what) {
    view.nodes.at(id - 1).state = what;
    show_view();
  }

  void lead(std::uint64_t node, std::uint64_t first, std::uint64_t count) {
    for (std::uint64_t i = 0; i < count; ++i)
      leaders[partition_id{first + i}] = raft_id{node};
  }

  load_report report(raft_id of) {
    load_report x{status::success, of, {}, reluctant == of, {}};
    for (const auto& [partition, leader] : leaders)
      if (leader == of)
        x.led.push_back({partition, 60, 0});
    return x;
  }

  /// Responds to all requests until there are no new ones. Returns the transfers, as "partition>node".
  std::string respond_to_all() {
    std::string moved;
    for (auto all = core.take_requests(); !all.empty(); all = core.take_requests()) {
      most = std::max(most, all.size());
      for (const auto& x : all)
        if (const auto* move = std::get_if<leader_transfer_request>(&x.what)) {
          if (outcome == status::success)
            leaders.at(move->partition) = move->target;
          moved += (moved.empty() ? "" : " ") + to_string(move->partition) + ">" + to_string(move->target);
          core.on_response(x.number, control_result{outcome, {}, {}, {}});
        } else {
          ++queries;
          core.on_response(x.number, report(x.target));
        }
    }
    return moved;
  }

  std::string pass(time_span time) {
    std::string moved;
    for (auto end = now + time; now < end;) {
      now += seconds{1};
      core.tick(now);
      auto more = respond_to_all();
      moved += (moved.empty() || more.empty() ? "" : " ") + more;
    }
    return moved;
  }

  std::size_t led_by(std::uint64_t node) const {
    return static_cast<std::size_t>(
      std::ranges::count_if(leaders, [=](const auto& x) { return x.second == raft_id{node}; }));
  }

  balance_core core;
  partition_map map;
  liveness_view view;
  std::map<partition_id, raft_id> leaders;
  raft_id reluctant;
  status outcome = status::success;
  std::size_t queries = 0;
  std::size_t most = 0; ///< Maximum number of requests at once.
  time_point now{seconds{1000}};
};

} // namespace

CAF_TEST(leaders on one node are spread over all a few at a time) {
  stage x{{.leader_balancer_moves_max = 4}};
  x.lead(1, 1, 12);
  CAF_CHECK_EQUAL(x.pass(seconds{9}), ""); // not stable for long enough
  CAF_CHECK_EQUAL(x.queries, 0u);
  x.pass(seconds{1});
  CAF_CHECK_EQUAL(x.queries, 3u);
  CAF_CHECK_EQUAL(x.led_by(1), 8u);
  CAF_CHECK_EQUAL(x.pass(seconds{9}), ""); // the interval between rounds
  x.pass(seconds{30});
  for (std::uint64_t i = 1; i <= 3; ++i)
    CAF_CHECK(x.led_by(i) >= 3 && x.led_by(i) <= 5);
  CAF_CHECK(x.most <= 3); // three requests, two transfers
  CAF_CHECK_EQUAL(x.pass(seconds{600}), "");
  CAF_CHECK_EQUAL(x.core.counters().moved, x.core.counters().planned);
}

CAF_TEST(leaders move only to replicas and only while no replica moves) {
  stage x{{.leader_balancer_moves_max = 100}};
  for (std::uint64_t i = 1; i <= 12; ++i) {
    partition_info p;
    p.id = partition_id{i};
    p.placement.replicas = i <= 6 ? std::vector{raft_id{1}, raft_id{2}} : std::vector{raft_id{1}};
    x.map.partitions.push_back(p);
  }
  x.map.partitions.back().placement.phase = placement_phase::adding;
  x.show_map();
  x.lead(1, 1, 12);
  CAF_CHECK_EQUAL(x.pass(seconds{30}), "");
  x.map.partitions.back().placement.phase = placement_phase::settled;
  x.show_map();
  x.pass(seconds{30});
  CAF_CHECK_EQUAL(x.led_by(3), 0u);
  CAF_CHECK(x.led_by(2) > 0);
  for (std::uint64_t i = 7; i <= 12; ++i)
    CAF_CHECK_EQUAL(x.leaders.at(partition_id{i}), raft_id{1});
}

CAF_TEST(the number of pending transfers is limited) {
  stage x;
  x.lead(1, 1, 30);
  x.now += seconds{10};
  x.core.tick(x.now);
  for (const auto& y : x.core.take_requests())
    x.core.on_response(y.number, x.report(y.target));
  auto moves = x.core.take_requests();
  CAF_REQUIRE_EQUAL(moves.size(), 2u);
  CAF_CHECK(!x.core.due()); // a response comes first
  x.core.on_response(moves[0].number, control_result{status::success, {}, {}, {}});
  CAF_CHECK_EQUAL(x.core.take_requests().size(), 1u);
  x.core.on_response(moves[0].number, control_result{status::success, {}, {}, {}}); // a duplicate response
  CAF_CHECK_EQUAL(x.core.take_requests().size(), 0u);
}

CAF_TEST(no leader moves while a node is not alive or an operation is in progress) {
  stage x;
  x.lead(1, 1, 12);
  x.pass(seconds{5});
  x.believe(3, liveness::suspect);
  CAF_CHECK_EQUAL(x.pass(seconds{60}), "");
  x.believe(3, liveness::alive);
  CAF_CHECK_EQUAL(x.pass(seconds{9}), ""); // from the beginning
  x.map.operations.push_back({operation_id{5},
                              operation_kind::split,
                              operation_phase::copying,
                              partition_id{1},
                              partition_id{99},
                              true,
                              {},
                              false,
                              {},
                              {},
                              {}});
  x.show_map();
  CAF_CHECK_EQUAL(x.pass(seconds{60}), "");
  x.map.operations.back().phase = operation_phase::done;
  x.map.roster.members.back().role = member_role::leaving;
  x.show_map();
  CAF_CHECK_EQUAL(x.pass(seconds{60}), "");
  x.map.roster.members.back().role = member_role::voter;
  x.map.roster.version = roster_version{2};
  x.show_map();
  CAF_CHECK_EQUAL(x.pass(seconds{9}), "");
  CAF_CHECK_EQUAL(x.queries, 0u);
  CAF_CHECK_NOT_EQUAL(x.pass(seconds{1}), "");
}

CAF_TEST(planned transfers are dropped when the cluster is no longer stable) {
  stage x;
  x.lead(1, 1, 12);
  x.now += seconds{10};
  x.core.tick(x.now);
  for (const auto& y : x.core.take_requests())
    x.core.on_response(y.number, x.report(y.target));
  auto moves = x.core.take_requests();
  CAF_REQUIRE_EQUAL(moves.size(), 2u);
  x.believe(2, liveness::dead);
  for (const auto& y : moves)
    x.core.on_response(y.number, control_result{status::success, {}, {}, {}});
  CAF_CHECK_EQUAL(x.core.take_requests().size(), 0u);
  CAF_CHECK(!x.core.due());
}

CAF_TEST(a round without all responses is dropped) {
  stage x;
  x.lead(1, 1, 12);
  x.now += seconds{10};
  x.core.tick(x.now);
  auto queries = x.core.take_requests();
  CAF_REQUIRE_EQUAL(queries.size(), 3u);
  x.core.on_response(queries[0].number, x.report(queries[0].target));
  x.core.on_response(queries[1].number, load_report{status::proposal_timeout, {}, {}, false, {}});
  x.core.on_response(queries[2].number, x.report(queries[2].target)); // too late: the round was dropped
  CAF_CHECK_EQUAL(x.core.take_requests().size(), 0u);
  CAF_CHECK(x.core.due() == x.now + seconds{10});
  CAF_CHECK_NOT_EQUAL(x.pass(seconds{10}), "");
}

CAF_TEST(a node with a slow disk or a failed transfer receives no leaders) {
  stage x;
  x.lead(1, 1, 12);
  x.reluctant = raft_id{2};
  auto moved = x.pass(seconds{10});
  CAF_CHECK_NOT_EQUAL(moved, "");
  CAF_CHECK_EQUAL(moved.find(">2"), std::string::npos);
  stage y;
  y.lead(1, 1, 12);
  y.outcome = status::proposal_timeout;
  auto tries = [&](time_span time) { return std::ranges::count(y.pass(time), '>'); };
  auto first = tries(seconds{10});
  CAF_CHECK(first >= 2 && first <= 3); // as many as are under way until each of the two has failed
  CAF_CHECK_EQUAL(tries(seconds{49}), 0);
  CAF_CHECK(tries(seconds{20}) > 0);
  CAF_CHECK(tries(std::chrono::hours{10}) < 100); // longer each time; each minute or so it would be a thousand
}

CAF_TEST(leaders avoid a node in maintenance and return after it) {
  stage x;
  x.map.roster.members.at(1).maintenance = true;
  x.show_map();
  x.lead(1, 1, 12);
  x.believe(2, liveness::dead); // stopped for the work
  x.pass(seconds{600});
  CAF_CHECK_EQUAL(x.led_by(2), 0u);
  CAF_CHECK(x.led_by(1) >= 5 && x.led_by(1) <= 7);
  x.believe(2, liveness::alive);
  x.pass(seconds{600});
  CAF_CHECK_EQUAL(x.led_by(2), 0u);
  x.map.roster.members.at(1).maintenance = false;
  x.map.roster.version = roster_version{2};
  x.show_map();
  x.pass(seconds{600});
  CAF_CHECK(x.led_by(2) >= 3);
}

CAF_TEST(partitions move to their preferred leader and stay there) {
  stage x;
  for (std::uint64_t i = 1; i <= 6; ++i) {
    partition_info p;
    p.id = partition_id{i};
    x.map.partitions.push_back(p);
  }
  x.map.preferred = {raft_id{3}, {}};
  x.map.partitions[0].preferred = {{}, "b"};
  x.map.roster.members.at(1).zone = "b";
  x.show_map();
  x.lead(1, 1, 6);
  x.pass(seconds{600});
  CAF_CHECK_EQUAL(x.leaders.at(partition_id{1}), raft_id{2});
  CAF_CHECK_EQUAL(x.led_by(3), 5u);
  CAF_CHECK_EQUAL(x.pass(seconds{600}), ""); // although the numbers are uneven
  x.reluctant = raft_id{3};
  CAF_CHECK_EQUAL(x.pass(seconds{600}), ""); // it leads them well
  x.lead(1, 2, 5);
  x.pass(seconds{600});
  CAF_CHECK_EQUAL(x.led_by(3), 0u); // it must not get more
  CAF_CHECK(x.led_by(2) > 1);       // the others share them meanwhile
  x.reluctant = {};
  x.pass(seconds{600});
  CAF_CHECK_EQUAL(x.led_by(3), 5u);
}

CAF_TEST(a preferred leader that fails gets few further requests) {
  stage x;
  partition_info p;
  p.id = partition_id{1};
  p.preferred = {raft_id{2}, {}};
  x.map.partitions.push_back(p);
  x.show_map();
  x.lead(1, 1, 1);
  x.outcome = status::proposal_timeout;
  auto tries = std::ranges::count(x.pass(std::chrono::hours{10}), '>');
  CAF_CHECK(tries > 2 && tries < 100);
}

CAF_TEST(after a rejection a partition cools down and others follow) {
  stage x{{.leader_balancer_moves_max = 4}};
  x.lead(1, 1, 12);
  x.outcome = status::errored;
  auto first = x.pass(seconds{10});
  auto second = x.pass(seconds{10});
  CAF_CHECK_EQUAL(std::ranges::count(first, '>'), 4);
  CAF_CHECK_EQUAL(std::ranges::count(second, '>'), 4);
  CAF_CHECK_EQUAL(first.find(second.substr(0, second.find('>') + 1)), std::string::npos);
  CAF_CHECK_EQUAL(x.core.counters().rejected, 8u);
}

CAF_TEST(a node sends no requests if it does not lead or the balancer is disabled) {
  stage x;
  x.lead(1, 1, 12);
  x.core.set_leader_term(std::nullopt);
  CAF_CHECK_EQUAL(x.pass(seconds{60}), "");
  CAF_CHECK(!x.core.due());
  x.core.set_leader_term(raft_term{2});
  CAF_CHECK(x.core.due() == x.now + seconds{10});
  stage off{{.enable_leader_balancer = false}};
  off.lead(1, 1, 12);
  CAF_CHECK_EQUAL(off.pass(seconds{60}), "");
  stage alone;
  alone.map.roster.members.resize(1);
  alone.map.roster.version = roster_version{2};
  alone.show_map();
  CAF_CHECK_EQUAL(alone.pass(seconds{60}), "");
  CAF_CHECK_EQUAL(x.queries + off.queries + alone.queries, 0u);
}

CAF_TEST(leaders spread during an automatic split except those of its partitions) {
  stage x;
  x.lead(1, 1, 6);
  for (std::uint64_t id = 1; id <= 6; ++id)
    x.map.partitions.emplace_back().id = partition_id{id};
  auto& split = x.map.operations.emplace_back();
  split.id = operation_id{5};
  split.source = partition_id{1};
  split.target = partition_id{2};
  split.automatic = true;
  x.show_map();
  x.pass(seconds{10});
  CAF_CHECK_LESS_OR_EQUAL(x.led_by(1), 3u);
  CAF_CHECK(x.leaders.at(partition_id{1}) == raft_id{1} && x.leaders.at(partition_id{2}) == raft_id{1});
}
