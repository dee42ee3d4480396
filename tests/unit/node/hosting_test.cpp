// Partitions that a node starts, stops and drops, with a crash between any two steps.
#include "actors/node/hosting_core.hpp"

#include <map>
#include <set>
#include <vector>

#define CAF_SUITE hosting
#include <caf/test/unit_test.hpp>

using namespace kommander;

namespace {

using ids = std::vector<partition_id>;

constexpr partition_id p1{1};
constexpr partition_id p2{2};
constexpr partition_id p3{3};

partition_info active(partition_id id, std::uint64_t created = 1) {
  partition_info x;
  x.id = id;
  x.created = map_version{created};
  return x;
}

partition_info removed(partition_id id, std::uint64_t created = 1) {
  auto x = active(id, created);
  x.state = partition_state::removed;
  return x;
}

constexpr raft_id self{1};

/// Returns a partition that was created on nodes 1 and 2 and is on `now`.
partition_info placed(partition_id id, std::vector<raft_id> now, std::uint64_t version = 1) {
  auto x = active(id);
  x.initial_voters = {raft_id{1}, raft_id{2}};
  x.placement.replicas = std::move(now);
  x.placement.version = map_version{version};
  return x;
}

const std::vector<raft_id> here{raft_id{1}, raft_id{2}};
const std::vector<raft_id> elsewhere{raft_id{2}, raft_id{3}};

std::shared_ptr<const partition_map> make_map(std::uint64_t version, std::vector<partition_info> partitions) {
  auto x = std::make_shared<partition_map>();
  x->version = map_version{version};
  x->partitions = std::move(partitions);
  return x;
}

/// A node with a core and a disk. It carries out all actions immediately, and can crash after a number of steps.
class node {
public:
  std::set<partition_id> runs;
  std::set<partition_id> logs; ///< Logs with content.
  hosted_record disk;
  std::set<partition_id> forgetful;            ///< Partitions that have run without their former log and votes.
  std::map<partition_id, hard_state> promised; ///< Votes in the logs.

  void start() {
    core_ = hosting_core{*decode_hosted_record(encode(disk)), self};
    runs.clear();
    for (const auto& [id, x] : disk.partitions)
      if (!x.dropping && !x.moved_away)
        run(id);
  }

  /// Returns false if the node has crashed before the last step.
  bool apply_map(const std::shared_ptr<const partition_map>& map, std::size_t steps_max = 1000) {
    core_.apply_map(map);
    return work(steps_max);
  }

  bool work(std::size_t steps_max) {
    for (;;) {
      auto x = core_.take_actions();
      if (!x.record && x.stop.empty() && x.recover.empty() && x.load_votes.empty() && x.drop.empty())
        return true;
      if (x.record) {
        if (steps_max-- == 0)
          return false;
        disk = *x.record;
        core_.on_recorded(true);
      }
      for (auto id : x.stop) {
        runs.erase(id);
        core_.on_stopped(id);
      }
      for (auto id : x.recover) {
        if (steps_max-- == 0)
          return false;
        run(id);
        core_.on_started(id);
      }
      for (auto id : x.load_votes) {
        if (steps_max-- == 0)
          return false;
        core_.votes_loaded(id, promised[id]);
      }
      for (auto id : x.drop) {
        if (steps_max-- == 0)
          return false;
        logs.erase(id);
        promised.erase(id);
        dropped_.insert(id);
        if (steps_max-- == 0)
          return false;
        core_.on_dropped(id);
      }
    }
  }

  hosting_core& core() {
    return core_;
  }

private:
  void run(partition_id id) {
    auto saved_vote = disk.partitions.at(id).saved_vote;
    if (dropped_.contains(id) && !saved_vote)
      forgetful.insert(id);
    dropped_.erase(id);
    if (!logs.contains(id) && saved_vote)
      promised[id] = *saved_vote;
    runs.insert(id);
    logs.insert(id);
  }

