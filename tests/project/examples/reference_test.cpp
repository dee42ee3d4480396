/// The examples in include/reference/ compile and do what they say.
#define CAF_SUITE reference_examples
#include <caf/test/unit_test.hpp>

#include <kommander/kommander.hpp>
#include <kommander/testing/cluster.hpp>
#include <kommander/testing/machine_conformance.hpp>

#include <filesystem>

#include "tests/support/temporary_directory.hpp"

using namespace kommander;

namespace {

#include "reference_examples.inc"

struct app_config : caf::actor_system_config {
  app_config() {
    setup(*this);
  }
};

} // namespace

CAF_TEST(the examples of the reference work) {
  app_config config;
  caf::actor_system system{config};
  raft_parts parts{memory_wal(), in_process_transport(in_process_network::make()), {}};
  auto node = spawn_raft(system, raft_config::quick(), std::move(parts), spawn_keyed_state<stock>(system));
  CAF_REQUIRE(node);
  CAF_CHECK_EQUAL(deliver(*node), 2u);
  CAF_CHECK(reserve_and_buy(*node, true));
  CAF_CHECK(reserve_and_buy(*node, false));
  CAF_CHECK_EQUAL(pieces_of(*node, "apples"), "27");
  CAF_CHECK_EQUAL(buy(*node, 1000), "there are only 27 pieces");
  CAF_CHECK(buy_once(*node, 7, 1));
  CAF_CHECK(buy_once(*node, 7, 1)); // sent again
  CAF_CHECK_EQUAL(pieces_of(*node, "apples"), "26");
  CAF_CHECK(forget_the_past(*node));
  CAF_CHECK(split_stock(*node) == partition_id{2});
  CAF_CHECK_EQUAL(pieces_of(*node, "apples") + " " + pieces_of(*node, "pears"), "26 20");
  CAF_CHECK(call(*node, stop{}));
}

CAF_TEST(the tests of the reference pass) {
  test::temporary_directory directory;
  test_stock();
  test_mailer();
  test_snapshot(directory / "snapshot");
  app_config config;
  caf::actor_system system{config};
  CAF_CHECK_EQUAL(check_stock(system, directory / "cases"), "");
}
