/// A TCP connection for CAF's broker. All packets are checked before the broker sees them.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <list>
#include <memory>
#include <optional>

#include "kommander/detail/caf_compat.hpp"
#include "net/middleman/handshake_gate.hpp"
#include "net/middleman/packet_filter.hpp"
#include "net/middleman/socket_limits.hpp"
#include "net/security/channel.hpp"

#include <caf/io/all.hpp>
#include <caf/io/network/default_multiplexer.hpp>
#include <caf/io/network/stream_impl.hpp>

namespace kommander::net {

struct network_state;
using network_state_ptr = std::shared_ptr<network_state>;

/// Completes the removal of a handler from the event loop, in a later turn of the loop than the removal itself. CAF
/// reports the end only for events that the loop was waiting for. Without this call, a handler that was added and
/// removed in the same turn would keep itself, its buffers and its socket.
void finish_removal(caf::io::network::event_handler& handler);

/// The socket and its buffers. Unlike CAF's stream, it can leave the event loop at any time, and it frees large
/// buffers.
class socket_stream final : public caf::io::network::stream {
public:
  using stream::stream;

  std::function<bool()> may_read; ///< Asked before each read. While it is false, the data wait in the kernel.

  /// Called when the event loop has written. If set, unsent bytes wait in small chunks: CAF's buffers would keep the memory
  /// of their largest response.
  std::function<void()> on_written;
  std::size_t unsent = 0;                         ///< Bytes that the kernel has not taken yet.
  std::chrono::steady_clock::time_point progress; ///< Last write of such bytes, or the start of their wait.

  void handle_event(caf::io::network::operation op) override;

  /// Leaves the event loop. Waiting data is lost.
  void abandon();

  /// Sends as much as the kernel takes at once, and leaves the rest to the event loop. So the last bytes before a cut
  /// still leave.
  void send_now(const manager_ptr& manager, std::span<const char> wire);

  /// True if TCP has established the connection, even if it has ended since. May be called by any thread.
  [[nodiscard]] bool was_established() const noexcept {
    return was_established_;
  }

private:
  void note_establishment();
  void refill();

  std::list<std::string> chunks_;
  std::atomic<bool> was_established_{false};
};

struct connection_origin {
  bool accepted = false;
  raft_id expected;                     ///< Dialed node. 0: any.
  std::string address;                  ///< Address of the peer.
  std::shared_ptr<handshake_gate> gate; ///< Informed when the peer is authenticated. May be null.
};

/// Returns why `peer` must not send a frame in the name of `sender`. Empty: it may.
std::string reason_to_distrust(const channel_peer& peer, raft_id sender);

/// CAF's broker sees this object as a connection. Only the middleman's thread calls its functions, except for the
/// constructor and where a function says otherwise.
///
/// A channel, if there is one, decodes the received bytes and encodes the broker's output. It holds back this output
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
  void cut();

  /// Closes the connection if its handshake takes too long, or if it was silent for too long.
  void check_time();

  [[nodiscard]] const caf::node_id& peer() const noexcept {
    return filter_.peer();
  }

  /// True if the handshake is complete and data has arrived recently.
  [[nodiscard]] bool is_lively() const;

  /// Returns why the broker has failed to connect with the error `why`, for the user. Any thread may call it after this
  /// error, because the connection no longer changes.
  [[nodiscard]] std::string explain(const caf::error& why) const;

  /// The same if a process has answered and is refused. Otherwise empty.
  [[nodiscard]] std::string objection(const caf::error& why) const;

  /// Returns the time since the last read that has only continued a packet. CAF's own packets are whole, and do not show
  /// that the peer's link is alive.
  [[nodiscard]] std::chrono::steady_clock::duration since_partial_read() const {
    return clock::now() - continued_;
  }

  [[nodiscard]] std::chrono::steady_clock::time_point last_heard() const noexcept {
    return heard_;
  }

  [[nodiscard]] bool is_admitted() const noexcept {
    return receiver_.account && receiver_.account->is_admitted;
  }

  [[nodiscard]] bool is_cut() const noexcept {
    return cut_;
  }

private:
  using clock = std::chrono::steady_clock;

  bool may_read();
  bool take_header(cafx::execution_context* context, const char* data, std::size_t n);
  bool take_payload(cafx::execution_context* context, cafx::byte_buffer& payload);
  bool is_forged();
  void address_request();
  bool hand_to_broker(cafx::execution_context* context);
  void pause_for_one_turn();
  bool reject();
  void close_now();

  bool take_wire(cafx::execution_context* context, std::span<const char> wire);
  bool take_plain(cafx::execution_context* context, std::span<const char> plain);
  bool count_handshake(std::size_t wire_bytes);
  bool gathers_output();
  void flush_now();
  bool has_idle_broker();
  bool account_input(std::size_t size);
  void evict(const std::string& why);
  void account_output(std::size_t written, bool has_backlog);
  bool send_output();
  void pass_wire(std::span<const char> wire);
  bool distrust(const std::string& why);

  caf::io::network::default_multiplexer& loop_;
  network_state_ptr state_;
  socket_limits_ptr limits_;
  socket_stream stream_;
  packet_filter filter_;
  cafx::byte_buffer header_;  ///< Header of the packet that is being read.
  cafx::byte_buffer staging_; ///< Bytes that the base class passes to the broker.
  connection_origin origin_;
  channel_ptr channel_; ///< Null if the connection is not protected.
  request_receiver receiver_;
  cafx::byte_buffer output_;              ///< Output of the broker since its last flush.
  std::optional<cafx::byte_buffer> held_; ///< Decoded bytes that wait for the end of a pause. Unset: no pause.
  cafx::byte_buffer packet_;              ///< Decoded part of a packet.
  std::size_t unproved_bytes_ = 0;        ///< Bytes received before the channel was open.
  bool is_unrouted_ = false;              ///< True if the broker has kept an older connection of the peer.
  bool launched_ = false;
  bool is_flush_posted_ = false;
  bool expects_payload_ = false;
  unsigned read_headers_ = 0; ///< Number of headers of packets that the last read has completed.
  bool is_proving_ = false;   ///< True if the peer has begun the authentication, and has not completed it.
  std::string objection_;     ///< Reason of a failed authentication.
  std::atomic<bool> cut_{false};
  clock::time_point born_ = clock::now();
  clock::time_point heard_ = born_;
  clock::time_point continued_ = born_; ///< Time of the last read without a header.
};

using scribe_handle = caf::intrusive_ptr<scribe>;

} // namespace kommander::net
