/// HTTP connection handling. One Boost.Asio I/O thread serves all sockets and never runs a handler (docs/internals/http-server.md).
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>

#include "actors/caf/blocking_pool.hpp"
#include "actors/common/admission.hpp"
#include "actors/common/node_counters.hpp"
#include "kommander/http.hpp"
#include "net/http/server/access.hpp"
#include "net/http/server/wire.hpp"
#include "net/security/local_users.hpp"
#include "net/security/security_layer.hpp"

namespace kommander::net {

/// A connection is *unauthenticated* until it has made a request that needs a permission. Probes need none.
struct http_limits {
  std::size_t body_bytes = std::size_t{64} << 20;  ///< Total buffered body bytes at which large uploads pause.
  std::size_t stream_bytes = std::size_t{8} << 20; ///< Maximum unsent bytes of one stream.
  std::size_t unauthenticated_bytes = std::size_t{256} << 20; ///< Memory limit, mostly for their TLS handshakes.
  std::chrono::milliseconds handshake{30'000};                ///< From connect until the TLS handshake completes.
  std::chrono::milliseconds idle{120'000};                    ///< Until the first byte of a request.
  std::chrono::milliseconds head{5000};                       ///< From the first byte to the end of the headers.
  std::chrono::milliseconds body{30'000};                     ///< For the whole body.
  std::chrono::milliseconds response{30'000};                 ///< For the client to read part of the response.
  std::chrono::milliseconds silence{15'000};                  ///< Until an idle event stream gets a keep-alive comment.
  std::chrono::milliseconds auth_recheck{200};                ///< Interval for rechecking an open request's permission.
};

/// Result of admitting a request, before its body is read.
struct admission {
  const http_route* route = nullptr; ///< Valid until `run` has returned and `pool` has finished.
  blocking_pool* pool = nullptr;     ///< Runs the handler. Null: the port's handler thread.
  std::shared_ptr<admitted_request> context = {};
};

struct port_parts {
  int socket = -1;                          ///< Non-blocking listening socket. The port closes it.
  layer_factory_ptr tls;                    ///< Null: without TLS.
  std::shared_ptr<const local_users> users; ///< Null: any user of this machine may connect.
  /// Fills in the request's path, query and sender. Runs on the I/O thread. Throws `problem`.
  std::function<admission(request_head& head, presented_credentials proof)> admit;
  std::function<void(const std::string&)> warn; ///< Logs a line, from any thread of the port.
  http_limits limits = {};
  admission_ptr resources = std::make_shared<admission_control>();
  std::shared_ptr<http_counters> counters = std::make_shared<http_counters>();
};

class http_port {
public:
  virtual ~http_port() = default;

  /// Serves until `stop`. Returns once all connections are closed and the port's own threads have exited.
  virtual void run() noexcept = 0;

  /// Releases the address and closes all connections, without blocking. Thread-safe.
  virtual void stop() noexcept = 0;
};

/// Fails if the process is out of file descriptors.
failure_or<std::unique_ptr<http_port>> make_http_port(port_parts parts);

} // namespace kommander::net
