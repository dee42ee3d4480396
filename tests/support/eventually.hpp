/// Waits for conditions without events, such as counters and other processes.
#pragma once

#include <chrono>
#include <functional>
#include <thread>

namespace kommander::test {

/// Maximum of all waits. Only a failing test reaches it.
inline constexpr std::chrono::seconds timeout{30};

/// Checks `condition` after each `pause` until it holds. False if it does not hold within `limit`.
inline bool eventually(const std::function<bool()>& condition, std::chrono::milliseconds limit = timeout,
                       std::chrono::milliseconds pause = std::chrono::milliseconds{1}) {
  auto end = std::chrono::steady_clock::now() + limit;
  while (!condition()) {
    if (std::chrono::steady_clock::now() > end)
      return false;
    std::this_thread::sleep_for(pause);
  }
  return true;
}

} // namespace kommander::test
