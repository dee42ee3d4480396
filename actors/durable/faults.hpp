/// The ids that link a reported problem to its cause, which another node may report; see `reported_problem::faults`.
#pragma once

#include <string>

#include "actors/durable/protocol.hpp"

namespace kommander::durable {

/// The comments give the names that identify a fault. Nodes of different releases compare the ids, so only append.
enum class fault_kind : char {
  suspended_type,      ///< Actor type.
  suspended_handler,   ///< Actor type and message.
  suspended_actor,     ///< Actor type and name.
  unnamed_suspensions, ///< Actor type, which has more suspended actors than a report names.
  stopped_receivers,   ///< Actor type, which is suspended or has a suspended handler.
  handler_incident,    ///< Actor type and message, whose hang or crash has suspended an actor.
  failing_handler,     ///< Actor type and message.
  hung_effect,         ///< Effect type.
  failing_effect,      ///< Effect type.
  blocked_channels,    ///< Types of the sender and the receiver.
  blocked_timers,      ///< Actor type.
  newer_states,
  outdated_release,
  paused_cluster,
};

inline std::uint64_t fault_id(fault_kind kind, const std::string& first = {}, const std::string& second = {}) {
  return hash64(static_cast<char>(kind) + first + '\0' + second);
}

/// Returns the faults that can make a receiver's leader hold back a message.
inline std::vector<std::uint64_t> causes_of_blocking(const durable_id& receiver, const std::string& message) {
  return {fault_id(fault_kind::suspended_actor, receiver.type, receiver.name),
          fault_id(fault_kind::suspended_type, receiver.type),
          fault_id(fault_kind::suspended_handler, receiver.type, message),
          fault_id(fault_kind::unnamed_suspensions, receiver.type),
          fault_id(fault_kind::outdated_release),
          fault_id(fault_kind::paused_cluster)};
}

} // namespace kommander::durable
