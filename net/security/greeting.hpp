/// The first message that each side of a shared-secret layer sends.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "kommander/types.hpp"
#include "net/security/keys.hpp"
#include "net/security/secret_layer.hpp"
#include "net/security/security_layer.hpp"

namespace kommander::net {

inline constexpr std::string_view greeting_magic = "KmS1";
inline constexpr std::size_t greeting_head_bytes = greeting_magic.size() + 2; ///< Includes the length of the body.
inline constexpr std::size_t cluster_hash_bytes = 8;

struct greeting {
  std::uint8_t version = secret_layer_version;
  layer_side side = layer_side::dialing;
  layer_purpose purpose = layer_purpose::nodes;
  std::string cluster_hash; ///< Truncated hash of the cluster id, to detect a wrong cluster.
  raft_id from;
  raft_id to;
  key_array nonce{};
  std::string address;
};

inline constexpr std::size_t greeting_body_bytes_min = 3 + cluster_hash_bytes + 8 + 8 + key_bytes + 1;
inline constexpr std::size_t greeting_body_bytes_max = greeting_body_bytes_min + greeting_address_bytes_max;

/// Returns head and body.
std::string encode_greeting(const greeting& content);

/// Returns the length of the body, 0 if `head` is valid but incomplete, and nothing if it is invalid.
std::optional<std::size_t> read_greeting_head(std::string_view head);

/// Returns nothing if `body` is invalid.
std::optional<greeting> decode_greeting(std::string_view body);

/// Returns an empty string if OpenSSL fails.
std::string hash_cluster_id(std::string_view cluster);

} // namespace kommander::net
