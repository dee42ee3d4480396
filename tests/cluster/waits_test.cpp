/// Requests that wait, and requests with large responses: their limits, and their end with the caller.
#define CAF_SUITE cluster_waits

#include "kommander/testing/cluster.hpp"

#include <caf/test/unit_test.hpp>

#include "tests/support/cluster/test_cluster.hpp"

using namespace kommander;
using namespace std::chrono_literals;

namespace {

constexpr partition_id p{1};

struct fixture {
  fixture() {
    nodes.start_all();
    nodes.leader_of(p);
  }

  /// Fills the node with requests of another caller. The next one is rejected until this caller ends.
  template <class Request>
  void check_limit(Request endless, std::size_t limit, status after_timeout) {
    caf::actor caller = nodes.system->spawn([=, node = nodes.node(1)](caf::event_based_actor* self) -> caf::behavior {
      for (std::size_t i = 0; i < limit; ++i)
        self->send(node, endless);
      return {[](const response_of<Request>&) {}};
    });
    nodes.scheduler.run_for(1s);
    endless.timeout = 1s;
    auto code = [&] { return nodes.await(nodes.ask<response_of<Request>>(nodes.node(1), endless)).code; };
    CAF_CHECK(code() == status::proposal_queue_full);
    CAF_CHECK(nodes.call(1, wait_for_leader{p}).ok()); // it need not wait
    caf::anon_send_exit(caller, caf::exit_reason::kill);
    nodes.scheduler.run_for(1s);
    CAF_CHECK(code() == after_timeout);
  }

  testing::cluster nodes{cluster_test::spawn_idle_machine, testing::cluster_options{.nodes = 1}};
};

} // namespace

CAF_TEST_FIXTURE_SCOPE(waits_tests, fixture)

CAF_TEST(waits for a leader are limited and end with their caller) {
  check_limit(wait_for_leader{p, 24h, 24h}, waiting_requests_max, status::proposal_timeout);
}

CAF_TEST(waits for an operation are limited and end with their caller) {
  check_limit(await_operation(operation_id{1'000'000}, 24h), 1024, status::proposal_not_found);
}

CAF_TEST(a status of far more partitions than exist is rejected) {
  get_status what;
  for (partition_id id{1}; id.value() <= 2000; ++id)
    what.partitions.push_back(id);
  auto rejected = nodes.call(1, what);
  CAF_REQUIRE(!rejected.ok());
  CAF_CHECK(rejected.error().code == status::invalid_argument);
  what.partitions.resize(1000);
  CAF_CHECK_EQUAL(nodes.call(1, what)->partitions.size(), 1000u);
}

CAF_TEST(a flood of status requests is partly rejected and leaks nothing) {
  auto rejected = std::make_shared<std::size_t>(0);
  auto responded = std::make_shared<std::size_t>(0);
  nodes.system->spawn([=, node = nodes.node(1)](caf::event_based_actor* self) {
    for (auto i = 0; i < 3000; ++i)
      self->request(node, caf::infinite, get_status{})
        .then([=](const node_status&) { ++*responded; },
              [=](const caf::error& why) { *rejected += failure_of(why).code == status::proposal_queue_full; });
  });
  nodes.scheduler.run_for(1s);
  CAF_CHECK(*rejected > 0 && *responded >= 1000);
  CAF_CHECK_EQUAL(*rejected + *responded, 3000u);
  CAF_CHECK(nodes.call(1, get_status{}).ok());
}

CAF_TEST_FIXTURE_SCOPE_END()
