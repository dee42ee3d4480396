/// Non-blocking TCP connections, with or without TLS, and their event polling. Free of CAF.
#pragma once

#include <openssl/ssl.h>

#include "tests/bench/store/sender.hpp"

namespace kommander::bench {

/// Returns a socket that listens. Throws `std::system_error`.
int listen_at(const address& where);

/// Begins a connection, and returns its socket. Throws `std::system_error`.
int connect_to(const address& where);

/// Owns a socket. The members `in` and `out` are its buffers.
class tcp_stream {
public:
  /// `tls`: settings of a client. Null: no TLS.
  explicit tcp_stream(int socket, SSL_CTX* tls = nullptr);
  tcp_stream(const tcp_stream&) = delete;
  tcp_stream& operator=(const tcp_stream&) = delete;
  ~tcp_stream();

  /// Appends all available bytes to `in`. False: the connection has ended. `may_end`: true after a hang-up event.
  bool read(bool may_end);

  /// Writes as much of `out` as the socket takes. False: the connection has ended.
  bool flush();

  [[nodiscard]] int socket() const noexcept {
    return socket_;
  }

  std::string in, out;

private:
  [[nodiscard]] bool must_wait(long result) const;

  int socket_;
  SSL* tls_ = nullptr;
  std::size_t written_ = 0; ///< Bytes of `out` that the socket has taken.
};

/// Edge-triggered epoll. Closing a socket removes it.
class socket_events {
public:
  socket_events();
  socket_events(const socket_events&) = delete;
  socket_events& operator=(const socket_events&) = delete;
  ~socket_events();

  void add(int socket);

  /// Waits for events, at most until `end`, and calls `serve` for each socket that has one.
  void wait(instant end, const std::function<void(int socket, bool may_end)>& serve);

private:
  int epoll_;
};

} // namespace kommander::bench
