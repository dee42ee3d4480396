/// Watches on a store; see docs/reference/kv.md.
#pragma once

#include <mutex>

#include "kommander/kv.hpp"

namespace kommander::kv {

/// Limit on watches per store, including its copies. Further ones fail with `proposal_queue_full`.
inline constexpr std::size_t watches_max = 8192; ///< Above the default stream limit, so no credential can take all.

/// Lets a new watch find the hub, or learn that it has ended.
struct hub_registry {
  std::mutex mutex;
  caf::weak_actor_ptr hub;
  std::uint64_t last = 0; ///< Last watch that was sent to a hub.
};

/// Starts watches, which share log feeds. Thread-safe. While there are no watches, it has no actor and no feed.
class watches {
public:
  watches(caf::actor_system& system, client_actor client) : system_{&system}, client_{std::move(client)} {}

  /// See `store::watch`. The watch may outlive this object, and ends with the client. A null `sender` allows all keys.
  [[nodiscard]] watch_handle watch(watch_request request, watch_listener listener,
                                   std::shared_ptr<const caller> sender) const;

private:
  caf::actor_system* system_;
  client_actor client_;
  std::shared_ptr<hub_registry> registry_ = std::make_shared<hub_registry>();
};

} // namespace kommander::kv
