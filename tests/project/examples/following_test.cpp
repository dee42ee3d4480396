/// The example in docs/reference/following.md compiles and does what it says.
#define CAF_SUITE following_example
#include <caf/test/unit_test.hpp>

#include <kommander/kommander.hpp>
#include <kommander/testing/cluster.hpp>

#include "tests/support/map_machine.hpp"

using namespace kommander;

namespace {

#include "following_example.inc"

struct order_book : test::map_rules {
  bytes apply(const entry& next) override {
    if (!values.emplace(next.type, next.payload.view()).second)
      throw rejection{"the order exists"};
    return {};
  }
};

} // namespace

CAF_TEST(the index has each order once after a failover and a split) {
  testing::cluster nodes{
    [](caf::actor_system& system, std::size_t) { return test::spawn_map<order_book>(system, {.detached = false}); }};
  nodes.start_all();
  auto order = [&](std::size_t number, const std::string& key) {
    return nodes.call(number, propose{.type = key, .payloads = key, .key = key}).ok();
  };
  auto first = nodes.leader_of(partition_id{1});
  auto second = first % 3 + 1;
  auto index = std::make_shared<order_index>();
  CAF_REQUIRE(index_orders(*nodes.system, nodes.node(first), index));
  nodes.wait_until([&] { return !index->position.empty(); }, "the feed begins");
  CAF_CHECK(order(first, "orders/1") && !order(first, "orders/1") && order(first, "bills/1"));
  nodes.wait_until([&] { return index->orders.size() == 1; }, "the first order arrives");
  nodes.crash(first);
  nodes.wait_until([&] { return !index->problem.empty(); }, "the feed ends with its node");
  nodes.leader_of(partition_id{1});
  nodes.leader_of(system_partition);
  CAF_CHECK(order(second, "orders/2"));
  CAF_CHECK(nodes.call(second, split_partition{partition_id{1}, route_key("orders/")}));
  CAF_CHECK(order(second, "orders/3"));
  auto feed = index_orders(*nodes.system, nodes.node(second), index).value();
  nodes.wait_until([&] { return index->orders.size() >= 3; }, "the other orders arrive");
  CAF_CHECK((index->orders == std::vector<std::string>{"orders/1", "orders/2", "orders/3"}));
  caf::anon_send(feed, stop_following{});
}
