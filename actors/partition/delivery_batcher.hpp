/// Decides how long a follower holds back committed entries, so that one message to the state machine carries those of
/// several rounds. Each such message wakes a thread while the leader waits for the follower's write. Pure.
///
/// Entries wait only during a stream of appends. If it ends, the owner's timer releases them.
#pragma once

#include <cstdint>
#include <utility>

#include "kommander/detail/raft_message.hpp"

namespace kommander {

class delivery_batcher {
public:
  /// Time after a delivery in which appends cause no further one.
  static constexpr duration gather_time = std::chrono::milliseconds{2};

  /// Delay of the timer. It is longer than `gather_time`, because each timer wakes threads as well.
  static constexpr std::chrono::milliseconds wait_max{10};

  /// Number of committed entries that do not wait.
  static constexpr std::uint64_t entries_max = 256;

  /// Notes a message of the leader. `since_delivery`: the time since the last message to the state machine.
  void heard(const raft_message& message, duration since_delivery) noexcept {
    const auto* append = std::get_if<append_request>(&message.body);
    gathers_ = append != nullptr && !append->entries.empty() && since_delivery < gather_time;
  }

  /// Call this while entries wait. True if the owner must call `timer_came` after `wait_max`.
  bool ask_for_timer() noexcept {
    return !std::exchange(timer_asked_, true);
  }

  /// Ends the wait, also if the leader is silent.
  void timer_came() noexcept {
    gathers_ = timer_asked_ = false;
  }

  /// True while committed entries should wait. `unapplied`: their number. `is_awaited`: a caller needs them.
  [[nodiscard]] bool holds(std::uint64_t unapplied, bool is_awaited) const noexcept {
    return gathers_ && unapplied < entries_max && !is_awaited;
  }

private:
  bool gathers_ = false;
  bool timer_asked_ = false;
};

} // namespace kommander
