/// Names, validity and fingerprints of certificates. docs/operations/tls.md describes the names.
#pragma once

#include <array>
#include <string>
#include <string_view>
#include <vector>

#include "kommander/status.hpp"
#include "kommander/types.hpp"
#include "net/security/openssl.hpp"

namespace kommander::net {

/// The node or client that a certificate names. If it names neither, it does not belong to a Kommander cluster.
struct certificate_name {
  raft_id node;
  bool client = false;
  std::string label;              ///< Display name: the node's name, or "node" and its id.
  std::string subject;            ///< For log lines. At most 200 bytes, without control characters.
  std::string common_name;        ///< In UTF-8. Empty if the subject has none, several, or one with a null byte.
  std::vector<std::string> hosts; ///< Host names and raw address bytes. Only for comparisons.
};

/// Returns an error if the certificate names several nodes or clients, or has an invalid name.
failure_or<certificate_name> read_name(const X509& certificate);

/// Returns an error with the date if the certificate is not valid now, by this machine's clock.
failure_or<done> check_validity(const X509& certificate);

/// Returns for example "Nov 22 00:54:49 2026 GMT".
std::string to_text(const ASN1_TIME* time);

/// SHA-256 of the whole certificate.
using fingerprint = std::array<unsigned char, 32>;

failure_or<fingerprint> fingerprint_of(const X509& certificate);

/// Returns 64 lower-case hex digits.
std::string to_text(const fingerprint& hash);

/// Parses 64 hex digits of either case, optionally separated by colons or spaces.
failure_or<fingerprint> parse_pin(std::string_view text);

} // namespace kommander::net
