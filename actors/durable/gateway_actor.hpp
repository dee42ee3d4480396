/// The gateway of a `durable_client`: it takes requests from any thread, and sends them as batches to the hosts.
#pragma once

#include "actors/durable/protocol.hpp"
#include "kommander/durable.hpp"

namespace kommander::durable {

/// Range of the timeout of a request.
inline constexpr millis request_timeout_min{10}, request_timeout_max = std::chrono::hours{1};

/// Starts a gateway. It does not keep `to` alive, and ends with it, or with its own last reference. `seed` 0: a random one.
/// `date`: first estimate of the log's clock. Unset: the wall clock.
detail::gateway_ptr spawn_gateway(const feed_source& to, millis timeout, std::uint64_t seed,
                                  std::optional<millis> date = {});

/// Returns a pointer to `gateway` that ends `client` with its last copy. A client that tries to connect never ends by itself.
detail::gateway_ptr with_own_client(detail::gateway_ptr gateway, client_actor client);

} // namespace kommander::durable
