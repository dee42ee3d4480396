/// Options of one run of the benchmark.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace kommander::bench {

struct bench_options {
  /// processes, cases, in-process, failover, idle, fairness, flood, memory, restore, routing, split, join, balance, growth, move or durable.
  std::string mode = "processes";
  std::string directory; ///< Directory of the logs. Empty: a new folder in the system's temporary one.
  std::string log =
    "segment"; ///< Log of the nodes that are processes: rocksdb, sqlite, segment, or memory with `idle`.
  std::vector<std::string> cases; ///< Names of the cases to run. Empty: all.
  std::string baseline;           ///< File with the output of an earlier run of the cases. Empty: none.
  std::vector<std::size_t> payloads{128};
  std::vector<std::size_t> batches{1};
  std::vector<std::size_t> in_flight{1, 16, 64, 256};
  std::vector<std::uint32_t> partitions{1, 8, 64};
  double seconds = 3;
  double warm_up_seconds = 1;
  std::uint32_t runs = 1;
  std::uint32_t trials = 10;
  std::uint64_t entries =
    /// Number of entries in a restored log, of entries that a dead follower lacks, or of keys in a split partition.
    1'000'000;
  std::uint64_t megabytes = 0;          ///< Size of all values, with `growth` and `move`. 0: 5000 and 500.
  std::uint32_t replication_factor = 0; ///< Option of the servers, with `growth`.
  std::uint32_t wal_writers = 1;
  std::string type = "bench"; ///< Type of all entries.
  std::size_t threads = 1;    ///< Threads of each node's scheduler.
  bool with_disk_baseline = true;
  bool quiescence = true; ///< True if idle partitions become quiescent, with `idle`.
  bool secret = false;    ///< True if the nodes share a secret and sign their messages.
  bool tls = false; ///< True if the nodes use TLS, with certificates on both sides unless they have a secret as well.
  std::uint32_t flood_rate = 1000; ///< Bad connections per second, with `flood`.
  bool forwards = false;           ///< True if the second node leads, and the loaded node forwards the proposals to it.
  bool compacts = false; ///< True if state machines report their entries as durable, so that logs are compacted.
  std::vector<std::string> rows;    ///< Rows to measure, with `durable`. Empty: all but `many`.
  std::uint64_t actors = 5'000'000; ///< Number of durable actors in the row `many`, and the maximum in the others.

  // Internal options, for nodes that the benchmark starts.
  std::uint32_t node = 0;
  bool floods = false;      ///< True for a process that floods the nodes at `ports`.
  std::string certificates; ///< Folder with a certificate for each node.
  std::vector<std::uint16_t> ports;
  std::uint16_t client_port = 0;
  bool may_lead = true;
};

} // namespace kommander::bench
