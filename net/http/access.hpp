/// Rights and audit lines at the HTTP port, and the protection against web pages of other sites.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <set>
#include <string>

#include "net/http/problem.hpp"
#include "net/http/wire.hpp"
#include "net/security/credentials.hpp"

namespace kommander::net {

struct access_rules {
  std::shared_ptr<access_control> control;
  bool checks_host = true;          ///< True without authentication and TLS, where only `Host` shows a foreign page.
  std::set<std::string> hosts = {}; ///< Names of this node, besides addresses and localhost.
};

/// `name` is in lower case. Empty: the request lacks the header.
std::string header_of(const http_request& request, const std::string& name);

/// Adds the token of the request to `proof`, and sets `head.request.sender`. Counts and logs a refusal, and throws its `problem`.
void check_access(request_head& head, const http_route& route, const access_rules& rules, shown_proof& proof);

/// True if each request of the route gets an audit line.
bool needs_audit(const http_route& route) noexcept;

/// An admitted request: its right while it runs, and its audit line. Only the first result counts. Thread-safe.
class request_pass {
public:
  /// `shows_body`: true if the body belongs into the audit line.
  request_pass(std::shared_ptr<access_control> control, shown_proof proof, const request_head& head, bool is_audited,
               bool shows_body);
  ~request_pass();
  request_pass(const request_pass&) = delete;
  request_pass& operator=(const request_pass&) = delete;

  /// Call it before another thread has this object.
  void take_body(std::string_view body);

  /// False if the request must end: its credential now has a lower right, or other limits. This counts as a refusal.
  [[nodiscard]] bool keeps_right() const;

  /// Returns the same test without an audit line, for the connection after the end of this request.
  [[nodiscard]] std::function<bool()> credential_check() const;

  /// Logs once that the request has no result yet.
  void note_running();

  /// The status 403 counts as a refusal.
  void note_answer(const http_response& answer);

  void note_result(std::string_view result);

private:
  enum class stage : std::uint8_t { begun, running, ended };

  const std::shared_ptr<access_control> control_;
  const shown_proof proof_;
  const caller sender_;
  const bool is_audited_;
  const bool shows_body_;
  std::string request_; ///< For the audit line.
  std::atomic<stage> stage_{stage::begun};
};

} // namespace kommander::net
