#include <spdlog/sinks/ringbuffer_sink.h>
#include <spdlog/spdlog.h>

#include "actors/common/log.hpp"
#include "tests/support/cluster/faulty_wal.hpp"

#define CAF_SUITE cluster_lifecycle
#include <caf/test/unit_test.hpp>

#include "tests/cluster/test.hpp"

using namespace cluster_test;

namespace {

bool mentions(const std::string& text, std::initializer_list<const char*> words) {
  return std::ranges::all_of(words, [&](const char* word) { return text.find(word) != std::string::npos; });
}

/// Tries to start node 1 with these settings and parts. Returns the reason for the failure.
failure rejected(virtual_cluster& cluster, const raft_config& config, raft_parts parts) {
  cluster.scheduler.settle();
  auto before = cluster.system->registry().running();
  auto machine = spawn_machine(*cluster.system, std::make_shared<journal>());
  auto started = spawn_raft(*cluster.system, config, std::move(parts), machine);
  machine = state_machine{};
  virtual_cluster::require(!started.ok(), "the start is rejected");
  cluster.scheduler.settle();
  CAF_CHECK_EQUAL(cluster.system->registry().running(), before);
  return started.error();
}

/// Starts a crashed node with an empty disk. Returns when it votes and no group has its former disk.
void start_with_empty_disk(virtual_cluster& cluster, std::size_t number) {
  cluster.replace_disk(number);
  CAF_REQUIRE(cluster.start(number).ok());
  auto joined = cluster.await(cluster.ask<operation_result>(cluster.node(number), wait_for_join{}));
  CAF_CHECK_EQUAL(joined.reason, "");
  CAF_CHECK(joined.code == status::success);
  auto has_former_disk = [&](partition_id id) { // its leader then has a third peer
    auto leader = cluster.node(cluster.leader_of(id));
    return cluster.await(cluster.ask<node_status>(leader, get_status{{id}})).partitions.at(0).peers.size() > 2;
  };
  auto is_released = [&] { return !has_former_disk(partition_id{0}) && !has_former_disk(p); };
  for (auto waited = 0ms; !is_released() && waited < 1min; waited += 100ms)
    cluster.scheduler.run_for(100ms);
  CAF_CHECK(is_released());
  cluster.scheduler.run_for(1s); // the new disk may have been a learner of the groups until now
}

std::string order_of(const event_log& events, const std::string& partition) {
  std::string result;
  for (const auto& x : *events)
    if (auto end = x.find(' '); x.compare(end + 1, partition.size(), partition) == 0)
      result += x.substr(0, end) + " ";
  return result;
}

} // namespace

// -- start --------------------------------------------------------------------------------------------------------

CAF_TEST(bad settings are rejected with the setting and its value) {
  virtual_cluster cluster{{}};
  auto config = cluster.config_of(1);
  config.heartbeat_interval = 5s;
  auto why = rejected(cluster, config, cluster.parts_of(1));
  CAF_CHECK(why.code == status::invalid_argument);
  CAF_CHECK(mentions(why.message, {"heartbeat_interval", "5s"}));
}

CAF_TEST(a node without a log or a transport is rejected) {
  virtual_cluster cluster{{}};
  auto parts = cluster.parts_of(1);
  parts.wal = nullptr;
  CAF_CHECK(mentions(rejected(cluster, cluster.config_of(1), parts).message, {"log"}));
  parts = cluster.parts_of(1);
  parts.transport = nullptr;
  CAF_CHECK(mentions(rejected(cluster, cluster.config_of(1), parts).message, {"transport"}));
}

CAF_TEST(members that contradict each other are rejected) {
  virtual_cluster cluster{{}};
  auto parts = cluster.parts_of(1);
  parts.bootstrap.members.push_back({raft_id{2}, {"127.0.0.1", 9999}});
  CAF_CHECK(mentions(rejected(cluster, cluster.config_of(1), parts).message, {"n2", "twice", "9999"}));
  parts = cluster.parts_of(1);
  parts.bootstrap.members.push_back({raft_id{}, {"127.0.0.1", 9999}});
  CAF_CHECK(mentions(rejected(cluster, cluster.config_of(1), parts).message, {"9999", "without an id"}));
  parts = cluster.parts_of(1);
  parts.bootstrap.members.push_back({raft_id{9}, {"127.0.0.1", 7001}});
  CAF_CHECK(mentions(rejected(cluster, cluster.config_of(1), parts).message, {"node 9", "127.0.0.1:7001", "same"}));
  auto config = cluster.config_of(1);
  config.port = 1234;
  CAF_CHECK(mentions(rejected(cluster, config, cluster.parts_of(1)).message, {"1234", "7001"}));
}

