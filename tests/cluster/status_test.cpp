// The status of a node: on request, and as a stream that may skip values.
#define CAF_SUITE cluster_status
#include <caf/test/unit_test.hpp>

#include "tests/support/cluster/virtual_cluster.hpp"

using namespace kommander;
using namespace std::chrono_literals;
using cluster_test::virtual_cluster;

namespace {

constexpr partition_id p{1};

using seen_promise = caf::typed_response_promise<status_seen>;

/// The received status values of a listener, and its delayed responses.
struct dashboard {
  std::vector<node_status> got;
  std::vector<seen_promise> owed;
  bool responses = true;
};

using dashboard_ptr = std::shared_ptr<dashboard>;

/// `flush` sends the delayed responses, because only the actor itself may use its promises.
using slow_listener = cafx::extended<status_listener, void(caf::flush_atom)>;

slow_listener::behavior_type listener(slow_listener::pointer self, dashboard_ptr to) {
  return {
    [=](status_changed& x) -> caf::result<status_seen> {
      to->got.push_back(std::move(x.status));
      if (to->responses)
        return status_seen{};
      to->owed.push_back(self->make_response_promise<seen_promise>());
      return to->owed.back();
    },
    [=](caf::flush_atom) {
      for (auto& x : to->owed)
        x.deliver(status_seen{});
      to->owed.clear();
    },
  };
}

struct fixture {
  virtual_cluster cluster{{}};
  std::size_t leader = 0;

  fixture() {
    cluster.start_all();
    leader = cluster.leader_of(p);
  }

  slow_listener subscribe(const dashboard_ptr& to, std::chrono::milliseconds interval = 1s) {
    auto handle = cluster.system->spawn(listener, to);
    caf::anon_send(cluster.node(leader), subscribe_status{handle, interval});
    return handle;
  }
};

} // namespace

CAF_TEST_FIXTURE_SCOPE(status_tests, fixture)

CAF_TEST(a leader reports its commit rate its latency and the lag of its followers) {
  for (auto i = 0; i < 50; ++i)
    CAF_REQUIRE(cluster.propose(leader, p, "x").code == status::success);
  cluster.check_replicas();
  auto x = cluster.await(cluster.ask<node_status>(cluster.node(leader), get_status{{p}})).partitions.at(0);
  CAF_CHECK(x.load.operations_per_second >= 5);
  CAF_CHECK(x.load.commit_wait_p50 <= x.load.commit_wait_p99);
  CAF_CHECK_EQUAL(x.load.uncommitted_entries, 0u);
  CAF_CHECK_EQUAL(x.load.wal_queue_entries, 0u);
  CAF_REQUIRE_EQUAL(x.peers.size(), 2u);
  for (const auto& peer : x.peers) {
    CAF_CHECK_EQUAL(peer.lag, 0u);
    CAF_CHECK(peer.state == catch_up_state::replicating);
  }
  cluster.scheduler.run_for(30s);
  auto idle = cluster.await(cluster.ask<node_status>(cluster.node(leader), get_status{{p}})).partitions.at(0);
  CAF_CHECK(idle.load.operations_per_second == 0);
}

CAF_TEST(the status counts the lag of a follower and the uncommitted entries) {
  auto cut = leader == 1 ? 2u : 1u;
  cluster.network->isolate(raft_id{cut});
  for (auto i = 0; i < 10; ++i)
    CAF_REQUIRE(cluster.propose(leader, p, "x").code == status::success);
  cluster.network->isolate(raft_id{leader});
  auto doubtful = cluster.propose_async(leader, p, "doubtful");
  cluster.scheduler.settle();
  auto x = cluster.await(cluster.ask<node_status>(cluster.node(leader), get_status{{p}})).partitions.at(0);
  CAF_CHECK_EQUAL(x.load.uncommitted_entries, 1u);
  CAF_CHECK(x.load.uncommitted_bytes > 0);
  for (const auto& peer : x.peers)
    CAF_CHECK_EQUAL(peer.lag, peer.peer == raft_id{cut} ? 11u : 1u);
  cluster.await(doubtful);
}

CAF_TEST(a new leader does not count its whole log as the lag of a dead follower) {
  for (auto i = 0; i < 10; ++i)
    CAF_REQUIRE(cluster.propose(leader, p, "x").code == status::success);
  cluster.crash(leader);
  auto next = cluster.leader_of(p);
  cluster.scheduler.run_for(5s);
  auto peers = cluster.call(next, get_partition_status{p})->peers;
  for (const auto& peer : peers)
    CAF_CHECK_EQUAL(peer.lag, peer.peer == raft_id{leader} ? 1u : 0u);
}

CAF_TEST(a listener gets the status at once and then in its interval) {
  auto to = std::make_shared<dashboard>();
  subscribe(to);
  cluster.scheduler.settle();
  CAF_REQUIRE_EQUAL(to->got.size(), 1u);
  CAF_CHECK(to->got[0].self.id == raft_id{leader});
  CAF_CHECK_EQUAL(to->got[0].partitions.size(), 2u);
  cluster.propose_with_retry(p, "news");
  auto last = to->got.back().partitions[1].last;
  cluster.scheduler.run_for(10s);
  CAF_CHECK(to->got.size() >= 9u && to->got.size() <= 12u);
  CAF_CHECK(to->got.back().partitions[1].last > last);
}

