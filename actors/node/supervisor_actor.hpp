/// Runs the application's workers as `worker_core` orders, and gives them their requests.
///
/// Code of the application never runs in this actor. Each registration has a starter, an actor with its own thread that
/// calls the factory.
#pragma once

#include <chrono>
#include <memory>

#include "actors/node/worker_core.hpp"
#include "actors/partition/crowd_log.hpp"
#include "kommander/workers.hpp"

namespace kommander {

/// Message of `spawn_on_leader`, or without a factory of `worker_registration::end`.
struct registration_change {
  std::uint64_t number = 0;
  std::optional<partition_id> partition = {}; ///< Unset: all partitions.
  std::string name = {};
  worker_factory factory = {};
};

/// The workers of a partition have another scope. Unset: the partition has none on this node.
struct scope_change {
  partition_id partition;
  std::optional<worker_scope> scope;
};

/// The node stops, so all workers get their exit message.
struct end_workers {};

/// Timer message of the supervisor to itself. None runs while all workers are well and have no tasks.
struct supervisor_tick {};

struct get_worker_problems {};

struct worker_problem_list {
  std::vector<worker_problem> problems;
};

/// A `worker_request` names its partition, and the node is its ready leader.
using supervisor_actor =
  cafx::typed<worker_result(worker_request), void(registration_change), void(scope_change), void(end_workers),
              worker_problem_list(get_worker_problems), void(supervisor_tick)>;

struct supervisor_parts {
  caf::weak_actor_ptr node; ///< A `raft_actor`. Weak, because it owns this actor.
  node_info self;           ///< This node, as the leader in the results.
  std::shared_ptr<crowd_log> lines;
  std::chrono::milliseconds timeout{10'000}; ///< Time for the answer of a worker.
  bool has_threads = true;                   ///< False in virtual time.
};

/// An exit message ends the actor. It then answers all callers, and kills all workers.
supervisor_actor spawn_supervisor(caf::actor_system& system, supervisor_parts parts);

} // namespace kommander

KOMMANDER_LOCAL_MESSAGE(20'722, kommander::registration_change)
KOMMANDER_LOCAL_MESSAGE(20'723, kommander::scope_change)
KOMMANDER_LOCAL_MESSAGE(20'724, kommander::end_workers)
KOMMANDER_LOCAL_MESSAGE(20'725, kommander::supervisor_tick)
KOMMANDER_LOCAL_MESSAGE(20'726, kommander::get_worker_problems)
KOMMANDER_LOCAL_MESSAGE(20'727, kommander::worker_problem_list)
