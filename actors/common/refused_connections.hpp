/// Counters of the network for the metrics of a node.
#pragma once

#include <cstdint>
#include <map>
#include <string_view>

#include <caf/fwd.hpp>

namespace kommander {

/// Numbers of connections by the reason of their refusal.
using refusal_counts = std::map<std::string_view, std::uint64_t>;

/// Returns the connections of nodes and clients that `system` has refused. Empty: it has no network.
refusal_counts refused_connections(caf::actor_system& system);

} // namespace kommander
