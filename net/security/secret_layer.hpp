/// A layer that authenticates both ends by a shared secret. Afterwards it signs all data, but does not encrypt it.
/// docs/operations/security.md describes the handshake and the keys.
#pragma once

#include <functional>

#include "net/security/security_layer.hpp"

namespace kommander::net {

/// Who uses a layer. A port rejects layers with the other purpose.
enum class layer_purpose : std::uint8_t {
  nodes = 1,   ///< Between nodes, which exchange their ids.
  clients = 2, ///< The dialing side is a client without an id.
};

/// Settings for all layers of a port, or of dialed connections.
struct secret_settings {
  layer_purpose purpose = layer_purpose::nodes;
  raft_id self; ///< 0 only for a client.
  std::string cluster;
  std::string secret;   ///< Proves the identity of the dialing side.
  std::string accepted; ///< Second secret that the accepting side allows. Empty: none.
};

using secret_settings_ptr = std::shared_ptr<const secret_settings>;

/// Fills the span with random bytes. Returns false if there are none.
using random_source = std::function<bool(std::span<unsigned char>)>;

/// Version of handshake and records. Other versions are rejected.
inline constexpr std::uint8_t secret_layer_version = 1;

/// Maximum size of an address in a greeting. Longer ones are truncated.
inline constexpr std::size_t greeting_address_bytes_max = 64;

/// Settings for one connection.
struct secret_connection {
  layer_side side = layer_side::dialing;
  raft_id expected;     ///< The node that this side dials. 0: any.
  std::string address;  ///< The dialed address, or the address of the port.
  std::string binding;  ///< Binding of the outer layer, equal on both sides. Empty: none.
  random_source random; ///< Empty: OpenSSL's.
};

layer_ptr make_secret_layer(secret_settings_ptr settings, secret_connection connection);

} // namespace kommander::net
