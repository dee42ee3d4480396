/// Drops retransmissions of large messages still in flight. Heartbeats overtake them, and each response makes the
/// leader resend its probe or snapshot chunk. On a slow link, the copies would pile up. No thread, clock or socket.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <tuple>
#include <utility>

#include "kommander/detail/raft_message.hpp"
#include "net/link/send_window.hpp"

namespace kommander::net {

/// Compares a message only with the latest large one of its partition. After a rejection, the leader sends its whole
/// pipeline again. Dropping a part of that would leave a gap, and cause the next rejection.
///
/// Raft retransmits every lost message, so dropping a repeated probe only causes a delay.
class retransmit_filter {
public:
  /// Records a message that is about to be queued. Returns false if it duplicates one in flight.
  bool admit(const raft_message& message, std::size_t weight) {
    auto position = position_of(message, weight);
    if (!position)
      return true;
    if (find(message, *position) != nullptr)
      return false;
    latest_[stream_of(message)] = {.position = *position};
    return true;
  }

  /// Records that the message was sent. It has arrived once the peer has acknowledged `end` bytes.
  void on_sent(const raft_message& message, std::size_t weight, std::uint64_t end) {
    auto position = position_of(message, weight);
    if (auto* latest = position ? find(message, *position) : nullptr)
      latest->end_offset = end;
  }

  /// Forgets messages that had arrived by the previous tick. The delay allows time for their responses.
  void tick(std::uint64_t acknowledged) {
    auto acked_before = std::exchange(acked_bytes_, acknowledged);
    std::erase_if(latest_, [=](const auto& each) { return each.second.end_offset <= acked_before; });
  }

private:
  /// Partition and kind of message. A peer can receive entries and a snapshot at the same time.
  using stream = std::pair<partition_id, std::size_t>;

  /// Term, snapshot session (0 for entries), and index or offset.
  using position_type = std::tuple<raft_term, std::uint64_t, std::uint64_t>;

  struct large_message {
    position_type position;
    std::uint64_t end_offset = UINT64_MAX; ///< Unknown while it is queued.
  };

  static stream stream_of(const raft_message& message) {
    return {message.partition, message.body.index()};
  }

  static std::optional<position_type> position_of(const raft_message& message, std::size_t weight) {
    if (weight < send_window::step_bytes)
      return std::nullopt;
    if (const auto* append = std::get_if<append_request>(&message.body))
      return position_type{message.term, 0, append->previous.index.value()};
    if (const auto* chunk = std::get_if<snapshot_chunk>(&message.body))
      return position_type{message.term, chunk->session, chunk->offset};
    return std::nullopt;
  }

  large_message* find(const raft_message& message, const position_type& position) {
    auto found = latest_.find(stream_of(message));
    return found != latest_.end() && found->second.position == position ? &found->second : nullptr;
  }

  std::map<stream, large_message> latest_;
  std::uint64_t acked_bytes_ = 0;
};

} // namespace kommander::net
