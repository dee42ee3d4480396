/// Steps of members in the roster.
#define CAF_SUITE map_state
#include "tests/unit/replicated/map_story.hpp"

#include <functional>

#include "actors/replicated/map_fields.hpp"
#include "actors/replicated/roster_steps.hpp"

using namespace kommander;
using namespace kommander::test;

namespace {

using step = member_step;

/// Returns a roster with voters 1 to 3, learner 4, node 5, which leaves by its own request, and node 6, which is
/// evicted.
map_story six() {
  map_story x{1};
  for (std::uint64_t id : {4u, 5u, 6u})
    x.commit(joining(id));
  x.commit(step_of(step::leave, 5));
  x.commit(step_of(step::leave, 6, true));
  return x;
}

const cluster_roster& roster(const map_story& x) {
  return x.state.map().roster;
}

std::size_t encoded_size(const cluster_roster& x) {
  std::string text;
  byte_writer out{text};
  out(x);
  return text.size();
}

member_change removal_of(std::uint64_t id) {
  auto change = step_of(step::leave, id);
  change.removes = true;
  return change;
}

constexpr const char* the_six = "v6: 1 voter, 2 voter, 3 voter, 4 learner, 5 leaving, 6 leaving evicted";

} // namespace

CAF_TEST(the initial members all vote) {
  map_story x{2, 3};
  CAF_CHECK_EQUAL(text_of(roster(x)), "v1: 1 voter, 2 voter, 3 voter");
  CAF_CHECK(roster(x).find(raft_id{2})->address == address_of(2));
  CAF_CHECK(roster(x).find(raft_id{2})->joined == roster_version{1});
  CAF_CHECK(roster(x).find(raft_id{4}) == nullptr && roster(x).find(raft_id{}) == nullptr);
  CAF_CHECK(roster(x).in_role(member_role::voter) == ids({1, 2, 3}));
  CAF_CHECK(roster(x).in_role(member_role::learner).empty());
  CAF_CHECK(x.partition(2).initial_voters == ids({1, 2, 3}));
}

CAF_TEST(only id and address and zone of the initial members count) {
  auto members = first_members(2);
  members[1].role = member_role::leaving;
  members[1].joined = roster_version{9};
  members[1].evicted = true;
  map_story x;
  x.commit(map_initialize{1, members});
  CAF_CHECK(roster(x) == roster(map_story{1, 2}));
}

CAF_TEST(invalid initial members are rejected) {
  struct row {
    std::function<void(std::vector<member_info>&)> spoil;
    std::string reason;
  };
  const std::vector<row> table{
    {[](auto& x) { x.clear(); }, "a cluster begins with 1 to 64 members, not with 0"},
    {[](auto& x) { x = first_members(65); }, "a cluster begins with 1 to 64 members, not with 65"},
    {[](auto& x) { x[0].id = {}; }, "node 0 follows node 0, but the initial members must be sorted by id, from 1"},
    {[](auto& x) { std::swap(x[0], x[1]); },
     "node 1 follows node 2, but the initial members must be sorted by id, from 1"},
    {[](auto& x) { x[1].id = x[0].id; }, "node 1 follows node 1, but the initial members must be sorted by id, from 1"},
    {[](auto& x) { x[2].address.host.clear(); },
     "node 3 cannot be an initial member: its host has 0 bytes, but must have 1 to 255"},
    {[](auto& x) { x[2].address.host = std::string(256, 'h'); },
     "node 3 cannot be an initial member: its host has 256 bytes, but must have 1 to 255"},
    {[](auto& x) { x[0].zone = std::string(65, 'z'); },
     "node 1 cannot be an initial member: its zone has 65 bytes, but may have at most 64"},
  };
  for (const auto& [spoil, reason] : table) {
    auto members = first_members(3);
    spoil(members);
    map_story x;
    CAF_CHECK_EQUAL(x.word(map_initialize{1, members}), "invalid_argument");
    CAF_CHECK_EQUAL(x.last.reason, reason);
    CAF_CHECK_EQUAL(x.word(map_initialize{1, first_members(64)}), "changed");
  }
}

