// Automatic splits and merges, and the placement by bytes: the planners on a real map, with a made-up diagnosis.
#define CAF_SUITE growth
#include <caf/test/unit_test.hpp>

#include <algorithm>
#include <functional>

#include "actors/common/seeded_random.hpp"
#include "actors/coordinator/placement/placement_planner.hpp"
#include "actors/coordinator/split_merge/growth_core.hpp"
#include "actors/replicated/operation_steps.hpp"
#include "tests/unit/replicated/map_story.hpp"

using namespace kommander;
using namespace kommander::test;
using namespace std::chrono_literals;

namespace {

constexpr std::uint64_t mib = std::uint64_t{1} << 20;
constexpr std::uint64_t limit = 256 * mib;

/// A map, and data at key hashes.
struct world : map_story {
  explicit world(std::uint64_t partitions = 1, std::uint64_t members = 3, std::uint32_t factor = 0) {
    commit(map_initialize{partitions, first_members(members), factor});
  }

  [[nodiscard]] const partition_map& map() const {
    return state.map();
  }

  /// Replaces the data of a range by 64 equal pieces.
  void fill(hash_range range, std::uint64_t size) {
    data.erase(data.lower_bound(range.first), data.upper_bound(range.last));
    for (std::uint32_t i = 0; i < 64; ++i)
      data[range.first + (range.last - range.first) / 64 * i] += size / 64;
  }

  [[nodiscard]] partition_diagnosis measure(const partition_info& info) const {
    partition_diagnosis result{info.id, partition_health::good, raft_id{1}, {}, {}, 1, {info.current, {}, divisible}};
    auto first = data.lower_bound(info.range.first), end = data.upper_bound(info.range.last);
    for (auto at = first; at != end; ++at)
      result.state_bytes += at->second;
    std::uint64_t below = 0, best = 0;
    for (auto at = first; at != end && tells_middle; below += at++->second)
      if (auto smaller = std::min(below, result.state_bytes - below); smaller >= best) {
        best = smaller;
        result.basis.middle = {at->first, below};
      }
    return result;
  }

  [[nodiscard]] std::vector<const partition_info*> living() const {
    std::vector<const partition_info*> all;
    for (const auto& each : map().partitions)
      if (each.state != partition_state::removed)
        all.push_back(&each);
    return all;
  }

  [[nodiscard]] std::uint64_t bytes_on(std::uint64_t node) const {
    std::uint64_t sum = 0;
    for (const auto* each : living())
      sum += each->placement.hosts(raft_id{node}) ? measure(*each).state_bytes : 0;
    return sum;
  }

  [[nodiscard]] diagnosis judged() const {
    diagnosis result;
    result.findings = findings;
    result.partitions.emplace_back();
    for (const auto* each : living())
      result.partitions.push_back(measure(*each));
    for (const auto& member : map().roster.members) {
      result.members.push_back({member.id, member_health::up});
      if (auto disk = disks.find(member.id.value()); disk != disks.end())
        result.members.back().available_bytes = disk->second - std::min(disk->second, bytes_on(disk->first));
    }
    return result;
  }

  /// Small partitions have been so for long.
  [[nodiscard]] growth_plan plan(const diagnosis& from) const {
    growth_history history;
    for (const auto* each : living())
      history.merge_candidates.insert(each->id);
    history.splits_by_load = static_cast<bool>(is_busy);
    for (const auto* each : living())
      if (is_busy && is_busy(each->range))
        history.busy.insert(each->id);
    history.bottlenecks = history.busy;
    return plan_growth(map(), from, limit, history);
  }

  [[nodiscard]] growth_plan plan() const {
    return plan(judged());
  }

  [[nodiscard]] bool is_blocked_by(std::string_view words) const {
    auto planned = plan();
    return !planned.next && planned.blocked.size() == 1 && planned.blocked[0].text.find(words) != std::string::npos
           && !planned.blocked[0].remedy.empty();
  }

  void complete(operation_id id) {
    while (!is_over(operation(id).phase))
      advance(id, operation(id).phase, next_phase(operation(id)));
  }

