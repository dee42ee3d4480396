/// A listening port for CAF's broker.
#pragma once

#include <vector>

#include "kommander/detail/caf_compat.hpp"
#include "net/middleman/scribe.hpp"

#include <caf/io/network/acceptor_impl.hpp>

namespace kommander::net {

/// Accepts connections, and closes those of an address that has begun too many before anything is allocated for them.
/// Without a free file descriptor, it accepts the next connection with a reserved one and closes it, so that the event
/// loop does not spin.
class accept_policy {
public:
  /// Connections closed in one turn of the event loop. Further ones wait in the kernel, so that they delay no peer.
  static constexpr int closed_at_once_max = 64;

  /// `gate` may be null: there is no limit per address.
  accept_policy(network_state_ptr state, std::shared_ptr<handshake_gate> gate);
  ~accept_policy();
  accept_policy(const accept_policy&) = delete;
  accept_policy& operator=(const accept_policy&) = delete;

  bool try_accept(caf::io::network::native_socket& accepted, caf::io::network::native_socket listening);

private:
  void take_without_descriptor(caf::io::network::native_socket listening);

  network_state_ptr state_;
  std::shared_ptr<handshake_gate> gate_;
  int reserve_;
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
  void make_room();
  void limit_unadmitted();

  caf::io::network::default_multiplexer& loop_;
  network_state_ptr state_;
  socket_limits_ptr limits_;
  std::shared_ptr<handshake_gate> gate_; ///< Null if connections are not authenticated.
  caf::io::network::acceptor_impl<accept_policy> acceptor_;
  std::vector<scribe_handle> accepted_; ///< Oldest first.
  std::chrono::steady_clock::time_point swept_{};
  std::uint64_t idle_ = 0; ///< Its part of `socket_counters::idle`.
  bool closed_ = false;
};

using doorman_handle = caf::intrusive_ptr<doorman>;

} // namespace kommander::net
