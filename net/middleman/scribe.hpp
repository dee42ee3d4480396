/// A TCP connection for CAF's broker. All packets are checked before the broker sees them.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <list>
#include <memory>
#include <optional>

#include "kommander/detail/caf_compat.hpp"
#include "net/middleman/handshake_limiter.hpp"
#include "net/middleman/packet_filter.hpp"
#include "net/middleman/socket_limits.hpp"
#include "net/security/security_layer.hpp"

#include <caf/io/all.hpp>
#include <caf/io/network/default_multiplexer.hpp>
#include <caf/io/network/stream_impl.hpp>

namespace kommander::net {

struct network_state;
using network_state_ptr = std::shared_ptr<network_state>;

/// Completes a handler's removal from the event loop; call it in a later iteration than the removal itself. CAF reports
/// removal only for events that the loop was waiting on, so a handler added and removed in the same iteration would
/// otherwise leak, with its buffers and socket.
void finish_removal(caf::io::network::event_handler& handler);

/// The socket and its buffers. Unlike CAF's stream, it can leave the event loop at any time, and it frees large
/// buffers.
class socket_stream final : public caf::io::network::stream {
public:
  using stream::stream;

  std::function<bool()> may_read; ///< Checked before each read. While false, the data stays in the kernel.

  /// Called after the event loop has written. If set, unsent bytes are queued in small chunks, because CAF's buffers
  /// would stay as large as their largest response.
  std::function<void()> on_written;
  std::size_t unsent = 0;                         ///< Bytes not yet accepted by the kernel.
  std::chrono::steady_clock::time_point progress; ///< When such bytes were last written, or first queued.

  void handle_event(caf::io::network::operation op) override;

  /// Leaves the event loop and discards queued data.
  void abandon();

  /// Sends as much as the kernel accepts immediately and leaves the rest to the event loop, so that the last bytes
  /// before a disconnect still go out.
  void send_now(const manager_ptr& manager, std::span<const char> wire);

  /// True if TCP has established the connection, even if it has ended since. May be called by any thread.
  [[nodiscard]] bool was_established() const noexcept {
    return was_established_;
  }

private:
  void record_established();
  void refill();

  std::list<std::string> chunks_;
  std::atomic<bool> was_established_{false};
};

struct connection_origin {
  bool accepted = false;
  raft_id expected;                                ///< Dialed node. 0: any.
  std::string address;                             ///< Address of the peer.
  std::shared_ptr<handshake_limiter> rate_limiter; ///< Notified when the peer authenticates. May be null.
  std::string user_refusal = {};                   ///< See `local_users::refusal`.
};

/// Returns why `peer` must not send a frame as `sender`. Empty: it may.
std::string check_frame_sender(const layer_peer& peer, raft_id sender);

/// CAF's broker sees this object as a connection. Only the middleman's thread calls its functions, except for the
/// constructor and where a function says otherwise.
///
/// A layer, if there is one, decodes the received bytes and encodes the broker's output. It holds back this output
/// until the peer is authenticated.
class scribe final : public caf::io::scribe {
public:
  scribe(caf::io::network::default_multiplexer& loop, network_state_ptr state, caf::io::network::native_socket socket,
         socket_limits_ptr limits, connection_origin origin);

  ~scribe() override;

  void configure_read(caf::io::receive_policy::config policy) override;
  void ack_writes(bool enable) override;
  cafx::byte_buffer& wr_buf() override;
  cafx::byte_buffer& rd_buf() override;
  void flush() override;

  bool consume(cafx::execution_context* context, const void* data, std::size_t n) override;
  void graceful_shutdown() override;
  void remove_from_loop() override;
  void add_to_loop() override;
  std::string addr() const override;
  std::uint16_t port() const override;

  /// Closes the connection and drops unsent data. May be called by any thread, also before the broker has the
  /// connection.
  void disconnect();

  /// Closes the connection if its handshake takes too long, or if it was silent for too long.
  void check_timeouts();

  [[nodiscard]] const caf::node_id& peer() const noexcept {
    return filter_.peer();
  }

  /// True if the handshake is complete and data has arrived recently.
  [[nodiscard]] bool is_active() const;

  /// Explains the broker's connect error `error` to the user. Any thread may call it after that error, because the
  /// connection no longer changes.
  [[nodiscard]] std::string explain(const caf::error& error) const;

  /// Returns the explanation only if a process responded and the handshake was rejected. Otherwise empty.
  [[nodiscard]] std::string rejection_reason(const caf::error& error) const;

  /// Returns the time since the last read that merely continued a packet. CAF's own packets arrive whole, and do not
  /// prove that the peer's link is alive.
  [[nodiscard]] std::chrono::steady_clock::duration since_partial_read() const {
    return clock::now() - last_partial_read_;
  }

  [[nodiscard]] std::chrono::steady_clock::time_point last_received() const noexcept {
    return last_received_;
  }

  [[nodiscard]] bool is_admitted() const noexcept {
    return receiver_.account && receiver_.account->is_admitted;
  }

  [[nodiscard]] bool is_disconnected() const noexcept {
    return disconnected_;
  }

private:
  using clock = std::chrono::steady_clock;

  bool may_read();
  bool on_header(cafx::execution_context* context, const char* data, std::size_t n);
  bool on_payload(cafx::execution_context* context, cafx::byte_buffer& payload);
  bool has_forged_sender();
  void route_request();
  bool deliver_to_broker(cafx::execution_context* context);
  void pause_for_one_turn();
  bool reject();
  void close_now();

  bool on_wire_bytes(cafx::execution_context* context, std::span<const char> wire);
  bool on_plaintext(cafx::execution_context* context, std::span<const char> plain);
  bool on_handshake_bytes(std::size_t wire_bytes);
  bool should_coalesce();
  void flush_now();
  bool has_idle_broker();
  bool account_input(std::size_t size);
  void evict(const std::string& reason);
  void account_output(std::size_t written, bool has_backlog);
  bool send_output();
  void write_to_socket(std::span<const char> wire);
  bool fail_authentication(const std::string& reason);

  caf::io::network::default_multiplexer& loop_;
  network_state_ptr state_;
  socket_limits_ptr limits_;
  socket_stream stream_;
  packet_filter filter_;
  cafx::byte_buffer header_;       ///< Header of the packet that is being read.
  cafx::byte_buffer broker_input_; ///< Bytes that the base class passes to the broker.
  connection_origin origin_;
  layer_ptr layer_; ///< Null if the connection is not protected.
  request_receiver receiver_;
  cafx::byte_buffer output_;                      ///< Broker output since its last flush.
  std::optional<cafx::byte_buffer> paused_input_; ///< Decoded bytes held back while paused. Unset: not paused.
  cafx::byte_buffer packet_;                      ///< Decoded part of a packet.
  std::size_t pre_auth_bytes_ = 0;                ///< Bytes received before the layer was open.
  bool lacks_broker_route_ = false;               ///< True if the broker kept the peer's older connection instead.
  bool launched_ = false;
  bool is_flush_posted_ = false;
  bool expects_payload_ = false;
  unsigned headers_in_last_read_ = 0; ///< Packet headers completed by the last read.
  bool is_authenticating_ = false;    ///< True while the peer is partway through authentication.
  std::string auth_error_;            ///< Why authentication failed.
  std::atomic<bool> disconnected_{false};
  clock::time_point created_at_ = clock::now();
  clock::time_point last_received_ = created_at_;
  clock::time_point last_partial_read_ = created_at_; ///< Time of the last read without a header.
};

using scribe_handle = caf::intrusive_ptr<scribe>;

} // namespace kommander::net
