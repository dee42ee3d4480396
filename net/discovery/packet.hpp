/// Multicast discovery packets. Independent of CAF.
///
/// A packet consists of 4 bytes "KmDs", a version byte, an xxHash64 of all following bytes (little-endian), an
/// HMAC-SHA256 of version and content (32 bytes), and the content: node, instance, address, and the request for
/// announcements. The first five bytes are equal in all versions. The checksum detects damaged packets, so that those
/// with a valid checksum and a wrong HMAC belong to another cluster.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <variant>

#include "kommander/types.hpp"

namespace kommander::net {

inline constexpr std::uint8_t packet_version = 1;

/// Maximum size of a packet.
inline constexpr std::size_t packet_bytes_max = 512;

/// Maximum size of a host name or address in a packet.
inline constexpr std::size_t packet_host_bytes_max = 255;

struct announcement {
  raft_id node;
  std::uint64_t instance = 0;       ///< Random per process start. Distinguishes two nodes with the same id.
  endpoint address;                 ///< Empty host: the packet's source.
  bool wants_announcements = false; ///< True if other nodes should announce themselves soon.

  friend bool operator==(const announcement&, const announcement&) = default;
};

/// Why a packet was rejected.
enum class packet_rejection : std::uint8_t {
  malformed,     ///< Corrupt, too long, or from another program.
  other_version, ///< From another version of the library.
  foreign,       ///< From another cluster, or with another key.
};

/// Derives the HMAC key. Distinct arguments give distinct keys.
std::string make_packet_key(std::string_view cluster_id, std::string_view secret);

/// `node` must not be 0, and the host must have at most `packet_host_bytes_max` bytes.
std::string encode_packet(const announcement& x, std::string_view key);

std::variant<announcement, packet_rejection> decode_packet(std::string_view packet, std::string_view key);

} // namespace kommander::net
