/// Port that accepts connections, and then neither reads nor writes.
#pragma once

#include "kommander/types.hpp"

#include <atomic>
#include <thread>
#include <vector>

namespace process_test {

/// Listens for the lifetime of this object, and then closes all its connections.
class silent_port {
public:
  explicit silent_port(const kommander::endpoint& where); ///< Throws if it cannot listen at this address.
  ~silent_port();
  silent_port(const silent_port&) = delete;
  silent_port& operator=(const silent_port&) = delete;

  /// Returns the number of connections so far.
  [[nodiscard]] std::size_t accepted() const noexcept {
    return accepted_;
  }

private:
  int listener_;
  std::atomic<std::size_t> accepted_{0};
  std::vector<int> connections_; ///< Used by the thread only.
  std::thread thread_;
};

} // namespace process_test
