/// Three servers with their network and their disks, and the means of an operator to reach them.
#pragma once

#include "tests/process/harness/program.hpp"
#include "tests/process/harness/small_disk.hpp"
#include "tests/process/soak/plan.hpp"

#include <deque>

namespace soak {

using process_test::cluster;

/// Servers, and connections to their client ports.
class servers : public cluster {
public:
  servers(const process_test::cluster_options& options, std::vector<std::uint16_t> http_ports);

  /// Returns the nodes that must run.
  [[nodiscard]] std::vector<std::size_t> started();

  /// Returns the handle of a node, which is null if the node does not respond.
  kommander::raft_actor handle(caf::actor_system& system, std::size_t node);

  /// Lets `handle` connect again. A lost connection never responds.
  void disconnect(std::size_t node) {
    handles_.erase(node);
  }

  [[nodiscard]] kommander::endpoint http_endpoint(std::size_t node) const {
    return {client_address(node).host, http_ports_[node]};
  }

  /// Returns the status of a request to the HTTP port. 0: no response.
  [[nodiscard]] int http_status(std::size_t node, const std::string& path) const;

  [[nodiscard]] kommander::client_config reach() const;

private:
  std::vector<std::uint16_t> http_ports_;
  std::map<std::size_t, kommander::raft_actor> handles_;
};

/// Returns servers with the store, which are not started yet. `net`: null for loopback.
std::unique_ptr<servers> make_servers(const plan& run, std::size_t nodes, const process_test::network* net);

/// Setting `history_bytes_max` of the servers: the watches of the writers are never further behind.
inline constexpr std::uint64_t history_bytes = 2 * mebibyte;

/// Returns the setting `compact_every_bytes` of the servers.
std::uint64_t compaction_bytes(const plan& run);

/// The thread that creates a site enters its namespaces, and passes them on to its later threads.
class site {
public:
  static constexpr std::size_t size = 3;

  struct config : caf::actor_system_config {
    config();
  };

  explicit site(const plan& run);
  ~site();

  servers& nodes() noexcept {
    return *nodes_;
  }

  caf::actor_system& system() noexcept {
    return *system_;
  }

  /// The nodes use loopback if it has a `problem`.
  process_test::network& net() noexcept {
    return net_;
  }

  /// Returns the reason why the nodes have no disks of their own. Empty: they have.
  [[nodiscard]] const std::string& disk_problem() const noexcept {
    return disk_problem_;
  }

  process_test::small_disk& disk(std::size_t node) {
    return disks_.at(node);
  }

private:
  process_test::network net_{size};
  config config_;
  std::unique_ptr<caf::actor_system> system_;
  std::unique_ptr<servers> nodes_;
  std::deque<process_test::small_disk> disks_;
  std::string disk_problem_;
};

/// Returns the space that the files in a directory take on their disk.
std::uint64_t bytes_on_disk(const std::string& directory);

} // namespace soak
