/// Which members are evicted.
#define CAF_SUITE roster_manager
#include "tests/unit/coordinator/membership_stage.hpp"

#include "actors/coordinator/members/eviction.hpp"

using namespace kommander;
using namespace kommander::test;

namespace {

using stage = membership_stage;
using step = member_step;
constexpr auto grace = seconds{120};

time_point at(std::int64_t second) {
  return time_point{seconds{second}};
}

/// Node 1 leads a cluster of five live voters.
stage five() {
  stage x{2, 5};
  x.lead();
  x.grant_all();
  x.show_liveness();
  return x;
}

} // namespace

CAF_TEST(a member that was dead for the grace period is evicted) {
  auto x = five();
  CAF_CHECK(!x.core.is_busy());
  x.believe(3, liveness::suspect);
  CAF_CHECK(x.core.is_busy());
  CAF_CHECK_EQUAL(x.run(seconds{300}, seconds{1}), ""); // only suspected
  x.believe(3, liveness::dead);
  CAF_CHECK_EQUAL(x.run(grace - seconds{1}, seconds{1}), "");
  x.pass(seconds{1});
  CAF_CHECK_EQUAL(x.asked(), "evict 3");
  x.grant("evict");
  CAF_CHECK_EQUAL(x.roster(), "v2: 1 voter, 2 voter, 3 leaving evicted, 4 voter, 5 voter");
  CAF_CHECK_EQUAL(x.run(seconds{1}), "remove 3");
  for (const auto& [id, group] : x.groups)
    CAF_CHECK(group.voters == ids({1, 2, 4, 5}));
  x.show_liveness();
  CAF_CHECK(!x.core.is_busy());
}

CAF_TEST(a dead member in maintenance stays) {
  auto x = five();
  x.commit(step_of(step::begin_maintenance, 3));
  x.grant_all();
  x.believe(3, liveness::dead);
  CAF_CHECK_EQUAL(x.run(10 * grace, seconds{1}), "");
  x.commit(step_of(step::end_maintenance, 3));
  CAF_CHECK_EQUAL(x.run(grace, seconds{1}), "evict 3, remove 3");
}

CAF_TEST(a learner that is dead is evicted too) {
  auto x = five();
  x.commit(joining(6));
  x.grant_all();
  x.unknown.insert({raft_id{6}, partition_id{1}});
  x.believe(6, liveness::dead);
  CAF_CHECK_EQUAL(x.run(grace + seconds{1}, seconds{1}), "evict 6, remove 6");
  for (const auto& [id, group] : x.groups)
    CAF_CHECK(group.voters == ids({1, 2, 3, 4, 5}) && group.learners.empty());
}

CAF_TEST(a dead member gets a final probe and is evicted if it times out) {
  auto x = five();
  x.shows_probes = true;
  x.believe(3, liveness::dead);
  x.pass(grace);
  CAF_CHECK_EQUAL(x.asked(), "probe");
  CAF_CHECK(x.open.front().target == raft_id{3});
  x.pass(seconds{1});
  CAF_CHECK_EQUAL(x.asked(), "");
  x.pass(seconds{1}); // the time-out
  CAF_CHECK_EQUAL(x.asked(), "evict 3");
  x.core.on_response(x.take("probe").number, load_report{status::success, raft_id{3}, {}, false, {}}); // too late
  x.grant("evict");
  CAF_CHECK_EQUAL(x.roster(), "v2: 1 voter, 2 voter, 3 leaving evicted, 4 voter, 5 voter");
}

CAF_TEST(a response to the final probe restarts the grace period) {
  auto x = five();
  x.shows_probes = true;
  x.believe(3, liveness::dead);
  x.pass(grace);
  CAF_CHECK_EQUAL(x.asked(), "probe");
  x.core.on_response(x.take("probe").number,
                     load_report{status::restore_in_progress, raft_id{3}, "not a member", false, {}});
  x.pass(grace - seconds{1});
  CAF_CHECK_EQUAL(x.asked(), "");
  x.pass(seconds{1});
  CAF_CHECK_EQUAL(x.asked(), "probe");
  x.core.on_response(x.take("probe").number, load_report{status::errored, {}, "no link", false, {}});
  CAF_CHECK_EQUAL(x.asked(), "evict 3");
}

CAF_TEST(a member that responds does not delay the eviction of others) {
  auto x = five();
  x.shows_probes = true;
  x.believe(3, liveness::dead);
  x.pass(seconds{1});
  x.believe(4, liveness::dead);
  x.pass(grace);
  CAF_CHECK_EQUAL(x.asked(), "probe");
  CAF_CHECK(x.open.front().target == raft_id{3});
  x.core.on_response(x.take("probe").number, load_report{status::success, raft_id{3}, {}, false, {}});
  CAF_CHECK_EQUAL(x.asked(), "probe");
  CAF_CHECK(x.open.front().target == raft_id{4});
  x.core.on_response(x.take("probe").number, load_report{status::proposal_timeout, {}, {}, false, {}});
  CAF_CHECK_EQUAL(x.asked(), "evict 4");
}

