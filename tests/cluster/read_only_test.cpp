// Members that have all entries, and never vote.
#define CAF_SUITE cluster_read_only
#include <caf/test/unit_test.hpp>

#include "kommander/testing/memory_wal_faults.hpp"
#include "tests/support/cluster/member_steps.hpp"
#include "tests/support/cluster/word_list.hpp"

using namespace cluster_test;
using namespace kommander;
using namespace std::chrono_literals;

namespace {

constexpr partition_id p{1};

bool has(const std::string& text, const std::string& words) {
  if (text.find(words) == std::string::npos)
    CAF_MESSAGE("the text is: " << text);
  return text.find(words) != std::string::npos;
}

/// Node `read_only` has the setting.
testing::cluster_options options_of(std::size_t voters, std::uint32_t factor, std::size_t read_only) {
  auto adjust = [=](raft_config& x) {
    x.replication_factor = factor;
    x.read_only = x.node_id == read_only;
    x.compact_every_operations = 50;
  };
  return {.nodes = voters, .partitions = 2, .adjust = adjust};
}

member_role role_of(test_cluster& x, std::size_t asked, std::size_t number) {
  const auto roster = x.respond(asked, get_membership{}).roster;
  const auto* member = roster.find(raft_id{number});
  return member != nullptr ? member->role : member_role::leaving;
}

/// Checks that the node follows a leader in each partition, and votes in none.
void check_follows_all(keyed_cluster& x, std::size_t number) {
  const auto map = x.map();
  auto kept = std::ranges::count_if(map.partitions, [](const auto& y) { return y.state != partition_state::removed; });
  x.wait_until([&] { return x.respond(number, get_diagnosis{}).is_ready(); }, "the read-only member is ready");
  const auto own = x.respond(number, get_status{});
  CAF_CHECK(std::ssize(own.partitions) == kept + 1);
  for (const auto& each : own.partitions)
    CAF_CHECK(each.role == raft_role::follower && each.leader.id && !each.votes);
  CAF_CHECK(role_of(x, 1, number) == member_role::read_only);
}

bool all_sleep(test_cluster& x) {
  return std::ranges::all_of(x.up(), [&](std::size_t i) {
    return std::ranges::all_of(x.respond(i, get_status{}).partitions, &partition_status::quiesced);
  });
}

propose word(const std::string& text) {
  propose result{p, "a", text};
  result.key = "a";
  return result;
}

query_result read_at(test_cluster& x, std::size_t number, read_policy policy, bool forward = false) {
  query question{p, bytes{"a"}, policy};
  question.forward = forward;
  return x.respond(number, question);
}

} // namespace

CAF_TEST(a read only member serves reads and forwards the rest even after a failover) {
  word_cluster x;
  CAF_REQUIRE(x.call(1, word("x")));
  auto reader = x.join_read_only_node();
  CAF_CHECK(read_at(x, reader, read_policy::local).response.view() == "x ");
  CAF_REQUIRE(x.call(reader, word("y")));
  CAF_CHECK(read_at(x, reader, read_policy::follower).response.view() == "x y ");
  CAF_CHECK(read_at(x, reader, read_policy::leader).code == status::node_is_not_leader);
  CAF_CHECK(read_at(x, reader, read_policy::leader, true).response.view() == "x y ");
  x.wait_until([&] { return all_sleep(x); }, "idle partitions sleep");
  x.crash(x.leader_of(p));
  CAF_REQUIRE(x.call(x.leader_of(p), word("z")));
  CAF_CHECK(read_at(x, reader, read_policy::follower).response.view() == "x y z ");
  x.start_all();
  x.wait_until([&] { return all_sleep(x); }, "idle partitions sleep again");
  CAF_REQUIRE(x.call(x.leader_of(p), word("w")));
  x.wait_until([&] { return read_at(x, reader, read_policy::local).response.view() == "x y z w "; }, "it wakes up");
  x.check_replicas();
}

