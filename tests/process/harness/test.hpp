/// Must be included after caf-test.
#pragma once

#include "tests/process/harness/cluster.hpp"

#include <iostream>
#include <sstream>

namespace process_test {

/// Fails the test. Each line gets the mark of a failed check, because the summary of a run shows only those.
inline void report_failure(const std::string& text) {
  std::istringstream lines{text};
  for (std::string line; std::getline(lines, line);)
    std::cerr << "!! " + line + "\n";
  CAF_ERROR("the test cannot continue");
}

/// Runs `test` on a started cluster. An exception fails the test, and the other tests still run. After a failed check, it
/// prints the last log lines of the servers.
template <class Test>
void with_cluster(const cluster_options& options, Test test) {
  try {
    cluster servers{options};
    servers.start_all();
    client user{servers};
    user.await_all_ready();
    test(servers, user);
    if (caf::test::engine::current_test()->bad() > 0)
      CAF_MESSAGE(servers.describe());
  } catch (const std::exception& x) {
    report_failure(x.what());
  }
}

/// Returns a node other than these two.
inline std::size_t other_than(std::size_t x, std::size_t y) {
  std::size_t result = 0;
  while (result == x || result == y)
    ++result;
  return result;
}

/// Entries of this size fill limited queues quickly.
constexpr std::size_t large_bytes = std::size_t{32} << 10;

/// Maximum additional memory of a node that keeps data for a third one, compared with its peer. It is twice the sum of
/// link_window_bytes and inflight_bytes_max, and far below the amount that the tests send in this time. The address
/// sanitizer keeps freed memory.
#ifdef __SANITIZE_ADDRESS__
constexpr std::size_t excess_bytes_max = std::size_t{320} << 20;
#else
constexpr std::size_t excess_bytes_max = std::size_t{64} << 20;
#endif

/// Returns true if `node` needs little more memory than `peer`, which does the same work and keeps less data.
inline bool is_modest(cluster& servers, std::size_t node, std::size_t peer) {
  auto bytes = servers.process(node).resident_bytes();
  auto peer_bytes = servers.process(peer).resident_bytes();
  CAF_MESSAGE("resident: " << (bytes >> 20) << " MiB, its peer " << (peer_bytes >> 20) << " MiB");
  return bytes > 0 && bytes < peer_bytes + excess_bytes_max;
}

/// Returns options for tests in which a leader must not change by itself. The timeouts are far longer than a busy machine
/// delays a process or a write.
inline cluster_options long_timeout_options(std::uint32_t partitions) {
  cluster_options result;
  result.partitions = partitions;
  result.election_min = std::chrono::milliseconds{1500};
  result.election_max = std::chrono::milliseconds{3000};
  result.arguments = {"--enable-leader-balancer=false", "--disk-stall-timeout=30000ms"};
  return result;
}

} // namespace process_test
