// Quiesced partitions of whole nodes: their messages, the events that wake them, and the replacement of a dead leader.
#define CAF_SUITE cluster_quiescence
#include <caf/test/unit_test.hpp>

#include "actors/swim/liveness_message.hpp"
#include "net/in_process/network.hpp"
#include "tests/cluster/test.hpp"

using namespace cluster_test;

namespace {

constexpr partition_id q{2};

/// Maximum time until all partitions are quiesced: `quiesce_after`, heartbeat rounds, and earlier work.
constexpr auto bedtime = 20s;

/// Elections take up to 800 ms here. The failure detector and the timers can each be one tick late.
constexpr auto election = 800ms + 4 * 100ms;

class sleeping_cluster : public virtual_cluster {
public:
  explicit sleeping_cluster(cluster_options options = {}) : virtual_cluster{with_partitions(std::move(options))} {
    start_all();
    for (std::uint32_t i = 0; i <= partitions_; ++i)
      leader_of(partition_id{i});
    propose_with_retry(p, "before");
  }

  bool sleeps(std::size_t number, partition_id partition) {
    return status_of(number, partition).quiesced;
  }

  /// Of all nodes that are up.
  bool all_sleep(partition_id partition) {
    return std::ranges::all_of(up(), [&](std::size_t x) { return sleeps(x, partition); });
  }

  bool all_sleep() {
    for (std::uint32_t i = 0; i <= partitions_; ++i)
      if (!all_sleep(partition_id{i}))
        return false;
    return true;
  }

  /// Checks the condition every 100 ms of virtual time.
  template <class Condition>
  bool becomes(Condition condition, caf::timespan limit = bedtime) {
    for (caf::timespan waited{0}; waited < limit; waited += 100ms) {
      if (condition())
        return true;
      scheduler.run_for(100ms);
    }
    return condition();
  }

  void fall_asleep() {
    require(becomes([&] { return all_sleep(); }), "an idle cluster quiesces");
    scheduler.settle();
  }

  /// Counts only messages of partitions, not those of failure detectors.
  [[nodiscard]] std::uint64_t messages() const {
    return dynamic_cast<const net::in_process_network_impl&>(*network).delivered_to_partitions();
  }

  /// Sends a state of the failure detector to this node.
  void believe(std::size_t number, std::size_t of, liveness state, std::uint64_t incarnation = 1) {
    auto view = std::make_shared<liveness_view>();
    view->version = ++version_;
    for (std::size_t i = 1; i <= 3; ++i)
      if (i != number)
        view->nodes.push_back({raft_id{i}, i == of ? state : liveness::alive, i == of ? incarnation : 1, {}});
    auto handle = caf::actor_cast<caf::strong_actor_ptr>(node(number));
    caf::anon_send(caf::actor_cast<cafx::typed<void(liveness_changed)>>(handle), liveness_changed{std::move(view)});
    scheduler.settle();
  }

private:
  static cluster_options with_partitions(cluster_options x) {
    x.partitions = partitions_;
    return x;
  }

  static constexpr std::uint32_t partitions_ = 8;
  std::uint64_t version_ = 1000;
};

cluster_options with_seed(std::uint64_t seed) {
  cluster_options x;
  x.seed = seed;
  return x;
}

} // namespace

// -- quiescence ---------------------------------------------------------------------------------------------------

CAF_TEST(an idle cluster quiesces and sends nothing) {
  sleeping_cluster cluster;
  cluster.fall_asleep();
  auto before = cluster.messages();
  auto steps = cluster.scheduler.steps();
  cluster.scheduler.run_for(10min);
  CAF_CHECK_EQUAL(cluster.messages(), before);
  CAF_CHECK(cluster.all_sleep());
  // Only the timer of each node (every 50 ms) and that of its failure detector remain. No partition has one.
  auto looks = 10 * 60 * 20 * 3;
  CAF_CHECK_LESS(cluster.scheduler.steps() - steps, static_cast<std::uint64_t>(20 * looks));
  cluster.propose_with_retry(p, "after");
  cluster.check_replicas();
}

CAF_TEST(without quiescence heartbeats continue) {
  cluster_options options;
  options.adjust = [](raft_config& x) { x.enable_quiescence = false; };
  sleeping_cluster cluster{options};
  cluster.scheduler.run_for(bedtime);
  auto before = cluster.messages();
  cluster.scheduler.run_for(10s);
  CAF_CHECK_GREATER(cluster.messages(), before + 100);
  CAF_CHECK(!cluster.sleeps(cluster.leader_of(p), p));
}

