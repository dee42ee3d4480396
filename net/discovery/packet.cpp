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
void fields(Codec& codec, announcement& news) {
  codec(news.node);
  codec.fixed(news.instance);
  codec(news.asks, news.address.port, news.address.host);
  codec.require(news.node && news.address.port > 0 && news.address.host.size() <= packet_host_bytes_max);
}

namespace {

constexpr std::string_view magic = "KmDs";
constexpr std::size_t version_at = magic.size();
constexpr std::size_t checksum_at = version_at + 1;
constexpr std::size_t code_at = checksum_at + sizeof(std::uint64_t);
constexpr std::size_t code_bytes = 32;
constexpr std::size_t content_at = code_at + code_bytes;

/// The longest content: node and instance with up to ten and eight bytes, the host with its length, port and flag.
static_assert(content_at + 10 + 8 + 2 + packet_host_bytes_max + 3 + 1 <= packet_bytes_max);

using code_type = std::array<unsigned char, EVP_MAX_MD_SIZE>;

/// False if OpenSSL cannot.
bool authenticate(std::string_view key, std::string_view content, code_type& out) {
  std::string covered{static_cast<char>(packet_version)};
  covered += content;
  unsigned n = 0;
  return HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()),
              reinterpret_cast<const unsigned char*>(covered.data()), covered.size(), out.data(), &n)
           != nullptr
         && n == code_bytes;
}

std::variant<announcement, packet_refusal> decode_content(std::string_view content) {
  byte_reader in{bytes::copy(content)};
  announcement found;
  in(found);
  if (!in.complete())
    return packet_refusal::malformed;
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
  code_type code;
  if (!authenticate(key, content, code))
    code = {}; // every node refuses the packet; a missing HMAC in OpenSSL must not end the process
  std::string rest{reinterpret_cast<const char*>(code.data()), code_bytes};
  rest += content;
  std::string out{magic};
  byte_writer to{out};
  to.put_byte(packet_version);
  to.put_fixed64(hash64(rest));
  return out + rest;
}

std::variant<announcement, packet_refusal> decode_packet(std::string_view packet, std::string_view key) {
  if (!packet.starts_with(magic) || packet.size() <= version_at || packet.size() > packet_bytes_max)
    return packet_refusal::malformed;
  if (static_cast<std::uint8_t>(packet[version_at]) != packet_version)
    return packet_refusal::other_version;
  if (packet.size() < content_at
      || read_little_endian(packet.substr(checksum_at, sizeof(std::uint64_t))) != hash64(packet.substr(code_at)))
    return packet_refusal::malformed;
  code_type code;
  auto content = packet.substr(content_at);
  if (!authenticate(key, content, code) || CRYPTO_memcmp(code.data(), packet.data() + code_at, code_bytes) != 0)
    return packet_refusal::foreign;
  return decode_content(content);
}

} // namespace kommander::net
