/// The send queue of one link, which batches messages into frame bodies. No CAF, thread or clock.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "actors/common/ring_queue.hpp"
#include "kommander/detail/formats.hpp"
#include "kommander/detail/raft_message.hpp"
#include "net/link/retransmit_filter.hpp"

namespace kommander::net {

struct send_queue_limits {
  std::size_t frame_bytes_max = std::size_t{1} << 20;   ///< Maximum size of a body.
  std::size_t message_bytes_max = std::size_t{6} << 20; ///< Larger messages are dropped.
  std::size_t queue_bytes_max = std::size_t{32} << 20;  ///< Capacity of the entry queue, and of the bulk queue.
  std::size_t control_bytes_max = std::size_t{4} << 20; ///< Capacity of the control queue.
};

/// Complete messages, or one fragment of a message that is larger than a frame.
struct outgoing_body {
  std::string content;
  std::uint64_t fragment_offset = 0;
  std::uint64_t fragment_total = 0; ///< 0: complete messages.
};

/// Messages are sent in FIFO order as long as they all fit into one body and entries may be sent. Otherwise control
/// messages go first, so that an election never waits behind a megabyte of entries.
///
/// Large responses to calls are the exception. Readers can request them faster than any link carries them, so they wait
/// in a *bulk* queue of their own, which takes turns with the entries.
class send_queue {
public:
  explicit send_queue(const send_queue_limits& limits) noexcept : limits_{limits} {
    // nop
  }

  /// Sets the format for the peer's release (kommander/detail/formats.hpp).
  void set_format(std::uint8_t format) noexcept {
    format_ = format;
  }

  /// Queues the message. Drops and counts it if the queue is full, or if it retransmits one that is still in flight.
  void push(raft_message&& message);

  /// Returns the next body to send, if any. With `entries` false, it holds only control messages; with `control` false,
  /// nothing is sent. Entries larger than `body_bytes` are fragmented.
  std::optional<outgoing_body> next(bool entries, bool control, std::size_t body_bytes = SIZE_MAX);

  /// Call a few times per second, with the number of bytes sent but not yet acknowledged.
  void tick(std::uint64_t unacked) {
    retransmits_.tick(sent_bytes_ - std::min(unacked, sent_bytes_));
  }

  /// Drops and counts all queued messages, including a partially sent one.
  void clear();

  [[nodiscard]] bool empty() const noexcept {
    return entries_.empty() && bulk_.empty() && control_.empty() && fragmented_body_.empty();
  }

  /// Includes the unsent fragments of a message.
  [[nodiscard]] std::size_t queued_bytes() const noexcept {
    return entries_.weight + bulk_.weight + control_.weight + (fragmented_body_.size() - fragment_offset_);
  }

  [[nodiscard]] std::uint64_t dropped() const noexcept {
    return dropped_messages_;
  }

private:
  struct queued_message {
    std::uint64_t arrival = 0;
    std::size_t weight = 0;
    raft_message message;
  };

  struct message_queue {
    ring_queue<queued_message> messages;
    std::size_t weight = 0;

    [[nodiscard]] bool empty() const noexcept {
      return messages.empty();
    }
  };

  message_queue& queue_for(const raft_message& message);
  message_queue* pick_queue(bool entries);
  std::string encode_batch(bool entries);
  outgoing_body take_fragment();

  send_queue_limits limits_;
  std::size_t body_bytes_max_ = 0; ///< Size limit for the current call of `next`.
  std::uint64_t sent_bytes_ = 0;   ///< Total size of all bodies sent.
  retransmit_filter retransmits_;
  message_queue entries_;
  message_queue bulk_;
  message_queue control_;
  std::size_t entry_credit_ = 0; ///< Bytes of entries that may precede the next bulk message.
  std::uint64_t last_enqueue_sequence_ = 0;
  std::uint64_t dropped_messages_ = 0;
  std::uint8_t format_ = format_min;
  std::string fragmented_body_; ///< The oversized body that is being sent in fragments.
  std::size_t fragment_offset_ = 0;
};

} // namespace kommander::net
