/// Creates TLS layers with certificates from files, and reloads changed files.
#pragma once

#include <chrono>
#include <mutex>

#include "net/security/security_layer.hpp"
#include "net/security/timed_reader.hpp"
#include "net/security/tls_context.hpp"

namespace kommander::net {

/// Minimum time between two checks for changed files.
inline constexpr std::chrono::seconds tls_reload_interval{30};

class tls_factory final : public layer_factory {
public:
  /// Loads the files. An error names the wrong setting or file.
  ///
  /// The accepting side always presents a certificate, which must be pinned, or signed for the dialed host by a CA in
  /// `ca_file`. With `require_client_certificate`, the dialing side presents one too, and both must name their nodes
  /// (or a client, if `admit_clients` is set). The local certificate must name the node `self`, unless that is 0.
  static failure_or<std::shared_ptr<const tls_factory>> load(
    const security_config& settings, bool require_client_certificate, bool admit_clients = false, raft_id self = {},
    std::chrono::seconds reload_interval = tls_reload_interval);

  /// Loads the files for a port that serves browsers and other programs unaware of nodes. With `mutual_tls`, they may
  /// present a node or client certificate, but do not have to.
  static failure_or<std::shared_ptr<const tls_factory>> load_for_http(const security_config& settings);

  /// Creates a layer. Reloads changed files first, if `reload_interval` has passed since the last check.
  [[nodiscard]] layer_ptr make(layer_side side, raft_id expected, const std::string& host) const override;

  [[nodiscard]] std::string describe() const override;

  [[nodiscard]] std::pair<std::int64_t, std::int64_t> own_validity() const override {
    return current()->own_validity();
  }

  [[nodiscard]] std::string reload_problem() const override;

  /// Reloads the files for new layers. A certificate that peers would reject is an error. After an error, the previous
  /// certificates stay in use. Blocks to read the files. May be called by any thread.
  failure_or<done> reload() const;

  /// Reloads the files of all factories in this process, and logs each result. Returns the first error.
  static failure_or<done> reload_all();

  /// Reloads the files if one has changed since the last attempt. Returns true if new certificates are in use. It may
  /// be called when only some of the files are replaced.
  failure_or<bool> reload_if_changed() const;

  /// The name in the local certificate. Empty without a certificate.
  [[nodiscard]] certificate_name own_name() const;

  /// Returns a warning if the local certificate is invalid or expires soon, otherwise an empty string.
  [[nodiscard]] std::string warning() const;

private:
  using clock = std::chrono::steady_clock;

  tls_factory(security_config settings, bool require_client_certificate, bool admit_clients, raft_id self,
              std::chrono::seconds reload_interval, bool request_client_certificate = false);

  static failure_or<std::shared_ptr<const tls_factory>> initialize(std::shared_ptr<const tls_factory> factory);

  [[nodiscard]] bool try_claim_file_poll() const;
  void poll_files() const;

  failure_or<done> reinstall(const failure_or<tls_files>& files) const;
  failure_or<done> install(const tls_files& files) const;
  [[nodiscard]] failure_or<done> check_certificate_node(const certificate_name& name) const;
  [[nodiscard]] tls_context_ptr current() const;

  const security_config settings_;
  const bool require_client_certificate_;
  const bool admit_clients_;
  const bool request_client_certificate_;
  const raft_id self_;
  const std::chrono::seconds reload_interval_;
  mutable std::mutex reload_mutex_;        ///< Locked before `mutex_`.
  mutable timed_reader<tls_files> reader_; ///< Protected by `reload_mutex_`.
  mutable tls_files last_tried_files_;     ///< Protected by `reload_mutex_`.
  mutable std::mutex mutex_;               ///< Protects the fields below.
  mutable tls_context_ptr context_;
  mutable clock::time_point next_poll_;
  mutable std::string reload_problem_;
};

} // namespace kommander::net
