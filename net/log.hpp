/// Logger of the network.
#pragma once

#include <chrono>
#include <cstdint>

#include "actors/common/heard_names.hpp"
#include "actors/common/log.hpp"
#include "kommander/types.hpp"

namespace kommander::net {

/// Returns the logger `kommander.net`. Store it for frequent lines, because the look-up takes a lock.
std::shared_ptr<spdlog::logger> network_log();

/// Admits one log line in five seconds.
class log_limiter {
public:
  /// Returns the number of lines suppressed since the last admitted one, or -1 if this line must be suppressed, too.
  std::int64_t admit();

private:
  std::chrono::steady_clock::time_point next_{};
  std::int64_t held_back_ = 0;
};

} // namespace kommander::net