CAF_TEST(a node cannot join before the cluster exists) {
  map_story x;
  for (auto what : {step::join, step::promote, step::leave, step::stay, step::remove}) {
    auto change = joining(1);
    change.what = what;
    CAF_CHECK_EQUAL(x.word(change), "restore_in_progress");
  }
}

CAF_TEST(each step has a defined outcome for each role) {
  struct row {
    member_change what;
    std::string word;
    std::string then; ///< Expected roster or reason.
  };
  const std::vector<row> table{
    {joining(2), "success", ""},
    {joining(4), "success", ""},
    {joining(5), "concurrent_membership_change",
     "node 5 is leaving in roster version 6: it may join again when it has left"},
    {joining(6), "concurrent_membership_change",
     "node 6 is leaving in roster version 6: it may join again when it has left"},
    {joining(9), "changed", "v7: 1 voter, 2 voter, 3 voter, 4 learner, 5 leaving, 6 leaving evicted, 9 learner"},
    {step_of(step::promote, 2), "success", ""},
    {step_of(step::promote, 4), "changed", "v7: 1 voter, 2 voter, 3 voter, 4 voter, 5 leaving, 6 leaving evicted"},
    {step_of(step::promote, 5), "concurrent_membership_change",
     "node 5 is leaving in roster version 6: it does not become a voter"},
    {step_of(step::promote, 9), "member_not_found", "node 9 is not a member of roster version 6"},
    {step_of(step::leave, 2), "changed", "v7: 1 voter, 2 leaving, 3 voter, 4 learner, 5 leaving, 6 leaving evicted"},
    {step_of(step::leave, 2, true), "changed",
     "v7: 1 voter, 2 leaving evicted, 3 voter, 4 learner, 5 leaving, 6 leaving evicted"},
    {step_of(step::leave, 4), "changed", "v7: 1 voter, 2 voter, 3 voter, 4 leaving, 5 leaving, 6 leaving evicted"},
    {step_of(step::leave, 5), "drain_in_progress", "node 5 is still leaving in roster version 6"},
    {step_of(step::leave, 5, true), "success", ""}, // its own request has priority
    {step_of(step::leave, 6), "changed", "v7: 1 voter, 2 voter, 3 voter, 4 learner, 5 leaving, 6 leaving"},
    {step_of(step::leave, 6, true), "success", ""},
    {step_of(step::leave, 9), "member_not_found", "node 9 is not a member of roster version 6"},
    {step_of(step::leave, 9, true), "member_not_found", "node 9 is not a member of roster version 6"},
    {step_of(step::stay, 2), "success", ""},
    {step_of(step::stay, 4), "success", ""},
    {step_of(step::stay, 5), "changed", "v7: 1 voter, 2 voter, 3 voter, 4 learner, 5 learner, 6 leaving evicted"},
    {step_of(step::stay, 6), "changed", "v7: 1 voter, 2 voter, 3 voter, 4 learner, 5 leaving, 6 learner"},
    {step_of(step::stay, 9), "member_not_found", "node 9 is not a member of roster version 6"},
    {step_of(step::remove, 2), "errored", "node 2 is a voter in roster version 6: it must leave first"},
    {step_of(step::remove, 4), "errored", "node 4 is a learner in roster version 6: it must leave first"},
    {step_of(step::remove, 5), "changed", "v7: 1 voter, 2 voter, 3 voter, 4 learner, 6 leaving evicted"},
    {step_of(step::remove, 9), "success", ""},
    {step_of(step::begin_maintenance, 5), "concurrent_membership_change",
     "node 5 is leaving in roster version 6: it needs no maintenance"},
    {step_of(step::begin_maintenance, 9), "member_not_found", "node 9 is not a member of roster version 6"},
    {step_of(step::end_maintenance, 2), "success", ""},
    {step_of(step::end_maintenance, 9), "member_not_found", "node 9 is not a member of roster version 6"},
    {joining(0), "invalid_argument", "the node id must not be 0"},
    {joining(with_new_disk(0, 1)), "invalid_argument", "the node id must not be 0"},
    {step_of(static_cast<step>(9), 1), "invalid_argument", "there is no such step of node 1"},
  };
  for (const auto& [what, word, then] : table) {
    auto x = six();
    CAF_REQUIRE_EQUAL(text_of(roster(x)), the_six);
    auto version = x.state.map().version;
    CAF_CHECK_EQUAL(x.word(what), word);
    if (word == "changed") {
      CAF_CHECK_EQUAL(text_of(roster(x)), then);
      CAF_CHECK(x.state.map().version == version + 1);
      auto wants_to_leave = what.what == step::leave && !what.evicted;
      CAF_CHECK_EQUAL(x.word(what), wants_to_leave ? "drain_in_progress" : "success"); // a duplicate
    } else {
      CAF_CHECK_EQUAL(x.last.reason, then);
      CAF_CHECK_EQUAL(text_of(roster(x)), the_six);
    }
  }
}

