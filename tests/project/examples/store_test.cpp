/// The example of docs/reference/store.md, on three nodes with a failover.
#define CAF_SUITE store_example
#include <caf/test/unit_test.hpp>

#include <kommander/kommander.hpp>
#include <kommander/testing/cluster.hpp>

#include "tests/support/temporary_directory.hpp"

using namespace kommander;
using namespace std::chrono_literals;

namespace {

#include "store_example.inc"

} // namespace

CAF_TEST(the visits add up through a failover and are forgotten after a minute) {
  test::temporary_directory disk{true};
  std::optional<row_store> opened;
  auto open = [&](caf::actor_system& system, std::size_t number) -> machine_handle {
    store_options options{.directory = disk / std::to_string(number), .dedicated_threads = false};
    return opened.emplace(open_store(system, options, visit_rules()).value());
  };
  auto serve = [&](const raft_actor& node, std::size_t) {
    CAF_REQUIRE(opened->serve_deadlines(node).ok());
    opened.reset();
  };
  testing::cluster cluster{open, {.started = serve}};
  cluster.start_all();
  auto count_in = [&](auto request) {
    return decode<std::int64_t>(cluster.call(cluster.up().front(), request).value().response).value();
  };
  CAF_CHECK(count_in(visit_by("ann")) == 1 && count_in(visit_by("bob")) == 1);
  cluster.scheduler.run_for(30s);
  cluster.crash(cluster.leader_of(partition_id{1}));
  cluster.leader_of(partition_id{1});
  CAF_CHECK(count_in(visit_by("ann")) == 2 && count_in(visits_of("bob")) == 1);
  cluster.scheduler.run_for(40s);
  CAF_CHECK(count_in(visits_of("ann")) == 2 && count_in(visits_of("bob")) == 0);
  cluster.start_all();
  cluster.check_replicas();
}
