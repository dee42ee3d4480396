/// Ends of secret layers.
#pragma once

#include <string>

#include "net/security/secret_layer.hpp"
#include "tests/unit/net/layer_pair.hpp"

namespace kommander::test {

inline const std::string long_secret = "0123456789abcdef0123456789abcdef";
inline const std::string other_secret = "fedcba9876543210fedcba9876543210";

inline net::secret_settings settings_of(std::uint64_t id, std::string secret = long_secret, std::string accepted = {}) {
  return {net::layer_purpose::nodes, raft_id{id}, "test", std::move(secret), std::move(accepted)};
}

/// Random numbers that are equal in each run.
inline net::random_source counting(unsigned char first) {
  return [first](std::span<unsigned char> out) {
    auto next = first;
    for (auto& x : out)
      x = next++;
    return true;
  };
}

inline layer_end dialing_end(net::secret_settings settings, std::uint64_t expected = 2, std::string binding = {},
                             net::random_source random = {}) {
  return layer_end{net::make_secret_layer(
    std::make_shared<const net::secret_settings>(std::move(settings)),
    {layer_side::dialing, raft_id{expected}, "127.0.0.1", std::move(binding), std::move(random)})};
}

inline layer_end accepting_end(net::secret_settings settings, std::string binding = {},
                               net::random_source random = {}) {
  return layer_end{net::make_secret_layer(
    std::make_shared<const net::secret_settings>(std::move(settings)),
    {layer_side::accepting, raft_id{}, "127.0.0.1:4001", std::move(binding), std::move(random)})};
}

} // namespace kommander::test