CAF_TEST(a member keeps its identity at a new address) {
  map_story x{1};
  auto moved = joining(2, "rack 7");
  moved.address.port = 99;
  CAF_CHECK_EQUAL(x.word(moved), "changed");
  CAF_CHECK_EQUAL(text_of(roster(x)), "v2: 1 voter, 2 voter, 3 voter");
  CAF_CHECK(roster(x).find(raft_id{2})->address == moved.address);
  CAF_CHECK_EQUAL(roster(x).find(raft_id{2})->zone, "rack 7");
  CAF_CHECK(roster(x).find(raft_id{2})->joined == roster_version{1});
  CAF_CHECK_EQUAL(x.word(moved), "success");
  for (std::uint64_t id : {1u, 2u, 3u}) { // each node moves to the former address of another one
    auto other = joining(id);
    other.address = address_of(id % 3 + 1);
    CAF_CHECK_EQUAL(x.word(other), "changed");
  }
}

CAF_TEST(the last voter does not leave) {
  map_story x{1, 2};
  x.commit(joining(3));
  CAF_CHECK_EQUAL(x.word(step_of(step::leave, 1)), "changed");
  for (auto evicted : {false, true}) {
    CAF_CHECK_EQUAL(x.word(step_of(step::leave, 2, evicted)), "insufficient_voters");
    CAF_CHECK_EQUAL(x.last.reason,
                    "node 2 cannot leave: roster version 3 has no other voter. Add a node first, or stop this one");
  }
  CAF_CHECK_EQUAL(x.word(step_of(step::stay, 1)), "changed"); // as a learner
  CAF_CHECK_EQUAL(x.word(step_of(step::leave, 2)), "insufficient_voters");
  CAF_CHECK_EQUAL(x.word(step_of(step::promote, 3)), "changed");
  CAF_CHECK_EQUAL(x.word(step_of(step::leave, 2)), "changed");
  CAF_CHECK_EQUAL(x.word(step_of(step::leave, 1)), "changed"); // a learner
  map_story alone{1, 1};
  CAF_CHECK_EQUAL(alone.word(step_of(step::leave, 1)), "insufficient_voters");
}

CAF_TEST(one voter stays outside maintenance) {
  map_story x{1};
  CAF_CHECK_EQUAL(x.word(step_of(step::begin_maintenance, 1)), "changed");
  CAF_CHECK_EQUAL(x.word(step_of(step::begin_maintenance, 1)), "success"); // a duplicate
  CAF_CHECK_EQUAL(x.word(step_of(step::begin_maintenance, 2)), "changed");
  CAF_CHECK(roster(x).in_maintenance() == ids({1, 2}));
  CAF_CHECK_EQUAL(x.word(step_of(step::begin_maintenance, 3)), "insufficient_voters");
  CAF_CHECK_EQUAL(x.word(step_of(step::leave, 3)), "insufficient_voters");
  CAF_CHECK_EQUAL(x.last.reason, "node 3 cannot leave: all other voters are in maintenance, and do not lead. End the "
                                 "maintenance of one of them");
  x.commit(joining(4)); // a learner cannot lead
  CAF_CHECK_EQUAL(x.word(step_of(step::begin_maintenance, 3)), "insufficient_voters");
  CAF_CHECK_EQUAL(x.word(step_of(step::end_maintenance, 1)), "changed");
  CAF_CHECK_EQUAL(x.word(step_of(step::end_maintenance, 1)), "success");
  CAF_CHECK_EQUAL(x.word(step_of(step::begin_maintenance, 3)), "changed");
  map_story alone{1, 1};
  CAF_CHECK_EQUAL(alone.word(step_of(step::begin_maintenance, 1)), "insufficient_voters");
}

