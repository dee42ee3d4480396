/// Per-address rate limit on unauthenticated connections. No socket, no clock.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <map>
#include <string>

#include <sys/socket.h>

namespace kommander::net {

/// Address family and up to 8 address bytes. For IPv6 that is the /64 prefix, because its owner can use any number of
/// addresses within it.
using address_key = std::array<std::uint8_t, 9>;

address_key key_of(const std::string& address);
address_key key_of(const sockaddr_storage& address);

/// A token bucket per address. Each connection takes a token, and returns it when it is authenticated. So members are
/// limited only if an attacker uses their address.
class handshake_limiter {
public:
  using time_point = std::chrono::steady_clock::time_point;

  /// Maximum number of tracked addresses. Beyond that, the least recently seen one is evicted.
  static constexpr std::size_t addresses_max = 1024;

  /// Buckets refill by `per_second` tokens per second, up to `burst`. Both are at least 1.
  handshake_limiter(std::uint32_t per_second, std::uint32_t burst);

  /// Returns false if the connection must be closed at once.
  bool admit(const address_key& key, time_point now);

  /// Refunds the token of a connection that has authenticated.
  void refund(const address_key& key);

  [[nodiscard]] std::size_t size() const noexcept {
    return buckets_.size();
  }

private:
  struct bucket {
    double tokens = 0;
    time_point last_seen;
  };

  double tokens_per_second_;
  double burst_;
  std::map<address_key, bucket> buckets_;
};

} // namespace kommander::net