CAF_TEST(a read only member is in no quorum and never leads) {
  word_cluster x;
  auto reader = x.join_read_only_node();
  CAF_CHECK(has(x.respond(1, transfer_leadership{p, raft_id{reader}}).reason, "n4 is a read-only member"));
  CAF_CHECK(has(x.respond(1, prefer_leader(raft_id{reader}, p)).reason, "never leads: prefer a voter"));
  auto leader = x.leader_of(p);
  x.crash(next_node(leader));
  x.leader_of(system_partition);
  CAF_CHECK(!x.respond(leader, get_diagnosis{{raft_id{leader}}}).without.safe);
  x.wait_until([&] { return x.respond(leader, get_diagnosis{{raft_id{reader}}}).without.safe; }, "it may stop");
  CAF_CHECK(x.respond(leader, leave_cluster()).code == status::insufficient_voters);
  // Only the read-only member gets this entry. Another learner would campaign with it as a last resort.
  CAF_REQUIRE(x.call(leader, word("kept")));
  x.crash(next_node(next_node(leader)));
  CAF_CHECK(x.respond(leader, word("lost")).code != status::success);
  x.crash(leader);
  auto before = x.status_of(reader);
  CAF_REQUIRE(before.last > before.commit);
  for (auto i = 0; i < 600; ++i) {
    x.scheduler.run_for(50ms);
    CAF_REQUIRE(x.status_of(reader).role == raft_role::follower);
  }
  CAF_CHECK(read_at(x, reader, read_policy::local).response.view() == "kept ");
}

CAF_TEST(a read only member has all partitions through splits and merges and new replication factors) {
  for (std::uint32_t factor : {0u, 1u, 3u}) {
    keyed_cluster x{options_of(4, factor, 5)};
    x.begin_writer("a");
    CAF_REQUIRE(writes_on(x, 200));
    auto reader = grow(x);
    check_follows_all(x, reader);
    auto split = x.change_and_await(split_partition(p));
    CAF_REQUIRE(split.code == status::success);
    CAF_REQUIRE(x.change(set_replication_factor(2)).code == status::success);
    auto has_moved = [](const partition_info& y) {
      return y.placement.replicas.size() == 2 && y.placement.phase == placement_phase::settled;
    };
    CAF_REQUIRE(x.wait_for_map([&](const partition_map& y) { return std::ranges::all_of(y.partitions, has_moved); }));
    check_follows_all(x, reader);
    CAF_REQUIRE(x.change_and_await(merge_partitions(split.partition, p)).code == status::success);
    CAF_CHECK(writes_on(x, 50));
    x.end_writers();
    x.check();
    check_follows_all(x, reader);
    x.scheduler.run_for(1min);
    CAF_CHECK(x.respond(x.leader_of(system_partition), get_status{}).stalled.empty());
    CAF_CHECK(x.respond(1, get_diagnosis{}).findings.empty());
  }
}

CAF_TEST(a dead or full read only member delays no other change and catches up later) {
  for (auto is_dead : {true, false}) {
    keyed_cluster x{options_of(4, 3, 5)};
    auto store = make_memory_wal_store();
    auto reader = x.add_node();
    x.set_log(reader, memory_wal(store));
    CAF_REQUIRE(x.start(reader).ok());
    CAF_REQUIRE(join_of(x, reader).code == status::success);
    CAF_REQUIRE(change_of(x, 1, begin_maintenance(raft_id{reader})).code == status::success); // against its eviction
    is_dead ? x.crash(reader) : set_space(*store, std::uint64_t{100} << 30, 0);
    x.begin_writer("a");
    CAF_CHECK(writes_on(x, 200));
    CAF_CHECK(x.change_and_await(split_partition(p)).code == status::success);
    CAF_CHECK_EQUAL(change_of(x, 4, leave_cluster()).reason, "");
    x.crash(4);
    grow(x);
    x.end_writers();
    x.scheduler.run_for(1min);
    CAF_CHECK(x.respond(x.leader_of(system_partition), get_status{}).stalled.empty());
    const auto judged = x.respond(1, get_diagnosis{});
    CAF_CHECK(judged.is_ready() && judged.takes_writes());
    set_space(*store, std::uint64_t{100} << 30, std::uint64_t{50} << 30);
    if (is_dead)
      CAF_REQUIRE(x.start(reader).ok());
    x.check();
    check_follows_all(x, reader);
  }
}

CAF_TEST(the balancer moves leaders while a read only member is dead) {
  auto options = options_of(3, 0, 4);
  options.partitions = 6;
  options.adjust = [inner = options.adjust](raft_config& y) {
    inner(y);
    y.enable_leader_balancer = true;
    y.dead_member_eviction_grace = 0ms;
  };
  keyed_cluster x{options};
  x.crash(grow(x));
  auto elsewhere = x.leader_of(p) % 3 + 1;
  CAF_REQUIRE(x.change(prefer_leader(raft_id{elsewhere}, p)).code == status::success);
  x.wait_until([&] { return x.leader_of(p) == elsewhere; }, "the preferred node leads", 10min);
}

