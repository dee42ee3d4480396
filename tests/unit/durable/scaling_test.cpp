/// More nodes give more capacity: splits by load, and the work of the busiest node (docs/benchmarks.md#more-nodes).
#define CAF_SUITE durable_scaling

#include "actors/common/node_local.hpp"
#include "actors/node/cpu_counters.hpp"
#include "tests/unit/durable/inspected_cluster.hpp"

#include <bit>
#include <cstdlib>
#include <iostream>

#include <caf/test/unit_test.hpp>

namespace scaling_test {

using namespace durable_test;
using namespace std::chrono_literals;

struct bump {};
KOMMANDER_FIELDS(bump)

struct peek {};
KOMMANDER_FIELDS(peek)

struct tally {
  std::uint64_t count = 0;

  std::uint64_t on(const bump&) {
    return ++count;
  }

  std::uint64_t on(const peek&) const {
    return count;
  }
};
KOMMANDER_FIELDS(tally, count)
KOMMANDER_DURABLE(tally, bump, peek)

/// The settings of `kommanderctl init`, with short balancing rounds.
void adjust(raft_config& config) {
  config.split_bytes = std::uint64_t{256} << 20;
  config.replication_factor = 3;
  config.enable_leader_balancer = true;
  config.leader_balancer_interval = config.leader_balancer_cooldown = config.replica_balancer_interval = 1s;
}

/// Entries and messages of one node.
struct node_work {
  double led = 0, stored = 0, messages = 0;
};

struct tally_cluster : inspected_cluster {
  tally_cluster(std::size_t nodes, std::size_t partitions)
    : inspected_cluster{testing::release_of<tally>(),
                        {.nodes = nodes, .partitions = static_cast<std::uint32_t>(partitions), .adjust = adjust}} {}

  /// Sends one request at a time, so that nothing is batched, through each node in turn.
  template <class Message>
  void send_requests(std::size_t count) {
    for (std::size_t i = 0, nodes = up().size(); i < count; ++i)
      must(call<tally>(std::to_string(i), Message{}, {.node = 1 + i % nodes}));
  }

  /// The client bundles these reads into a few worker requests. Long names make fewer of them suffice for a split.
  void read_at_once(std::size_t count) {
    std::vector<testing::pending_ptr<failure_or<std::uint64_t>>> open;
    for (std::size_t i = 0; i < count; ++i)
      open.push_back(call_async<tally>(std::string(80, 'x') + std::to_string(i), peek{}));
    for (const auto& each : open)
      must(await(each));
  }

  /// Gives each node one core. That of `saturated` is never idle, and the others always are.
  void simulate_cpus(std::size_t saturated) {
    for (auto number : up())
      node_local<cpu_source>(&node(number)->home_system(), node(number).id())->read = [=, this] {
        return number == saturated ? cpu_counters{1000, now(), {}} : cpu_counters{1000, {}, now()};
      };
  }

  /// Returns the highest counts of any node, per update.
  node_work measure(std::size_t count) {
    std::map<std::size_t, node_work> work;
    auto add_entries = [&](double sign) {
      for (auto number : up())
        for (const auto& replica : await(ask<node_status>(node(number), get_status{})).partitions) {
          auto last = sign * static_cast<double>(replica.last.value());
          work[number].stored += last;
          work[number].led += replica.role == raft_role::leader ? last : 0;
        }
    };
    add_entries(-1);
    network->lose([&](const raft_message& message) {
      for (testing::node_number number : {message.from, message.to})
        ++work[number].messages;
      return false;
    });
    send_requests<bump>(count);
    network->lose(nullptr);
    add_entries(1);
    node_work most;
    for (const auto& each : work)
      for (auto field : {&node_work::led, &node_work::stored, &node_work::messages})
        most.*field = std::max(most.*field, each.second.*field / static_cast<double>(count));
    return most;
  }
};

/// Starts with the partitions at which load splits end (suite `growth`). Earning them would take far more requests.
node_work busiest_of(std::size_t nodes) {
  auto partitions = std::bit_ceil(2 * nodes);
  tally_cluster x{nodes, partitions};
  x.run_for(7s);
  for (auto round = 0; round < 3; ++round, x.run_for(1s)) // spreads the leaders, and lets each node find them
    x.send_requests<peek>(80 * partitions);
  x.run_for(2s);
  auto start = x.now();
  auto most = x.measure(80 * partitions);
  std::cout << nodes << " nodes, " << partitions << " partitions: led " << most.led << ", stored " << most.stored
            << ", messages " << most.messages << ", in " << (x.now() - start).count() << " ms of virtual time\n";
  return most;
}

} // namespace scaling_test

CAF_TEST(twice the nodes leave the busiest one about half the work per request) {
  const auto* largest = std::getenv("KOMMANDER_SCALING_NODES");
  auto before = scaling_test::busiest_of(3);
  for (std::size_t nodes : {6, 12, 64}) {
    if (nodes > (largest != nullptr ? std::stoul(largest) : 6))
      break;
    auto most = scaling_test::busiest_of(nodes);
    CAF_CHECK_LESS(most.led, 0.7 * before.led);
    CAF_CHECK_LESS(most.stored, 0.6 * before.stored);
    CAF_CHECK_LESS(most.messages, 0.7 * before.messages);
    before = most;
  }
}

CAF_TEST(a single node grows to six and reads alone split its partition across them) {
  scaling_test::tally_cluster x{1, 1};
  x.send_requests<scaling_test::bump>(100);
  CAF_CHECK(x.await(x.ask<kommander::diagnosis>(x.node(1), kommander::get_diagnosis{})).findings.empty());
  for (std::size_t nodes : {3, 6}) {
    while (x.up().size() < nodes)
      durable_test::must(x.start(x.add_node()));
    x.wait_until([&] { return x.map().roster.in_role(kommander::member_role::voter).size() == nodes; }, "all vote");
  }
  for (auto round = 0; x.owners().size() < 2; ++round, x.run_for(std::chrono::milliseconds{250})) {
    CAF_REQUIRE_LESS(round, 120);
    x.simulate_cpus(x.leader_of(kommander::partition_id{1}));
    for (auto i = 0; i < 4; ++i)
      x.read_at_once(256);
  }
  for (const auto& member : x.map().roster.members)
    CAF_CHECK_EQUAL(std::ranges::count_if(x.owners(), [&](const auto& p) { return p.placement.hosts(member.id); }), 1);
  for (auto i = 0; i < 100; ++i)
    CAF_CHECK_EQUAL(durable_test::must(x.call<scaling_test::tally>(std::to_string(i), scaling_test::peek{})), 1U);
  x.check_replicas();
}
