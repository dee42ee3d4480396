/// Loads the shared secrets that the settings name.
#pragma once

#include <string>

#include "kommander/config.hpp"
#include "kommander/status.hpp"

namespace kommander::net {

/// An attacker can brute-force a shorter secret from a recorded handshake. Hex-encoded
/// random bytes take twice as many characters.
inline constexpr std::size_t secret_bytes_min = 32;
inline constexpr std::size_t secret_bytes_max = 4096;

struct shared_secrets {
  std::string first;    ///< Authenticates this side.
  std::string accepted; ///< Second secret that is accepted from peers. Empty: none.
};

/// Loads the secrets of a node, or of a client that dials. An error names the setting or the file, but never the
/// secret.
failure_or<shared_secrets> load_secrets(const security_config& config);

/// Loads the secrets for a client port. Fails if there is none, or if one is also a node secret.
failure_or<shared_secrets> load_client_secrets(const security_config& config);

} // namespace kommander::net
