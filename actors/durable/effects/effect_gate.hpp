/// Lets a stopping node dispatch no further attempts, and wait for the others (docs/internals/durable-actors.md#effects).
#pragma once

#include <atomic>
#include <memory>
#include <mutex>

namespace kommander::durable {

/// Thread-safe.
class effect_gate {
public:
  /// Held from the run that dispatches an attempt until the attempt's report has a response.
  using permit = std::shared_ptr<const void>;

  /// Returns null once the gate is closed.
  [[nodiscard]] permit try_enter() const {
    std::scoped_lock lock{mutex_};
    return own_permit_;
  }

  [[nodiscard]] bool is_closed() const {
    return try_enter() == nullptr;
  }

  /// True once running attempts should give up.
  [[nodiscard]] bool is_grace_period_over() const noexcept {
    return is_grace_period_over_;
  }

  void end_grace_period() noexcept {
    is_grace_period_over_ = true;
  }

  /// Closes the gate, and returns true if no permit remains.
  bool drain() {
    std::scoped_lock lock{mutex_};
    own_permit_.reset();
    return permits_.expired();
  }

private:
  mutable std::mutex mutex_;
  permit own_permit_ = std::make_shared<char>();
  const std::weak_ptr<const void> permits_ = own_permit_;
  std::atomic<bool> is_grace_period_over_ = false;
};

} // namespace kommander::durable
