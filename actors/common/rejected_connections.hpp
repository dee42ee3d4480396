/// Network counters for a node's metrics.
#pragma once

#include <cstdint>
#include <map>
#include <string_view>

#include <caf/fwd.hpp>

namespace kommander {

/// Connection counts by rejection reason.
using rejection_counts = std::map<std::string_view, std::uint64_t>;

/// Returns the peer and client connections that `system` has rejected. Empty if it has no networking.
rejection_counts rejected_connections(caf::actor_system& system);

} // namespace kommander