  /// Carries out all due operations, and returns their kinds: "ssm".
  std::string resize() {
    std::string kinds;
    while (auto next = plan().next) {
      CAF_REQUIRE(kinds.size() < 500 && commit(*next).changed);
      kinds += next->kind == operation_kind::split ? 's' : 'm';
      complete(last.operation);
    }
    return kinds;
  }

  /// Carries out all due moves of replicas, and returns their number.
  std::size_t balance() {
    for (std::size_t moves = 0;;) {
      auto voters = map().roster.in_role(member_role::voter);
      auto steps = plan_placement(map(), voters, {4, true}, replica_sizes_from(judged(), map(), limit));
      if (steps.empty())
        return moves;
      for (const auto& step : steps) {
        CAF_REQUIRE(++moves < 1000 && commit(step).changed);
        for (auto to : {placement_phase::switching, placement_phase::settled})
          commit(map_place_replicas{step.partition, map().find(step.partition)->placement.version, to, {}});
      }
    }
  }

  void change(member_step what, std::uint64_t node, const std::string& zone = {}, bool read_only = false) {
    member_change step{what, raft_id{node}, {"host", static_cast<std::uint16_t>(node)}, zone, false, {}};
    step.read_only = read_only;
    CAF_REQUIRE(commit(step).code == status::success);
  }

  void add_voter(std::uint64_t node) {
    change(member_step::join, node);
    change(member_step::promote, node);
  }

  std::map<std::uint32_t, std::uint64_t> data;
  std::map<std::uint64_t, std::uint64_t> disks; ///< Space of some nodes without any replica.
  std::vector<finding> findings;
  std::function<bool(hash_range)> is_busy; ///< Unset: the leader balancer is off.
  bool divisible = true;
  bool tells_middle = true;
};

finding found(finding_code code, std::uint64_t node = 0, std::vector<partition_id> partitions = {}) {
  return {code, severity_of(code), raft_id{node}, std::move(partitions), {}, {}};
}

/// A world with the core of its leader.
struct led_world : world {
  explicit led_world(std::uint64_t split_bytes = limit, bool balances = false)
    : core{options_with(split_bytes, balances)} {
    core.tick(now);
    show();
    core.set_leader_term(raft_term{1});
  }

  static growth_options options_with(std::uint64_t split_bytes, bool balances) {
    growth_options options;
    options.split_bytes = split_bytes;
    options.enable_leader_balancer = balances;
    return options;
  }

  void show() {
    core.map(std::make_shared<const partition_map>(map()));
  }

  /// Lets time pass until the core begins an operation. Returns its id; 0: none.
  operation_id run(time_span time) {
    for (auto end = now + time; now < end; core.tick(now += 50ms)) {
      if (auto number = core.start_measurement()) {
        auto response = judged();
        ++queries;
        core.on_diagnosis(number, &response);
      }
      for (const auto& request : core.take_requests()) {
        commit(*decode_map_command(std::get<control_proposal>(request.what).payload));
        core.on_response(request.number, {last.code, log_index{index}, {}, {}});
        show();
        return last.operation;
      }
    }
    return {};
  }

  void end(operation_id id, bool succeeds = true) {
    CAF_REQUIRE(static_cast<bool>(id));
    succeeds ? complete(id) : fail(id, operation(id).phase, "the export is broken");
    show();
  }

  growth_core core;
  time_point now{1000s};
  std::size_t queries = 0;
};

} // namespace

// -- splits -------------------------------------------------------------------------------------------------------------

