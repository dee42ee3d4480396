/// Node-to-node communication: the transport interface and its TCP implementation.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "kommander/config.hpp"
#include "kommander/detail/caf_compat.hpp"
#include "kommander/detail/formats.hpp"
#include "kommander/detail/raft_message.hpp"
#include "kommander/status.hpp"
#include "kommander/types.hpp"

namespace kommander {

/// Messages from any partition for the link's peer. Process-local.
struct link_send {
  std::vector<raft_message> messages; ///< In send order.
};

/// Changes the address of the link's peer.
struct link_retarget {
  endpoint address;               ///< New address of the peer's Raft port.
  bool introduces_itself = false; ///< Makes this side always dial; see `transport::open_link`. Cannot be undone.
};

/// Asks a link for its `link_status`.
struct get_link_status {};

/// State of the connection to a peer.
struct link_status {
  raft_id peer;                       ///< Node at the other end.
  bool connected = false;             ///< True while the connection is open.
  std::uint64_t queued_bytes = 0;     ///< Bytes waiting for space in the send window.
  std::uint64_t unacked_bytes = 0;    ///< Bytes sent but not yet acknowledged by the peer.
  std::uint64_t dropped_messages = 0; ///< Dropped while disconnected or full; Raft retransmits them.
  std::uint64_t frames_sent = 0;      ///< Number of sent frames.
  std::uint64_t frames_received = 0;  ///< Number of received frames.
  std::uint64_t frames_rejected = 0;  ///< From an earlier connection, out of order or malformed.
  std::uint64_t connects = 0;         ///< Number of successful connections.
  std::uint64_t sent_bytes = 0;       ///< Bytes of all sent messages.
  std::uint64_t received_bytes = 0;   ///< Bytes of all received messages.
  /// Why the last connection failed even though the peer was reachable, such as a bad certificate. Otherwise empty.
  std::string rejection = {};
  /// True if the connection is open, but the peer's keepalive is overdue. Forwarded requests then take another path.
  bool stalled = false;
};

/// The connection to one remote node. It multiplexes all partitions, bounds queued and unacknowledged bytes, and
/// reconnects automatically. Messages that cannot be sent in time are counted and dropped, since Raft retransmits. It
/// never blocks senders or reports errors to them. Send an exit message to close it.
///
/// There is one link per node, regardless of its disk. A message addressed to a specific disk number is dropped unless
/// the connected peer has that disk.
using peer_link = cafx::typed<void(link_send), void(link_retarget), link_status(get_link_status)>;

/// Encodes messages for a custom transport. Take `format` from the receiver's `peer_identity`.
bytes pack_messages(const std::vector<raft_message>& messages, std::uint8_t format = 1);

/// Decodes the output of one `pack_messages` call, up to 16,384 messages. `from` and `to` are the link's nodes,
/// including their disk numbers. An error gives the offset of the first invalid byte.
failure_or<std::vector<raft_message>> unpack_messages(const bytes& packed, raft_id from, raft_id to);

/// Receives a peer's messages in send order. Runs in the link's handler and must not block. The transport has already
/// verified the sender and receiver, including their disk numbers.
///
/// A call without messages reports that the peer's process has probably ended. Requests in flight to it then fail, and
/// its partitions elect new leaders without a timeout if a majority agrees. Such reports are optional, and may be wrong.
using message_sink = std::function<void(raft_id from, std::vector<raft_message>&& messages)>;

/// Called when a node announces its id and address, even if there is no link to it. Runs on any thread and must not
/// block. For unknown nodes, it is limited to a few calls per second.
using introduction_sink = std::function<void(const node_info& peer)>;

/// A peer's process start, as reported in the identity on its last connection.
struct known_start {
  std::uint64_t number = 0;   ///< Start counter, from 1.
  std::uint64_t value = 0;    ///< Random nonce of this start.
  std::uint64_t renewals = 0; ///< How often its start record has been renewed.

  friend bool operator==(const known_start&, const known_start&) = default;
};

/// The latest known start of each peer.
using known_starts = std::map<raft_id, known_start>;

/// Maximum length of `machine_handle::name`.
inline constexpr std::size_t machine_name_bytes_max = 64;

/// The identity that a node presents, along with its name, when a connection opens.
struct peer_identity {
  raft_id node;              ///< Node id including the disk number, or 0 if it has none.
  std::uint64_t cluster = 0; ///< Random cluster id, or 0 if it is not in a cluster yet.
  std::uint64_t start = 0;   ///< Start counter, which increases with each start from this disk. 0 if unknown.
  /// Nonces of up to 64 recent starts from this disk, newest first.
  std::vector<std::uint64_t> start_values = {};
  /// For each of those starts, how often the node renewed its start record.
  std::vector<std::uint64_t> renewals = {};
  std::uint8_t format = peer_format_min; ///< Newest wire and disk format that the node's release can read.
  known_starts known = {};               ///< Its peers' starts. Links resend the identity when one of them restarts.
  std::uint32_t machine_version = 1;     ///< Version of the node's state machine.
  std::string machine_name = {};         ///< Its `machine_handle::name`.

