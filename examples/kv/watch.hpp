/// The watches of a store. watches.md explains them.
#pragma once

#include "kv.hpp"

namespace kv {

/// Maximum number of watches of one store and its copies. A further one gets `proposal_queue_full`.
inline constexpr std::size_t watches_max = 8192; ///< Above the default limit for streams, so no credential takes all.

/// Starts watches, which share the feeds of the library. Any thread may use it. Without watches it has no actor and no feed.
class watches {
public:
  watches(caf::actor_system& system, kommander::client_actor client);

  /// See `store::watch`. The watch may outlive this object, and ends with the client. `sender` null: all keys.
  [[nodiscard]] watch_handle watch(watch_request what, watch_listener listener,
                                   std::shared_ptr<const kommander::caller> sender) const;

private:
  struct shared;
  std::shared_ptr<shared> shared_;
};

} // namespace kv
