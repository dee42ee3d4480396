/// Verifies the certificate that a peer presents in the TLS handshake.
#pragma once

#include <set>
#include <string>

#include "net/security/certificate.hpp"
#include "net/security/security_layer.hpp"

namespace kommander::net {

/// Requirements for peers.
struct tls_rules {
  bool require_client_certificate = false; ///< True if both sides need a certificate that names them.
  bool request_client_certificate = false; ///< The dialing side may present a certificate, which must be valid.
  bool admit_clients = false;              ///< True if the dialing side may be a client.
  bool insecure = false;                   ///< True if any server certificate is accepted.
  std::set<fingerprint> pins;              ///< If not empty, only these certificates are accepted, signed or not.
};

/// Restricts verification to certificates for `host`, unless pins are configured.
failure_or<done> expect_host(const tls_rules& rules, X509_VERIFY_PARAM& parameters, const std::string& host);

/// Verifies the peer of one connection.
class tls_verifier {
public:
  /// `rules` must outlive this object.
  tls_verifier(const tls_rules& rules, layer_side side, raft_id expected);

  /// Replaces OpenSSL's own verification, including the host name check.
  bool verify(X509_STORE_CTX& presented) noexcept;

  /// Returns the peer's identity; empty until `verify` has accepted it.
  [[nodiscard]] const layer_peer& peer() const noexcept {
    return peer_;
  }

  /// Returns why `verify` rejected the peer, or an empty string.
  [[nodiscard]] const std::string& rejection() const noexcept {
    return rejection_;
  }

private:
  bool reject(std::string reason);
  bool check(X509_STORE_CTX& presented);
  bool check_chain(X509_STORE_CTX& presented);
  bool check_pin(const X509& certificate);
  bool check_name(const certificate_name& name);
  bool check_server(const certificate_name& name);

  const tls_rules& rules_;
  layer_side side_;
  raft_id expected_;
  layer_peer peer_;
  std::string rejection_;
};

} // namespace kommander::net
