/// Runs of a growing store, for the benchmark and, with little data, for a test. Free of CAF.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

namespace growth {

struct plan {
  std::string directory = {}; ///< Place of the data, the backup and the servers' output. It needs eleven times `bytes`.
  std::uint64_t bytes = 0;    ///< Size of all values.
  std::size_t value_bytes = 65536;         ///< Size of one value.
  std::uint64_t split_bytes = 0;           ///< Option of the servers. 0: their default.
  std::uint32_t replication_factor = 0;    ///< The same.
  std::vector<std::string> arguments = {}; ///< Further options of the servers.
  std::chrono::seconds timeout{3600};      ///< Maximum duration of one wait.
};

/// Statistics of one step of a run.
struct step {
  std::string name;
  double seconds = 0;
  std::uint64_t writes = 0;        ///< Acknowledged writes.
  std::uint64_t failed_writes = 0; ///< Requests that a writer had to retry.
  std::string last_failure;        ///< Response to the last of these.
  double longest_write_seconds = 0;
  std::size_t partitions = 0;            ///< After the step. 0: an operation runs.
  std::vector<std::uint64_t> node_bytes; ///< Size of the replicas on each node, after the step.
  std::size_t peak_bytes = 0;            ///< Highest resident memory of any process so far.
};

using step_listener = std::function<void(const step&)>;

/// Fills three servers, which split by themselves. Under load, two nodes join, a disk is replaced, and a backup is taken. Then it
/// restores the backup. Throws `std::runtime_error` if a step fails, or if data differ from the acknowledged writes.
void grow(const plan& run, const step_listener& report);

/// Fills one partition of three servers, and then splits and merges it under load. Throws like `grow`.
void move(const plan& run, const step_listener& report);

} // namespace growth