CAF_TEST(maintenance lasts over a new address and a new disk) {
  map_story x{1};
  x.commit(step_of(step::begin_maintenance, 2));
  auto moved = joining(2, "rack 7");
  CAF_CHECK_EQUAL(x.word(moved), "changed");
  CAF_CHECK(roster(x).find(raft_id{2})->maintenance);
  CAF_CHECK_EQUAL(x.word(returning(2, 2)), "changed");
  CAF_CHECK(roster(x).find(raft_id{with_new_disk(2)})->maintenance);
}

CAF_TEST(a step for another version is rejected) {
  auto x = six();
  auto change = step_of(step::promote, 4);
  for (std::uint64_t version : {1u, 5u, 7u}) {
    change.expected = roster_version{version};
    CAF_CHECK_EQUAL(x.word(change), "stale_membership");
    CAF_CHECK_EQUAL(x.last.reason, "the change of node 4 is for roster version " + std::to_string(version)
                                     + ", but the current one is 6");
  }
  change.expected = roster_version{6};
  CAF_CHECK_EQUAL(x.word(change), "changed");
  CAF_CHECK_EQUAL(x.word(change), "stale_membership");
}

CAF_TEST(of two leaves for one version only the first begins and it may be retried) {
  map_story x{1, 4};
  auto leave_of = [](std::uint64_t id) {
    auto change = step_of(step::leave, id);
    change.expected = roster_version{1};
    return change;
  };
  CAF_CHECK_EQUAL(x.word(leave_of(1)), "changed");
  CAF_CHECK_EQUAL(x.word(leave_of(2)), "stale_membership");
  CAF_CHECK_EQUAL(x.word(leave_of(1)), "drain_in_progress");
  CAF_CHECK_EQUAL(x.word(step_of(step::remove, 1)), "changed");
  CAF_CHECK_EQUAL(x.word(leave_of(1)), "member_not_found");
}

CAF_TEST(there are at most 64 members) {
  map_story x{1, 63};
  CAF_CHECK_EQUAL(x.word(joining(100)), "changed");
  CAF_CHECK_EQUAL(x.word(joining(101)), "errored");
  CAF_CHECK_EQUAL(x.last.reason,
                  "node 101 cannot join: roster version 2 has the maximum of 64 members. Remove a member first");
  CAF_CHECK_EQUAL(x.word(joining(100, "elsewhere")), "changed"); // already a member
  x.commit(step_of(step::leave, 100));
  CAF_CHECK_EQUAL(x.word(joining(101)), "errored"); // has not left yet
  x.commit(step_of(step::remove, 100));
  CAF_CHECK_EQUAL(x.word(joining(101)), "changed");
}

CAF_TEST(a node cannot join without a valid address) {
  map_story x{1};
  auto change = joining(4);
  change.address.host.clear();
  CAF_CHECK_EQUAL(x.word(change), "invalid_argument");
  change.address.host = std::string(256, 'h');
  CAF_CHECK_EQUAL(x.word(change), "invalid_argument");
  CAF_CHECK_EQUAL(x.last.reason, "node 4 cannot join: its host has 256 bytes, but must have 1 to 255");
  change = joining(4, std::string(65, 'z'));
  CAF_CHECK_EQUAL(x.word(change), "invalid_argument");
}

CAF_TEST(a removed node joins again as a learner) {
  auto x = six();
  x.commit(step_of(step::remove, 6));
  CAF_CHECK_EQUAL(x.word(joining(6)), "changed");
  CAF_CHECK(roster(x).find(raft_id{6})->role == member_role::learner);
  CAF_CHECK(roster(x).find(raft_id{6})->joined == roster_version{8});
}

