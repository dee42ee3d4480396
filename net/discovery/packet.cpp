#include "net/discovery/packet.hpp"

#include <array>

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "actors/common/byte_order.hpp"
#include "kommander/detail/encoding.hpp"
#include "kommander/types.hpp"

namespace kommander::net {

template <class Codec>
void fields(Codec& codec, announcement& message) {
  codec(message.node);
  codec.fixed(message.instance);
  codec(message.wants_announcements, message.address.port, message.address.host);
  codec.require(message.node && message.address.port > 0 && message.address.host.size() <= packet_host_bytes_max);
}

namespace {

constexpr std::string_view magic = "KmDs";
constexpr std::size_t packet_version_offset = magic.size();
constexpr std::size_t packet_checksum_offset = packet_version_offset + 1;
constexpr std::size_t packet_mac_offset = packet_checksum_offset + sizeof(std::uint64_t);
constexpr std::size_t mac_bytes = 32;
constexpr std::size_t packet_content_offset = packet_mac_offset + mac_bytes;

/// Worst case: node (up to 10 bytes), instance (8), length-prefixed host, port and flag.
static_assert(packet_content_offset + 10 + 8 + 2 + packet_host_bytes_max + 3 + 1 <= packet_bytes_max);

using mac_type = std::array<unsigned char, EVP_MAX_MD_SIZE>;

/// Returns false if OpenSSL fails.
bool compute_mac(std::string_view key, std::string_view content, mac_type& out) {
  std::string covered{static_cast<char>(packet_version)};
  covered += content;
  unsigned n = 0;
  return HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()),
              reinterpret_cast<const unsigned char*>(covered.data()), covered.size(), out.data(), &n)
           != nullptr
         && n == mac_bytes;
}

std::variant<announcement, packet_rejection> decode_content(std::string_view content) {
  byte_reader in{bytes::copy(content)};
  announcement found;
  in(found);
  if (!in.complete())
    return packet_rejection::malformed;
  return found;
}

} // namespace

std::string make_packet_key(std::string_view cluster_id, std::string_view secret) {
  std::string key = "kommander discovery ";
  byte_writer to{key};
  to.put_bytes(cluster_id);
  to.put_bytes(secret);
  return key;
}

std::string encode_packet(const announcement& x, std::string_view key) {
  std::string content;
  byte_writer{content}(x);
  mac_type mac;
  if (!compute_mac(key, content, mac))
    mac = {}; // receivers reject the packet; OpenSSL lacking HMAC must not terminate the process
  std::string rest{reinterpret_cast<const char*>(mac.data()), mac_bytes};
  rest += content;
  std::string out{magic};
  byte_writer to{out};
  to.put_byte(packet_version);
  to.put_fixed64(hash64(rest));
  return out + rest;
}

std::variant<announcement, packet_rejection> decode_packet(std::string_view packet, std::string_view key) {
  if (!packet.starts_with(magic) || packet.size() <= packet_version_offset || packet.size() > packet_bytes_max)
    return packet_rejection::malformed;
  if (static_cast<std::uint8_t>(packet[packet_version_offset]) != packet_version)
    return packet_rejection::other_version;
  if (packet.size() < packet_content_offset
      || read_little_endian(packet.substr(packet_checksum_offset, sizeof(std::uint64_t)))
           != hash64(packet.substr(packet_mac_offset)))
    return packet_rejection::malformed;
  mac_type mac;
  auto content = packet.substr(packet_content_offset);
  if (!compute_mac(key, content, mac) || CRYPTO_memcmp(mac.data(), packet.data() + packet_mac_offset, mac_bytes) != 0)
    return packet_rejection::foreign;
  return decode_content(content);
}

} // namespace kommander::net
