/// A connection's security layer, between the socket and the protocol: a shared secret, TLS, or a secret inside TLS. No
/// socket, no thread: the layer's owner moves the bytes.
#pragma once

#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "kommander/status.hpp"
#include "kommander/types.hpp"

namespace kommander::net {

/// Bytes for the socket, or from it.
using layer_bytes = std::vector<char>;

enum class layer_side : std::uint8_t { dialing, accepting };

/// Authenticated identity of the peer.
struct layer_peer {
  bool authenticated = false;
  bool client = false;          ///< True if it is a client.
  raft_id node;                 ///< 0: a client, or a member of the cluster that has not proved its id.
  std::string name;             ///< Subject of its certificate, for log lines. May be empty.
  std::string common_name = {}; ///< Common name of its certificate, if that is valid. May be empty.
  std::string fingerprint = {}; ///< SHA-256 of that certificate, in lower-case hex.
};

/// One side of one connection. After an error, the connection must be closed, and the layer cannot be used. The
/// reason is for the local log and is never sent to the peer.
class security_layer {
public:
  virtual ~security_layer() = default;

  /// Appends the first bytes to send, if this side speaks first.
  virtual failure_or<done> start(layer_bytes& out) = 0;

  /// Decodes bytes from the socket. Appends the peer's data to `plain`, and bytes to send to `out`. The layer stores
  /// at most a few kibibytes before it is open, and one record afterwards.
  virtual failure_or<done> receive(std::span<const char> wire, layer_bytes& plain, layer_bytes& out) = 0;

  /// Encodes `plain` and appends it to `out`. Only while the layer is open.
  virtual failure_or<done> send(std::span<const char> plain, layer_bytes& out) = 0;

  /// Appends the bytes that tell the peer that all data have been sent, if the protocol has any.
  virtual void finish(layer_bytes&) {}

  /// True once the peer is authenticated.
  [[nodiscard]] virtual bool is_open() const noexcept = 0;

  /// Constant once the layer is open.
  [[nodiscard]] virtual const layer_peer& peer() const noexcept = 0;

  /// Returns the channel binding (RFC 9266), if any: bytes known only to the two ends of this connection. A nested
  /// layer uses them to detect a man in the middle.
  [[nodiscard]] virtual std::string binding() const {
    return {};
  }
};

using layer_ptr = std::unique_ptr<security_layer>;

/// Creates the layers of one port, or of dialed connections. Thread-safe. New certificates apply to new layers.
class layer_factory {
public:
  virtual ~layer_factory() = default;

  /// `expected` is the dialed node; 0: any. `host` is the address or name of the peer.
  [[nodiscard]] virtual layer_ptr make(layer_side side, raft_id expected, const std::string& host) const = 0;

  /// Describes the protection for the log, for example "TLS 1.3 with certificates of both sides".
  [[nodiscard]] virtual std::string describe() const = 0;

  /// Returns the start and end of the local certificate's validity, in seconds from now. Both 0: no certificate.
  [[nodiscard]] virtual std::pair<std::int64_t, std::int64_t> own_validity() const {
    return {};
  }

  /// Returns why the last reload failed and left the previous certificates in use. Empty: it did not fail.
  [[nodiscard]] virtual std::string reload_problem() const {
    return {};
  }
};

using layer_factory_ptr = std::shared_ptr<const layer_factory>;

/// Creates the inner layer, once the outer one is open and has this binding.
using inner_layer_maker = std::function<layer_ptr(const std::string& binding)>;

/// Nests one layer inside another. The result is open when both are. The inner layer identifies the peer, and the
/// outer one provides its name. If both authenticate a node, it must be the same one.
layer_ptr make_nested_layer(layer_ptr outer, inner_layer_maker make_inner);

} // namespace kommander::net
