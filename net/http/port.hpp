/// The connections of an HTTP port. One thread serves all sockets with Boost.Asio, and never runs a handler (README.md).
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>

#include "actors/common/admission.hpp"
#include "kommander/http.hpp"
#include "net/http/access.hpp"
#include "net/http/wire.hpp"
#include "net/http/work_lane.hpp"
#include "net/security/channel.hpp"

namespace kommander::net {

/// A *stranger* is a connection that has had no request with a right yet. Probes come from strangers.
struct http_limits {
  std::size_t body_bytes = std::size_t{64} << 20;      ///< Bodies in memory, at which large bodies wait.
  std::size_t stream_bytes = std::size_t{8} << 20;     ///< Maximum unsent bytes of one stream.
  std::size_t stranger_bytes = std::size_t{256} << 20; ///< Maximum memory of all strangers, mostly for TLS handshakes.
  std::chrono::milliseconds handshake{30'000};         ///< From the connect to the end of the TLS handshake.
  std::chrono::milliseconds idle{120'000};             ///< Until the first byte of a request.
  std::chrono::milliseconds head{5000};                ///< From the first byte to the end of the headers.
  std::chrono::milliseconds body{30'000};              ///< For the whole body.
  std::chrono::milliseconds answer{30'000};            ///< For the visitor to read a part of the answer.
  std::chrono::milliseconds silence{15'000};           ///< Until an idle event stream gets a comment.
  std::chrono::milliseconds review{200};               ///< Between two checks of the right of an open request.
};

/// Permission for a request, before its body is read.
struct admission {
  const http_route* route = nullptr; ///< Lives until `run` has returned, and `lane` has finished.
  work_lane* lane = nullptr;         ///< Runs the handler. Null: the port's thread for handlers.
  std::shared_ptr<request_pass> pass = {};
};

struct port_parts {
  int socket = -1;         ///< Listens, and does not block. The port closes it.
  channel_factory_ptr tls; ///< Null: without TLS.
  /// Adds the path, the query and the sender to the request. Runs on the thread of the sockets, and throws `problem`.
  std::function<admission(request_head& head, shown_proof proof)> admit;
  std::function<void(const std::string&)> warn; ///< Logs a line, from any thread of the port.
  http_limits limits = {};
  admission_ptr resources = std::make_shared<admission_control>();
};

class http_port {
public:
  virtual ~http_port() = default;

  /// Serves until `stop`. Returns when all connections have ended, and the port's own threads.
  virtual void run() noexcept = 0;

  /// Frees the address and ends all connections, without waiting. Any thread.
  virtual void stop() noexcept = 0;
};

/// Fails if the process lacks descriptors.
failure_or<std::unique_ptr<http_port>> make_http_port(port_parts parts);

} // namespace kommander::net