  hosting_core core_;
  std::set<partition_id> dropped_;
};

} // namespace

CAF_TEST(a partition is recorded before its log is read) {
  hosting_core core;
  CAF_CHECK(core.apply_map(make_map(1, {active(p1), active(p2)})));
  auto x = core.take_actions();
  CAF_REQUIRE(x.record.has_value());
  CAF_CHECK_EQUAL(x.record->partitions.size(), 2u);
  CAF_CHECK(x.record->last_map == map_version{1});
  CAF_CHECK(x.recover.empty());
  CAF_CHECK(core.take_actions().recover.empty());
  core.on_recorded(true);
  CAF_CHECK(core.take_actions().recover == (ids{p1, p2}));
  CAF_CHECK(core.should_host(p1));
}

CAF_TEST(an old map is ignored) {
  hosting_core core{{map_version{5}, {}}};
  CAF_CHECK(!core.apply_map(make_map(0, {})));
  CAF_CHECK(!core.apply_map(make_map(4, {active(p1)})));
  CAF_CHECK(core.map() == nullptr);
  CAF_CHECK(core.apply_map(make_map(5, {active(p1)})));
  CAF_CHECK(!core.apply_map(make_map(5, {active(p1), active(p2)})));
  CAF_CHECK(core.apply_map(make_map(6, {active(p1)})));
  CAF_CHECK(core.find(p2) == nullptr);
}

CAF_TEST(changes are collected while a record is being stored) {
  hosting_core core;
  core.apply_map(make_map(1, {active(p1)}));
  CAF_REQUIRE(core.take_actions().record.has_value());
  core.apply_map(make_map(2, {active(p1), active(p2, 2)}));
  core.apply_map(make_map(3, {active(p1), active(p2, 2), active(p3, 3)}));
  CAF_CHECK(!core.take_actions().record);
  core.on_recorded(true);
  auto x = core.take_actions();
  CAF_CHECK(x.recover == ids{p1}); // the others are not recorded yet
  CAF_REQUIRE(x.record.has_value());
  CAF_CHECK_EQUAL(x.record->partitions.size(), 3u);
  core.on_recorded(true);
  CAF_CHECK(core.take_actions().recover == (ids{p2, p3}));
}

CAF_TEST(a map that changes no partition is not recorded) {
  hosting_core core;
  core.apply_map(make_map(1, {active(p1)}));
  core.take_actions();
  core.on_recorded(true);
  core.take_actions();
  core.on_started(p1);
  CAF_CHECK(core.apply_map(make_map(2, {active(p1)})));
  CAF_CHECK(!core.take_actions().record);
}

CAF_TEST(the log of a removed partition is dropped after its end and its record) {
  for (auto recorded_first : {false, true}) {
    hosting_core core{{map_version{1}, {{p1, {active(p1)}}}}};
    core.apply_map(make_map(2, {removed(p1)}));
    auto x = core.take_actions();
    CAF_CHECK(x.stop == ids{p1});
    CAF_REQUIRE(x.record.has_value());
    CAF_CHECK(x.record->partitions.at(p1).dropping);
    CAF_CHECK(!core.should_host(p1));
    if (recorded_first)
      core.on_recorded(true);
    else
      core.on_stopped(p1);
    CAF_CHECK(core.take_actions().drop.empty());
    if (recorded_first)
      core.on_stopped(p1);
    else
      core.on_recorded(true);
    CAF_CHECK(core.take_actions().drop == ids{p1});
    core.on_dropped(p1);
    auto last = core.take_actions();
    CAF_REQUIRE(last.record.has_value());
    CAF_CHECK(last.record->partitions.empty());
    CAF_CHECK(last.record->last_map == map_version{2});
  }
}