CAF_TEST(the first start of a cluster logs no warning) {
  auto lines = std::make_shared<spdlog::sinks::ringbuffer_sink_mt>(1000);
  auto log = spdlog::get(component_logger("partition")->name());
  log->sinks().push_back(lines);
  {
    cluster_options options;
    options.adjust = [](raft_config& x) { x.log_level = "info"; };
    virtual_cluster cluster{options};
    cluster.start_all();
    cluster.scheduler.run_for(10s);
  }
  log->sinks().pop_back();
  std::string all;
  for (const auto& x : lines->last_formatted())
    all += x;
  CAF_CHECK(mentions(all, {"partition 0: term ", ", leader n"}));
  CAF_CHECK(!mentions(all, {"warning"}));
}

CAF_TEST(the log of another node or cluster is rejected) {
  virtual_cluster cluster{{}};
  CAF_REQUIRE(cluster.start(1).ok());
  cluster.stop(1);
  auto config = cluster.config_of(1);
  config.cluster_id = "other";
  CAF_CHECK(mentions(rejected(cluster, config, cluster.parts_of(1)).message, {"default", "other"}));
  config = cluster.config_of(2);
  auto parts = cluster.parts_of(2);
  parts.wal = cluster.parts_of(1).wal;
  CAF_CHECK(mentions(rejected(cluster, config, parts).message, {"belongs to n1", "this node is n2"}));
  CAF_CHECK(cluster.start(1).ok());
}

CAF_TEST(the initial voters come from the log and not from a later discovery) {
  virtual_cluster cluster{{}};
  CAF_REQUIRE(cluster.start(1).ok());
  cluster.stop(1);
  auto parts = cluster.parts_of(1);
  parts.bootstrap.members = {{raft_id{1}, {"127.0.0.1", 7001}}}; // alone, it would lead at once
  auto started = spawn_raft(*cluster.system, cluster.config_of(1), parts,
                            spawn_machine(*cluster.system, std::make_shared<journal>()));
  CAF_REQUIRE(started.ok());
  cluster.scheduler.run_for(10s);
  auto found = cluster.await(cluster.ask<leader_result>(*started, get_leader{partition_id{0}}));
  CAF_CHECK(!found.leader.id);
  cluster.await(cluster.ask<operation_result>(*started, stop{}));
}

CAF_TEST(a node id that is already in the network is rejected) {
  virtual_cluster cluster{{}};
  CAF_REQUIRE(cluster.start(1).ok());
  auto parts = cluster.parts_of(1);
  parts.wal = memory_wal();
  CAF_CHECK(!spawn_raft(*cluster.system, cluster.config_of(1), parts,
                        spawn_machine(*cluster.system, std::make_shared<journal>()))
               .ok());
}

CAF_TEST(missing state machines are rejected) {
  virtual_cluster cluster{{}};
  auto config = cluster.config_of(1);
  auto none = spawn_raft(*cluster.system, config, cluster.parts_of(1), state_machine{});
  CAF_REQUIRE(!none.ok());
  CAF_CHECK(mentions(none.error().message, {"state machine", "partition 0"}));
  auto throwing = spawn_raft(*cluster.system, config, cluster.parts_of(1),
                             [](partition_id) -> state_machine { throw std::runtime_error{"no store"}; });
  CAF_REQUIRE(!throwing.ok());
  CAF_CHECK(mentions(throwing.error().message, {"no store"}));
}

CAF_TEST(the only replica fails to start with a damaged log and reports the location) {
  cluster_options options;
  options.nodes = 1;
  virtual_cluster cluster{options};
  auto faults = std::make_shared<wal_faults>();
  cluster.set_log(1, with_faults(memory_wal(), faults));
  cluster.start_all();
  cluster.propose_with_retry(p, "a");
  cluster.stop(1);
  faults->damaged = p;
  auto why = rejected(cluster, cluster.config_of(1), cluster.parts_of(1));
  CAF_CHECK(why.code == status::storage_failed);
  CAF_CHECK(mentions(why.message, {"partition 1", "000123.log"}));
}

