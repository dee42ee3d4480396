/// Network state that exists once per actor system.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "kommander/config.hpp"
#include "kommander/detail/caf_compat.hpp"
#include "net/log.hpp"
#include "net/middleman/socket_limits.hpp"

namespace kommander::net {

class scribe;

/// Open connections of an actor system, oldest first. Only for the middleman's thread.
class connection_table {
public:
  void add(scribe* connection);
  void remove(scribe* connection);

  /// Returns false if another connection to `peer` has received data recently. In that case `candidate` belongs to a
  /// different process that uses the peer's name.
  [[nodiscard]] bool may_introduce(const caf::node_id& peer, const scribe* candidate) const;

  /// Closes the connections to `peer`, keeping the newest unless `all` is set.
  void disconnect(const caf::node_id& peer, bool all);

  /// True if a part of a packet from `peer` has arrived within `time`.
  [[nodiscard]] bool is_receiving(const caf::node_id& peer, std::chrono::milliseconds time) const;

private:
  std::vector<scribe*> connections_;
};

/// Shared with the sockets, some of which outlive their actor system for a short time.
struct network_state {
  /// The application may destroy its sinks after the actor system.
  ~network_state() {
    log->flush();
  }

  std::shared_ptr<spdlog::logger> log = network_log(); ///< Cached: a lookup could wait for a blocked sink.
  socket_counters counters;
  connection_table connections;
  log_limiter auth_failure_log;      ///< Rate limit for logging authentication failures. Middleman thread only.
  std::atomic<bool> has_node{false}; ///< True while a transport between nodes runs.
  std::atomic<bool> stopped{false};  ///< Set on actor system shutdown. The middleman is off limits from then on.
};

using network_state_ptr = std::shared_ptr<network_state>;

/// Gives each system that uses this configuration a network state and a unique node id. `raft` may be null.
void add_network_state(caf::actor_system_config& config, const raft_config* raft);

/// Returns the state of `system`, or null if `setup_network` has not prepared its configuration.
network_state_ptr state_of(caf::actor_system& system);

/// Returns a unique node id: a hash of the name (random if it is empty) plus a random number. CAF derives its own id
/// from addresses and the process id, which can be identical across containers.
caf::node_id make_unique_node_id(const std::string& name);

} // namespace kommander::net