CAF_TEST(a partition that is removed before it has started is not started) {
  hosting_core core;
  core.apply_map(make_map(1, {active(p1), active(p2)}));
  core.take_actions();
  core.apply_map(make_map(2, {removed(p1), active(p2)})); // while it is being recorded
  core.on_recorded(true);
  auto x = core.take_actions();
  CAF_CHECK(x.recover == ids{p2});
  CAF_CHECK(x.drop.empty());
  core.apply_map(make_map(3, {removed(p1), removed(p2)})); // while its log is being read
  core.on_recorded(true);
  CAF_CHECK(core.take_actions().drop == ids{p1});
  CAF_CHECK(!core.should_host(p2));
  core.on_recorded(true);
  CAF_CHECK(core.take_actions().drop.empty());
  core.on_stopped(p2);
  CAF_CHECK(core.take_actions().drop == ids{p2});
}

CAF_TEST(the log of a failed partition is dropped after its removal) {
  hosting_core core{{map_version{1}, {{p1, {active(p1)}}}}};
  core.on_stopped(p1);
  CAF_CHECK(core.take_actions().drop.empty());
  core.apply_map(make_map(2, {removed(p1)}));
  auto x = core.take_actions();
  CAF_CHECK(x.stop.empty());
  CAF_CHECK(x.drop.empty());
  core.on_recorded(true);
  CAF_CHECK(core.take_actions().drop == ids{p1});
}

CAF_TEST(a partition that was removed while the node was down is dropped after the restart) {
  hosting_core core{{map_version{1}, {{p1, {active(p1), true}}, {p2, {active(p2)}}}}};
  CAF_CHECK(core.take_actions().load_votes == ids{p1}); // it may be removed or on other nodes
  core.apply_map(make_map(9, {removed(p1), removed(p2), removed(p3, 4)}));
  auto x = core.take_actions();
  CAF_CHECK(x.stop == ids{p2});
  CAF_CHECK(x.recover.empty());
  CAF_CHECK(core.find(p3) == nullptr);
}

CAF_TEST(a partition that the map has forgotten is dropped with its record) {
  for (auto is_forgotten : {false, true}) {
    node x;
    x.start();
    x.apply_map(make_map(1, {active(p1), placed(p2, here), active(p3)}));
    x.apply_map(make_map(2, {active(p1), placed(p2, elsewhere, 2), active(p3)}));
    auto later = std::make_shared<partition_map>(*make_map(99, {active(p3)}));
    later->next_id = is_forgotten ? p3 + 1 : p1; // a map that does not know the ids removes nothing
    x.apply_map(later);
    CAF_CHECK_EQUAL(x.runs.contains(p1), !is_forgotten);
    CAF_CHECK_EQUAL(x.logs.contains(p1), !is_forgotten);
    CAF_CHECK_EQUAL(x.disk.partitions.size(), is_forgotten ? 1u : 3u);
  }
}

CAF_TEST(no partition starts without a stored record) {
  hosting_core core{{map_version{1}, {{p1, {active(p1)}}}}};
  core.apply_map(make_map(2, {active(p1), active(p2, 2)}));
  core.take_actions();
  core.on_recorded(false);
  auto x = core.take_actions();
  CAF_CHECK(x.failed_starts == ids{p2});
  CAF_CHECK(!x.record && x.recover.empty());
  core.apply_map(make_map(3, {removed(p1), active(p2, 2), active(p3, 3)}));
  x = core.take_actions();
  CAF_CHECK(x.failed_starts == ids{p3});
  CAF_CHECK(x.stop == ids{p1});
  core.on_stopped(p1);
  CAF_CHECK(core.take_actions().drop.empty()); // otherwise a restart would start it without its log
}