CAF_TEST(a status request does not wake a quiesced partition) {
  sleeping_cluster cluster;
  cluster.fall_asleep();
  auto before = cluster.messages();
  for (std::size_t i = 1; i <= 3; ++i) {
    auto status = cluster.status_of(i, p);
    CAF_CHECK(status.quiesced);
    CAF_CHECK(status.leader.id);
    CAF_CHECK(status.commit == status.last);
    auto told = cluster.await(cluster.ask<leader_result>(cluster.node(i), get_leader{p}));
    CAF_CHECK(told.leader.id == status.leader.id);
    CAF_CHECK(cluster.await(cluster.ask<pending_tickets>(cluster.node(i), get_pending_tickets{p})).tickets.empty());
  }
  cluster.scheduler.run_for(10s);
  CAF_CHECK_EQUAL(cluster.messages(), before);
  CAF_CHECK(cluster.all_sleep());
}

// -- wake-ups -----------------------------------------------------------------------------------------------------

CAF_TEST(a write wakes its partition and no other and is committed) {
  sleeping_cluster cluster;
  cluster.fall_asleep();
  auto leader = cluster.leader_of(p);
  auto term = cluster.status_of(leader, p).term;
  CAF_CHECK(cluster.propose(leader, p, "wakes").code == status::success);
  CAF_CHECK(!cluster.sleeps(leader, p));
  CAF_CHECK(cluster.all_sleep(q));
  CAF_CHECK(cluster.becomes([&] { return cluster.all_sleep(p); }));
  CAF_CHECK(cluster.status_of(leader, p).term == term);
  cluster.check_replicas();
}

CAF_TEST(a proposal after a long quiescence has its full time limit) {
  sleeping_cluster cluster;
  cluster.fall_asleep();
  cluster.scheduler.run_for(5min);
  auto leader = cluster.leader_of(p);
  CAF_CHECK(cluster.propose(leader, p, "late").code == status::success);
  for (auto policy : {read_policy::leader, read_policy::follower})
    CAF_CHECK(cluster.await(cluster.ask<read_result>(cluster.node(leader), read_barrier{p, policy})).code
              == status::success);
}

CAF_TEST(a quiesced follower serves reads) {
  sleeping_cluster cluster;
  cluster.fall_asleep();
  cluster.scheduler.run_for(5min);
  auto follower = another(cluster.leader_of(p));
  auto read = cluster.await(cluster.ask<read_result>(cluster.node(follower), read_barrier{p, read_policy::follower}));
  CAF_CHECK(read.code == status::success);
  CAF_CHECK(read.index == cluster.status_of(follower, p).commit);
}

CAF_TEST(a quiesced follower rejects a proposal and checks its leader) {
  sleeping_cluster cluster;
  cluster.fall_asleep();
  auto leader = cluster.leader_of(p);
  auto term = cluster.status_of(leader, p).term;
  auto follower = another(leader);
  CAF_CHECK(cluster.propose(follower, p, "elsewhere").code == status::node_is_not_leader);
  CAF_CHECK(!cluster.sleeps(follower, p));
  cluster.scheduler.run_for(10s);
  CAF_CHECK(cluster.status_of(leader, p).term == term); // the leader has responded
  CAF_CHECK(cluster.all_sleep(p));
}

CAF_TEST(leadership of a quiesced partition can be transferred) {
  sleeping_cluster cluster;
  cluster.fall_asleep();
  auto leader = cluster.leader_of(p);
  auto target = another(leader);
  auto done =
    cluster.await(cluster.ask<operation_result>(cluster.node(leader), transfer_leadership{p, raft_id{target}}));
  CAF_CHECK(done.code == status::success);
  CAF_CHECK_EQUAL(cluster.leader_of(p), target);
  cluster.fall_asleep();
}

CAF_TEST(a manual proposal of a quiesced partition is rolled back in time) {
  sleeping_cluster cluster;
  propose manual{p, "test", {bytes{std::string{"a"}}}};
  manual.auto_commit = false;
  manual.decide_within = 5min;
  auto leader = cluster.leader_of(p);
  CAF_REQUIRE(cluster.await(cluster.ask<propose_result>(cluster.node(leader), manual)).code == status::success);
  cluster.fall_asleep();
  CAF_REQUIRE_EQUAL(cluster.status_of(leader, p).pending_tickets, 1u);
  cluster.scheduler.run_for(4min);
  CAF_CHECK_EQUAL(cluster.status_of(leader, p).pending_tickets, 1u);
  cluster.scheduler.run_for(2min);
  CAF_CHECK_EQUAL(cluster.status_of(leader, p).pending_tickets, 0u);
  cluster.fall_asleep();
}

