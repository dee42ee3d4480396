/// Steps of an operator, as docs/operations/ has them, and the checks between events. Each step waits for its
/// end, and throws if the end does not come.
#pragma once

#include "tests/process/soak/observer.hpp"

namespace soak {

class handbook {
public:
  handbook(const plan& run, site& place, load& clients, observer& watch)
    : run_{run},
      place_{place},
      clients_{clients},
      watch_{watch} {}

  // -- kommanderctl -------------------------------------------------------------------------------------------------

  process_test::finished_program ctl(const std::vector<std::string>& words);

  /// Runs a command that must succeed.
  void require(const std::vector<std::string>& words);

  /// Retries a command until it has this exit status.
  void await_status(int status, const std::vector<std::string>& words);

  // -- servers ------------------------------------------------------------------------------------------------------

  /// Bootstraps the cluster and starts the writers.
  void found_cluster();

  void start(std::size_t node);
  void stop(std::size_t node);
  void await_ready(std::size_t node);

  /// Waits until `asked` reports this finding. `about` unset: for any node.
  void await_finding(std::size_t asked, kommander::finding_code code, std::optional<std::size_t> about = {});

  /// Waits until each writer has another acknowledged write.
  void await_writes();

  /// Waits until a node has applied all entries that are committed now.
  void await_catch_up(std::size_t node);

  /// Waits until the cluster is as before a fault: ready nodes, writes, short logs, and no findings.
  void await_health();

  // -- data ---------------------------------------------------------------------------------------------------------

  /// Compares a key group on a replica with the writes. The replica must have all writes up to `wanted`.
  void compare(servers& nodes, std::size_t node, const writer& directory, kv::revision wanted);

  /// Compares all key groups of small values on each node, and with `files` also the files.
  void compare_replicas(bool files);

  /// Returns the number of values that `compare` has read.
  [[nodiscard]] std::uint64_t compared() const noexcept {
    return compared_;
  }

private:
  bool has_short_logs(std::size_t node);

  const plan& run_;
  site& place_;
  load& clients_;
  observer& watch_;
  std::uint64_t compared_ = 0;
};

} // namespace soak