CAF_TEST(an unsent final probe is retried and one to a live member is dropped) {
  auto x = five();
  x.shows_probes = true;
  x.believe(3, liveness::dead);
  x.pass(grace);
  CAF_CHECK_EQUAL(x.asked(), "probe");
  x.core.on_response(x.take("probe").number, load_report{status::proposal_queue_full, {}, {}, false, {}});
  CAF_CHECK_EQUAL(x.asked(), "probe");
  x.believe(3, liveness::alive);
  CAF_CHECK_EQUAL(x.core.requests_in_flight(), 0u);
  x.core.on_response(x.take("probe").number, load_report{status::proposal_timeout, {}, {}, false, {}});
  x.believe(3, liveness::dead);
  x.pass(grace - seconds{1});
  CAF_CHECK_EQUAL(x.asked(), "");
  x.pass(seconds{1});
  CAF_CHECK_EQUAL(x.asked(), "probe"); // the earlier request no longer counts
}

CAF_TEST(a member that returns in time is not evicted) {
  auto x = five();
  x.believe(3, liveness::dead);
  x.run(grace - seconds{1}, seconds{1});
  x.believe(3, liveness::alive);
  CAF_CHECK_EQUAL(x.run(grace, seconds{1}), "");
  x.believe(3, liveness::dead);
  CAF_CHECK_EQUAL(x.run(grace - seconds{1}, seconds{1}), ""); // the full grace period
  x.pass(seconds{1});
  x.believe(3, liveness::alive); // before the request was taken
  CAF_CHECK_EQUAL(x.asked(), "");
  CAF_CHECK_EQUAL(x.core.requests_in_flight(), 0u);
  x.believe(3, liveness::dead);
  x.pass(grace);
  CAF_CHECK_EQUAL(x.asked(), "evict 3");
  x.believe(3, liveness::alive);
  x.reject("evict", status::proposal_timeout); // too late
  CAF_CHECK_EQUAL(x.run(grace, seconds{1}), "");
}

CAF_TEST(members are evicted one at a time in the order of their deaths) {
  auto x = five();
  x.believe(4, liveness::dead);
  x.run(seconds{1});
  x.believe(3, liveness::dead);
  x.pass(grace);
  CAF_CHECK_EQUAL(x.asked(), "evict 4");
  x.grant("evict");
  CAF_CHECK_EQUAL(x.asked(), "look 0");
  x.pass(seconds{100});
  CAF_CHECK_EQUAL(x.asked(), ""); // 4 has not left yet
  CAF_CHECK_EQUAL(x.run(seconds{1}), "remove 4, evict 3, remove 3");
  CAF_CHECK_EQUAL(x.roster(), "v5: 1 voter, 2 voter, 5 voter");
}

CAF_TEST(a member is evicted only if a majority of the others is alive) {
  auto x = five();
  for (std::uint64_t id : {3u, 4u, 5u})
    x.believe(id, liveness::dead);
  CAF_CHECK_EQUAL(x.run(grace * 2, seconds{1}), ""); // two of four
  x.believe(5, liveness::suspect);
  CAF_CHECK_EQUAL(x.run(seconds{2}, seconds{1}), "");
  x.believe(5, liveness::alive);
  CAF_CHECK_EQUAL(x.run(seconds{2}, seconds{1}), "evict 3, remove 3, evict 4, remove 4");
  stage two{1, 2, {{.eviction_voters_min = 1}}};
  two.lead();
  two.grant_all();
  two.believe(2, liveness::dead);
  CAF_CHECK_EQUAL(two.run(grace, seconds{1}), "evict 2, remove 2"); // one of one
}

CAF_TEST(a dead voter stays while too few would remain and goes when a new node votes) {
  stage x{1, 3};
  x.lead();
  x.grant_all();
  x.believe(3, liveness::dead);
  x.run(grace - seconds{1}, seconds{1});
  CAF_CHECK(!x.core.blocked_eviction());
  CAF_CHECK_EQUAL(x.run(10 * grace, seconds{1}), "");
  CAF_CHECK(x.core.blocked_eviction() == raft_id{3});
  x.commit(joining(4));
  x.show_liveness();
  CAF_CHECK_EQUAL(x.run(seconds{10}), "promote 4, evict 3, remove 3");
  CAF_CHECK(!x.core.blocked_eviction());
  x.commit(joining(5));
  x.believe(5, liveness::dead);
  CAF_CHECK_EQUAL(x.run(grace + seconds{1}, seconds{1}), "evict 5, remove 5"); // a learner does not count
}

CAF_TEST(other dead voters do not count for the minimum) {
  stage x{1, 6, {{.eviction_voters_min = 5}}};
  x.lead();
  x.grant_all();
  x.believe(5, liveness::dead);
  x.believe(6, liveness::dead);
  CAF_CHECK_EQUAL(x.run(2 * grace, seconds{1}), "");
  x.believe(6, liveness::alive);
  CAF_CHECK_EQUAL(x.run(seconds{2}, seconds{1}), "evict 5, remove 5");
}

