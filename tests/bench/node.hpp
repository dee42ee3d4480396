/// Node for benchmarks: a state machine that only counts, a log on disk with sync, and the middleman.
#pragma once

#include <memory>

#include "kommander/kommander.hpp"
#include "tests/bench/options.hpp"

namespace kommander::bench {

struct node_config : caf::actor_system_config {
  raft_config raft;
  explicit node_config(const bench_options& options, std::uint32_t node);
};

/// Applies `options.threads`, after `setup`.
void set_threads(caf::actor_system_config& config, const bench_options& options);

/// Returns a state machine that accepts each entry.
state_machine spawn_counter(caf::actor_system& system, const bench_options& options);

/// Creates certificates for three nodes in a subdirectory, and sets the option.
void make_certificates(bench_options& options);

/// Returns a description of the protection of connections between nodes.
std::string security_of(const bench_options& options);

/// Returns the log of a node, at `path` unless it is in memory.
wal_factory log_of(const bench_options& options, const std::string& path);

/// Returns the nodes 1, 2 and 3 at the ports of `options`.
static_discovery three_members(const bench_options& options);

/// Starts node `node` of three in this process with the middleman. If this fails, prints the error and returns an
/// invalid handle.
raft_actor start_node(caf::actor_system& system, const raft_config& config, const bench_options& options,
                      std::uint32_t node);

/// Runs a node until this process exits.
int run_node(const bench_options& options);

/// Returns the arguments with which a child process runs node `node`.
std::vector<std::string> node_arguments(const bench_options& options, std::uint32_t node, std::uint32_t partitions,
                                        bool may_lead);

/// Waits until `node` knows `leader` as the leader of all partitions. Prints an error and returns false if it does not
/// within a minute.
bool wait_until_leader(caf::actor_system& system, const raft_actor& node, std::uint32_t partitions,
                       raft_id leader = raft_id{1});

} // namespace kommander::bench
