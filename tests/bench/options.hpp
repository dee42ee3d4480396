/// Options of one run of the benchmark.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace kommander::bench {

struct bench_options {
  /// processes, cases, store, durable, failover, idle, restore, growth, move or class.
  std::string mode = "processes";
  std::string directory; ///< Directory of the logs. Empty: a new directory in the system's temporary one.
  std::string log =
    "segment"; ///< Log of the nodes that are processes: rocksdb, sqlite, segment, or memory with `idle`.
  std::vector<std::string> cases; ///< Names of the cases to run. Empty: all.
  std::string baseline;           ///< File with the output of an earlier run of the cases. Empty: none.
  std::vector<std::size_t> payloads{128};
  std::vector<std::size_t> batches{1};
  std::vector<std::size_t> in_flight{1, 16, 64, 256};
  std::vector<std::uint32_t> partitions{1, 8, 64};
  double seconds = 3;         ///< Counted time. 0, with `store` and `durable`: that of each row.
  double warm_up_seconds = 1; ///< Negative, with `durable`: that of each row.
  std::uint32_t runs = 1;
  std::uint32_t trials = 10;
  std::uint64_t entries = 1'000'000; ///< Number of entries in a restored log.
  std::uint64_t megabytes = 0;       ///< Size of all values, with `growth`, `move` and `class`. 0: 5000, 500 and 1000.
  std::uint32_t replication_factor = 0; ///< Option of the servers, with `growth`.
  std::uint32_t wal_writers = 1;
  std::string type = "bench"; ///< Type of all entries.
  std::size_t threads = 0;    ///< Threads of each scheduler. 0: the default of `setup`.
  bool with_disk_baseline = true;
  bool quiescence = true; ///< True if idle partitions become quiescent, with `idle`.
  bool secret = false;    ///< True if the nodes share a secret and sign their messages.
  bool tls = false; ///< True if the nodes use TLS, with certificates on both sides unless they have a secret as well.
  bool forwards = false; ///< True if the second node leads, and the loaded node forwards the proposals to it.
  bool compacts = false; ///< True if state machines report their entries as durable, so that logs are compacted.
  std::vector<std::string> rows;    ///< Rows to measure, with `store` and `durable`. Empty: the usual ones.
  std::uint64_t actors = 5'000'000; ///< Number of durable actors in the row `many`, and the maximum in the others.
  std::string server;               ///< Path of kommander-server, with `store`. Empty: that of this build.
  bool with_etcd = true;            ///< True if `store` also measures etcd, where it is installed.
  std::size_t history = 0;          ///< With `durable`: history entries per account.
  std::string stories;              ///< With `durable`: plain or indexed, if the nodes also host that type.
  std::string postgres = "beside";  ///< With `durable`: beside (where it is installed), skip or only.

  // Internal options, for nodes that the benchmark starts.
  std::uint32_t node = 0;
  bool elects_quickly = false; ///< True for the short timeouts of the failovers.
  std::string certificates;    ///< Directory with a certificate for each node.
  std::vector<std::uint16_t> ports;
  std::uint16_t client_port = 0;
  std::uint16_t http_port = 0;
  bool may_lead = true;
  bool relayed = false; ///< True if durable nodes reach each other through a relay that adds latency.
};

} // namespace kommander::bench
