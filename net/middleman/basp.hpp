/// The parts of CAF's wire protocol (BASP) that differ between its versions. basp_v3.cpp implements them for CAF 0.17,
/// basp_v8.cpp for CAF 1.x.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "kommander/detail/caf_compat.hpp"

namespace kommander::net::basp {

struct dialect_traits {
  std::size_t node_id_bytes;   ///< Size of a node id, which ends with the host id.
  std::size_t stages_bytes;    ///< Size of the empty list of stages before each message.
  std::uint8_t replacing_flag; ///< Handshake flag that replaces the peer's older connection. 0: none.
  std::string_view error_type; ///< Name of the type `caf::error`.
};

extern const dialect_traits dialect;

inline constexpr std::size_t host_id_bytes = 20;

/// The prefix of a payload that carries a message.
struct message_head {
  std::string_view type; ///< Type name of the single element. Empty: no element. Anything else gets an invalid name.
  std::size_t size = 0;  ///< Bytes before the first element.
};

/// Unset: the head is incomplete, or the message has stages.
std::optional<message_head> read_message_head(std::span<const char> payload);

/// Returns the node id in `from`, or none. Only ids of a fixed size are valid.
caf::node_id read_node(caf::actor_system& system, std::span<const char> from);

/// True if this message, whose type is allowed, cannot crash the broker.
bool is_safe_for_broker(caf::actor_system& system, std::span<const char> payload);

/// Reads an error's code and category. Skips its message, which could have any type, depth and claimed length.
/// Unset: the error is truncated.
std::optional<caf::error> read_bare_error(std::span<const char> from);

/// Returns the broker of a system with a middleman.
caf::actor broker_of(caf::actor_system& system);

} // namespace kommander::net::basp
