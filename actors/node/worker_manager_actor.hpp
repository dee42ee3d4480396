/// Runs the application's workers as directed by `worker_core`, and dispatches requests to them.
///
/// Application code never runs in this actor. Each registration has a starter: an actor that calls the factory on its
/// own thread.
#pragma once

#include <chrono>
#include <memory>

#include "actors/node/worker_core.hpp"
#include "actors/partition/throttled_logger.hpp"
#include "kommander/workers.hpp"

namespace kommander {

/// Sent by `spawn_on_leader` and, without a factory, by `worker_registration::end`.
struct registration_change {
  std::uint64_t number = 0;
  std::optional<partition_id> partition = {}; ///< Unset: all partitions.
  std::string name = {};
  worker_factory factory = {};
};

/// A partition's worker scope has changed. Unset: the partition has no workers on this node.
struct scope_change {
  partition_id partition;
  std::optional<worker_scope> scope;
};

/// The node is stopping: send all workers their exit message.
struct stop_workers {};

/// Timer message. Not scheduled while all workers are healthy and idle.
struct worker_manager_tick {};

struct get_worker_problems {};

struct worker_problem_list {
  std::vector<worker_problem> problems;
};

/// A request for a partition whose ready leader is this node. `request` is unchanged, so it can still follow its key.
struct local_worker_request {
  partition_id partition;
  worker_request request;
};

using worker_manager_actor =
  cafx::typed<worker_result(local_worker_request), void(registration_change), void(scope_change), void(stop_workers),
              worker_problem_list(get_worker_problems), void(worker_manager_tick)>;

struct worker_manager_parts {
  caf::weak_actor_ptr node; ///< A `raft_actor`. Weak, because it owns this actor.
  log_actor forwarder;      ///< Retries the requests whose worker is not running.
  node_info self;           ///< This node, reported as the leader in results.
  std::shared_ptr<throttled_logger> logger;
  std::chrono::milliseconds timeout{10'000}; ///< Timeout for a worker's response.
  bool has_threads = true;                   ///< False in virtual time.
};

/// An exit message stops the actor, which then fails all pending requests and kills all workers.
worker_manager_actor spawn_worker_manager(caf::actor_system& system, worker_manager_parts parts);

} // namespace kommander

KOMMANDER_LOCAL_MESSAGE(20'323, kommander::local_worker_request)
KOMMANDER_LOCAL_MESSAGE(20'722, kommander::registration_change)
KOMMANDER_LOCAL_MESSAGE(20'723, kommander::scope_change)
KOMMANDER_LOCAL_MESSAGE(20'724, kommander::stop_workers)
KOMMANDER_LOCAL_MESSAGE(20'725, kommander::worker_manager_tick)
KOMMANDER_LOCAL_MESSAGE(20'726, kommander::get_worker_problems)
KOMMANDER_LOCAL_MESSAGE(20'727, kommander::worker_problem_list)