CAF_TEST(the largest partition above the size is split at the middle of its data) {
  world x{3};
  x.fill(x.partition(1).range, limit - mib);
  CAF_CHECK(!x.plan().next);
  x.fill(x.partition(2).range, 300 * mib);
  auto first = x.partition(3).range.first;
  x.data[first + 5] = x.data[first + 9] = 200 * mib;
  auto planned = x.plan();
  CAF_REQUIRE(planned.next.has_value());
  CAF_CHECK(planned.next->source == partition_id{3});
  CAF_CHECK_EQUAL(planned.next->boundary, first + 9);
  CAF_CHECK_EQUAL(planned.reason,
                  "partition 3 is split, because its 400 MiB exceed split_bytes (256 MiB). About 200 MiB move");
  x.commit(*planned.next);
  CAF_CHECK(x.operation(x.last.operation).automatic);
  CAF_CHECK(!x.plan().next); // one at a time
  x.complete(x.last.operation);
  CAF_CHECK_EQUAL(x.resize(), "s");
}

CAF_TEST(a size from before a split or merge decides nothing) {
  world x;
  x.fill({}, 300 * mib);
  auto before_split = x.judged();
  CAF_CHECK_EQUAL(x.resize(), "s");
  before_split.partitions[1].basis.middle = {}; // fits each range
  CAF_CHECK(!x.plan(before_split).next);
  x.fill({}, mib);
  auto small = x.judged();
  CAF_CHECK(x.plan(small).next.has_value());
  small.partitions[2].basis.current = generation{1};
  CAF_CHECK(!x.plan(small).next);
  small = x.judged();
  small.partitions[2].state_bytes = 0; // not reported
  CAF_CHECK(!x.plan(small).next);
}

CAF_TEST(the map rejects an automatic operation that was planned in another version) {
  world x{2};
  x.fill({}, 900 * mib);
  auto late = *x.plan().next;
  x.commit(map_pause{});
  CAF_CHECK_EQUAL(x.word(late), "errored");
  CAF_CHECK(x.map().operations.empty());
}

CAF_TEST(one huge key has a finding instead of a split) {
  world x;
  x.fill({}, 16 * mib);
  x.data[77] = 1000 * mib;
  CAF_CHECK(x.is_blocked_by("one key hash has nearly all the data"));
  x.fill({1000, key_hash_max}, 100 * mib); // enough for a partition of its own
  CAF_CHECK_EQUAL(x.resize(), "s");
  CAF_CHECK(x.is_blocked_by("one key hash"));
}

CAF_TEST(without a middle the halving of the range ends at the huge key) {
  world x;
  x.tells_middle = false;
  x.data[123'456'789] = 1000 * mib;
  auto kinds = x.resize();
  CAF_CHECK_EQUAL(std::ranges::count(kinds, 's'), 31);
  CAF_CHECK_EQUAL(x.living().size(), 3u);
  CAF_CHECK(x.is_blocked_by("one key hash"));
}

CAF_TEST(no operation begins in an unhealthy cluster and an oversized partition reports that) {
  using enum finding_code;
  for (auto code : {no_leader, member_down, member_silent, replica_behind, replica_stopped, machine_stalled, disk_full,
                    replica_quarantined, link_down, member_joining, upgrade_in_progress}) {
    world x;
    x.findings = {found(code, 2, {partition_id{1}})};
    x.fill({}, 300 * mib);
    CAF_CHECK(!x.plan().next && x.plan().blocked.empty());
    x.fill({}, 600 * mib);
    CAF_CHECK(x.is_blocked_by(to_string(code)));
    x.findings = {found(few_voters),   found(resize_blocked), found(disk_near_limit, 1), found(application_problem, 1),
                  found(dead_letters), found(type_suspended)};
    CAF_CHECK_EQUAL(x.resize(), "sss");
    x.fill({}, mib);
    x.findings = {found(code, 2, {partition_id{1}})};
    CAF_CHECK_EQUAL(x.resize(), "");
  }
}

CAF_TEST(joins and leaves and maintenance come first but read only members do not count) {
  world x;
  x.fill({}, 300 * mib);
  x.change(member_step::join, 4);
  CAF_CHECK(!x.plan().next);
  x.change(member_step::promote, 4);
  x.change(member_step::begin_maintenance, 4);
  CAF_CHECK(!x.plan().next);
  x.change(member_step::leave, 4);
  CAF_CHECK(!x.plan().next);
  x.change(member_step::remove, 4);
  x.change(member_step::join, 5, {}, true);
  x.findings = {found(finding_code::member_down, 5)};
  CAF_CHECK_EQUAL(x.resize(), "s");
}

