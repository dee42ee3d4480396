/// Watches on a store; see include/reference/kv-watches.md.
#pragma once

#include "kommander/kv.hpp"

namespace kommander::kv {

/// Limit on watches per store, including its copies. Further ones fail with `proposal_queue_full`.
inline constexpr std::size_t watches_max = 8192; ///< Above the default stream limit, so no credential can take all.

/// Starts watches, which share log feeds. Thread-safe. While there are no watches, it has no actor and no feed.
class watches {
public:
  watches(caf::actor_system& system, client_actor client);

  /// See `store::watch`. The watch may outlive this object, and ends with the client. A null `sender` allows all keys.
  [[nodiscard]] watch_handle watch(watch_request request, watch_listener listener,
                                   std::shared_ptr<const caller> sender) const;

private:
  struct shared;
  std::shared_ptr<shared> shared_;
};

} // namespace kommander::kv