CAF_TEST(a removal rejects each disk of the node from its start until the node is admitted) {
  map_story x{1};
  CAF_CHECK_EQUAL(x.word(removal_of(3)), "changed");
  CAF_CHECK_EQUAL(x.word(removal_of(3)), "drain_in_progress");
  CAF_CHECK_EQUAL(x.word(returning(3, 0)), "unauthorized");
  x.commit(step_of(step::remove, 3));
  CAF_CHECK_EQUAL(x.word(removal_of(3)), "member_not_found");
  std::string text; // as in a snapshot
  byte_writer out{text};
  x.state.encode(out);
  byte_reader in{bytes{std::move(text)}};
  x.state = map_state::decode(in);
  for (const auto& change : {joining(3), returning(3, 0), returning(3, 3, 2)})
    CAF_CHECK_EQUAL(x.word(change), "unauthorized");
  CAF_CHECK(x.last.reason.ends_with("kommanderctl member admit 3"));
  CAF_CHECK_EQUAL(x.word(step_of(step::admit, 3)), "changed");
  CAF_CHECK_EQUAL(x.word(step_of(step::admit, 3)), "success");
  CAF_CHECK_EQUAL(x.word(returning(3, 0)), "changed");
  CAF_CHECK(x.state.map().former_members.empty());
}

CAF_TEST(a removal also marks a node that is leaving or gone) {
  auto x = six();
  x.commit(step_of(step::remove, 6));
  for (std::uint64_t id : {5u, 6u}) {
    CAF_CHECK_EQUAL(x.word(removal_of(id)), "changed");
    CAF_CHECK_EQUAL(x.word(returning(id, 0)), "unauthorized");
  }
}

CAF_TEST(a removal that is rejected or withdrawn marks no node) {
  map_story x{1};
  auto stale = removal_of(3);
  stale.expected = roster_version{9};
  CAF_CHECK_EQUAL(x.word(stale), "stale_membership");
  CAF_CHECK_EQUAL(x.word(removal_of(9)), "member_not_found");
  x.commit(removal_of(3));
  x.commit(step_of(step::stay, 3));
  x.commit(returning(2, 2));
  x.commit(removal_of(2)); // only its lost disk
  x.commit(step_of(step::remove, 2));
  CAF_CHECK(x.state.map().former_members.empty());
}

CAF_TEST(the map forgets no removed node and rejects a removal beyond the maximum) {
  map_story x{1};
  auto comes_and_goes = [&](const member_change& leave) {
    x.commit(joining(leave.node.value()));
    auto word = x.word(leave);
    x.commit(step_of(step::remove, leave.node.value()));
    return word;
  };
  comes_and_goes(step_of(step::leave, 9)); // frees capacity later
  for (std::uint64_t id = 10; id < 10 + former_members_max; ++id)
    CAF_REQUIRE_EQUAL(comes_and_goes(removal_of(id)), "changed");
  CAF_CHECK_EQUAL(comes_and_goes(step_of(step::leave, 4)), "changed");
  CAF_CHECK_EQUAL(x.word(removal_of(3)), "errored");
  CAF_CHECK(x.last.reason.ends_with("for example node 10"));
  CAF_CHECK_EQUAL(x.word(joining(10)), "unauthorized");
  x.commit(step_of(step::admit, 10));
  CAF_CHECK_EQUAL(x.word(removal_of(3)), "changed");
  CAF_CHECK_EQUAL(x.state.map().former_members.size(), former_members_max);
}

CAF_TEST(a node with another disk does not join beside the member with its name) {
  map_story x{1};
  for (std::uint64_t replaces : {0, 1, 9}) { // none, another node, and an unknown one
    CAF_CHECK_EQUAL(x.word(returning(2, replaces)), "active_proposal");
    CAF_CHECK(x.last.reason.find(to_string(address_of(2))) != std::string::npos);
  }
  CAF_CHECK_EQUAL(text_of(roster(x)), "v1: 1 voter, 2 voter, 3 voter");
  x.commit(step_of(step::leave, 2));
  CAF_CHECK_EQUAL(x.word(returning(2, 0)), "changed"); // the name is free again
}

