/// One epoch of a link: sequence numbers, acknowledgements, window and fragment reassembly. No thread, clock or socket.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "kommander/config.hpp"
#include "kommander/detail/raft_message.hpp"
#include "net/codec/body_budget.hpp"
#include "net/codec/frame.hpp"
#include "net/link/send_queue.hpp"
#include "net/link/send_window.hpp"

namespace kommander::net {

struct link_protocol_limits {
  std::size_t frame_bytes_max = std::size_t{1} << 20;
  std::size_t message_bytes_max = std::size_t{6} << 20;
  std::size_t window_bytes = node_limits{}.link_window_bytes; ///< Unacknowledged bytes at which entries wait.
  std::size_t control_bytes = std::size_t{4} << 20; ///< Bytes by which control messages may exceed the window.
};

enum class frame_verdict : std::uint8_t {
  accepted,  ///< In order.
  ignored,   ///< From another epoch, or a duplicate.
  violation, ///< Out of order or malformed: close the connection.
};

class link_protocol {
public:
  link_protocol(std::string cluster, raft_id self, raft_id peer, const link_protocol_limits& limits);

  /// Begins a new connection, and resets all state of the previous one.
  void begin(std::uint64_t epoch);

  /// Sets the sender and receiver ids of all received messages, including disk numbers. They default to the ids passed
  /// to the constructor.
  void set_message_ids(raft_id from, raft_id to) {
    from_ = from;
    to_ = to;
  }

  [[nodiscard]] std::uint64_t epoch() const noexcept {
    return epoch_;
  }

  [[nodiscard]] bool can_send_entries() const noexcept {
    return unacked() < limits_.window_bytes;
  }

  [[nodiscard]] bool can_send_control() const noexcept {
    return unacked() < limits_.window_bytes + limits_.control_bytes;
  }

  /// Creates the next frame, which acknowledges all received bytes.
  frame make_frame(frame_kind kind, outgoing_body content = {});

  /// Bytes of this epoch that the peer has not acknowledged.
  [[nodiscard]] std::uint64_t unacked() const noexcept {
    return sent_bytes_ - acked_bytes_;
  }

  /// Bytes of this epoch that the peer has acknowledged.
  [[nodiscard]] std::uint64_t acked() const noexcept {
    return acked_bytes_;
  }

  /// Validates a frame whose protocol, cluster and node ids already match, and appends its messages to `out`.
  frame_verdict receive(const frame& received, std::vector<raft_message>& out);

  /// True if the received bytes must be acknowledged now, without waiting for another frame.
  [[nodiscard]] bool ack_is_urgent() const noexcept {
    // The peer's window may be at its minimum.
    return received_bytes_ - last_ack_sent_bytes_ >= std::min(limits_.window_bytes / 8, send_window::step_bytes);
  }

  [[nodiscard]] bool ack_is_pending() const noexcept {
    return received_bytes_ != last_ack_sent_bytes_;
  }

  [[nodiscard]] const std::string& violation() const noexcept {
    return violation_;
  }

private:
  frame_verdict reject(std::string reason);
  frame_verdict receive_body(const bytes& body, std::vector<raft_message>& out);
  frame_verdict receive_fragment(const frame& part, std::vector<raft_message>& out);

  std::string cluster_;
  raft_id self_;
  raft_id peer_;
  raft_id from_ = peer_;
  raft_id to_ = self_;
  link_protocol_limits limits_;
  std::uint64_t epoch_ = 0;
  std::uint64_t sent_frames_ = 0;
  std::uint64_t sent_bytes_ = 0;
  std::uint64_t acked_bytes_ = 0;
  std::uint64_t received_frames_ = 0;
  std::uint64_t received_bytes_ = 0;
  std::uint64_t last_ack_sent_bytes_ = 0;
  std::string reassembly_buffer_; ///< Fragments received so far of an oversized message.
  std::string violation_;
  body_budget body_budget_; ///< Spans epochs, because entries outlive their connection.
};

} // namespace kommander::net