CAF_TEST(the join of a read only member waits for a placed partition and names it) {
  keyed_cluster x{options_of(3, 1, 4)};
  x.network->lose([](const raft_message& y) {
    return y.to == raft_id{4} && y.partition == p && std::holds_alternative<append_request>(y.body);
  });
  auto reader = x.add_node();
  CAF_REQUIRE(x.start(reader).ok());
  auto stalled = join_of(x, reader);
  CAF_CHECK(stalled.code == status::proposal_timeout);
  CAF_CHECK(has(stalled.reason, "caught up with 2 of 3 partitions") && has(stalled.reason, "in partition 1, n4"));
  CAF_CHECK(!x.respond(reader, get_diagnosis{}).is_ready());
  grow(x); // a voter does not wait for it
  x.lose<>();
  CAF_CHECK_EQUAL(join_of(x, reader).reason, "");
  check_follows_all(x, reader);
}

CAF_TEST(a read only member can return after an eviction or with an empty disk and can leave) {
  keyed_cluster x{options_of(3, 2, 4)};
  auto reader = grow(x);
  x.put("a", "first");
  x.crash(reader);
  x.wait_until([&] { return x.roster().members.size() == 3; }, "the cluster evicts it", 5min);
  CAF_CHECK(x.wait_for_voters({1, 2, 3}));
  x.put("a", "second");
  CAF_REQUIRE(x.start(reader).ok());
  x.wait_until([&] { return role_of(x, 1, reader) == member_role::read_only; }, "it joins again");
  x.check();
  x.crash(reader);
  start_with_empty_disks(x, {reader});
  CAF_CHECK_EQUAL(join_of(x, reader).reason, "");
  x.check();
  check_follows_all(x, reader);
  CAF_CHECK_EQUAL(change_of(x, reader, leave_cluster()).reason, "");
  CAF_CHECK(x.wait_for_voters({1, 2, 3}));
}

CAF_TEST(an initial member and a changed setting are rejected with the remedy) {
  std::size_t read_only = 1;
  test_cluster x{spawn_idle_machine, {.adjust = [&](raft_config& y) { y.read_only = y.node_id == read_only; }}};
  auto rejection = [&](std::size_t number) {
    auto started = x.start(number);
    return started ? std::string{} : started.error().message;
  };
  CAF_CHECK(has(rejection(1), "Start the cluster without it"));
  read_only = 4;
  x.start_all();
  CAF_REQUIRE(x.start(x.add_node()).ok());
  CAF_REQUIRE(x.call(4, wait_for_join{}));
  x.crash(3);
  x.crash(4);
  read_only = 3;
  CAF_CHECK(has(rejection(3), "belongs to a node that votes: remove the setting"));
  CAF_CHECK(has(rejection(4), "belongs to a read-only member: set it"));
  read_only = 4;
  x.start_all();
  CAF_CHECK(x.call(4, wait_for_join{}));
}

CAF_TEST(a forced recovery makes a read only member the only voter with all its data) {
  std::size_t read_only = 4;
  auto options = options_of(3, 2, 0);
  options.adjust = [&, inner = options.adjust](raft_config& y) {
    inner(y);
    y.read_only = y.node_id == read_only;
  };
  keyed_cluster x{options};
  auto reader = grow(x);
  x.begin_writer("a");
  CAF_REQUIRE(writes_on(x, 200));
  x.end_writers();
  x.check();
  for (auto i : x.up())
    x.crash(i);
  recovery_request request{raft_id{reader}, {}, "all voters are lost"};
  auto rejected = recover_offline(x.parts_of(reader).wal, request);
  CAF_CHECK(!rejected && has(rejected.error().message, "this node is read-only"));
  request.force = true;
  CAF_REQUIRE(recover_offline(x.parts_of(reader).wal, request).ok());
  read_only = 0;
  CAF_REQUIRE(x.start(reader).ok());
  CAF_REQUIRE(x.wait_for_voters({reader}));
  x.put("a", "after");
  x.check();
}
