/// Links to remote nodes over the middleman, and the probe that discovers a node's id.
#pragma once

#include "kommander/transport.hpp"
#include "net/codec/frame.hpp"
#include "net/discovery/resolve.hpp"
#include "net/middleman/gateway.hpp"
#include "net/middleman/port.hpp"

namespace kommander::net {

/// Sent by the link to itself a few times per second, to acknowledge frames, send keepalives and detect a silent peer.
struct tick_link {};

/// Sent by the link to itself when the reconnect backoff expires.
struct redial_link {};

/// Sent by the link to itself, `reconnect_grace` after its connection was closed.
struct reconnect_overdue {
  std::uint64_t connects = 0; ///< `link_status::connects` when it was closed.
};

/// Sent by the link to itself on a frame's first message. Messages that arrive in the meantime join the same frame.
struct flush_link {};

/// Sent by the network thread: part of a frame has arrived, so the peer is not silent.
struct frame_arriving {};

/// A `peer_link` that also accepts messages from its gateway and from itself.
using peer_link_actor = cafx::extended<peer_link, void(frame), void(tick_link), void(redial_link), void(flush_link),
                                       void(frame_arriving), void(reconnect_overdue)>;

struct link_settings {
  transport_context context;
  node_info peer;
  bool dials = false; ///< True if this node connects to the peer. Otherwise it waits for the peer's connection.
  network_access access;
  caf::strong_actor_ptr gateway;
  socket_limits_ptr limits;
  resolver look_up = resolve;
};

/// Spawns the link and attaches it to the gateway. docs/internals/link-protocol.md describes its connections.
peer_link spawn_peer_link(caf::actor_system& system, link_settings settings);

/// Calls `callback` once, on any thread, with the id of the node at `settings.peer.address`, or 0 if no node responds
/// in time. Ignores `settings.peer.id` and `settings.dials`.
void spawn_id_probe(caf::actor_system& system, link_settings settings, std::function<void(raft_id)> callback);

/// Creates a middleman transport with a custom resolver. Peer names are resolved on dedicated threads, and this node's
/// own name on the thread that starts the transport.
transport_ptr make_middleman_transport(resolver look_up);

/// How long a peer may be silent. Every node sends at least one frame per `keepalive_interval`.
inline constexpr std::chrono::milliseconds link_timeout{5000};
inline constexpr std::chrono::milliseconds keepalive_interval{1000};
inline constexpr std::chrono::milliseconds link_tick{250};

/// After this silence, a link counts as stalled. The peer sends a keepalive at the first tick after its interval.
inline constexpr std::chrono::milliseconds keepalive_overdue = keepalive_interval + 2 * link_tick;

/// How long a closed connection may stay down before the link reports a disconnect. It covers three attempts to
/// reconnect. Counting refused attempts would not do: only one side dials, a proxy accepts for a dead process, and the
/// address of a dead container may not respond at all.
inline constexpr std::chrono::milliseconds reconnect_grace{200};

/// How long a peer must be silent before another process with its name may replace it.
inline constexpr std::chrono::milliseconds takeover_timeout{3000};
static_assert(2 * (keepalive_interval + link_tick) < std::min(link_timeout, takeover_timeout),
              "one late keepalive must not cost a peer its link");

/// How long a link must be down before a warning is logged.
inline constexpr std::chrono::seconds down_warning_delay{5};

/// How long a link must be down before the passive side dials too.
inline constexpr std::chrono::seconds passive_dial_delay{1};

/// Minimum time between log lines about the same persistent problem.
inline constexpr std::chrono::minutes problem_log_interval{1};

/// Maximum number of distinct rejections logged in that interval.
inline constexpr std::size_t logged_rejections_max = 4;

/// Number of messages at which the link flushes without waiting for `flush_link`.
inline constexpr std::size_t batched_messages_max = 512;

/// Returns the name of a node, for the log.
inline std::string name_of(const link_settings& settings, raft_id id) {
  return settings.context.name_of ? settings.context.name_of(id) : "node " + to_string(id);
}

/// Returns the peer's name and address, for the log.
inline std::string describe(const link_settings& settings) {
  return name_of(settings, settings.peer.id) + " at " + to_string(settings.peer.address);
}

} // namespace kommander::net

KOMMANDER_LOCAL_MESSAGE(20'510, kommander::net::tick_link)
KOMMANDER_LOCAL_MESSAGE(20'511, kommander::net::redial_link)
KOMMANDER_LOCAL_MESSAGE(20'512, kommander::net::flush_link)
KOMMANDER_LOCAL_MESSAGE(20'513, kommander::net::frame_arriving)
KOMMANDER_LOCAL_MESSAGE(20'516, kommander::net::reconnect_overdue)
