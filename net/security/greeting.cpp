#include "net/security/greeting.hpp"

#include <algorithm>

#include "actors/common/byte_order.hpp"

namespace kommander::net {

namespace {

std::string_view consume_bytes(std::string_view& from, std::size_t n) {
  auto part = from.substr(0, n);
  from.remove_prefix(n);
  return part;
}

} // namespace

std::string encode_greeting(const greeting& content) {
  auto address = content.address.substr(0, greeting_address_bytes_max);
  std::string out{greeting_magic};
  out += big_endian(greeting_body_bytes_min + address.size(), 2);
  out += big_endian(content.version, 1);
  out += big_endian(static_cast<std::uint8_t>(content.side), 1);
  out += big_endian(static_cast<std::uint8_t>(content.purpose), 1);
  out += content.cluster_hash;
  out += big_endian(content.from.value(), 8);
  out += big_endian(content.to.value(), 8);
  out += view_of(content.nonce);
  out += big_endian(address.size(), 1);
  out += address;
  return out;
}

std::optional<std::size_t> read_greeting_head(std::string_view head) {
  auto magic = head.substr(0, greeting_magic.size());
  if (magic != greeting_magic.substr(0, magic.size()))
    return std::nullopt;
  if (head.size() < greeting_head_bytes)
    return std::size_t{0};
  auto length = static_cast<std::size_t>(read_big_endian(head.substr(magic.size(), 2)));
  if (length < greeting_body_bytes_min || length > greeting_body_bytes_max)
    return std::nullopt;
  return length;
}

std::optional<greeting> decode_greeting(std::string_view body) {
  if (body.size() < greeting_body_bytes_min || body.size() > greeting_body_bytes_max)
    return std::nullopt;
  greeting out;
  out.version = static_cast<std::uint8_t>(read_big_endian(consume_bytes(body, 1)));
  auto side = read_big_endian(consume_bytes(body, 1));
  auto purpose = read_big_endian(consume_bytes(body, 1));
  out.cluster_hash = consume_bytes(body, cluster_hash_bytes);
  out.from = raft_id{read_big_endian(consume_bytes(body, 8))};
  out.to = raft_id{read_big_endian(consume_bytes(body, 8))};
  auto nonce = consume_bytes(body, key_bytes);
  std::copy(nonce.begin(), nonce.end(), out.nonce.begin());
  auto length = read_big_endian(consume_bytes(body, 1));
  if (side > 1 || purpose < 1 || purpose > 2 || length != body.size())
    return std::nullopt;
  out.side = static_cast<layer_side>(side);
  out.purpose = static_cast<layer_purpose>(purpose);
  out.address = body;
  return out;
}

std::string hash_cluster_id(std::string_view cluster) {
  key_array hash;
  if (!hash_of({"kommander cluster", cluster}, hash))
    return {};
  return std::string{view_of(hash).substr(0, cluster_hash_bytes)};
}

} // namespace kommander::net
