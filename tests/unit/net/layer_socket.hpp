/// TCP connection that a test uses through a layer of its own.
#pragma once

#include <algorithm>
#include <string>

#include "net/security/security_layer.hpp"
#include "tests/unit/net/raw_socket.hpp"

namespace kommander::test {

class layer_socket {
public:
  /// Carries out the handshake, until the layer is open or the other side has closed the connection.
  layer_socket(const endpoint& to, net::layer_ptr layer) : socket_{to}, layer_{std::move(layer)} {
    net::layer_bytes out;
    if (layer_->start(out) && socket_.send({out.begin(), out.end()}))
      while (!layer_->is_open() && read_some())
        ;
  }

  /// True if this side is open. The other one may still reject.
  [[nodiscard]] bool is_open() const {
    return layer_->is_open();
  }

  /// False if the other side has closed the connection.
  bool send(const std::string& plain) {
    net::layer_bytes out;
    return layer_->send(plain, out) && socket_.send({out.begin(), out.end()});
  }

  /// Returns exactly `n` bytes, or fewer if the other side closes the connection before.
  std::string receive(std::size_t n) {
    while (plain_.size() < n && read_some())
      ;
    n = std::min(n, plain_.size());
    std::string x{plain_.begin(), plain_.begin() + static_cast<std::ptrdiff_t>(n)};
    plain_.erase(plain_.begin(), plain_.begin() + static_cast<std::ptrdiff_t>(n));
    return x;
  }

  bool await_close() {
    return socket_.await_close();
  }

private:
  bool read_some() {
    auto wire = socket_.receive(1);
    net::layer_bytes out;
    return !wire.empty() && layer_->receive(wire, plain_, out)
           && (out.empty() || socket_.send({out.begin(), out.end()}));
  }

  raw_socket socket_;
  net::layer_ptr layer_;
  net::layer_bytes plain_;
};

} // namespace kommander::test