CAF_TEST(a move of replicas holds back only the split of its own partition) {
  world x{2, 4, 3};
  x.fill(x.partition(1).range, 500 * mib);
  x.fill(x.partition(2).range, 300 * mib);
  x.commit(map_place_replicas{
    partition_id{1}, x.partition(1).placement.version, placement_phase::adding, {raft_id{2}, raft_id{3}, raft_id{4}}});
  x.findings = {found(finding_code::replica_behind, 4, {partition_id{1}})};
  CAF_CHECK_EQUAL(x.resize(), "s");
  CAF_CHECK(x.partition(1).current == generation{1});
}

CAF_TEST(a state machine that cannot divide and a disk without space have findings) {
  world x;
  x.fill({}, 600 * mib);
  x.divisible = false;
  CAF_CHECK(x.is_blocked_by("not a divisible_state_machine"));
  x.divisible = true;
  x.disks[2] = 1100 * mib;
  CAF_CHECK(x.is_blocked_by("the disk of node 2 has no space"));
  x.disks[2] = 1300 * mib;
  CAF_CHECK_EQUAL(x.resize(), "sss");
}

CAF_TEST(automatic splits end at their maximum of partitions) {
  for (auto partitions : {automatic_partitions_max - 1, automatic_partitions_max}) {
    world x;
    x.state = {};
    x.state.apply(log_index{1}, map_initialize{partitions, first_members(3)});
    x.fill(x.partition(7).range, 300 * mib);
    CAF_CHECK_EQUAL(x.is_blocked_by("10000 partitions, the maximum"), partitions == automatic_partitions_max);
    CAF_CHECK_EQUAL(x.plan().next.has_value(), partitions < automatic_partitions_max);
  }
}

// -- merges -------------------------------------------------------------------------------------------------------------

CAF_TEST(merges remove only the boundaries of automatic splits) {
  world x{2};
  x.complete(x.split(1, 1000));
  std::vector<hash_range> chosen;
  for (const auto* each : x.living())
    chosen.push_back(each->range);
  x.fill({}, 2000 * mib);
  x.resize();
  CAF_CHECK_GREATER(x.living().size(), 8u);
  x.fill({}, mib);
  x.data[key_hash_max] = 10 * mib; // upper partitions survive too
  x.resize();
  CAF_CHECK_EQUAL(x.living().size(), chosen.size());
  for (const auto* each : x.living())
    CAF_CHECK(std::ranges::count(chosen, each->range) == 1 && !each->automatic_boundary);
}

CAF_TEST(neighbours with another factor or preferred leader stay apart) {
  world x;
  x.fill({}, 300 * mib);
  x.resize();
  x.fill({}, 65 * mib);
  CAF_CHECK(!x.plan().next); // above a quarter
  x.fill({}, 63 * mib);
  x.commit(map_prefer_leader{partition_id{2}, {raft_id{1}, {}}});
  CAF_CHECK(!x.plan().next);
  x.commit(map_prefer_leader{partition_id{2}, {}});
  x.commit(map_replication{partition_id{1}, 2});
  CAF_CHECK(!x.plan().next);
  x.commit(map_replication{partition_id{1}, 0});
  CAF_CHECK_EQUAL(x.resize(), "m");
}

// -- placement ----------------------------------------------------------------------------------------------------------

CAF_TEST(equal numbers of replicas with unequal bytes are evened out) {
  world x{8, 2, 1};
  for (const auto* each : x.living())
    x.fill(each->range, each->placement.hosts(raft_id{1}) ? 200 * mib : mib);
  CAF_CHECK(plan_placement(x.map(), {raft_id{1}, raft_id{2}}, {4, true}).empty()); // without sizes
  CAF_CHECK_GREATER_OR_EQUAL(x.balance(), 2u);
  CAF_CHECK(x.bytes_on(1) / (200 * mib) == 2 && x.bytes_on(2) / (200 * mib) == 2);
}

