/// Encoding of a `node_status` that another node has requested.
#pragma once

#include <optional>

#include "kommander/messages.hpp"
#include "kommander/types.hpp"

namespace kommander {

/// Omits the addresses and names of leaders, which each node knows.
bytes encode(const node_status& what);

/// Unset if the content is invalid.
std::optional<node_status> decode_node_status(const bytes& content);

} // namespace kommander
