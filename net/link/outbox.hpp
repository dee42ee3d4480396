/// Messages that wait for one link, and their grouping into bodies. No CAF, thread or clock.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "actors/common/ring_queue.hpp"
#include "kommander/detail/formats.hpp"
#include "kommander/detail/raft_message.hpp"
#include "net/link/repeat_filter.hpp"

namespace kommander::net {

struct outbox_limits {
  std::size_t frame_bytes_max = std::size_t{1} << 20;   ///< Maximum size of a body.
  std::size_t message_bytes_max = std::size_t{6} << 20; ///< Larger messages are dropped.
  std::size_t queue_bytes_max = std::size_t{32} << 20;  ///< Waiting bytes of entries at which the queue is full.
  std::size_t control_bytes_max = std::size_t{4} << 20; ///< The same for control messages.
};

/// Complete messages, or a part of a message that is larger than a frame.
struct outgoing_body {
  std::string content;
  std::uint64_t fragment_offset = 0;
  std::uint64_t fragment_total = 0; ///< 0: complete messages.
};

/// Messages leave in the order of their arrival while they fit into one body and entries may leave. Otherwise control
/// messages go first, so that an election never waits behind a megabyte of entries.
class outbox {
public:
  explicit outbox(const outbox_limits& limits) noexcept : limits_{limits} {
    // nop
  }

  /// Sets the format for the peer's release (kommander/detail/formats.hpp).
  void set_format(std::uint8_t format) noexcept {
    format_ = format;
  }

  /// Stores the message, or drops and counts it if the queue is full, or if it repeats one that is on its way.
  void push(raft_message&& message);

  /// Returns the next body, if one may leave. Without `entries` it contains control messages only, without `control`
  /// there is none. Entries that exceed `body_bytes` leave in parts.
  std::optional<outgoing_body> next(bool entries, bool control, std::size_t body_bytes = SIZE_MAX);

  /// Call it a few times per second, with the bytes that have left and are not acknowledged.
  void tick(std::uint64_t unacked) {
    repeats_.tick(taken_bytes_ - std::min(unacked, taken_bytes_));
  }

  /// Drops and counts all waiting messages, and a message that is partly sent.
  void clear();

  [[nodiscard]] bool empty() const noexcept {
    return entries_.empty() && control_.empty() && rest_.empty();
  }

  /// Includes the rest of a message that is sent in parts.
  [[nodiscard]] std::size_t queued_bytes() const noexcept {
    return entry_bytes_ + control_bytes_ + (rest_.size() - rest_offset_);
  }

  [[nodiscard]] std::uint64_t dropped() const noexcept {
    return dropped_;
  }

private:
  struct waiting {
    std::uint64_t arrival = 0;
    std::size_t weight = 0;
    raft_message message;
  };

  ring_queue<waiting>* pick(bool entries);
  std::string gather(bool entries);
  outgoing_body take_fragment();

  outbox_limits limits_;
  std::size_t body_bytes_ = 0;    ///< Limit of the present call of `next`.
  std::uint64_t taken_bytes_ = 0; ///< Bytes of all bodies that have left.
  repeat_filter repeats_;
  ring_queue<waiting> entries_;
  ring_queue<waiting> control_;
  std::size_t entry_bytes_ = 0;
  std::size_t control_bytes_ = 0;
  std::uint64_t arrivals_ = 0;
  std::uint64_t dropped_ = 0;
  std::uint8_t format_ = format_min;
  std::string rest_; ///< A body larger than a frame that is partly sent.
  std::size_t rest_offset_ = 0;
};

} // namespace kommander::net
