/// Clients of a real cluster that read, write, and compare and set registers, and record the times of requests and
/// responses.
#pragma once

#include <atomic>
#include <mutex>
#include <thread>

#include "tests/process/harness/cluster.hpp"
#include "tests/support/linearizability/history.hpp"

namespace process_test {

/// Each client is a thread with one operation in progress. Writes and compare-and-sets are entries of partition 1, and
/// take effect in the order of the log. A read waits for a barrier on any node, and then reads the applied entries of
/// that node.
class register_clients {
public:
  register_clients(cluster& servers, std::size_t clients, std::uint64_t seed);
  ~register_clients();

  /// Waits for `more` completed operations. Returns false after a timeout.
  [[nodiscard]] bool await_responses(std::size_t more);

  /// Starts a node that is down. The entries that it applied before are no longer used.
  void start(std::size_t node);

  void stop();

  /// Returns the index of the last acknowledged entry. Must be called after `stop`.
  [[nodiscard]] std::uint64_t last_index() const;

  /// Returns the operations, with their responses according to `log`, the complete partition 1. Must be called after
  /// `stop`.
  [[nodiscard]] kommander::linearizability::history history(const replica& log) const;

private:
  /// Operation of one client.
  struct record {
    kommander::linearizability::operation what;
    std::uint64_t index = 0; ///< Index of the acknowledged entry. 0: none.
  };

  class one_client;

  void keep(const record& x);

  struct config : caf::actor_system_config {
    config();
  };

  cluster& servers_;
  config config_;
  caf::actor_system system_{config_};
  std::vector<std::atomic<std::uint64_t>> lives_; ///< Number of starts by node.
  std::atomic<bool> stopping_{false};
  std::atomic<std::size_t> responded_{0};
  std::atomic<std::uint64_t> last_value_{0};
  std::mutex mutex_;
  std::vector<record> all_;
  std::vector<std::thread> threads_;
};

} // namespace process_test
