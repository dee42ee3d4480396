/// Large messages that are still on their way. Heartbeats pass them, and each answer makes the leader repeat its probe or
/// its part of a snapshot. On a slow link, these copies would arrive faster than they leave. No thread, clock or socket.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <tuple>
#include <utility>

#include "kommander/detail/raft_message.hpp"
#include "net/link/pace.hpp"

namespace kommander::net {

/// Raft repeats each lost message, so a message that this class holds back in error is only late.
class repeat_filter {
public:
  /// Records a message for the queue. False: it repeats one that is on its way.
  bool admit(const raft_message& message, std::size_t weight) {
    auto key = key_of(message, weight);
    return !key || ends_.try_emplace(*key, UINT64_MAX).second;
  }

  /// The message leaves the queue. It has arrived when the peer has acknowledged `end` bytes.
  void leaves(const raft_message& message, std::size_t weight, std::uint64_t end) {
    if (auto key = key_of(message, weight))
      ends_[*key] = end;
  }

  /// Forgets the messages that had arrived at the previous call. The answer to a message follows its arrival.
  void tick(std::uint64_t acknowledged) {
    std::erase_if(
      ends_, [before = std::exchange(acknowledged_, acknowledged)](const auto& each) { return each.second <= before; });
  }

private:
  /// Partition, term, number of the snapshot (0: entries), and position.
  using key_type = std::tuple<partition_id, raft_term, std::uint64_t, std::uint64_t>;

  static std::optional<key_type> key_of(const raft_message& message, std::size_t weight) {
    if (weight < link_pace::step_bytes)
      return std::nullopt;
    if (const auto* append = std::get_if<append_request>(&message.body))
      return key_type{message.partition, message.term, 0, append->previous.index.value()};
    if (const auto* chunk = std::get_if<snapshot_chunk>(&message.body))
      return key_type{message.partition, message.term, chunk->session, chunk->offset};
    return std::nullopt;
  }

  std::map<key_type, std::uint64_t> ends_;
  std::uint64_t acknowledged_ = 0;
};

} // namespace kommander::net
