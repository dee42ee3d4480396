/// Limits and counters of the library's sockets.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>

#include <caf/fwd.hpp>

#include "net/middleman/client_account.hpp"
#include "net/security/credentials.hpp"
#include "net/security/local_users.hpp"
#include "net/security/security_layer.hpp"

namespace kommander::net {

/// Role of the process at the other end. CAF sees one process as a different node in each role, so that its connections
/// for different purposes never replace each other.
enum class peer_role : std::uint8_t { node, client, server };

/// The actor that receives one client's requests in place of the published actor.
struct request_receiver {
  std::uint64_t id = 0;      ///< Its id in CAF's registry. 0: there is none.
  std::function<void()> end; ///< Called after the last request.
  std::shared_ptr<client_account> account = {};
};

/// Limits for the connections of one port, or for a dialed connection. Constant once a socket uses them.
struct socket_limits {
  peer_role peers = peer_role::node;
  std::size_t payload_bytes_max = std::size_t{1} << 20; ///< Maximum size of a message in CAF's wire format.
  std::size_t unsent_bytes_max = std::size_t{32} << 20; ///< A larger send backlog closes the connection.
  std::size_t connections_max = 256;                    ///< Maximum connections per port.
  std::chrono::milliseconds handshake_timeout{3000};    ///< Time limit for CAF's handshake.
  std::chrono::milliseconds idle_timeout{0};            ///< Maximum silence of a peer. 0: unlimited.
  std::chrono::milliseconds takeover_timeout{3000};     ///< Silence after which another process can replace a node.
  std::uint64_t destination = 0;                        ///< The only actor that accepts messages. 0: none.
  bool any_destination = false;                         ///< Accept responses addressed to any actor.
  std::set<std::string, std::less<>> content_types;     ///< Accepted message types.
  bool requires_authentication = false; ///< True if the layer must have authenticated the sender of each frame.

  admission_ptr resources; ///< Client port: replaces `connections_max` and `unsent_bytes_max`.
  /// Client port: spawns a connection's receiver on its first request. `close` closes the connection, and may be called
  /// from any thread.
  std::function<request_receiver(presented_credentials proof, std::function<void()> close)> admit;
  std::string token;   ///< Client: token that precedes its handshake. Empty: none.
  std::string purpose; ///< Client: port and credential. Only connections with equal values replace each other.

  // Before the peer is authenticated.
  std::shared_ptr<const local_users> users;  ///< Null: any user of this machine may connect.
  layer_factory_ptr layers;                  ///< Protection of each connection. Null: none.
  std::size_t pre_auth_bytes_max = 64 << 10; ///< Limit on received bytes, and on held-back output.
  std::uint32_t handshakes_per_second = 50;  ///< Maximum failed handshakes per address and port.
  std::uint32_t handshake_burst = 200;       ///< Maximum failed handshakes at once, per address and port.
};

using socket_limits_ptr = std::shared_ptr<const socket_limits>;

/// Counters per actor system, for tests and for diagnosing connection problems.
struct socket_counters {
  std::atomic<std::uint64_t> accepted{0};
  std::atomic<std::uint64_t> peak_accepted{0};     ///< Peak number of concurrent connections on one port.
  std::atomic<std::uint64_t> rejected_full{0};     ///< Connections closed because the port was full.
  std::atomic<std::uint64_t> malformed_packets{0}; ///< Connections closed because of an invalid packet.
  std::atomic<std::uint64_t> dropped_packets{0};   ///< Valid packets that are not allowed at this port.
  std::atomic<std::uint64_t> rejected_frames{0};   ///< Frames that the gateway has rejected.
  std::atomic<std::uint64_t> to_broker{0};         ///< Messages that CAF's broker received from connections.
  std::atomic<std::uint64_t> from_broker{0};       ///< Messages that CAF's broker has written to connections.
  std::atomic<std::uint64_t> writes{0};            ///< Socket writes. One can carry many messages.
  std::atomic<std::uint64_t> delayed_reads{0};     ///< Reads deferred because the broker had a backlog.
  std::atomic<std::uint64_t> handshake_timeouts{0};
  std::atomic<std::uint64_t> idle_timeouts{0};
  std::atomic<std::uint64_t> overflows{0};     ///< Connections closed because the peer did not read.
  std::atomic<std::uint64_t> open{0};          ///< Current number of connections.
  std::atomic<std::uint64_t> idle{0};          ///< Accepted connections silent for a second at the last sweep.
  std::atomic<std::uint64_t> authenticated{0}; ///< Connections with an authenticated peer.
  std::atomic<std::uint64_t> auth_failures{0}; ///< Connections closed for failed authentication or tampering.
  std::atomic<std::uint64_t> throttled{0};     ///< Connections closed by the per-address rate limit.
};

} // namespace kommander::net
