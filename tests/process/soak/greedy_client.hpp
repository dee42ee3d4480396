/// A client that asks for far more than it reads, at both ports of each server.
#pragma once

#include "kommander/kv.hpp"
#include "tests/process/harness/port.hpp"
#include "tests/process/soak/site.hpp"

#include <atomic>
#include <thread>

namespace soak {

namespace kv = kommander::kv;

/// Runs from construction to destruction. It has an actor system of its own, so it shares no connection with the writers.
class greedy_client {
public:
  /// `key` should have a large value.
  greedy_client(const servers& nodes, const std::string& key);
  ~greedy_client();

  /// Returns the number of reads at the client port that have ended, with a value or a rejection.
  [[nodiscard]] std::uint64_t completed() const noexcept {
    return completed_;
  }

private:
  std::atomic<std::uint64_t> completed_{0};
  site::config config_;
  caf::actor_system system_{config_};
  kommander::client_actor client_;
  std::vector<process_test::descriptor> unread_; ///< HTTP connections with responses that nobody reads.
  std::jthread reader_;
};

} // namespace soak
