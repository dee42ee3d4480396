/// Forwards application requests to their partition's leader, and responds to each in bounded time.
///
/// If a response is lost, the actor retries unless that could apply an entry twice. Queries, decisions, checkpoints and
/// proposals in a client session are always safe to retry. The node therefore assigns sessionless proposals to sessions
/// of its own (actors/routing/client_sessions.hpp). It does not do so for batches, so their outcome is unknown if the
/// response is lost. The same goes for worker requests.
///
/// A request with only a key follows the key to its next partition, unless an earlier attempt may have been applied.
/// Sessions do not always move with their keys, so the next partition might apply it again.
///
/// All of a node's queries pass through here. Under sustained overload, queries and proposals are shed
/// (`overload_gate`).
#pragma once

#include <chrono>
#include <memory>

#include "actors/common/node_budget.hpp"
#include "actors/common/node_clock.hpp"
#include "actors/common/node_counters.hpp"
#include "actors/partition/partition_routes.hpp"
#include "actors/rpc/node_caller_actor.hpp"
#include "actors/rpc/node_directory.hpp"
#include "kommander/messages.hpp"
#include "kommander/status.hpp"

namespace kommander {

/// Self-message that fires periodically while requests are pending.
struct forwarder_tick {};

/// Self-message behind the waiting proposals: send those that have been collected.
struct forwarder_flush {};

/// This node has become the ready leader of a partition, or has ceased to be.
struct local_leadership_changed {
  partition_id partition;
  bool leads = false;
};

using forwarder_actor = cafx::extended<log_actor, void(forwarder_tick), void(forwarder_flush), void(leader_moved),
                                       void(local_leadership_changed)>;

struct forwarder_parts {
  node_caller_actor caller;
  caf::weak_actor_ptr node; ///< A `log_actor`.
  std::shared_ptr<const node_directory> links;
  std::shared_ptr<const partition_routes> routes; ///< Partitions of this node.
  std::shared_ptr<node_budget> budget;            ///< The node's budget for pending proposals.
  std::shared_ptr<node_clock> clock;
  std::shared_ptr<node_counters> counters = std::make_shared<node_counters>();
  std::chrono::milliseconds timeout{10'500};       ///< For requests without a timeout of their own.
  std::chrono::milliseconds attempt_timeout{4000}; ///< An attempt without a response is retried after this.
  std::uint64_t seed = 1;                          ///< Seeds the session ids. Must be random.
  std::size_t open_max = 3500;                     ///< Limit on pending requests. Further ones are rejected.
};

/// The error for a request with a negative `timeout`.
failure negative_timeout(std::chrono::milliseconds timeout);

/// Returns the partition that owns a key, or the error to respond with. `map` may be null.
failure_or<partition_id> owner_of(std::uint32_t key_hash, const partition_map* map);

/// An exit message stops the actor, which first responds to all callers.
forwarder_actor spawn_forwarder(caf::actor_system& system, forwarder_parts parts);

} // namespace kommander

KOMMANDER_LOCAL_MESSAGE(20'320, kommander::forwarder_tick)
KOMMANDER_LOCAL_MESSAGE(20'324, kommander::forwarder_flush)
KOMMANDER_LOCAL_MESSAGE(20'322, kommander::local_leadership_changed)