// -- leaders that are gone ------------------------------------------------------------------------------------------

CAF_TEST(a dead leader of quiesced partitions is replaced within one election) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    sleeping_cluster cluster{with_seed(seed)};
    cluster.fall_asleep();
    auto dead = cluster.leader_of(p);
    auto term = cluster.status_of(dead, p).term;
    cluster.crash(dead);
    auto witness = another(dead);
    auto replaced = [&] {
      auto x = cluster.status_of(witness, p);
      return x.term > term && x.leader.id;
    };
    CAF_CHECK(cluster.becomes(replaced, election));
    cluster.propose_with_retry(p, "meanwhile");
    CAF_REQUIRE(cluster.start(dead).ok());
    cluster.propose_with_retry(p, "after");
    cluster.fall_asleep();
    cluster.check_replicas();
  }
}

CAF_TEST(a leader that was cut off during quiescence is replaced and finds its successor) {
  sleeping_cluster cluster;
  cluster.fall_asleep();
  auto old = cluster.leader_of(p);
  auto term = cluster.status_of(old, p).term;
  auto witness = another(old);
  cluster.network->isolate(raft_id{old});
  CAF_CHECK(cluster.becomes([&] { return cluster.status_of(witness, p).term > term; }));
  cluster.network->heal();
  cluster.propose_with_retry(p, "after");
  cluster.fall_asleep();
  CAF_CHECK(cluster.status_of(old, p).leader.id == cluster.status_of(witness, p).leader.id);
  cluster.check_replicas();
}

CAF_TEST(a leader that restarts while its followers are quiesced is found or replaced) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    sleeping_cluster cluster{with_seed(seed)};
    cluster.fall_asleep();
    auto leader = cluster.leader_of(p);
    cluster.crash(leader);
    CAF_REQUIRE(cluster.start(leader).ok()); // before a follower notices
    auto led = [&] {
      return std::ranges::all_of(cluster.up(), [&](std::size_t x) { return bool{cluster.status_of(x, p).leader.id}; })
             && !cluster.sleeps(leader, p);
    };
    CAF_CHECK(cluster.becomes(led, 2 * election));
    cluster.propose_with_retry(p, "after");
    cluster.fall_asleep();
    cluster.check_replicas();
  }
}

CAF_TEST(a quiesced leader updates a follower that restarts) {
  sleeping_cluster cluster;
  cluster.fall_asleep();
  auto leader = cluster.leader_of(p);
  auto follower = another(leader);
  cluster.crash(follower);
  cluster.propose_with_retry(p, "meanwhile");
  cluster.scheduler.run_for(bedtime);
  CAF_CHECK(!cluster.sleeps(leader, p)); // the follower lacks entries
  CAF_REQUIRE(cluster.start(follower).ok());
  cluster.fall_asleep();
  CAF_CHECK(cluster.status_of(follower, p).commit == cluster.status_of(leader, p).commit);
  cluster.check_replicas();
}

CAF_TEST(a leader does not quiesce while a follower lacks entries) {
  sleeping_cluster cluster;
  auto leader = cluster.leader_of(p);
  auto behind = another(leader);
  cluster.network->cut(raft_id{leader}, raft_id{behind});
  cluster.propose_with_retry(p, "not for all");
  cluster.scheduler.run_for(bedtime);
  CAF_CHECK(!cluster.sleeps(cluster.leader_of(p), p));
  cluster.network->heal();
  cluster.fall_asleep();
  CAF_CHECK(cluster.status_of(1, p).commit == cluster.status_of(2, p).commit);
  cluster.check_replicas();
}

