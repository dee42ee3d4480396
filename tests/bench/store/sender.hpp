/// Protocols for requests to a store: this library, HTTP/1.1 and gRPC. Free of CAF.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace kommander::bench {

using instant = std::chrono::steady_clock::time_point;

struct operation {
  bool is_get = false;
  std::string key;
  std::string_view value; ///< Value to write, or the expected one. It outlives the sender.
};

enum class verdict : std::uint8_t {
  success,
  rejected,           ///< The store is overloaded and has not applied the operation.
  rejected_with_time, ///< The same, with `Retry-After`.
  failed,             ///< Any other error, a timeout, or a lost connection.
  wrong,              ///< A get has found no value, or another one.
  unsent,             ///< The client has no free connection.
};

using on_verdict = std::function<void(verdict)>;

class sender {
public:
  virtual ~sender() = default;

  /// For the thread of `run_until`, and for callbacks. Any thread may call `done`, also within this call.
  virtual void send(operation work, on_verdict done) = 0;

  /// Serves the connections until `end`.
  virtual void run_until(instant end) = 0;

  /// Returns the number of HTTP/1.1 connections that this sender has opened so far.
  [[nodiscard]] virtual std::size_t opened() const {
    return 0;
  }
};

/// IPv4 address and port.
struct address {
  std::string host;
  std::uint16_t port = 0;

  [[nodiscard]] std::string text() const {
    return host + ":" + std::to_string(port);
  }
};

enum class http_dialect : std::uint8_t {
  store,
  etcd, ///< Its JSON gateway.
  post, ///< The key is the path of a POST, and the value its body.
};

struct http_target {
  address node;
  http_dialect dialect = http_dialect::store;
  bool uses_tls = false;  ///< True for HTTPS. The client does not check the certificate.
  std::string token = {}; ///< Bearer token. Empty: none.
};

/// Uses `kv::store` with callbacks and default settings. The operations go to `clients` client actors in turn.
std::unique_ptr<sender> library_sender(const std::vector<address>& nodes, std::size_t clients);

/// Keeps its connections alive, and opens another one only if all are busy.
std::unique_ptr<sender> http_sender(http_target target, std::size_t connections_max);

/// Uses the service KV of etcd. The operations go to the `connections` in turn.
std::unique_ptr<sender> grpc_sender(const address& node, std::size_t connections);

} // namespace kommander::bench
