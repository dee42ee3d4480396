/// Three processes of kommander-server or of etcd, with their default settings. Free of CAF.
#pragma once

#include <sys/types.h>

#include "tests/bench/store/sender.hpp"

namespace kommander::bench {

enum class way : std::uint8_t {
  library, ///< With etcd: gRPC.
  http,
  https, ///< The nodes also use TLS with each other.
};

struct system_plan {
  std::string program;
  std::string directory; ///< Data directory, deleted with the system.
  way access = way::library;
  std::chrono::milliseconds round_trip{0}; ///< Added round-trip time between two nodes.
  std::uint32_t partitions = 1;
};

/// The functions throw `std::runtime_error` if a server has ended, or does not become ready.
class store_system {
public:
  virtual ~store_system() = default;

  /// Returns the number of the node that leads, from 0. With several partitions: that of the first one.
  virtual std::size_t leader() = 0;

  [[nodiscard]] virtual pid_t process(std::size_t node) const = 0;

  /// Returns a sender to the leader.
  virtual std::unique_ptr<sender> connect(std::size_t connections) = 0;

  /// Replaces the state of a follower by a snapshot, and waits for its end. Only for kommander-server.
  virtual void reseed_follower() = 0;
};

std::unique_ptr<store_system> start_servers(const system_plan& plan);
std::unique_ptr<store_system> start_etcd(const system_plan& plan);

/// Returns the path of etcd. Empty: no directory of PATH has it.
std::string find_etcd();

} // namespace kommander::bench