CAF_TEST(a damaged log is restored from the other nodes while the other partitions work) {
  virtual_cluster cluster{{}};
  auto faults = std::make_shared<wal_faults>();
  auto log = with_faults(memory_wal(), faults);
  cluster.set_log(2, log);
  cluster.start_all();
  for (auto payload : {"a", "b", "c"})
    cluster.propose_with_retry(p, payload);
  cluster.check_replicas();
  cluster.crash(2);
  faults->damaged = p;
  CAF_REQUIRE(cluster.start(2).ok());
  auto begun = cluster.await(cluster.ask<node_status>(cluster.node(2), get_status{}));
  CAF_CHECK(begun.partitions[1].quarantined);
  CAF_CHECK(!begun.partitions[0].quarantined);
  cluster.propose_with_retry(p, "d");
  cluster.check_replicas();
  cluster.scheduler.run_for(5s);
  auto caught_up = cluster.await(cluster.ask<node_status>(cluster.node(2), get_status{}));
  CAF_CHECK(!caught_up.partitions[1].quarantined);
  CAF_CHECK(caught_up.partitions[1].failure.empty());
}

CAF_TEST(a node that has lost its vote does not start and returns with an empty disk) {
  virtual_cluster cluster{{}};
  auto faults = std::make_shared<wal_faults>();
  cluster.set_log(2, with_faults(memory_wal(), faults));
  cluster.start_all();
  cluster.propose_with_retry(p, "a");
  cluster.check_replicas();
  cluster.crash(2);
  faults->votes_lost = p;
  auto why = rejected(cluster, cluster.config_of(2), cluster.parts_of(2));
  CAF_CHECK(why.code == status::storage_failed);
  CAF_CHECK(mentions(why.message, {"partition 1", "term and vote", "empty log"}));
  start_with_empty_disk(cluster, 2);
  cluster.propose_with_retry(p, "b");
  cluster.check_replicas();
}

CAF_TEST(a node with an empty disk takes the place of its former disk and votes) {
  virtual_cluster cluster{{}};
  cluster.start_all();
  cluster.propose_with_retry(p, "a");
  cluster.check_replicas();
  cluster.crash(2);
  start_with_empty_disk(cluster, 2);
  for (const auto& x : cluster.await(cluster.ask<node_status>(cluster.node(2), get_status{})).partitions)
    CAF_CHECK(!x.quarantined);
  auto known = cluster.await(cluster.ask<membership>(cluster.node(1), get_membership{}));
  CAF_CHECK(known.roster.in_role(member_role::voter) == (std::vector{raft_id{1}, raft_id{2}, raft_id{3}}));
  cluster.crash(1);
  cluster.propose_with_retry(p, "b"); // with the vote of node 2
  CAF_REQUIRE(cluster.start(1).ok());
  cluster.check_replicas();
}

// -- requests -----------------------------------------------------------------------------------------------------

CAF_TEST(a join ends when all partitions are restored and have a leader) {
  virtual_cluster cluster{{}};
  CAF_REQUIRE(cluster.start(1).ok());
  auto joined = cluster.ask<operation_result>(cluster.node(1), wait_for_join{});
  cluster.scheduler.run_for(5s);
  CAF_CHECK(!joined->done());
  CAF_REQUIRE(cluster.start(2).ok());
  CAF_CHECK(cluster.await(joined).code == status::success);
}

CAF_TEST(a wait for a leader ends in time without one and names the leader with one) {
  virtual_cluster cluster{{}};
  CAF_REQUIRE(cluster.start(1).ok());
  auto alone = cluster.await(cluster.ask<leader_result>(cluster.node(1), wait_for_leader{p, 0ms, 2s}));
  CAF_CHECK(alone.code == status::proposal_timeout);
  auto now = cluster.await(cluster.ask<leader_result>(cluster.node(1), wait_for_leader{p, 0ms, -5ms}));
  CAF_CHECK(now.code == status::proposal_timeout);
  CAF_REQUIRE(cluster.start(2).ok());
  CAF_REQUIRE(cluster.start(3).ok());
  auto found = cluster.await(cluster.ask<leader_result>(cluster.node(1), wait_for_leader{p, 1s, 30s}));
  CAF_CHECK(found.code == status::success);
  CAF_CHECK(found.leader.id == raft_id{cluster.leader_of(p)});
  auto unknown = cluster.await(cluster.ask<leader_result>(cluster.node(1), wait_for_leader{partition_id{9}}));
  CAF_CHECK(unknown.code == status::unknown_partition);
}

