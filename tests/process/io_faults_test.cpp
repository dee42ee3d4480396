/// Faults of the network and the disk.
#define CAF_SUITE process_faults

#include "kommander/kommander.hpp"

#include <caf/test/unit_test.hpp>

#include "tests/process/harness/silent_port.hpp"
#include "tests/process/harness/small_disk.hpp"
#include "tests/process/harness/test.hpp"

using namespace process_test;

namespace {

/// Returns the node to which all others connect. Of two nodes, the one with the smaller id connects.
std::size_t node_that_is_dialed(std::size_t nodes) {
  std::size_t result = 0;
  for (std::size_t i = 1; i < nodes; ++i)
    if (cluster::id_of(i) > cluster::id_of(result))
      result = i;
  return result;
}

} // namespace

CAF_TEST(a port that accepts and never reads does not affect the others) {
  try {
    cluster servers{long_timeout_options(1)};
    auto silent = node_that_is_dialed(servers.size());
    auto one = other_than(silent, silent);
    auto two = other_than(silent, one);
    servers.start_all(); // a new group begins when all its members have started once
    client user{servers};
    user.await_all_ready();
    CAF_REQUIRE(servers.terminate(silent) == ending{});
    silent_port port{servers.raft_address(silent)};
    user.await_ready(one);
    user.await_ready(two);
    user.run({true, 16, large_bytes});
    user.await_progress(4000);
    CAF_CHECK(port.accepted() > 0);
    auto leader = user.leader_of(1, one).node;
    auto follower = other_than(silent, leader);
    user.drain();
    CAF_CHECK(is_modest(servers, leader, follower));
    CAF_CHECK_EQUAL(user.verdict(), "");
    // If the server has not stopped after five seconds, SIGALRM kills it.
    CAF_CHECK(servers.terminate(leader) == ending{});
    CAF_CHECK(servers.terminate(follower) == ending{});
  } catch (const std::exception& x) {
    CAF_ERROR(x.what());
  }
}

CAF_TEST(a node with a full disk does not stop the others and catches up when the disk has grown) {
  small_disk disk;
  if (skipped("the right to mount", disk.problem()))
    return;
  try {
    cluster servers;
    servers.data_dir(0) = disk.path() + "/data";
    servers.start_all();
    client user{servers};
    user.await_all_ready();
    user.run({true, 16, large_bytes});
    CAF_CHECK(eventually([&] { return servers.output_of(0).find("No space left") != std::string::npos; }));
    user.run();
    user.await_progress(200);
    CAF_CHECK(user.status(0).disk_full);
    CAF_REQUIRE(disk.grow());
    CAF_CHECK(eventually([&] { return !user.status(0).disk_full; }));
    user.await_ready(0);
    user.await_progress(100);
    CAF_CHECK_EQUAL(user.verdict(), "");
  } catch (const std::exception& x) {
    CAF_ERROR(x.what());
  }
}
