/// Validates each packet of CAF's wire protocol (BASP) before the broker sees it, because the broker trusts its peers:
/// a single 32-byte packet can crash the process. No socket, no thread.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "net/middleman/basp.hpp"
#include "net/middleman/socket_limits.hpp"

namespace kommander::net {

inline constexpr std::size_t packet_header_bytes = 32;

/// Maximum size of handshakes, and of packets that monitor actors.
inline constexpr std::size_t introduction_bytes_max = 8192;

/// Maximum size of a client's token.
inline constexpr std::size_t token_bytes_max = 1024;

/// Builds the packet that carries a client's token ahead of its handshake. It is not part of CAF's protocol.
std::string token_packet(std::string_view token);

/// Counts the actor messages in a sequence of complete packets, excluding those to CAF's own servers.
std::size_t count_messages(std::span<const char> packets);

enum class packet_verdict : std::uint8_t {
  pass,       ///< Pass it to the broker.
  drop,       ///< Ignore it, and keep the connection.
  disconnect, ///< Close the connection.
};

/// Checks the packets of one connection, and tracks its handshake.
class packet_filter {
public:
  /// Called with the peer's alias after its handshake. If it returns false, the handshake is ignored.
  using peer_check = std::function<bool(const caf::node_id&)>;

  packet_filter(caf::actor_system& system, socket_limits_ptr limits, bool accepted, peer_check accept_peer);

  /// Checks a header. Returns false if the connection must be closed. Otherwise `payload_bytes` more bytes follow.
  bool on_header(std::span<const char, packet_header_bytes> header);

  [[nodiscard]] std::size_t payload_bytes() const noexcept {
    return payload_bytes_;
  }

  /// Returns the BASP version if the last header was a server handshake, otherwise 0.
  [[nodiscard]] std::uint64_t announced_version() const noexcept;

  /// Checks the payload that belongs to the last header; empty if there is none. Replaces the peer's node id by its
  /// alias, and may shorten the payload.
  packet_verdict on_payload(cafx::byte_buffer& payload);

  /// Returns the claimed sender if the last packet carried a frame.
  [[nodiscard]] std::optional<raft_id> frame_sender() const noexcept {
    return frame_sender_;
  }

  /// Moves the client's token out. Empty: it presented none.
  [[nodiscard]] std::string take_token() {
    return std::exchange(token_, {});
  }

  /// True if the last packet is a message to an actor.
  [[nodiscard]] bool is_message() const noexcept;

  /// The alias under which CAF knows the peer; none before the handshake. It is derived from the peer's node id and
  /// `socket_limits::peers`, and differs from the peer's node id on the application's own connections. On a client
  /// port, every connection has its own alias.
  [[nodiscard]] const caf::node_id& peer() const noexcept {
    return peer_;
  }

private:
  bool header_is_valid();
  [[nodiscard]] caf::node_id read_node(std::span<const char> from) const;
  [[nodiscard]] caf::node_id apply_alias(std::span<char> payload) const;
  packet_verdict check_handshake(std::span<char> payload);
  packet_verdict check_monitoring(cafx::byte_buffer& payload);
  packet_verdict check_message(cafx::byte_buffer& payload);
  [[nodiscard]] packet_verdict reject_request(cafx::byte_buffer& payload) const;
  [[nodiscard]] bool is_destination_allowed() const;
  void replace_with_empty_message(cafx::byte_buffer& payload) const;
  [[nodiscard]] packet_verdict strip_error(cafx::byte_buffer& payload, std::size_t offset) const;

  caf::actor_system& system_;
  socket_limits_ptr limits_;
  bool is_inbound_;
  peer_check accept_peer_;
  caf::node_id peer_;
  unsigned handshake_count_ = 0;
  std::string serialized_node_id_; ///< The node id of this process in CAF's wire format.
  std::string alias_salt_;
  std::string token_;

  // Fields of the last packet.
  std::optional<raft_id> frame_sender_;
  std::uint8_t operation_ = 0;
  std::uint8_t flags_ = 0;
  std::size_t payload_bytes_ = 0;
  std::uint64_t operation_data_ = 0;
  std::uint64_t destination_ = 0;
};

} // namespace kommander::net