CAF_TEST(the status shows what the leader knows of its peers) {
  virtual_cluster cluster{{}};
  cluster.start_all();
  cluster.propose_with_retry(p, "x");
  cluster.check_replicas();
  auto leader = cluster.leader_of(p);
  cluster.scheduler.run_for(1s);
  auto x = cluster.await(cluster.ask<node_status>(cluster.node(leader), get_status{{p, partition_id{5}, p}}));
  CAF_CHECK(x.self.id == raft_id{leader});
  CAF_CHECK_EQUAL(x.members.size(), 3u);
  CAF_CHECK(x.syncs > 0);
  CAF_CHECK(x.group_writes > 0);
  CAF_REQUIRE_EQUAL(x.partitions.size(), 2u);
  const auto& one = x.partitions[0];
  CAF_CHECK(one.ready);
  CAF_CHECK(one.role == raft_role::leader);
  CAF_CHECK(one.commit == one.last);
  CAF_CHECK(one.applied == one.last);
  CAF_REQUIRE_EQUAL(one.peers.size(), 2u);
  for (const auto& peer : one.peers)
    CAF_CHECK(peer.match == one.last);
  CAF_CHECK(mentions(x.partitions[1].failure, {"partition 5"}));
}

CAF_TEST(the first event is the restore and leaders follow) {
  virtual_cluster cluster{{}};
  cluster.start_all();
  cluster.propose_with_retry(p, "x");
  cluster.check_replicas();
  cluster.stop(1);
  CAF_REQUIRE(cluster.start(1).ok());
  auto events = cluster.listen(1);
  cluster.propose_with_retry(p, "y");
  cluster.check_replicas();
  CAF_CHECK_EQUAL(order_of(events, "1").find("restore_started restore_finished leader_changed "), 0u);
  auto late = cluster.listen(1);
  cluster.scheduler.settle();
  CAF_CHECK_EQUAL(order_of(late, "1"), "leader_changed ");
}

CAF_TEST(an unsubscribed listener gets no further events) {
  virtual_cluster cluster{{}};
  cluster.start_all();
  std::size_t heard = 0;
  event_listener listener = cluster.system->spawn([&](event_listener::pointer) -> event_listener::behavior_type {
    return {[](const restore_started&) {},           [](const restore_finished&) {}, [](const replication_error&) {},
            [&](const leader_changed&) { ++heard; }, [](const partition_failed&) {}, [](const disk_stalled&) {},
            [](const partition_map_changed&) {},     [](const join_progress&) {}};
  });
  caf::anon_send(cluster.node(1), subscribe{listener});
  auto leader = cluster.leader_of(p);
  CAF_CHECK(heard > 0);
  caf::anon_send(cluster.node(1), unsubscribe{listener});
  cluster.scheduler.settle();
  auto before = heard;
  cluster.await(cluster.ask<operation_result>(cluster.node(leader), step_down{p}));
  cluster.leader_of(p);
  CAF_CHECK_EQUAL(heard, before);
}

// -- shutdown -----------------------------------------------------------------------------------------------------

CAF_TEST(a stopping node responds to all waiting and later callers) {
  virtual_cluster cluster{{}};
  cluster.start_all();
  auto leader = cluster.leader_of(p);
  cluster.network->isolate(raft_id{leader});
  std::vector<pending_ptr<propose_result>> responses;
  for (auto i = 0; i < 20; ++i)
    responses.push_back(cluster.propose_async(leader, p, std::to_string(i)));
  cluster.scheduler.settle();
  auto wait = cluster.ask<leader_result>(cluster.node(leader), wait_for_leader{p, 1h, 2h});
  cluster.scheduler.settle();
  auto handle = cluster.node(leader);
  auto stopped = cluster.ask<operation_result>(handle, stop{});
  auto again = cluster.ask<operation_result>(handle, stop{});
  auto late = cluster.propose_async(leader, p, "late");
  CAF_CHECK(cluster.await(stopped).code == status::success);
  for (const auto& x : responses)
    CAF_CHECK(cluster.await(x).code == status::replication_failed);
  CAF_CHECK(cluster.await(wait).code == status::stopping);
  // CAF reports the end of the actor itself, in any order.
  auto ended = [&](const auto& x) { return cluster.scheduler.run_until([&] { return x->done(); }, 1min); };
  CAF_CHECK(ended(again));
  CAF_CHECK(ended(late));
  CAF_CHECK(!late->value || late->value->code == status::stopping || late->value->code == status::replication_failed);
}

