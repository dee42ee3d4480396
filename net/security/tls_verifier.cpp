#include "net/security/tls_verifier.hpp"

#include <openssl/err.h>

#include "net/log.hpp"

namespace kommander::net {

failure_or<done> expect_host(const tls_rules& rules, X509_VERIFY_PARAM& parameters, const std::string& host) {
  if (rules.insecure || !rules.pins.empty())
    return done{};
  if (host.empty() || host.contains('\0')) // OpenSSL would accept any host
    return failure{status::errored, "TLS: the dialed host has no name to check"};
  X509_VERIFY_PARAM_set_hostflags(&parameters,
                                  X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS | X509_CHECK_FLAG_NEVER_CHECK_SUBJECT);
  if (X509_VERIFY_PARAM_set1_ip_asc(&parameters, host.c_str()) == 1)
    return done{};
  ERR_clear_error(); // not an IP address, so a host name
  if (X509_VERIFY_PARAM_set1_host(&parameters, host.c_str(), host.size()) != 1)
    return failure{status::errored, "TLS: cannot set up a connection: " + take_openssl_reason()};
  return done{};
}

tls_verifier::tls_verifier(const tls_rules& rules, layer_side side, raft_id expected)
  : rules_{rules},
    side_{side},
    expected_{expected} {
  // nop
}

bool tls_verifier::verify(X509_STORE_CTX& presented) noexcept {
  auto good = false;
  try {
    good = check(presented);
  } catch (...) { // out of memory; exceptions must not pass through OpenSSL
    good = false;
  }
  if (!good) {
    peer_ = {};
    X509_STORE_CTX_set_error(&presented, X509_V_ERR_APPLICATION_VERIFICATION);
  }
  return good;
}

bool tls_verifier::reject(std::string reason) {
  rejection_ = std::move(reason);
  return false;
}

bool tls_verifier::check(X509_STORE_CTX& presented) {
  const auto* certificate = X509_STORE_CTX_get0_cert(&presented);
  if (certificate == nullptr)
    return reject("the peer has no certificate");
  auto name = read_name(*certificate);
  if (rules_.insecure && side_ == layer_side::dialing) {
    peer_.name = name ? name->subject : "";
    return true; // without authentication
  }
  if (!name)
    return reject(name.error().message);
  if (!(rules_.pins.empty() ? check_chain(presented) : check_pin(*certificate)) || !check_name(*name))
    return false;
  auto hash = fingerprint_of(*certificate);
  if (!hash)
    return reject(hash.error().message);
  peer_ = {true, name->client, name->node, name->subject, name->common_name, to_text(*hash)};
  return true;
}

bool tls_verifier::check_chain(X509_STORE_CTX& presented) {
  if (X509_verify_cert(&presented) == 1)
    return true;
  const auto* culprit = X509_STORE_CTX_get_current_cert(&presented);
  auto validity = culprit == nullptr ? failure_or<done>{done{}} : check_validity(*culprit);
  if (!validity)
    return reject(validity.error().message);
  const auto* reason = X509_verify_cert_error_string(X509_STORE_CTX_get_error(&presented));
  return reject(std::string{"the peer's certificate is not accepted: "} + reason);
}

bool tls_verifier::check_pin(const X509& certificate) {
  auto presented = fingerprint_of(certificate);
  if (!presented)
    return reject(presented.error().message);
  if (!rules_.pins.contains(*presented))
    return reject("the peer's certificate is not a pinned one");
  auto validity = check_validity(certificate);
  return validity ? true : reject(validity.error().message);
}

bool tls_verifier::check_name(const certificate_name& name) {
  if (side_ == layer_side::dialing)
    return check_server(name);
  if (name.client && !rules_.admit_clients)
    return reject("the certificate of \"" + name.subject + "\" belongs to a client, but only nodes may connect here");
  if (!name.client && !name.node)
    return reject("the certificate of \"" + name.subject + "\" names no node: it needs a URI kommander:name:<name>");
  return true;
}

bool tls_verifier::check_server(const certificate_name& name) {
  if (name.client)
    return reject("the certificate of \"" + name.subject + "\" belongs to a client, but a server uses it");
  if (!name.node && rules_.require_client_certificate)
    return reject("the certificate of \"" + name.subject + "\" names no node: it needs a URI kommander:name:<name>");
  if (name.node && expected_ && name.node != expected_)
    return reject("the certificate belongs to " + name.label + ", but " + node_label(expected_)
                  + " was dialed: give each node a certificate with its own name");
  return true;
}

} // namespace kommander::net
