#include "actors/common/rejected_connections.hpp"

#include "net/middleman/system_module.hpp"

namespace kommander {

rejection_counts rejected_connections(caf::actor_system& system) {
  auto state = net::state_of(system);
  if (!state)
    return {};
  const auto& counters = state->counters;
  return {{"authentication", counters.auth_failures.load()},
          {"full", counters.rejected_full.load()},
          {"malformed", counters.malformed_packets.load()},
          {"throttled", counters.throttled.load()},
          {"timeout", counters.handshake_timeouts.load()}};
}

} // namespace kommander
