/// A listening port for CAF's broker.
#pragma once

#include <vector>

#include "kommander/detail/caf_compat.hpp"
#include "net/middleman/scribe.hpp"

#include <caf/io/network/acceptor_impl.hpp>

namespace kommander::net {

/// Accepts connections, and closes those from a throttled address before allocating anything for them. When file
/// descriptors run out, it uses a reserved one to accept and close the next connection, so that the event loop does not
/// spin.
class accept_policy {
public:
  /// Limit on connections closed per event loop iteration. The rest wait in the kernel, so that they delay no peer.
  static constexpr int close_batch_max = 64;

  /// A null `rate_limiter` disables the per-address limit.
  accept_policy(network_state_ptr state, std::shared_ptr<handshake_limiter> rate_limiter);
  ~accept_policy();
  accept_policy(const accept_policy&) = delete;
  accept_policy& operator=(const accept_policy&) = delete;

  bool try_accept(caf::io::network::native_socket& accepted, caf::io::network::native_socket listening);

private:
  void shed_connection(caf::io::network::native_socket listening);

  network_state_ptr state_;
  std::shared_ptr<handshake_limiter> rate_limiter_;
  int spare_descriptor_;
};

/// CAF's broker sees this object as a port. Only the middleman's thread calls its functions, except for the constructor
/// and `close`.
class doorman final : public caf::io::doorman {
public:
  doorman(caf::io::network::default_multiplexer& loop, network_state_ptr state, caf::io::network::native_socket socket,
          socket_limits_ptr limits);

  bool new_connection() override;
  void launch() override;
  void graceful_shutdown() override;
  void remove_from_loop() override;
  void add_to_loop() override;
  std::string addr() const override;
  std::uint16_t port() const override;

  /// Closes slow and silent connections, and forgets those that have ended.
  void sweep();

  /// Stops listening, and closes all accepted connections. The caller must inform the broker. May be called by any
  /// thread.
  void close();

private:
  void evict_oldest_handshake();
  void limit_unadmitted();

  caf::io::network::default_multiplexer& loop_;
  network_state_ptr state_;
  socket_limits_ptr limits_;
  std::shared_ptr<handshake_limiter> rate_limiter_; ///< Null if connections are not authenticated.
  caf::io::network::acceptor_impl<accept_policy> acceptor_;
  std::vector<scribe_handle> connections_; ///< Oldest first.
  std::chrono::steady_clock::time_point last_sweep_{};
  std::uint64_t idle_connections_ = 0; ///< This port's share of `socket_counters::idle`.
  bool closed_ = false;
};

using doorman_handle = caf::intrusive_ptr<doorman>;

} // namespace kommander::net