CAF_TEST(the next start repairs a crash between any two steps) {
  const auto first = make_map(1, {active(p1), active(p2)});
  const auto second = make_map(2, {removed(p1), active(p2), active(p3, 2)});
  for (std::size_t crash = 0; crash < 12; ++crash) {
    for (std::size_t again = 0; again < 12; ++again) {
      node x;
      x.start();
      auto all = x.apply_map(first, crash) && x.apply_map(second, again);
      for (auto restart = 0; restart < 2 && !all; ++restart) {
        x.start();
        x.apply_map(first); // from the log of partition 0
        all = x.apply_map(second, restart == 0 ? again : 1000);
      }
      CAF_CHECK(x.runs == (std::set{p2, p3}));
      CAF_CHECK(x.logs == (std::set{p2, p3}));
      CAF_CHECK(x.forgetful.empty());
      CAF_CHECK_EQUAL(x.disk.partitions.size(), 2u);
      x.start();
      x.apply_map(first);
      x.apply_map(second);
      CAF_CHECK(x.runs == (std::set{p2, p3}));
      CAF_CHECK(x.forgetful.empty());
    }
  }
}

// -- partitions on other nodes --------------------------------------------------------------------------------------

CAF_TEST(a partition on other nodes does not run) {
  hosting_core core{{}, self};
  core.apply_map(make_map(1, {placed(p1, elsewhere), placed(p2, here)}));
  CAF_CHECK(core.find(p1) == nullptr);
  CAF_CHECK(core.should_host(p2));
  auto on_the_way = placed(p3, elsewhere, 2);
  on_the_way.placement.former = here;
  core.apply_map(make_map(2, {placed(p1, elsewhere), placed(p2, here), on_the_way}));
  CAF_CHECK(core.should_host(p3));
}

CAF_TEST(the votes are stored before the log is dropped) {
  node x;
  x.start();
  CAF_CHECK(x.apply_map(make_map(1, {placed(p1, here)})));
  x.promised[p1] = {raft_term{7}, raft_id{2}};
  CAF_CHECK(x.apply_map(make_map(2, {placed(p1, elsewhere, 2)})));
  CAF_CHECK(x.runs.empty() && x.logs.empty());
  const auto& record = x.disk.partitions.at(p1);
  CAF_CHECK(record.moved_away && !record.dropping);
  CAF_CHECK(record.saved_vote == (hard_state{raft_term{7}, raft_id{2}}));
  CAF_CHECK(x.core().find(p1) == nullptr);
  CAF_CHECK(x.apply_map(make_map(3, {placed(p1, here, 3)})));
  CAF_CHECK(x.runs == std::set{p1});
  CAF_CHECK(x.promised.at(p1).current_term == raft_term{7});
}

CAF_TEST(a partition that returns at once starts after its old log is dropped) {
  hosting_core core{{map_version{1}, {{p1, {active(p1)}}}}, self};
  core.apply_map(make_map(2, {placed(p1, elsewhere, 2)}));
  CAF_CHECK(core.take_actions().stop == ids{p1});
  core.apply_map(make_map(3, {placed(p1, here, 3)}));
  CAF_CHECK(core.take_actions().recover.empty());
  core.on_stopped(p1);
  core.on_recorded(true);
  CAF_CHECK(core.take_actions().load_votes == ids{p1});
  core.votes_loaded(p1, {raft_term{2}, {}});
  CAF_CHECK(core.take_actions().record.has_value());
  core.on_recorded(true);
  CAF_CHECK(core.take_actions().drop == ids{p1});
  core.on_dropped(p1);
  auto last = core.take_actions();
  CAF_REQUIRE(last.record.has_value());
  CAF_CHECK(last.record->partitions.at(p1).saved_vote.has_value());
  CAF_CHECK(!last.record->partitions.at(p1).moved_away);
  core.on_recorded(true);
  CAF_CHECK(core.take_actions().recover == ids{p1});
}

