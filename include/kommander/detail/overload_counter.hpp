/// Counts shed requests for the metrics and the diagnosis. Thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>

#include "kommander/types.hpp"

namespace kommander::detail {

class overload_counter {
public:
  void record(time_point now) noexcept;

  [[nodiscard]] std::uint64_t count() const noexcept {
    return count_.load(std::memory_order_relaxed);
  }

  /// Returns how long requests have been shed with gaps under 3 s, or 0 if shedding has stopped.
  [[nodiscard]] time_span duration(time_point now) const noexcept;

private:
  std::atomic<std::uint64_t> count_{0};
  std::atomic<time_point> first_{};
  std::atomic<time_point> last_{};
};

/// Returns the counter shared by an actor system's clients. Its nodes report it, because clients have no metrics.
std::shared_ptr<overload_counter> client_overload_counter(const void* system);

} // namespace kommander::detail
