#include "net/log.hpp"

#include <utility>

#include "actors/common/log.hpp"

namespace kommander::net {

std::shared_ptr<spdlog::logger> network_log() {
  return component_logger("net");
}

std::int64_t log_limiter::admit() {
  auto now = std::chrono::steady_clock::now();
  if (now < next_) {
    ++suppressed_;
    return -1;
  }
  next_ = now + std::chrono::seconds{5};
  return std::exchange(suppressed_, 0);
}

} // namespace kommander::net