  friend bool operator==(const peer_identity&, const peer_identity&) = default;
};

/// Information about the node that uses a transport.
struct transport_context {
  node_info self;               ///< Advertised address. Port 0 picks a free port.
  std::string listen_host;      ///< Host to listen on. Defaults to that of `self`.
  std::string node_name;        ///< Name of this node.
  std::string cluster_id;       ///< Nodes of other clusters are rejected.
  message_sink deliver;         ///< Receives all messages for this node.
  introduction_sink introduced; ///< Notified when a node announces itself. Optional.
  /// Returns this node's identity. Optional, and may be called on any thread, as may the five callbacks below.
  std::function<peer_identity()> identity;
  /// Returns the reason to reject a peer, or an empty string to accept it. Optional.
  std::function<std::string(const peer_identity& peer, const endpoint& address)> check_peer;
  /// Returns whether this node id and disk is a member. A member takes over the link from a connected non-member with
  /// the same name. Optional.
  std::function<bool(raft_id node)> is_member;
  /// Returns whether a connected process must be dropped because a member has seen another start from its disk.
  /// Optional.
  std::function<bool(raft_id node)> is_superseded;
  /// Returns a node's display name, or its number. Optional.
  std::function<std::string(raft_id node)> name_of;
  /// Called when a peer rejects this node. Must not block. Optional.
  std::function<void(const std::string& reason)> rejected;
  /// A connected peer must renew its start record within this time, or a later start from its disk replaces it.
  std::chrono::milliseconds renewal_time_max{150'000};
  std::size_t frame_bytes_max = std::size_t{1} << 20; ///< Maximum size of a frame's body.
  /// Maximum message size across all frames. Independent of settings, so every node can receive every entry.
  std::size_t message_bytes_max = std::size_t{128} << 20;
  std::size_t link_window_bytes = node_limits{}.link_window_bytes; ///< Maximum unacknowledged bytes per peer.
  /// Capacity in bytes of each of the two queues per peer: one for entries, and one for large responses.
  std::size_t link_queue_bytes = std::size_t{32} << 20;
  security_config security;          ///< How connections are authenticated.
  std::size_t connections_max = 256; ///< Maximum accepted connections.
  /// Rate limit on failed handshakes per address, with authentication. Bursts may be four times as large.
  std::uint32_t handshakes_per_second = 50;
  std::chrono::milliseconds connect_timeout{2000};      ///< Timeout of one connection attempt.
  std::chrono::milliseconds handshake_timeout{3000};    ///< Time allowed for authentication.
  std::chrono::milliseconds reconnect_backoff_min{20};  ///< Minimum delay between connection attempts.
  std::chrono::milliseconds reconnect_backoff_max{400}; ///< Maximum delay between connection attempts.
};

/// A certificate's validity period, in seconds relative to now.
struct certificate_validity {
  std::int64_t begin = 0;   ///< Negative if the certificate is already valid.
  std::int64_t end = 0;     ///< Negative if it has expired. Equals `begin` if there is no certificate.
  std::string problem = {}; ///< Why reloading the certificate failed, if it did.
};

/// Carries messages between nodes. It is called by the thread that runs `spawn_raft` and by the raft actor, never
/// concurrently. No function may wait for the network.
class transport {
public:
  virtual ~transport() = default;

  /// Starts listening and returns the bound address. Fails if the port is in use.
  virtual failure_or<endpoint> start(caf::actor_system& system, transport_context context) = 0;

  /// Opens the link to `peer`; call it once per peer, after `start`. Between members that know each other, only one
  /// side dials. A node unknown to the peer sets `introduces_itself` and always dials.
  virtual peer_link open_link(const node_info& peer, bool introduces_itself = false) = 0;

  /// Stops listening and closes all connections without waiting. The owner of the links must stop those.
  virtual void stop() = 0;

  /// Asks the node at `where` for its id over a separate connection, and calls `on_identified` once, on any thread. The
  /// id is 0 if no node of this cluster responds within a few seconds or it is already connected. The default
  /// implementation always reports 0. Thread-safe.
  virtual void identify(const endpoint& where, std::function<void(raft_id)> on_identified);

  /// Returns the validity of this node's certificate, for the diagnosis. The default implementation reports none.
  virtual certificate_validity own_certificate() {
    return {};
  }
};

/// Shared handle of a transport, for `raft_parts::transport`.
using transport_ptr = std::shared_ptr<transport>;

/// Returns the TCP transport, built on CAF's middleman; see net/README.md. Requires `kommander::setup`. An actor system
/// can run only one such node at a time, so give each node its own system.
transport_ptr middleman_transport();

} // namespace kommander

KOMMANDER_LOCAL_MESSAGE(20'260, kommander::link_send)
KOMMANDER_LOCAL_MESSAGE(20'261, kommander::link_retarget)
KOMMANDER_LOCAL_MESSAGE(20'262, kommander::get_link_status)
KOMMANDER_LOCAL_MESSAGE(20'263, kommander::link_status)
