/// Certificates, key and rules for connections. Constant after construction.
#pragma once

#include <memory>
#include <string>

#include "kommander/config.hpp"
#include "net/security/openssl.hpp"
#include "net/security/tls_verifier.hpp"

namespace kommander::net {

/// Maximum size of a file with certificates or keys.
inline constexpr std::size_t tls_file_bytes_max = std::size_t{1} << 20;

/// Contents of the files that a `security_config` names. Empty where no file is set.
struct tls_files {
  std::string certificate;
  std::string private_key;
  std::string ca_certificates;
  std::string password = {}; ///< Password of the private key. Empty: none.

  friend bool operator==(const tls_files&, const tls_files&) = default;
};

/// An error names the file that cannot be read.
failure_or<tls_files> read_tls_files(const security_config& settings);

class tls_context;

using tls_context_ptr = std::shared_ptr<const tls_context>;

/// TLS 1.3 only, without tickets, resumed sessions, early data and compression.
class tls_context {
public:
  /// `files` must have been read from `settings`. `target`: another library's context to configure, or null to create
  /// one. An error names the offending setting or file.
  static failure_or<tls_context_ptr> make(const security_config& settings, bool require_client_certificate,
                                          bool admit_clients, const tls_files& files,
                                          bool request_client_certificate = false, SSL_CTX* target = nullptr);

  [[nodiscard]] SSL_CTX* get() const noexcept {
    return context_.get();
  }

  [[nodiscard]] const tls_rules& rules() const noexcept {
    return rules_;
  }

  /// The name in the local certificate. Empty without a certificate.
  [[nodiscard]] const certificate_name& own_name() const noexcept {
    return own_name_;
  }

  /// Returns false if connections can only be dialed, not accepted.
  [[nodiscard]] bool has_certificate() const noexcept;

  /// Returns a warning if the local certificate is invalid or expires soon, otherwise an empty string.
  [[nodiscard]] std::string warning() const;

  /// Returns why peers that accepted the certificate of `previous` would reject this one. Empty: they would not.
  /// `mutual`: the dialing side presents a certificate too.
  [[nodiscard]] std::string check_replacement(const tls_context& previous, bool mutual) const;

  /// Returns the start and end of the local certificate's validity, in seconds from now. Both 0: no certificate.
  [[nodiscard]] std::pair<std::int64_t, std::int64_t> own_validity() const;

private:
  tls_context() = default;

  failure_or<done> set_rules(const security_config& settings, bool require_client_certificate, bool admit_clients);
  failure_or<done> prepare(SSL_CTX* target);
  failure_or<done> load_certificate(const security_config& settings, const tls_files& files);
  failure_or<done> load_chain(const std::string& file, const tls_files& files);
  failure_or<done> load_private_key(const std::string& file, const tls_files& files);
  failure_or<done> load_ca_certificates(const std::string& file, const std::string& text);
  [[nodiscard]] std::string trust_error(const tls_context& presented, int purpose, bool checks_time) const;

  ssl_context_ptr context_;
  tls_rules rules_;
  certificate_name own_name_;
};

} // namespace kommander::net
