/// Distinguishes the real actor clock from the test kit's virtual one, which is unrelated to the wall clock.
#pragma once

#include <chrono>

namespace kommander {

template <class ActorClock>
bool is_real_time(const ActorClock& clock) {
  auto before = std::chrono::steady_clock::now();
  auto reading = clock.now();
  return before <= reading && reading <= std::chrono::steady_clock::now();
}

} // namespace kommander
