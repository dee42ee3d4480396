#include "actors/common/refused_connections.hpp"

#include "net/middleman/system_module.hpp"

namespace kommander {

refusal_counts refused_connections(caf::actor_system& system) {
  auto state = net::state_of(system);
  if (!state)
    return {};
  const auto& counters = state->counters;
  return {{"authentication", counters.unproved.load()},
          {"full", counters.turned_away.load()},
          {"malformed", counters.broken_packets.load()},
          {"throttled", counters.throttled.load()},
          {"timeout", counters.handshake_timeouts.load()}};
}

} // namespace kommander