CAF_TEST(a node with little space gets no replica and gives some away) {
  world x{8, 4, 2};
  x.fill({}, 1600 * mib);
  x.disks[1] = x.bytes_on(1) + 100 * mib;
  CAF_CHECK_EQUAL(x.balance(), 1u);
  auto kept = x.bytes_on(1);
  CAF_CHECK_EQUAL(kept / (200 * mib), 3u);
  for (const auto* each : x.living())
    if (!each->placement.hosts(raft_id{1}))
      x.fill(each->range, 900 * mib);
  CAF_CHECK(!x.resize().empty());
  x.balance();
  CAF_CHECK_EQUAL(x.bytes_on(1), kept); // although it has by far the least
}

CAF_TEST(zones come before bytes and space) {
  world x{6, 3, 2};
  for (std::uint64_t node : {1, 2, 3})
    x.change(member_step::join, node, node == 1 ? "a" : "b");
  x.fill({}, 3000 * mib);
  x.resize();
  x.balance();
  x.disks[1] = x.bytes_on(1);
  x.balance();
  for (const auto* each : x.living())
    CAF_CHECK(each->placement.hosts(raft_id{1}));
}

CAF_TEST(random clusters converge without oscillating) {
  for (std::uint64_t seed = 1; seed <= 30; ++seed) {
    seeded_random random{seed};
    auto below = [&](std::uint64_t end) { return random.below(end); };
    std::uint64_t nodes = 3 + below(3);
    world x{1 + below(3), nodes, static_cast<std::uint32_t>(1 + below(3))};
    for (auto round = 0; round < 4; ++round) {
      auto first = static_cast<std::uint32_t>(below(key_hash_max / 2));
      x.fill({first, first + static_cast<std::uint32_t>(64 + below(key_hash_max / 2))}, below(2) * below(3000 * mib));
      if (below(2) == 0)
        x.add_voter(++nodes);
      auto kinds = x.resize();
      CAF_CHECK_EQUAL(kinds.find("ms"), std::string::npos);
      x.balance();
      std::uint64_t least = UINT64_MAX, most = 0;
      for (std::uint64_t node = 1; node <= nodes; ++node) {
        least = std::min(least, x.bytes_on(node));
        most = std::max(most, x.bytes_on(node));
      }
      CAF_CHECK_LESS(most - least, 2 * limit);
      for (const auto* each : x.living())
        CAF_CHECK_LESS_OR_EQUAL(x.measure(*each).state_bytes, limit);
      // Data that vary between two states cause changes only in the first periods.
      auto steady = x.data;
      auto varied = steady;
      for (auto& [hash, size] : varied)
        size += below(size / 20 + 1);
      std::size_t changes = 0;
      for (auto period = 0; period < 4; ++period) {
        changes = 0;
        for (const auto* data : {&varied, &steady}) {
          x.data = *data;
          changes += x.resize().size();
          changes += x.balance();
        }
      }
      CAF_CHECK_EQUAL(changes, 0u);
    }
  }
}

// -- time ---------------------------------------------------------------------------------------------------------------

CAF_TEST(splits follow each other at once and an idle cluster is rarely measured) {
  led_world x;
  x.fill({}, 1000 * mib);
  for (auto i = 0; i < 3; ++i)
    x.end(x.run(300ms));
  auto lines = x.core.take_log_lines();
  CAF_REQUIRE_EQUAL(lines.size(), 3u);
  CAF_CHECK(lines[0].starts_with("operation 2: partition 1 is split, because"));
  CAF_CHECK(!x.run(1min));
  x.queries = 0;
  CAF_CHECK(!x.run(10min));
  CAF_CHECK_LESS_OR_EQUAL(x.queries, 60u);
  led_world off{0};
  off.fill({}, 1000 * mib);
  CAF_CHECK(!off.run(1min) && off.queries == 0 && !off.core.due());
}