CAF_TEST(the stored votes of a returned partition hold until its log contains them) {
  hosted_partition away{active(p1)};
  away.moved_away = true;
  away.saved_vote = hard_state{raft_term{7}, raft_id{2}};
  hosting_core core{{map_version{1}, {{p1, away}}}, self};
  core.apply_map(make_map(2, {placed(p1, here, 2)}));
  core.take_actions();
  core.on_recorded(true);
  CAF_CHECK(core.take_actions().recover == ids{p1});
  core.on_started(p1);
  core.apply_map(make_map(3, {placed(p1, elsewhere, 3)}));
  CAF_CHECK(core.take_actions().stop == ids{p1});
  core.on_stopped(p1);
  core.on_recorded(true);
  CAF_CHECK(core.take_actions().load_votes == ids{p1});
  core.votes_loaded(p1, {}); // the first write has not reached the disk
  auto actions = core.take_actions();
  CAF_REQUIRE(actions.record.has_value());
  CAF_CHECK(actions.record->partitions.at(p1).saved_vote == away.saved_vote);
}

CAF_TEST(a log that follows a newer placement than the map is kept) {
  hosting_core core{{map_version{1}, {{p1, {active(p1)}}}}, self};
  core.apply_map(make_map(2, {placed(p1, elsewhere, 2)}));
  CAF_CHECK(core.take_actions().stop == ids{p1});
  core.on_stopped(p1);
  core.on_recorded(true);
  CAF_CHECK(core.take_actions().load_votes == ids{p1});
  core.votes_loaded(p1, {raft_term{2}, {}}, map_version{4}); // the group already has the node back
  core.take_actions();
  core.on_recorded(true);
  CAF_CHECK(core.take_actions().drop.empty());
  auto returns = core;
  returns.apply_map(make_map(4, {placed(p1, here, 4)}));
  CAF_CHECK(!returns.take_actions().record->partitions.at(p1).dropping);
  returns.on_recorded(true);
  CAF_CHECK(returns.take_actions().recover == ids{p1});
  core.apply_map(make_map(5, {placed(p1, elsewhere, 5)})); // or it has left again
  CAF_CHECK(core.take_actions().drop == ids{p1});
}

CAF_TEST(a removed partition that was away leaves the record) {
  node x;
  x.start();
  x.apply_map(make_map(1, {placed(p1, here)}));
  x.apply_map(make_map(2, {placed(p1, elsewhere, 2)}));
  CAF_CHECK_EQUAL(x.disk.partitions.size(), 1u);
  x.apply_map(make_map(3, {removed(p1)}));
  CAF_CHECK(x.disk.partitions.empty());
}

CAF_TEST(a partition leaves and returns in spite of a crash between any two steps) {
  const auto first = make_map(1, {placed(p1, here), placed(p2, here)});
  const auto second = make_map(2, {placed(p1, elsewhere, 2), placed(p2, here)});
  const auto third = make_map(3, {placed(p1, here, 3), placed(p2, here)});
  for (std::size_t crash = 0; crash < 12; ++crash)
    for (std::size_t again = 0; again < 12; ++again) {
      node x;
      x.start();
      x.apply_map(first);
      x.promised[p1] = {raft_term{5}, raft_id{2}};
      auto all = x.apply_map(second, crash) && x.apply_map(third, again);
      for (auto restart = 0; restart < 2 && !all; ++restart) {
        x.start();
        x.apply_map(first); // from the log of partition 0
        x.apply_map(second);
        all = x.apply_map(third, restart == 0 ? again : 1000);
      }
      CAF_CHECK(x.runs == (std::set{p1, p2}));
      CAF_CHECK(x.forgetful.empty());
      CAF_CHECK(x.promised[p1].current_term == raft_term{5});
    }
}

CAF_TEST(a log with unreadable votes is kept) {
  hosting_core core{{map_version{1}, {{p1, {active(p1), true}}}}, self};
  CAF_CHECK(core.take_actions().load_votes == ids{p1}); // the node does not call `votes_loaded` after a failure
  core.apply_map(make_map(2, {placed(p1, here, 2)}));
  auto x = core.take_actions();
  CAF_CHECK(!x.record && x.recover.empty() && x.drop.empty());
}
