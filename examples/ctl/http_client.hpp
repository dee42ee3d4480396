/// HTTP client of kommanderctl, for data that is too large for the client port.
#pragma once

#include "options.hpp"

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

namespace httplib {
class ClientImpl;
}

namespace ctl {

/// A node's response. A successful download writes the body to its file instead.
struct http_result {
  int status = 0;                 ///< HTTP status. 0 if the connection failed or the response is incomplete.
  std::string reason;             ///< Error message.
  std::string content;            ///< Empty for downloads.
  std::uint64_t index = 0;        ///< Header `Kommander-Index`.
  std::uint64_t milliseconds = 0; ///< Header `Kommander-Time`.
  std::string code = {}; ///< Name of the `kommander::status` in an error response. Empty for streams and downloads.

  [[nodiscard]] bool ok() const noexcept {
    return status == 200;
  }
};

/// Returns the path of a partition's resource, such as "log?from=1".
inline std::string partition_url(kommander::partition_id id, const std::string& what) {
  return "/v1/partitions/" + to_string(id) + "/" + what;
}

/// Client for one node's HTTP port, with the same TLS rules as the client port. All functions except `stream` throw
/// `command_exit` if the credential is rejected.
class http_client {
public:
  /// Looks up the node's HTTP port. Throws `command_exit` if it has none or does not respond.
  http_client(cluster_connection& cluster, const options& opts, const kommander::member_info& node,
              std::chrono::milliseconds read_timeout = std::chrono::milliseconds::max());
  ~http_client();
  http_client(http_client&&) noexcept;

  /// Sets how long the node may send nothing.
  void set_read_timeout(std::chrono::milliseconds timeout);

  http_result get(const std::string& path);

  /// `method`: "POST", which can have a JSON body, or "DELETE".
  http_result change(const std::string& method, const std::string& path, const std::string& body = {},
                     const std::string& idempotency_key = {});

  /// Writes the body to a file, which is complete only on success.
  http_result download(const std::string& path, const std::string& file);

  /// Calls `on_line` for each non-empty line until it returns false, and likewise the optional `on_heartbeat` for the others.
  http_result read_lines(const std::string& path, const std::function<bool(const std::string&)>& on_line,
                         const std::function<bool()>& on_heartbeat = {});

  /// Passes the body of a successful response to `on_data` until it returns false.
  http_result stream(const std::string& path, const std::function<bool(std::string_view)>& on_data);

private:
  std::unique_ptr<httplib::ClientImpl> client_;
  std::string token_;
  std::function<std::string()> tls_error_ = [] { return std::string{}; }; ///< Returns why a certificate was rejected.
};

/// While this connection is open, the node retains the log entries after each state copy that names the hold.
class log_hold {
public:
  /// Throws `command_exit` if the node rejects the hold.
  explicit log_hold(http_client node);
  ~log_hold();

  /// Returns the query parameter to add to copy requests.
  [[nodiscard]] const std::string& parameter() const noexcept {
    return parameter_;
  }

private:
  http_client node_;
  std::string parameter_;
  std::atomic<bool> stopping_{false};
  std::thread reader_;
};

} // namespace ctl