CAF_TEST(a merge waits until the partitions have been small for a minute) {
  led_world x;
  x.fill({}, 300 * mib);
  x.end(x.run(1s));
  x.fill({}, mib);
  CAF_CHECK(!x.run(50s));
  x.fill({}, 200 * mib);
  CAF_CHECK(!x.run(20s));
  x.fill({}, mib);
  CAF_CHECK(!x.run(59s));
  CAF_CHECK(x.operation(x.run(30s)).kind == operation_kind::merge);
}

CAF_TEST(the backoff after a rollback doubles and a new leader continues it) {
  led_world x;
  x.fill({}, 300 * mib);
  x.end(x.run(1s), false);
  for (auto pause : {10s, 20s, 40s, 80s}) {
    if (pause == 80s)
      x.core.set_leader_term(raft_term{2});
    CAF_CHECK(!x.run(pause - 1s));
    CAF_REQUIRE_EQUAL(x.core.blocked().size(), 1u);
    CAF_CHECK(x.core.blocked()[0].text.ends_with("rolled back: the export is broken"));
    x.end(x.run(12s), pause == 80s);
  }
  CAF_CHECK(!x.run(1s) && x.core.blocked().empty());
}

CAF_TEST(a partition that fails to split does not hold back the others) {
  led_world x;
  x.fill({}, 300 * mib);
  x.end(x.run(1s));
  x.fill(x.partition(1).range, 400 * mib);
  x.fill(x.partition(2).range, 300 * mib);
  x.end(x.run(1s), false);
  CAF_CHECK(x.operation(x.run(1s)).source == partition_id{2});
}

CAF_TEST(a pause lasts while it is renewed and then expires) {
  led_world x;
  x.fill({}, 600 * mib);
  for (auto i = 0; i < 5; ++i) {
    x.commit(map_pause{});
    x.show();
    CAF_CHECK(!x.run(resizing_pause - 1s));
  }
  CAF_REQUIRE_EQUAL(x.core.blocked().size(), 1u);
  CAF_CHECK(x.core.blocked()[0].text.find("backup") != std::string::npos);
  x.core.set_leader_term(raft_term{2});
  CAF_CHECK(x.core.blocked().empty());
  x.end(x.run(12s));
  CAF_CHECK(!x.map().paused);
}

// -- load -------------------------------------------------------------------------------------------------------------

