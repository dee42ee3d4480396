/// Encoding of a `node_status` that another node has requested.
#pragma once

#include <optional>

#include "kommander/detail/formats.hpp"
#include "kommander/messages.hpp"
#include "kommander/types.hpp"

namespace kommander {

/// Omits the addresses and names of leaders, which each node knows.
/// Leaves out the fields that are newer than `format`.
bytes encode(const node_status& what, std::uint8_t format = format_max());

/// Unset if the content is invalid.
std::optional<node_status> decode_node_status(const bytes& content);

} // namespace kommander
