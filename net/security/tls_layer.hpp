/// A TLS 1.3 layer.
#pragma once

#include <optional>

#include "net/security/security_layer.hpp"
#include "net/security/tls_context.hpp"

namespace kommander::net {

/// Maximum bytes that a peer may send for its handshake.
inline constexpr std::size_t tls_handshake_bytes_max = std::size_t{64} << 10;

/// Sessions are never resumed. A certificate is checked when the connection opens, and may expire while it is open. A
/// failed call restores `out`, because TLS would tell the peer the reason for the rejection.
class tls_layer final : public security_layer {
public:
  /// Without pins, the dialing side checks that the peer's certificate belongs to `host`.
  tls_layer(tls_context_ptr context, layer_side side, raft_id expected, const std::string& host);

  // OpenSSL keeps pointers into this object.
  tls_layer(const tls_layer&) = delete;
  tls_layer& operator=(const tls_layer&) = delete;

  failure_or<done> start(layer_bytes& out) override;

  failure_or<done> receive(std::span<const char> wire, layer_bytes& plain, layer_bytes& out) override;

  failure_or<done> send(std::span<const char> plain, layer_bytes& out) override;

  void finish(layer_bytes& out) override;

  [[nodiscard]] bool is_open() const noexcept override {
    return open_;
  }

  [[nodiscard]] const layer_peer& peer() const noexcept override;

  [[nodiscard]] std::string binding() const override;

  /// Buffers that OpenSSL uses during one of the calls above.
  struct wire_buffers {
    std::span<const char> in;
    layer_bytes* out = nullptr;
  };

private:
  bool prepare(const std::string& host);
  failure_or<done> advance_handshake(std::span<const char>& wire);
  failure_or<done> finish_handshake();
  failure_or<done> read_plain(layer_bytes& plain);
  failure rejection(int openssl_result) const;

  template <class Action>
  failure_or<done> guarded(layer_bytes& out, Action action);

  tls_context_ptr context_;
  layer_side side_;
  tls_verifier verifier_;
  wire_buffers wire_;
  ssl_ptr ssl_; ///< Uses the fields above, so it is destroyed before them.
  bool open_ = false;
  std::size_t handshake_bytes_ = 0;
  std::optional<failure> failure_; ///< If set, the layer cannot be used.
};

} // namespace kommander::net
