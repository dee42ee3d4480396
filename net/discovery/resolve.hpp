/// Host name resolution: a blocking function, and an actor for callers that must not block.
#pragma once

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "kommander/raft.hpp"

namespace kommander::net {

struct resolution {
  bool responded = false;         ///< True if the system resolver responded, even with no addresses.
  std::vector<std::string> hosts; ///< Numeric IPv4 and IPv6 addresses, sorted and without duplicates.
  std::string problem;            ///< Why there is no response or no address.
};

/// Resolves a host name, blocking until the system resolver responds. Omits link-local IPv6 addresses, which are only
/// valid together with an interface.
resolution resolve(const std::string& name);

/// False for numeric addresses and localhost, which every network function accepts without a lookup.
bool needs_lookup(const std::string& host);

/// `resolve` or a replacement. May block.
using resolver = std::function<resolution(const std::string& name)>;

/// Probes the node at an address, and calls `callback` once with its id, or 0. Runs on the discovery thread.
using id_prober = std::function<void(const endpoint& where, std::function<void(raft_id)> callback)>;

/// `look_up` runs on a discovery thread. Without `identify`, the contacts have no ids.
discovery_ptr make_dns_discovery(dns_options options, resolver look_up, id_prober identify = {});

/// Returns the backoff after `failures` consecutive failures, capped at `refresh`.
std::chrono::milliseconds retry_delay(std::uint32_t failures, std::chrono::milliseconds refresh);

struct look_up {
  std::string name;
};

using lookup_actor = cafx::typed<resolution(look_up)>;

/// Spawns a detached actor that serves one request and quits. The actor system waits for it, so a hung lookup delays
/// shutdown until the system resolver gives up.
lookup_actor spawn_lookup(caf::actor_system& system, resolver resolve_host);

/// Calls `then` with the `resolution` of `host`: immediately if no lookup is needed, otherwise later in the context of
/// `self`.
template <class Self, class F>
void find_addresses(Self* self, const resolver& resolve_host, const std::string& host, F then) {
  if (!needs_lookup(host))
    return then(resolution{true, {host}, {}});
  self->request(spawn_lookup(self->system(), resolve_host), caf::infinite, look_up{host})
    .then(then, [then, host](const caf::error&) {
      then(resolution{false, {}, "the look-up of '" + host + "' has failed"});
    });
}

} // namespace kommander::net

KOMMANDER_LOCAL_MESSAGE(20'470, kommander::net::look_up)
KOMMANDER_LOCAL_MESSAGE(20'471, kommander::net::resolution)
