/// Wire encoding of `node_status`, for status requests between nodes.
#pragma once

#include <optional>

#include "kommander/detail/formats.hpp"
#include "kommander/messages.hpp"
#include "kommander/types.hpp"

namespace kommander {

/// Omits leader addresses and names, which every node knows, and fields newer than `format`.
bytes encode(const node_status& node, std::uint8_t format = format_max());

/// Unset if the content is invalid.
std::optional<node_status> decode_node_status(const bytes& content);

} // namespace kommander
