/// Wire encoding of Raft messages: packed, versioned and independent of CAF.
///
/// A body is a format number (kommander/detail/formats.hpp) followed by messages, each with kind, partition, term and
/// its own fields (kommander/detail/encoding.hpp). Sender and receiver come from the link, so a body cannot forge them.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "kommander/detail/formats.hpp"
#include "kommander/detail/raft_message.hpp"
#include "kommander/status.hpp"
#include "kommander/types.hpp"
#include "net/codec/body_budget.hpp"

namespace kommander::net {

/// Limit on messages per body. The shortest message is three bytes on the wire, but much larger once decoded.
inline constexpr std::size_t messages_per_body_max = 16384;

/// Appends a message of at most `message.weight()` bytes, preceded by the format number if `body` is empty. Omits
/// fields that the format does not support.
void encode_message(std::string& body, const raft_message& message, std::uint8_t format = format_max());

/// Decodes a complete body; an error gives the offset of the first invalid byte. Payloads are slices of `body`, but are
/// copied if they are a small part of it and `budget` is exhausted, so that a cached entry cannot pin a large body.
failure_or<std::vector<raft_message>> decode_messages(const bytes& body, raft_id from, raft_id to,
                                                      body_budget* budget = nullptr);

} // namespace kommander::net
