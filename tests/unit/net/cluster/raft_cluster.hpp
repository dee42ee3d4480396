/// Whole nodes over real sockets in one process: three actor systems, logs on disk, and the applied entries of each.
#pragma once

#include <array>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "kommander/kommander.hpp"
#include "net/middleman/socket_limits.hpp"
#include "tests/support/cluster/journal.hpp"
#include "tests/support/temporary_directory.hpp"

#include <caf/io/all.hpp>

namespace kommander::test {

/// Nodes 1, 2 and 3, at an address that only this process uses, with one partition.
class raft_cluster {
public:
  /// Security settings of node `id`.
  using security_maker = std::function<security_config(std::uint64_t id)>;

  explicit raft_cluster(const security_maker& security);
  ~raft_cluster();
  raft_cluster(const raft_cluster&) = delete;
  raft_cluster& operator=(const raft_cluster&) = delete;

  /// Changes CAF's configuration of each node, after `setup`. May be empty.
  std::function<void(caf::actor_system_config&)> adjust;

  /// Makes node `from` look for node `to` at `where`. Call it before `from` starts.
  void detour(std::uint64_t from, std::uint64_t to, endpoint where);

  /// Starts a node. Returns the error; empty: it runs.
  std::string start(std::uint64_t id);

  /// Starts all nodes. Returns the first error; empty: all run.
  std::string start_all();

  void stop(std::uint64_t id);

  /// Proposes the next `n` entries in turn to the present leader, each once. Returns false if this takes too long.
  bool commit(std::size_t n);

  /// Waits until each running node has applied all entries of `commit`. Returns the error of a node: an
  /// entry that is missing, doubled, altered or was never proposed. Empty: there is no error.
  std::string verdict();

  [[nodiscard]] endpoint raft_address(std::uint64_t id) const;
  [[nodiscard]] endpoint client_address(std::uint64_t id) const;

  net::socket_counters& counters(std::uint64_t id);

  static std::string cluster_id() {
    return "net-cluster";
  }

  /// Returns the term of partition 1 that this node knows.
  std::uint64_t term(std::uint64_t id);

private:
  struct node_config : caf::actor_system_config {
    explicit node_config(raft_config settings);
    raft_config raft;
  };

  struct member {
    raft_config settings;
    std::vector<node_info> others; ///< Nodes that it knows, itself included.
    std::string log;
    std::unique_ptr<node_config> config;
    std::unique_ptr<caf::actor_system> system;
    raft_actor handle;
    cluster_test::journal_ptr applied;
  };

  member& of(std::uint64_t id) {
    return nodes_.at(id - 1);
  }

  [[nodiscard]] const member& of(std::uint64_t id) const {
    return nodes_.at(id - 1);
  }

  bool commit_one(const propose& x);

  temporary_directory directory_{true};
  std::array<member, 3> nodes_;
  std::size_t committed_ = 0;
};

} // namespace kommander::test
