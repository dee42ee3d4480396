/// The examples of docs/reference/workers.md and docs/reference/metrics.md do what the pages say, on three nodes.
#define CAF_SUITE workers_example
#include <caf/test/unit_test.hpp>

#include <atomic>

#include <kommander/kommander.hpp>
#include <kommander/testing/cluster.hpp>

#include "tests/support/temporary_directory.hpp"

using namespace kommander;
using namespace std::chrono_literals;

namespace {

#include "workers_example.inc"

constexpr partition_id one{1};

struct post_office {
  explicit post_office(std::uint64_t seed)
    : nodes{[this](caf::actor_system& system, std::size_t number) -> machine_handle {
              return open_store(system, {.directory = disk / std::to_string(number), .dedicated_threads = false},
                                outbox_rules())
                .value();
            },
            {.seed = seed,
             .started = [this](const raft_actor& node, std::size_t) { start_workers(node); },
             .complete = [this](raft_parts& parts, std::size_t) { add_report(parts, shop); }}} {
    nodes.start_all();
  }

  void start_workers(const raft_actor& node) {
    auto post = [this](const std::string& id, std::string_view text) {
      mails += text == "Hello" ? 1 : 1000;
      received.insert(id);
    };
    nodes.require(start_mailers(node, post) && start_greeters(node), "the workers are registered");
  }

  void order(int count) {
    for (auto i = 0; i < count; ++i)
      CAF_REQUIRE(nodes.call(nodes.up().front(), mail_order("order-" + std::to_string(++orders), "Hello")));
  }

  void await_mails(std::size_t count) {
    nodes.scheduler.run_until([&] { return received.size() >= count; }, 1min);
    CAF_REQUIRE(received.size() >= count);
  }

  std::shared_ptr<shop_counters> shop = std::make_shared<shop_counters>();
  int orders = 0;
  int mails = 0;
  std::set<std::string> received;
  test::temporary_directory disk{true};
  testing::cluster nodes;
};

} // namespace

CAF_TEST(100 orders give 100 mails even after a crash and a join) {
  post_office x{1};
  x.order(100);
  x.await_mails(100);
  x.nodes.scheduler.run_for(5s);
  x.nodes.crash(x.nodes.leader_of(one));
  x.nodes.start_all();
  auto added = x.nodes.add_node();
  CAF_REQUIRE(x.nodes.start(added) && x.nodes.call(added, wait_for_join{}));
  CAF_REQUIRE(x.nodes.call(added, transfer_leadership{one, raft_id{added}}));
  x.nodes.scheduler.run_for(5s);
  x.nodes.check_replicas();
  CAF_CHECK_EQUAL(x.mails, 100);
}

CAF_TEST(a failover and a split lose no mail and repeat few) {
  auto repeats = 0;
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    post_office x{seed};
    x.nodes.network->set_faults({.delay_min = 1ms, .delay_max = 3ms});
    x.order(50);
    x.await_mails(x.received.size() < 50 ? x.received.size() + 1 : 50);
    auto leader = x.nodes.up().front();
    for (auto number : x.nodes.up())
      if (x.nodes.call(number, is_leader{one}))
        leader = number;
    x.nodes.crash(leader); // between a mail and its entry
    x.order(50);
    CAF_REQUIRE(x.nodes.call(x.nodes.up().front(), split_partition{.source = one}));
    x.nodes.start_all();
    x.await_mails(100);
    x.nodes.scheduler.run_for(5s);
    CAF_CHECK_LESS_OR_EQUAL(x.mails, 103); // the split changes the generation twice
    repeats += x.mails - 100;
  }
  CAF_CHECK_GREATER(repeats, 0);
}

CAF_TEST(each node reaches the greeter even after a failover) {
  post_office x{1};
  for (auto round = 0; round < 2; ++round) {
    for (auto number : x.nodes.up()) {
      auto greeted = x.nodes.call(number, greet("Ann"));
      CAF_CHECK(greeted && greeted->response.view() == "Hello, Ann");
      auto nameless = x.nodes.call(number, greet(""));
      CAF_CHECK(!nameless && nameless.error().code == status::rejected);
    }
    x.nodes.crash(x.nodes.leader_of(one));
    x.nodes.start_all();
  }
}

CAF_TEST(the report of the shop reaches the metrics and the diagnosis even after a crash) {
  post_office x{1};
  x.nodes.crash(x.nodes.leader_of(one));
  x.nodes.start_all();
  x.shop->unpaid = 101;
  auto metrics = x.nodes.call(1, get_metrics{}).value().text;
  CAF_CHECK(metrics.find("kommander_app_shop_unpaid{region=\"north\"} 101") != std::string::npos);
  auto findings = x.nodes.call(2, get_diagnosis{}).value().findings;
  CAF_CHECK_EQUAL(std::ranges::count(findings, "Unpaid orders on n1, n2 and n3: 101 orders wait.", &finding::text), 1);
}