namespace {

/// Node 1 leads partitions with these rates, and nodes 2 and 3 follow.
std::map<raft_id, load_report> loads_of(cpu_load leader, cpu_load followers,
                                        const std::vector<std::uint64_t>& rates = {10'000}) {
  std::map<raft_id, load_report> loads;
  auto& report = loads[raft_id{1}];
  report.cpu = leader;
  for (auto rate : rates)
    report.led.push_back({partition_id{report.led.size() + 1}, 60, rate});
  loads[raft_id{2}].cpu = loads[raft_id{3}].cpu = followers;
  return loads;
}

} // namespace

CAF_TEST(a bottleneck needs a saturated leader and idle CPUs) {
  auto count = [](const std::map<raft_id, load_report>& loads) { return find_bottlenecks(loads, {}).size(); };
  const cpu_load saturated{2000, 1900, 100}, half_idle{2000, 1000, 1000}, large{16'000, 3000, 13'000};
  CAF_CHECK_EQUAL(count(loads_of(saturated, half_idle)), 1u);
  CAF_CHECK_EQUAL(count(loads_of(half_idle, half_idle)), 0u);
  CAF_CHECK_EQUAL(count(loads_of(saturated, {2000, 1400, 600})), 0u);
  CAF_CHECK_EQUAL(count(loads_of({2000, 1000, 100}, {2000, 400, 100})), 0u); // one machine for all nodes
  CAF_CHECK_EQUAL(find_bottlenecks(loads_of({}, {}), {raft_id{1}}).size(), 1u);
  CAF_CHECK_EQUAL(count(loads_of({}, half_idle)), 0u);
  CAF_CHECK_EQUAL(count(loads_of(large, large, {30'000, 2000})), 1u);
  CAF_CHECK_EQUAL(count(loads_of(large, large, {16'000, 16'000})), 0u);
  auto slow_disks = loads_of(saturated, half_idle);
  slow_disks[raft_id{2}].reluctant = slow_disks[raft_id{3}].reluctant = true;
  CAF_CHECK_EQUAL(count(slow_disks), 0u);
}

CAF_TEST(an overloaded leader with idle CPUs has its partition split) {
  for (std::uint64_t overloaded : {1, 2}) {
    led_world x{limit, true};
    x.findings = {found(finding_code::overloaded, overloaded)};
    CAF_CHECK(!x.run(11s));
    for (auto round = 0; round < 2; ++round)
      x.core.on_loads(loads_of({2000, 400, 1600}, {2000, 200, 1800}));
    CAF_CHECK_EQUAL(static_cast<bool>(x.run(11s)), overloaded == 1);
  }
}

CAF_TEST(each node with idle CPUs allows one split) {
  const cpu_load saturated{2000, 1900, 100}, idle{2000, 0, 2000};
  for (auto is_second_idle : {false, true}) {
    led_world x{limit, true};
    x.end(x.split(1));
    auto loads = loads_of(saturated, idle, {5000, 5000});
    loads[raft_id{2}].cpu = is_second_idle ? idle : saturated;
    for (auto round = 0; round < 2; ++round)
      x.core.on_loads(loads);
    x.end(x.run(11s));
    CAF_CHECK_EQUAL(static_cast<bool>(x.run(11s)), is_second_idle);
  }
}

CAF_TEST(load splits end at two to four partitions per voter and spread the replicas) {
  for (auto [nodes, partitions] : std::map<std::uint64_t, std::size_t>{{1, 1}, {3, 8}, {6, 16}, {12, 32}, {64, 128}}) {
    world x{1, nodes, 3};
    x.is_busy = [](hash_range) { return true; };
    CAF_CHECK_EQUAL(x.resize(), std::string(partitions - 1, 's'));
    CAF_CHECK_EQUAL(x.balance(), 0u);
    x.is_busy = [](hash_range) { return false; };
    CAF_CHECK_EQUAL(x.resize(), "");
  }
}

CAF_TEST(a hot key causes few splits and none if it is huge) {
  world x;
  x.is_busy = [](hash_range range) { return range.contains(123'456'789); };
  x.data[123'456'789] = 1000 * mib;
  CAF_CHECK_EQUAL(x.resize(), "");
  x.data[123'456'789] = 10 * mib;
  x.disks[2] = 11 * mib;
  CAF_CHECK(x.is_blocked_by("busy, and not split: the disk of node 2"));
  x.disks.clear();
  x.findings = {found(finding_code::upgrade_in_progress)}; // an older release might merge the halves again
  CAF_CHECK_EQUAL(x.resize(), "");
  x.findings = {found(finding_code::overloaded, 1)};
  CAF_CHECK_EQUAL(x.resize(), "sss");
}

CAF_TEST(merges spare busy partitions and create none that load would split) {
  world x;
  x.fill({}, 6400 * mib);
  x.resize();
  x.data.clear();
  x.is_busy = [](hash_range) { return true; };
  CAF_CHECK_EQUAL(x.resize(), "");
  x.is_busy = [](hash_range) { return false; };
  x.resize();
  CAF_CHECK_LESS_OR_EQUAL(x.living().size(), 12u);
  x.is_busy = [](hash_range) { return true; };
  CAF_CHECK_EQUAL(x.resize(), "");
}

CAF_TEST(each load split needs two busy rounds in a row) {
  led_world x{limit, true};
  auto round = [&](std::uint64_t rate) {
    x.core.on_loads(loads_of({2000, 1900, 100}, {2000, 800, 1200}, {rate}));
    return x.run(11s);
  };
  for (auto i = 0; i < 2; ++i) {
    CAF_CHECK(!round(busy_rate_min) && !round(busy_rate_min - 1) && !round(busy_rate_min));
    x.end(round(busy_rate_min));
  }
}
