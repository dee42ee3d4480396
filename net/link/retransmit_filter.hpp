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

/// Raft retransmits every lost message, so a false positive only causes a delay.
class retransmit_filter {
public:
  /// Records a message that is about to be queued. Returns false if it duplicates one in flight.
  bool admit(const raft_message& message, std::size_t weight) {
    auto key = key_of(message, weight);
    return !key || end_offsets_.try_emplace(*key, UINT64_MAX).second;
  }

  /// Records that the message was sent. It has arrived once the peer has acknowledged `end` bytes.
  void on_sent(const raft_message& message, std::size_t weight, std::uint64_t end) {
    if (auto key = key_of(message, weight))
      end_offsets_[*key] = end;
  }

  /// Forgets messages that had arrived by the previous tick. The delay allows time for their responses.
  void tick(std::uint64_t acknowledged) {
    std::erase_if(end_offsets_, [before = std::exchange(acked_bytes_, acknowledged)](const auto& each) {
      return each.second <= before;
    });
  }

private:
  /// Partition, term, snapshot session (0 for entries) and position.
  using key_type = std::tuple<partition_id, raft_term, std::uint64_t, std::uint64_t>;

  static std::optional<key_type> key_of(const raft_message& message, std::size_t weight) {
    if (weight < send_window::step_bytes)
      return std::nullopt;
    if (const auto* append = std::get_if<append_request>(&message.body))
      return key_type{message.partition, message.term, 0, append->previous.index.value()};
    if (const auto* chunk = std::get_if<snapshot_chunk>(&message.body))
      return key_type{message.partition, message.term, chunk->session, chunk->offset};
    return std::nullopt;
  }

  std::map<key_type, std::uint64_t> end_offsets_;
  std::uint64_t acked_bytes_ = 0;
};

} // namespace kommander::net
