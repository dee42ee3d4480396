/// Runs all actors of a system on the test's thread, in virtual time. The seed decides which actor handles the next
/// message, so it reproduces a run.
#pragma once

#include <functional>
#include <random>

#include "kommander/detail/caf_compat.hpp"

namespace kommander::testing {

/// Prepares a configuration for `virtual_scheduler`. Call it after `setup`.
void use_virtual_time(caf::actor_system_config& config);

/// Decides which actor runs next, and advances the virtual time.
class virtual_scheduler {
public:
  /// The system needs `use_virtual_time`, and none of its actors may be detached.
  virtual_scheduler(caf::actor_system& system, std::uint64_t seed);

  /// Returns the virtual time since the start.
  [[nodiscard]] std::chrono::milliseconds now();

  /// Lets a randomly chosen actor handle one message. Returns false if none is pending.
  bool step();

  /// Runs until no message is pending, without advancing time.
  void settle();

  /// Runs until `condition` holds, advancing time whenever no message is pending. Returns false after `limit` of
  /// virtual time.
  bool run_until(const std::function<bool()>& condition, caf::timespan limit);

  /// Runs for this much virtual time.
  void run_for(caf::timespan time);

  /// Returns the number of messages that the actors have handled.
  [[nodiscard]] std::uint64_t steps() const noexcept {
    return steps_;
  }

private:
  caf::actor_system& system_;
  std::mt19937_64 random_;
  caf::actor_clock::time_point start_;
  std::uint64_t steps_ = 0;
};

} // namespace kommander::testing
