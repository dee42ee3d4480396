/// TCP connection of a test that knows a secret.
#pragma once

#include "net/security/secret_layer.hpp"
#include "tests/unit/net/layer_socket.hpp"

namespace kommander::test {

struct secret_socket : layer_socket {
  secret_socket(const endpoint& to, net::secret_settings settings, raft_id expected = {})
    : layer_socket{to, net::make_secret_layer(std::make_shared<const net::secret_settings>(std::move(settings)),
                                              {net::layer_side::dialing, expected, to.host, {}, {}})} {
    // nop
  }
};

} // namespace kommander::test