CAF_TEST(a quiesced leader is replaced when its state machine ends) {
  auto ends = std::make_shared<bool>(false);
  cluster_options options;
  options.hooks.end = [ends] { return std::exchange(*ends, false); };
  sleeping_cluster cluster{options};
  cluster.propose_with_retry(q, "before");
  auto leader = cluster.leader_of(p);
  auto moved = cluster.await(
    cluster.ask<operation_result>(cluster.node(cluster.leader_of(q)), transfer_leadership{q, raft_id{leader}}));
  CAF_REQUIRE(moved.code == status::success);
  cluster.fall_asleep();
  auto term = cluster.status_of(leader, p).term;
  *ends = true; // one state machine for all partitions of the node: an entry of another one ends it
  cluster.propose_async(leader, q, "kills");
  auto witness = another(leader);
  CAF_CHECK(cluster.becomes(
    [&] {
      auto x = cluster.status_of(witness, p);
      return x.term > term && x.leader.id;
    },
    2 * election));
  CAF_CHECK(cluster.status_of(leader, p).role == raft_role::failed);
}

// -- suspicions ---------------------------------------------------------------------------------------------------

CAF_TEST(a wrong suspicion of a follower changes no leader) {
  sleeping_cluster cluster;
  cluster.fall_asleep();
  auto leader = cluster.leader_of(p);
  auto follower = another(leader);
  auto term = cluster.status_of(leader, p).term;
  cluster.believe(follower, leader, liveness::suspect);
  CAF_CHECK(!cluster.sleeps(follower, p));
  for (auto i = 0; i < 20; ++i) { // it does not stay quiesced during the suspicion
    cluster.scheduler.run_for(1s);
    CAF_CHECK(cluster.becomes([&] { return !cluster.sleeps(follower, p); }, 1s));
  }
  CAF_CHECK(cluster.status_of(leader, p).term == term);
  CAF_CHECK(cluster.status_of(follower, p).leader.id == raft_id{leader});
  cluster.believe(follower, leader, liveness::alive, 2);
  cluster.fall_asleep();
}

CAF_TEST(a suspicion wakes only partitions that rely on the suspect) {
  sleeping_cluster cluster;
  // Node 1 leads p, node 2 leads q, and node 3 suspects node 1.
  for (auto [partition, target] : {std::pair{p, 1u}, std::pair{q, 2u}}) {
    auto leader = cluster.leader_of(partition);
    if (leader != target)
      cluster.await(
        cluster.ask<operation_result>(cluster.node(leader), transfer_leadership{partition, raft_id{target}}));
  }
  cluster.fall_asleep();
  cluster.believe(3, 1, liveness::suspect);
  CAF_CHECK(!cluster.sleeps(3, p));
  CAF_CHECK(cluster.all_sleep(q));
  cluster.believe(3, 1, liveness::alive, 2);
  cluster.fall_asleep();
  cluster.believe(2, 1, liveness::dead); // a leader cannot rely on a dead follower either
  CAF_CHECK(!cluster.sleeps(2, q));
}

CAF_TEST(a restarted node is asked whether it still leads) {
  sleeping_cluster cluster;
  cluster.fall_asleep();
  auto leader = cluster.leader_of(p);
  auto follower = another(leader);
  cluster.believe(follower, leader, liveness::alive, 1);
  CAF_CHECK(cluster.sleeps(follower, p));
  auto before = cluster.messages();
  cluster.believe(follower, leader, liveness::alive, 2);
  CAF_CHECK_GREATER(cluster.messages(), before);
  cluster.fall_asleep();
}

CAF_TEST(a node that is removed during its quiescence joins again) {
  sleeping_cluster cluster;
  auto leader = cluster.leader_of(system_partition);
  auto number = another(leader);
  auto removed = raft_id{number};
  cluster.fall_asleep();
  cluster.network->lose([=](const raft_message& message) { // the removed node misses no ping
    auto is_gossip = std::holds_alternative<node_gossip>(message.body);
    return !is_gossip && (is_same_node(message.to, removed) || is_same_node(message.from, removed));
  });
  for (auto other : cluster.up())
    if (other != number)
      cluster.believe(other, number, liveness::dead);
  auto change = cluster.await(cluster.ask<membership_result>(cluster.node(leader), remove_member(removed)));
  CAF_CHECK_EQUAL(change.reason, "");
  CAF_REQUIRE(change.code == status::success);
  CAF_REQUIRE(cluster.await(cluster.ask<membership_result>(cluster.node(leader), admit_member(removed))).code
              == status::success);
  cluster.scheduler.run_for(bedtime); // the leaders stop sending to it
  cluster.network->lose(nullptr);
  auto is_voter = [&] {
    auto roster = cluster.await(cluster.ask<membership>(cluster.node(leader), get_membership{})).roster;
    return roster.find(removed) != nullptr && roster.find(removed)->role == member_role::voter;
  };
  CAF_CHECK(cluster.becomes(is_voter, 60s));
}