CAF_TEST(a listener that does not respond gets only the latest status later) {
  auto slow = std::make_shared<dashboard>();
  auto quick = std::make_shared<dashboard>();
  slow->responses = false;
  auto handle = subscribe(slow, 100ms);
  subscribe(quick, 100ms);
  cluster.scheduler.run_for(5s);
  CAF_CHECK_EQUAL(slow->got.size(), 1u);
  CAF_CHECK(quick->got.size() >= 40u);
  for (auto i = 0; i < 20; ++i)
    cluster.propose_with_retry(p, "meanwhile");
  cluster.scheduler.run_for(1s);
  CAF_CHECK_EQUAL(slow->got.size(), 1u);
  caf::anon_send(handle, caf::flush_atom_v);
  cluster.scheduler.run_for(200ms);
  CAF_REQUIRE_EQUAL(slow->got.size(), 2u);
  CAF_CHECK(slow->got[1].partitions[1].last >= slow->got[0].partitions[1].last + 20);
  caf::anon_send(handle, caf::flush_atom_v);
  cluster.scheduler.settle();
}

CAF_TEST(a listener that ends or unsubscribes does not block other listeners) {
  auto gone = std::make_shared<dashboard>();
  auto left = std::make_shared<dashboard>();
  auto stays = std::make_shared<dashboard>();
  gone->responses = false;
  auto dead = subscribe(gone, 100ms);
  auto leaver = subscribe(left, 100ms);
  subscribe(stays, 100ms);
  cluster.scheduler.settle();
  caf::anon_send_exit(dead, caf::exit_reason::kill);
  caf::anon_send(cluster.node(leader), unsubscribe_status{leaver});
  cluster.scheduler.settle();
  auto before = stays->got.size();
  cluster.scheduler.run_for(5s);
  CAF_CHECK_EQUAL(gone->got.size(), 1u);
  CAF_CHECK_EQUAL(left->got.size(), 1u);
  CAF_CHECK(stays->got.size() >= before + 40);
  cluster.propose_with_retry(p, "after");
}

CAF_TEST(a node stops while a listener does not respond) {
  auto slow = std::make_shared<dashboard>();
  slow->responses = false;
  subscribe(slow, 100ms);
  cluster.scheduler.run_for(1s);
  CAF_CHECK(cluster.stop(leader).code == status::success);
  slow->owed.clear(); // otherwise the listener would never end
}

CAF_TEST_FIXTURE_SCOPE_END()

namespace {

machine_handle idle_machine(caf::actor_system& system, std::size_t) {
  return system.spawn([]() -> state_machine::behavior_type {
    return {[](const apply_entries&) { return applied{}; }, no_queries};
  });
}

/// Asks a node each millisecond until it has joined. Returns the states that its responses have passed through.
std::string way_to_join(testing::cluster& x, std::size_t number) {
  std::string way, last;
  for (auto end = x.now() + 1min; last != "joined" && x.now() < end; x.scheduler.run_for(1ms)) {
    auto seen = x.await(x.ask<membership>(x.node(number), get_membership{}));
    const auto* own = seen.roster.find(seen.self.id);
    std::string state{seen.has_joined()        ? "joined"
                      : !seen.is_initialized() ? "new"
                      : own == nullptr         ? "initialized"
                                               : to_string(own->role)};
    if (std::exchange(last, state) != state)
      way += (way.empty() ? "" : ", ") + state;
  }
  return way;
}

} // namespace

CAF_TEST(initial members have joined when the cluster exists and until they leave) {
  testing::cluster x{idle_machine};
  auto seen = [&](std::size_t number) { return x.await(x.ask<membership>(x.node(number), get_membership{})); };
  CAF_REQUIRE(x.start(1).ok());
  x.scheduler.run_for(10s);
  CAF_CHECK(!seen(1).is_initialized() && !seen(1).has_joined());
  x.start_all();
  for (auto number : x.up()) {
    CAF_REQUIRE(x.call(number, wait_for_join{}).ok());
    CAF_CHECK(seen(number).is_initialized() && seen(number).has_joined());
  }
  CAF_CHECK(seen(x.join_read_only_node()).has_joined());
  x.isolate(2);
  x.scheduler.run_for(10s);
  CAF_CHECK(seen(2).has_joined());
  x.heal();
  x.crash(2);
  x.start_all();
  CAF_REQUIRE(x.call(2, wait_for_join{}).ok());
  CAF_CHECK(seen(2).has_joined());
  CAF_REQUIRE(x.call(3, leave_cluster()).ok());
  CAF_CHECK(seen(3).is_initialized() && !seen(3).has_joined());
}

CAF_TEST(a new node and a new disk have joined only after their time as learners) {
  auto one_entry_at_a_time = [](raft_config& config) {
    config.append_bytes_max = 1;
    config.inflight_messages_max = 1;
  };
  testing::cluster x{idle_machine, {.adjust = one_entry_at_a_time}};
  x.start_all();
  x.network->set_faults({.delay_min = 5ms, .delay_max = 5ms}); // so a node shows each old roster for some time
  auto added = x.add_node();
  CAF_REQUIRE(x.start(added).ok());
  CAF_CHECK_EQUAL(way_to_join(x, added), "new, initialized, learner, joined");
  x.crash(2);
  x.replace_disk(2); // the old rosters have the former disk as a voter
  CAF_REQUIRE(x.start(2).ok());
  CAF_CHECK_EQUAL(way_to_join(x, 2), "new, initialized, learner, joined");
}