CAF_TEST(a node with another disk replaces its lost member) {
  map_story x{1};
  auto second = to_string(raft_id{with_new_disk(2)});
  auto third = to_string(raft_id{with_new_disk(2, 2)});
  CAF_CHECK_EQUAL(x.word(returning(2, 2)), "changed");
  CAF_CHECK_EQUAL(text_of(roster(x)), "v2: 1 voter, 2 leaving evicted, 3 voter, " + second + " learner");
  CAF_CHECK_EQUAL(x.word(returning(2, 2)), "success"); // a duplicate
  // The new disk is lost as well, before the first one has left.
  CAF_CHECK_EQUAL(x.word(returning(2, 2, 2)), "active_proposal");
  CAF_CHECK_EQUAL(x.word(returning(2, with_new_disk(2), 2)), "changed");
  CAF_CHECK_EQUAL(text_of(roster(x)),
                  "v3: 1 voter, 2 leaving evicted, 3 voter, " + second + " leaving evicted, " + third + " learner");
  for (auto lost : {std::uint64_t{2}, with_new_disk(2)})
    CAF_CHECK_EQUAL(x.word(step_of(step::remove, lost)), "changed");
  CAF_CHECK_EQUAL(x.word(step_of(step::promote, with_new_disk(2, 2))), "changed");
  CAF_CHECK_EQUAL(text_of(roster(x)), "v6: 1 voter, 3 voter, " + third + " voter");
}

CAF_TEST(a lost disk is not replaced if no other voter would remain) {
  map_story x{1, 1};
  x.commit(joining(2)); // a learner
  CAF_CHECK_EQUAL(x.word(returning(1, 1)), "insufficient_voters");
  CAF_CHECK_EQUAL(text_of(roster(x)), "v2: 1 voter, 2 learner");
  x.commit(step_of(step::promote, 2));
  CAF_CHECK_EQUAL(x.word(returning(1, 1)), "changed");
}

CAF_TEST(a partition is created with the present voters) {
  auto x = six();
  CAF_CHECK(x.partition(1).initial_voters == ids({1, 2, 3}));
  x.commit(step_of(step::promote, 4));
  x.commit(step_of(step::leave, 1));
  auto made = x.create(0).partition;
  CAF_CHECK(x.partition(made.value()).initial_voters == ids({2, 3, 4}));
  x.split(1);
  CAF_CHECK(x.partition(x.last.partition.value()).initial_voters == ids({2, 3, 4}));
  CAF_CHECK(x.partition(1).initial_voters == ids({1, 2, 3}));
}

CAF_TEST(a roster that no steps can produce is rejected) {
  auto is_read = [](auto change) {
    auto map = six().state;
    std::string text;
    byte_writer out{text};
    map.encode(out);
    // The roster is the end of the encoding.
    auto roster = map.map().roster;
    auto length = encoded_size(roster);
    change(roster);
    text.resize(text.size() - length);
    out(roster);
    byte_reader in{bytes{std::move(text)}};
    return map_state::decode(in).map().version && in.complete();
  };
  CAF_CHECK(is_read([](auto&) {}));
  CAF_CHECK(!is_read([](auto& x) { x.version = {}; }));
  CAF_CHECK(!is_read([](auto& x) { x.version = roster_version{7}; })); // above the version of the map
  CAF_CHECK(!is_read([](auto& x) { x.members.clear(); }));
  CAF_CHECK(!is_read([](auto& x) { std::swap(x.members[0], x.members[1]); }));
  CAF_CHECK(!is_read([](auto& x) { x.members[3].evicted = true; }));
  CAF_CHECK(!is_read([](auto& x) { x.members[3].joined = roster_version{7}; }));
  CAF_CHECK(!is_read([](auto& x) { x.members[3].joined = {}; }));
  CAF_CHECK(!is_read([](auto& x) { x.members[3].address.host.clear(); }));
  CAF_CHECK(!is_read([](auto& x) {
    for (auto& y : x.members)
      y.role = member_role::learner;
  }));
}