CAF_TEST(a new leader restarts the grace period of all members) {
  auto x = five();
  x.believe(3, liveness::dead);
  x.run(grace - seconds{1}, seconds{1});
  x.lead(2);
  CAF_CHECK_EQUAL(x.run(grace - seconds{1}, seconds{1}), "");
  CAF_CHECK_EQUAL(x.run(seconds{2}, seconds{1}), "evict 3, remove 3");
}

CAF_TEST(no member is evicted without leadership or without a grace period) {
  auto x = five();
  x.believe(3, liveness::dead);
  x.core.set_leader_term(std::nullopt);
  CAF_CHECK_EQUAL(x.run(grace * 2, seconds{1}), "");
  CAF_CHECK(!x.core.is_busy());
  membership_options options;
  options.dead_member_eviction_grace = {};
  stage never{1, 3, options};
  never.lead();
  never.grant_all();
  never.believe(3, liveness::dead);
  CAF_CHECK_EQUAL(never.run(grace * 10, seconds{10}), "");
  CAF_CHECK(!never.core.is_busy());
}

CAF_TEST(a leaving member is not evicted) {
  auto x = five();
  x.commit(step_of(step::leave, 3));
  x.believe(3, liveness::dead);
  CAF_CHECK_EQUAL(x.run(grace * 2, seconds{1}), "remove 3");
}

CAF_TEST(an eviction that is rejected is retried) {
  auto x = five();
  x.believe(3, liveness::dead);
  x.pass(grace);
  CAF_CHECK_EQUAL(x.asked(), "evict 3");
  x.reject("evict", status::stale_membership);
  CAF_CHECK_EQUAL(x.asked(), "");
  x.pass(milliseconds{50});
  CAF_CHECK_EQUAL(x.asked(), "evict 3");
  x.commit(joining(2, "rack 9")); // a new roster: the pending request is void
  CAF_CHECK_EQUAL(x.asked(), "evict 3");
  CAF_CHECK_EQUAL(x.story.word(*decode_map_command(std::get<control_proposal>(x.take("evict").what).payload)),
                  "stale_membership");
  x.grant("evict");
  CAF_CHECK_EQUAL(x.roster(), "v3: 1 voter, 2 voter, 3 leaving evicted, 4 voter, 5 voter");
}

// -- the rule -------------------------------------------------------------------------------------------------------

CAF_TEST(the rule selects the expected member for each roster and view) {
  struct row {
    std::string roles;  ///< Of nodes 1, 2, …: voter, learner, leaving, evicted.
    std::string states; ///< Of the same: alive, suspect, dead, unknown.
    std::uint64_t evicted;
  };
  const std::vector<row> table{
    {"vvv", "aaa", 0}, {"vvv", "aad", 3},   {"vvv", "ada", 2},   {"vvv", "add", 0},     {"vvv", "asd", 0},
    {"vvv", "aud", 0}, {"vv", "ad", 2},     {"v", "a", 0},       {"vvl", "aad", 3},     {"vll", "add", 2},
    {"vvl", "add", 2}, {"vvvv", "aaad", 4}, {"vvvv", "aadd", 3}, {"vvvvv", "aaadd", 4}, {"vvvvv", "aaddd", 0},
    {"vvo", "aad", 0}, {"vvve", "aadd", 0}, {"vvvo", "aadd", 3}, {"lvv", "aad", 3},     {"lvvv", "aaad", 4},
    {"vvv", "daa", 0},
  };
  for (const auto& [roles, states, evicted] : table) {
    cluster_roster roster{roster_version{1}, first_members(roles.size())};
    liveness_view view;
    for (std::size_t i = 0; i < roles.size(); ++i) {
      auto& x = roster.members[i];
      x.role = roles[i] == 'v' ? member_role::voter : roles[i] == 'l' ? member_role::learner : member_role::leaving;
      x.evicted = roles[i] == 'e';
      auto state = states[i] == 'a' ? liveness::alive : states[i] == 's' ? liveness::suspect : liveness::dead;
      if (states[i] != 'u')
        view.nodes.push_back({x.id, state, 0, at(10)});
    }
    auto found = eviction_candidate(roster, view, {raft_id{1}, seconds{5}, at(0)}, at(15));
    CAF_CHECK_EQUAL(roles + " " + states + " " + std::to_string(found ? found->value() : 0),
                    roles + " " + states + " " + std::to_string(evicted));
    CAF_CHECK(!eviction_candidate(roster, view, {raft_id{1}, seconds{5}, at(0)}, at(14)));
    CAF_CHECK(!eviction_candidate(roster, view, {raft_id{1}, seconds{5}, at(11)}, at(15)));
    CAF_CHECK(!eviction_candidate(roster, view, {raft_id{1}, seconds{0}, at(0)}, at(15)));
  }
}
