/// Decides how long a follower holds back committed entries, so that one message to the state machine carries those of
/// several rounds. Each such message wakes a thread while the leader waits for the follower's write. Pure.
///
/// Entries wait only during a stream of appends. Its last entry must wait for the leader's next message in any case.
#pragma once

#include <cstdint>

#include "kommander/detail/raft_message.hpp"

namespace kommander {

class delivery_batcher {
public:
  /// Time after a delivery in which appends cause no further one.
  static constexpr duration gather_time = std::chrono::milliseconds{2};

  /// Number of committed entries that do not wait.
  static constexpr std::uint64_t entries_max = 256;

  /// Notes a message of the leader. `since_delivery`: the time since the last message to the state machine.
  void heard(const raft_message& message, duration since_delivery) noexcept {
    const auto* append = std::get_if<append_request>(&message.body);
    gathers_ = append != nullptr && !append->entries.empty() && since_delivery < gather_time;
  }

  /// Ends the wait, also if the leader is silent.
  void tick() noexcept {
    gathers_ = false;
  }

  /// True while committed entries should wait. `unapplied`: their number. `is_awaited`: a caller needs them.
  [[nodiscard]] bool holds(std::uint64_t unapplied, bool is_awaited) const noexcept {
    return gathers_ && unapplied < entries_max && !is_awaited;
  }

private:
  bool gathers_ = false;
};

} // namespace kommander