CAF_TEST(a stop leaves the outcome of an appended membership change unknown) {
  virtual_cluster cluster{{}};
  cluster.start_all();
  cluster.leader_of(p);
  auto leader = cluster.leader_of(system_partition);
  cluster.network->isolate(raft_id{leader});
  auto change = cluster.ask<membership_result>(cluster.node(leader), begin_maintenance(raft_id{leader}));
  cluster.scheduler.settle();
  CAF_REQUIRE(!change->done());
  cluster.await(cluster.ask<operation_result>(cluster.node(leader), stop{}));
  CAF_CHECK(outcome(cluster.await(change).code) == proposal_outcome::unknown);
}

CAF_TEST(requests while a node stops get a response) {
  virtual_cluster cluster{{}};
  cluster.start_all();
  cluster.leader_of(p);
  auto node = cluster.node(1);
  caf::scoped_actor self{*cluster.system};
  self->send(caf::actor_cast<caf::actor>(node), stop{});
  self->send(caf::actor_cast<caf::actor>(node), propose{p, "t", bytes::copy("x")});
  self->send(caf::actor_cast<caf::actor>(node), transfer_leadership{p, raft_id{2}});
  cluster.scheduler.run_for(10s); // the stop may wait for the next leader
  std::size_t responses = 0;
  while (self->has_next_message())
    self->receive([&](const propose_result& x) { responses += x.code != status::errored ? 1 : 0; },
                  [&](const operation_result& x) { responses += x.code != status::errored ? 1 : 0; });
  CAF_CHECK_EQUAL(responses, 3u);
}

CAF_TEST(status requests get a response at each moment of a stop) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    cluster_options options;
    options.seed = seed;
    virtual_cluster cluster{options};
    cluster.start_all();
    auto node = cluster.node(1);
    std::vector<testing::pending_ptr<node_status>> responses;
    for (auto stopped = cluster.ask<operation_result>(node, stop{}); !stopped->done();) {
      responses.push_back(cluster.ask<node_status>(node, get_status{}));
      for (auto i = 0; i < 10; ++i)
        if (!cluster.scheduler.step())
          cluster.scheduler.run_for(1ms);
    }
    cluster.scheduler.settle();
    CAF_CHECK(std::ranges::all_of(responses, [](const auto& response) { return response->done(); }));
  }
}

CAF_TEST(all actors of a node end with it) {
  using ending = std::function<void(virtual_cluster&, raft_actor&)>;
  const ending endings[] = {
    [](virtual_cluster& c, raft_actor& x) { c.await(c.ask<operation_result>(x, stop{})); },
    [](virtual_cluster&, raft_actor& x) { caf::anon_send_exit(x, caf::exit_reason::user_shutdown); },
    [](virtual_cluster&, raft_actor& x) { caf::anon_send_exit(x, caf::exit_reason::kill); },
    [](virtual_cluster&, raft_actor& x) { x = raft_actor{}; },
  };
  for (const auto& end : endings) {
    for (auto run : {0s, 3s}) {
      virtual_cluster cluster{{}};
      cluster.scheduler.settle();
      auto before = cluster.system->registry().running();
      auto machine = spawn_machine(*cluster.system, std::make_shared<journal>());
      auto started = spawn_raft(*cluster.system, cluster.config_of(1), cluster.parts_of(1), std::move(machine));
      CAF_REQUIRE(started.ok());
      auto node = std::move(started).value();
      CAF_CHECK(cluster.system->registry().running() > before);
      cluster.scheduler.run_for(run);
      end(cluster, node);
      node = raft_actor{};
      auto all_ended = [&] { return cluster.system->registry().running() == before; };
      CAF_CHECK(cluster.scheduler.run_until(all_ended, 10s));
      CAF_CHECK(cluster.start(1).ok()); // the node has released its id in the network and its log
    }
  }
}

