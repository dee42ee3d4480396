// Nodes without configured members, which join through their discovery.
#define CAF_SUITE cluster_discovery
#include <caf/test/unit_test.hpp>

#include <algorithm>

#include "kommander/testing/in_process_network.hpp"
#include "tests/cluster/test.hpp"
#include "tests/support/cluster/journal.hpp"

using namespace cluster_test;

namespace {

contact contact_of(std::size_t number) {
  return {raft_id{number}, {"127.0.0.1", static_cast<std::uint16_t>(7000 + number)}};
}

/// A cluster to which tests add nodes with higher numbers.
class growing_cluster : public kommander::testing::cluster {
public:
  explicit growing_cluster(std::size_t nodes = 3) : cluster{make_machine, options(nodes)} {
    start_all();
  }

  ~growing_cluster() override {
    for (auto& x : others_)
      caf::anon_send_exit(x, caf::exit_reason::kill);
    others_.clear();
    scheduler.settle();
    end();
  }

  failure_or<raft_actor> start_with(std::size_t number, discovery_ptr finder, static_discovery named = {},
                                    wal_factory log = memory_wal()) {
    raft_parts parts{std::move(log), in_process_transport(network), std::move(named), std::move(finder)};
    auto config = config_of(1); // the cluster does not know this node
    config.node_name = "n" + std::to_string(number);
    config.node_id = number;
    config.port = contact_of(number).address.port;
    auto started = spawn_raft(*system, config, std::move(parts), make_machine(*system, number));
    if (started)
      others_.push_back(*started);
    return started;
  }

  operation_result join_of(const raft_actor& x) {
    return await(ask<operation_result>(x, wait_for_join{}));
  }

  cluster_roster roster_of(const raft_actor& x) {
    return await(ask<membership>(x, get_membership{})).roster;
  }

private:
  static machine_handle make_machine(caf::actor_system& in, std::size_t) {
    return spawn_machine(in, std::make_shared<journal>(), machine_hooks{});
  }

  static kommander::testing::cluster_options options(std::size_t nodes) {
    kommander::testing::cluster_options result;
    result.nodes = nodes;
    result.partitions = 2;
    result.adjust = [](raft_config& x) {
      x.join_timeout = 20s;
      x.learner_promotion_stable_window = 500ms;
    };
    return result;
  }

  std::vector<raft_actor> others_;
};

using progress_log = std::shared_ptr<std::vector<join_progress>>;

progress_log follow(growing_cluster& x, const raft_actor& node) {
  auto log = std::make_shared<std::vector<join_progress>>();
  event_listener listener = x.system->spawn([=](event_listener::pointer) -> event_listener::behavior_type {
    return {[](const restore_started&) {},       [](const restore_finished&) {},
            [](const replication_error&) {},     [](const leader_changed&) {},
            [](const partition_failed&) {},      [](const disk_stalled&) {},
            [](const partition_map_changed&) {}, [=](const join_progress& y) { log->push_back(y); }};
  });
  caf::anon_send(node, subscribe{listener});
  return log;
}

} // namespace

CAF_TEST(a node joins through a contact that it finds later and reports its progress) {
  growing_cluster x;
  x.propose_with_retry(p, "test", "before");
  auto finder = std::make_shared<dynamic_discovery>();
  auto node = x.start_with(4, finder);
  CAF_REQUIRE(node.ok());
  auto log = follow(x, *node);
  x.scheduler.run_for(5s);
  CAF_REQUIRE(!log->empty());
  CAF_CHECK(std::ranges::all_of(*log, [](const auto& y) { return y.phase == join_phase::requesting; }));
  CAF_CHECK_NOT_EQUAL(log->back().last_error.find("does not know a member yet"), std::string::npos);
  CAF_CHECK(!x.roster_of(*node).version);
  finder->set({{raft_id{}, {"127.0.0.1", 7001}}, contact_of(2), contact_of(4)}); // no id, a member, and itself
  auto joined = x.join_of(*node);
  CAF_CHECK_EQUAL(joined.reason, "");
  CAF_CHECK(joined.code == status::success);
  CAF_CHECK(x.roster_of(*node).find(raft_id{4})->role == member_role::voter);
  x.scheduler.run_for(1s);
  CAF_CHECK((log->back() == join_progress{join_phase::joined, 0, 0, {}}));
  auto is_close = [](const join_progress& y) {
    return y.phase == join_phase::catching_up && y.caught_up == 3 && y.partitions == 3;
  };
  CAF_CHECK(std::ranges::any_of(*log, is_close));
  CAF_CHECK(std::ranges::is_sorted(*log, {}, &join_progress::phase));
}

