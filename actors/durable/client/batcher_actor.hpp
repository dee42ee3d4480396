/// The actor behind a `durable_client`. It accepts requests from any thread and sends them to the hosts in batches.
#pragma once

#include "actors/durable/protocol.hpp"
#include "kommander/durable.hpp"

namespace kommander::durable {

/// Allowed range of the request timeout.
inline constexpr millis request_timeout_min{10}, request_timeout_max = std::chrono::hours{1};

/// Starts a batcher. It does not keep `to` alive, and stops when `to` does or when its own last reference is dropped. A
/// `seed` of 0 picks a random one. `log_time` is the initial log clock estimate, by default the wall clock.
detail::batcher_ptr spawn_batcher(const feed_source& to, millis timeout, std::uint64_t seed,
                                  std::optional<millis> log_time = {});

/// Submits reads at once, so that they share one bundle for each partition. They do not wait. `on_done` gets their results
/// in the same order, and must not block or throw.
void send_together(const detail::batcher_ptr& batcher, std::vector<std::pair<durable_id, actor_request>> requests,
                   const detail::client_schema_ptr& schema,
                   std::function<void(std::vector<failure_or<bytes>>)> on_done);

/// Returns the same batcher with another default for `wait_options::limit`.
detail::batcher_ptr with_wait_limit(detail::batcher_ptr batcher, millis limit);

/// Returns the same batcher with another trace for its requests, or with none if the header is malformed.
detail::batcher_ptr with_trace(detail::batcher_ptr batcher, std::string_view traceparent);

/// Returns the same batcher, whose idempotency keys belong to the caller of an HTTP request.
detail::batcher_ptr with_key_owner(const detail::batcher_ptr& batcher, const caller& sender);

/// Wraps `batcher` so that its last copy stops `client`. A client that is still connecting never stops by itself.
detail::batcher_ptr with_owned_client(detail::batcher_ptr batcher, client_actor client);

} // namespace kommander::durable