CAF_TEST(callers of a killed node get an error or an unknown outcome) {
  virtual_cluster cluster{{}};
  cluster.start_all();
  auto leader = cluster.leader_of(p);
  cluster.network->isolate(raft_id{leader});
  auto response = cluster.propose_async(leader, p, "x");
  cluster.scheduler.settle();
  cluster.crash(leader);
  CAF_REQUIRE(cluster.scheduler.run_until([&] { return response->done(); }, 1min));
  CAF_CHECK(response->error || outcome(response->value->code) == proposal_outcome::unknown);
}

CAF_TEST(entries that were delivered before an orderly stop are restored) {
  virtual_cluster cluster{{}};
  cluster.start_all();
  for (auto i = 0; i < 100; ++i)
    cluster.propose_with_retry(p, "entry " + std::to_string(i));
  cluster.check_replicas();
  for (std::size_t number = 1; number <= 3; ++number) {
    CAF_CHECK(cluster.stop(number).code == status::success);
    CAF_REQUIRE(cluster.start(number).ok());
    auto events = cluster.listen(number);
    CAF_REQUIRE(cluster.scheduler.run_until([&] { return cluster.journal_of(number).size(p) == 100; }, 30s));
    auto lines = cluster.journal_of(number).of(p);
    CAF_CHECK_EQUAL(std::ranges::count(lines, true, &journal_line::restored), 100);
  }
}

CAF_TEST(an exit message stops a node gracefully even if its last handle is released) {
  cluster_options options;
  options.nodes = 1;
  virtual_cluster cluster{options};
  auto entries = std::make_shared<journal>();
  auto start = [&] {
    return spawn_raft(*cluster.system, cluster.config_of(1), cluster.parts_of(1),
                      spawn_machine(*cluster.system, entries))
      .value();
  };
  auto node = start();
  CAF_REQUIRE(cluster.await(cluster.ask<operation_result>(node, wait_for_join{})).code == status::success);
  CAF_REQUIRE(cluster.await(cluster.ask<propose_result>(node, propose{p, "test", "x"})).code == status::success);
  auto reason = std::make_shared<caf::error>();
  node->attach_functor([reason](const caf::error& why) { *reason = why; });
  caf::anon_send_exit(std::exchange(node, {}), caf::exit_reason::user_shutdown);
  CAF_REQUIRE(cluster.scheduler.run_until([&] { return static_cast<bool>(*reason); }, 10s));
  CAF_CHECK(*reason == caf::exit_reason::user_shutdown); // `unreachable` if the stop was cut short
  cluster.scheduler.settle();
  entries = std::make_shared<journal>();
  node = start();
  CAF_REQUIRE(cluster.scheduler.run_until([&] { return entries->size(p) == 1; }, 30s));
  CAF_CHECK(entries->of(p).front().restored);
  cluster.await(cluster.ask<operation_result>(node, stop{}));
}

CAF_TEST(entries that were delivered before a partition quiesced are restored even after a crash) {
  cluster_options options;
  options.adjust = [](raft_config& x) { x.quiesce_after = 500ms; };
  virtual_cluster cluster{options};
  cluster.start_all();
  for (auto i = 0; i < 10; ++i)
    cluster.propose_with_retry(p, "entry " + std::to_string(i));
  auto sleeps = [&] {
    auto found = cluster.await(cluster.ask<node_status>(cluster.node(1), get_status{{p}}));
    return found.partitions.at(0).quiesced;
  };
  for (auto waited = 0ms; !sleeps() && waited < 30s; waited += 100ms)
    cluster.scheduler.run_for(100ms);
  CAF_REQUIRE(sleeps());
  cluster.scheduler.run_for(100ms); // its last write
  cluster.crash(1);
  CAF_REQUIRE(cluster.start(1).ok());
  CAF_REQUIRE(cluster.scheduler.run_until([&] { return cluster.journal_of(1).size(p) == 10; }, 30s));
  auto lines = cluster.journal_of(1).of(p);
  CAF_CHECK_EQUAL(std::ranges::count(lines, true, &journal_line::restored), 10);
}
