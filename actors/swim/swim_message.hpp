/// Messages between failure detectors, and their encoding as the body of a `node_gossip`. Pure.
///
/// A body consists of the version (one byte), the kind (one byte), the sender's own state, gossip updates, and
/// kind-specific fields. It omits the sender, which the transport knows and verifies.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "actors/swim/liveness.hpp"
#include "kommander/types.hpp"

namespace kommander {

/// Highest valid incarnation. The headroom lets a node refute an update with a higher one.
inline constexpr std::uint64_t incarnation_max = std::uint64_t{1} << 62;

/// A member's state as gossiped by other nodes. The higher incarnation wins; on a tie, the worse state does.
struct gossip_update {
  raft_id subject;
  liveness state = liveness::alive;
  std::uint64_t incarnation = 0; ///< Incarnation of the subject.
  raft_id accuser;               ///< Node that got no response from the subject. 0 if the subject is alive.

  friend bool operator==(const gossip_update&, const gossip_update&) = default;
};

/// Maximum size of an encoded update: two ids, a state and an incarnation.
inline constexpr std::size_t gossip_update_bytes_max = 8 + 1 + 10 + 8;

/// The values are part of the wire format.
enum class swim_kind : std::uint8_t {
  ping = 0,         ///< Requests an `ack`.
  ack = 1,          ///< Response to a ping.
  ping_request = 2, ///< Requests a ping of `subject`, then an `indirect_ack`, or a `nack` after `timeout`.
  indirect_ack = 3, ///< `subject` has responded. The first update is its own state.
  nack = 4,         ///< No response from `subject` yet, but the helper works (Lifeguard, section IV-A).
  gossip = 5,       ///< Carries only updates.
  sync = 6,         ///< The sender's full member list. Requests a `sync_reply`.
  sync_reply = 7,   ///< The full member list, in response to a `sync`.
  roster = 8,       ///< Committed roster, for a node that has an older one.
};

struct swim_message {
  swim_kind kind = swim_kind::gossip;
  std::uint64_t incarnation = 0;    ///< Incarnation of the sender.
  std::uint64_t roster_version = 0; ///< Version of the sender's roster.
  std::vector<gossip_update> updates;

  std::uint64_t probe = 0;              ///< Probe number, for the kinds `ping` through `nack`.
  raft_id subject;                      ///< For `ping_request`, `indirect_ack` and `nack`.
  std::chrono::milliseconds timeout{0}; ///< For `ping_request`: time until a nack.
  bytes roster;                         ///< For `roster`.

  friend bool operator==(const swim_message&, const swim_message&) = default;
};

bytes encode(const swim_message& message);

/// Parses a message. Unset if the body is invalid.
std::optional<swim_message> decode_swim_message(const bytes& body);

} // namespace kommander
