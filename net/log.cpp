#include "net/log.hpp"

#include <mutex>
#include <utility>

#include "actors/common/library_logger.hpp"

namespace kommander::net {

std::shared_ptr<spdlog::logger> network_log() {
  static std::mutex creation;
  std::lock_guard guard{creation};
  if (auto known = spdlog::get("kommander.net"))
    return known;
  auto made = make_library_logger("kommander.net");
  spdlog::register_logger(made);
  return made;
}

std::int64_t log_limiter::admit() {
  auto now = std::chrono::steady_clock::now();
  if (now < next_) {
    ++held_back_;
    return -1;
  }
  next_ = now + std::chrono::seconds{5};
  return std::exchange(held_back_, 0);
}

} // namespace kommander::net