CAF_TEST(nodes without configured members never form a cluster) {
  growing_cluster x{1};
  auto log = memory_wal();
  for (auto start = 0; start < 2; ++start) { // nor after a restart
    auto one = std::make_shared<dynamic_discovery>();
    auto two = std::make_shared<dynamic_discovery>();
    one->set({contact_of(12)});
    two->set({contact_of(11)});
    auto first = x.start_with(11, one, {}, log);
    auto second = x.start_with(12, two);
    CAF_REQUIRE(first.ok() && second.ok());
    auto joined = x.join_of(*first);
    CAF_CHECK(joined.code == status::proposal_timeout);
    CAF_CHECK_NOT_EQUAL(joined.reason.find("not a member"), std::string::npos);
    for (const auto& node : {*first, *second}) {
      CAF_CHECK(!x.roster_of(node).version);
      CAF_CHECK(!x.await(x.ask<leader_result>(node, get_leader{partition_id{}})).leader.id);
      x.await(x.ask<operation_result>(node, stop{}));
    }
  }
}

CAF_TEST(a node that names only itself starts a cluster and other nodes join it) {
  growing_cluster x{1};
  auto begins = x.start_with(11, nullptr, {{{raft_id{11}, {"127.0.0.1", 7011}}}});
  CAF_REQUIRE(begins.ok());
  auto finder = std::make_shared<dynamic_discovery>();
  finder->set({contact_of(11), contact_of(13)});
  auto other = std::make_shared<dynamic_discovery>();
  other->set({contact_of(11), contact_of(12)});
  auto second = x.start_with(12, finder);
  auto third = x.start_with(13, other);
  CAF_REQUIRE(second.ok() && third.ok());
  CAF_CHECK_EQUAL(x.join_of(*second).reason, "");
  CAF_CHECK_EQUAL(x.join_of(*third).reason, "");
  CAF_CHECK_EQUAL(x.roster_of(*third).in_role(member_role::voter).size(), 3u);
}

CAF_TEST(a join fails with a reason if no discovered node responds) {
  growing_cluster x{1};
  auto finder = std::make_shared<dynamic_discovery>();
  finder->set({contact_of(99)});
  auto node = x.start_with(11, finder);
  CAF_REQUIRE(node.ok());
  auto joined = x.join_of(*node);
  CAF_CHECK(joined.code == status::proposal_timeout);
  CAF_CHECK_NOT_EQUAL(joined.reason.find("node 99 does not respond"), std::string::npos);
}

CAF_TEST(a node does not start if its discovery fails and releases everything) {
  caf::actor_system_config config;
  setup(config);
  caf::actor_system system{config};
  auto network = in_process_network::make();
  auto start = [&](discovery_ptr finder) {
    raft_config settings;
    settings.node_id = 11;
    settings.log_level = "off";
    raft_parts parts{memory_wal(), in_process_transport(network), {}, std::move(finder)};
    return spawn_raft(system, settings, std::move(parts),
                      machine_handle{spawn_machine(system, std::make_shared<journal>())});
  };
  auto used = std::make_shared<dynamic_discovery>();
  CAF_REQUIRE(used->start(system, {"default", {raft_id{77}, {"127.0.0.1", 1}}, [](auto&&) {}}).ok());
  auto rejected = start(used);
  CAF_REQUIRE(!rejected.ok());
  CAF_MESSAGE(rejected.error().message);
  auto again = start(std::make_shared<dynamic_discovery>()); // the node id is free in the network
  CAF_REQUIRE(again.ok());
  caf::scoped_actor self{system};
  self->request(*again, caf::infinite, stop{})
    .receive([](const operation_result& x) { CAF_CHECK(x.code == status::success); },
             [](const caf::error&) { CAF_CHECK(false); });
}
