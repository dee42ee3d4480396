/// Authorization, auditing and cross-origin protection for the HTTP port.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <set>
#include <string>

#include "net/http/server/problem.hpp"
#include "net/http/server/wire.hpp"
#include "net/security/credentials.hpp"

namespace kommander::net {

struct access_rules {
  std::shared_ptr<access_control> control;
  bool checks_host = true;          ///< True without authentication and TLS, where only `Host` reveals DNS rebinding.
  std::set<std::string> hosts = {}; ///< Host names of this node, besides IP addresses and localhost.
};

/// `name` must be lower case. Returns an empty string if the header is missing.
std::string header_of(const http_request& request, const std::string& name);

/// Adds the bearer token to `proof` and sets `head.request.sender`. Counts, logs and throws a `problem` if denied.
void check_access(request_head& head, const http_route& route, const access_rules& rules, presented_credentials& proof);

/// True if every request to the route is audited.
bool needs_audit(const http_route& route) noexcept;

/// Rechecks a running request's permission and writes its audit line. Only the first result counts. Thread-safe.
class admitted_request {
public:
  /// `audits_body` is true if the audit line should include the body.
  admitted_request(std::shared_ptr<access_control> control, presented_credentials proof, const request_head& head,
                   bool is_audited, bool audits_body);
  ~admitted_request();
  admitted_request(const admitted_request&) = delete;
  admitted_request& operator=(const admitted_request&) = delete;

  /// Call it before sharing this object with another thread.
  void record_body(std::string_view body);

  /// False if the credential has lost permissions or its limits have changed. The request must then end, as a
  /// rejection.
  [[nodiscard]] bool is_still_authorized() const;

  /// Returns the same check without auditing, for the connection to use after this request.
  [[nodiscard]] std::function<bool()> credential_check() const;

  /// Logs once that the request is still running.
  void record_running();

  /// Status 403 is audited as a rejection.
  void record_response(const http_response& response);

  void record_result(std::string_view result);

private:
  enum class stage : std::uint8_t { started, running, ended };

  const std::shared_ptr<access_control> control_;
  const presented_credentials proof_;
  const caller sender_;
  const bool is_audited_;
  const bool audits_body_;
  bool has_private_body_ = false; ///< If so, the audit line omits an error's reason, which may quote the body.
  std::string request_;           ///< For the audit line.
  std::atomic<stage> stage_{stage::started};
};

} // namespace kommander::net
