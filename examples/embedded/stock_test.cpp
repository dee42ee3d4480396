/// Three nodes in one process, on the in-process transport and in virtual time.
#include <kommander/testing/cluster.hpp>

#include "stock.hpp"

#define CAF_SUITE stock
#include <caf/test/unit_test_impl.hpp> // has caf-test's main

using namespace kommander;
using namespace warehouse;

CAF_TEST(the stock survives the crash of its leader and the loss of that disk) {
  testing::cluster nodes{machine_of<stock>()};
  nodes.start_all();
  CAF_CHECK(nodes.call(1, proposal_of({"apples", 5})).ok());

  auto leader = nodes.leader_of(partition_id{1});
  nodes.crash(leader);
  auto successor = nodes.leader_of(partition_id{1});
  CAF_CHECK(nodes.call(successor, proposal_of({"apples", -2})).ok());
  CAF_CHECK(!nodes.call(successor, proposal_of({"apples", -4})).ok());

  nodes.replace_disk(leader);
  nodes.start_all();
  nodes.check_replicas();
  CAF_CHECK(nodes.call(leader, query_of({"apples"}))->response.view() == "3");
}
