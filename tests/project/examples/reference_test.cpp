/// The examples in docs/reference/ compile and do what they say.
#define CAF_SUITE reference_examples
#include <caf/test/unit_test.hpp>

#include <iomanip>
#include <unordered_set>

#include <kommander/kommander.hpp>
#include <kommander/testing/cluster.hpp>
#include <kommander/testing/machine_conformance.hpp>

#include "tests/support/temporary_directory.hpp"

using namespace kommander;

namespace {

#include "reference_examples.inc"

struct app_config : caf::actor_system_config {
  app_config() {
    setup(*this);
  }
};

/// Three nodes in real time, with the stock in directories.
class shop {
public:
  shop() {
    static_discovery members;
    for (const auto* name : {"n1", "n2", "n3"})
      members.members.push_back({derive_node_id(name), {"127.0.0.1", 0}});
    for (const auto* name : {"n1", "n2", "n3"}) {
      auto settings = raft_config::quick();
      settings.node_name = name;
      settings.log_level = "error";
      settings.enable_leader_balancer = false;
      auto machine = open_store(system_, {.directory = directory_ / name}, stock_rules()).value();
      nodes_[derive_node_id(name)] =
        spawn_raft(system_, settings, {memory_wal(), in_process_transport(network_), members}, machine).value();
    }
    asked_ = nodes_.begin()->second;
    for (const auto& [id, node] : nodes_)
      CAF_REQUIRE(call(node, query{.payload = bytes{"apples"}, .key = "apples", .timeout = std::chrono::minutes{1}}));
  }

  ~shop() {
    for (const auto& [id, node] : nodes_)
      caf::anon_send_exit(node, caf::exit_reason::kill);
  }

  /// Cuts the leader of partition 1 off, and returns another node, which does not know that yet.
  const raft_actor& after_failure() {
    network_->heal();
    auto leader = call(asked_, wait_for_leader{partition_id{1}})->leader.id;
    for (const auto& [id, node] : nodes_) // the former leader catches up
      CAF_REQUIRE(call(node, read_barrier{.partition = partition_id{1}, .policy = read_policy::follower}));
    network_->isolate(leader);
    return asked_ = nodes_.begin()->first != leader ? nodes_.begin()->second : nodes_.rbegin()->second;
  }

private:
  test::temporary_directory directory_{true};
  app_config config_;
  caf::actor_system system_{config_};
  std::shared_ptr<in_process_network> network_ = in_process_network::make();
  std::map<raft_id, raft_actor> nodes_;
  raft_actor asked_;
};

std::string text_of(const failure_or<propose_result>& sold) {
  return sold ? "rest " + std::string{sold->response.view()} : std::string{to_string(sold.error().code)};
}

} // namespace

CAF_TEST(the examples of the reference work while leaders fail) {
  shop x;
  CAF_CHECK_EQUAL(deliver(x.after_failure(), "apples", {20, 10}), 2u);
  CAF_CHECK_EQUAL(deliver(x.after_failure(), "pears", {20, -21}), 1u);
  CAF_CHECK_EQUAL(buy(x.after_failure(), 3), "sold, the rest is 27");
  CAF_CHECK_EQUAL(buy(x.after_failure(), 1000), "not sold: there are only 27 pieces");
  CAF_CHECK_EQUAL(pieces_of(x.after_failure(), "apples"), "27");
  const auto node = x.after_failure();
  CAF_CHECK_EQUAL(pieces_of(node, "pears"), "20");
  CAF_CHECK(forget_the_past(node));
  CAF_CHECK(split_stock(x.after_failure()) == partition_id{2});
  CAF_CHECK_EQUAL(pieces_of(x.after_failure(), "apples"), "27");
  CAF_CHECK_EQUAL(pieces_of(x.after_failure(), "pears"), "20");
}

CAF_TEST(the examples of the reference sell no apple twice) {
  shop x;
  auto confirmed = [] { return true; };
  CAF_CHECK_EQUAL(deliver(x.after_failure(), "apples", {4}), 1u);
  CAF_CHECK_EQUAL(text_of(buy_if_confirmed(x.after_failure(), [] { return false; })), "operation_cancelled");
  CAF_CHECK_EQUAL(text_of(buy_if_confirmed(x.after_failure(), confirmed)), "rest 1");
  CAF_CHECK_EQUAL(text_of(buy_if_confirmed(x.after_failure(), confirmed)), "rejected");
  auto now = std::chrono::system_clock::now().time_since_epoch();
  auto number = static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::microseconds>(now).count());
  for (auto attempt = 0; attempt < 2; ++attempt) { // with apples in stock, the retries have the same results
    CAF_CHECK_EQUAL(text_of(buy_once(x.after_failure(), client_id{7}, number)), "rest 0");
    CAF_CHECK_EQUAL(text_of(buy_once(x.after_failure(), client_id{7}, number + 1)), "rejected");
    CAF_CHECK_EQUAL(deliver(x.after_failure(), "apples", {5}), 1u);
  }
  CAF_CHECK_EQUAL(pieces_of(x.after_failure(), "apples"), "10");
}

CAF_TEST(the tests of the reference pass) {
  test::temporary_directory directory;
  test_stock(directory / "crash");
  test_snapshot(directory / "snapshot");
  app_config config;
  caf::actor_system system{config};
  CAF_CHECK_EQUAL(check_stock(system, directory / "cases"), "");
}

CAF_TEST(a class with streams keeps names with spaces through its snapshots) {
  testing::cluster nodes{machine_of<visitors>(),
                         {.adjust = [](raft_config& config) { config.compact_every_operations = 5; }}};
  nodes.start_all();
  for (auto i = 0; i < 20; ++i)
    nodes.propose_with_retry(partition_id{1}, "", "visitor \"" + std::to_string(i) + "\"\n");
  nodes.crash(1);
  nodes.start_all();
  CAF_CHECK_GREATER(nodes.call(1, get_partition_status{partition_id{1}})->first.value(), 10U);
  nodes.check_replicas();
}

CAF_TEST(three nodes share an actor system in real time) {
  test::temporary_directory directory{true};
  app_config config;
  caf::actor_system system{config};
  auto nodes = start_three(system, in_process_network::make(), directory.path());
  for (const auto& node : nodes)
    CAF_CHECK(call(node, wait_for_join{}));
  for (const auto& node : nodes)
    caf::anon_send_exit(node, caf::exit_reason::kill);
}
