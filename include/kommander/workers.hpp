/// Workers are application actors that run only on a partition's leader (docs/reference/workers.md).
///
///   auto mailers = kommander::spawn_on_leader(node, kommander::all_partitions,
///     [](caf::actor_system& system, const kommander::worker_context& ctx) { return system.spawn(mailer, ctx); });
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "kommander/messages.hpp"
#include "kommander/state_machine.hpp"
#include "kommander/status.hpp"

namespace kommander {

/// A worker's fenced access to its partition. It fills in `partition`, `expected_term` and `expected_generation`, so a
/// stale worker's requests fail with `term_changed` or `partition_moved`. Requests for another partition fail with
/// `invalid_argument`, and all fail with `stopping` once the node has stopped.
using fenced_log =
  cafx::typed<propose_result(propose), propose_batch_result(propose_batch), propose_result(commit_proposal),
              propose_result(rollback_proposal), query_result(query), read_result(read_barrier)>;

/// A worker's assignment, according to the partition's own log. It is constant for the worker's lifetime and does not
/// keep the node alive.
struct worker_context {
  partition_id partition; ///< Partition that the node leads.
  raft_term term;         ///< The term in which it leads.
  generation current;     ///< Generation of the partition.
  /// Key hashes that the partition serves, excluding those moving out in a split. Unset if it is unrouted.
  std::optional<hash_range> keys;
  fenced_log log;                            ///< Receiver of the worker's proposals and reads.
  caf::weak_actor_ptr own_node;              ///< Weak reference to the node; use `node()`.
  std::chrono::milliseconds task_timeout{0}; ///< Time for responding to a task: the node's `proposal_timeout`.

  /// True if `key` is in `keys` or the partition is unrouted.
  [[nodiscard]] bool serves(const request_key& key) const noexcept {
    return !keys || keys->contains(key.hash());
  }

  /// Returns the node for unfenced requests, or null if it has stopped. Storing the handle keeps the node alive.
  [[nodiscard]] raft_actor node() const {
    return caf::actor_cast<raft_actor>(caf::actor_cast<caf::strong_actor_ptr>(own_node));
  }
};

/// A `worker_request` as the worker receives it.
struct worker_task {
  request_key key; ///< The request's key, if any. It is always one that this worker serves.
  bytes payload;   ///< Application-defined content, up to `payload_bytes_max` bytes.
};

/// Response to a task, returned directly or through a promise. To reject a task, `throw rejection{reason}` or return
/// `error_of({status::rejected, reason})`. Any other exception or error gives the caller `worker_failed`. The worker
/// keeps running either way.
struct worker_response {
  bytes payload; ///< Returned to the caller as `worker_result::response`; up to `response_bytes_max` bytes.
};

/// Interface of a named worker. A worker may also accept more messages, or be untyped.
using worker_actor = cafx::typed<worker_response(worker_task)>;

/// Limit on pending tasks per worker.
inline constexpr std::size_t worker_tasks_max = 1024;

/// Limit on the total size of a worker's pending tasks. A single task may exceed it.
inline constexpr std::size_t worker_task_bytes_max = std::size_t{16} << 20;

/// Spawns a worker. Calls for one registration are serialized on a dedicated thread, so they may block. An exception or
/// a null handle counts as a worker crash.
using worker_factory = std::function<any_actor(caf::actor_system& system, const worker_context& ctx)>;

/// Selects all current and future partitions except partition 0.
inline constexpr std::nullopt_t all_partitions = std::nullopt;

/// Result of `spawn_on_leader`. The registration lasts until `end` or node shutdown, even if this object is dropped.
class worker_registration {
public:
  /// For library use only; call `spawn_on_leader`.
  worker_registration(caf::weak_actor_ptr node, std::uint64_t number) : node_{std::move(node)}, number_{number} {}

  /// Stops this registration's workers and releases the factory. Thread-safe and non-blocking.
  void end() const;

private:
  caf::weak_actor_ptr node_;
  std::uint64_t number_;
};

/// Runs a worker for `partition`, or one for each of `all_partitions`, while `node` is its leader. Call it on every
/// node after every start. It does not block, so any thread or actor may call it.
///
/// A worker starts once the state machine has applied all earlier entries. It gets an exit message when leadership is
/// lost, the generation changes, the state machine halts or the node stops, and is killed 2 s later or when the node
/// terminates. A worker that exits with an error is restarted with a backoff of 100 ms to 30 s. One that exits normally
/// is restarted only in the next term or generation.
///
/// To receive `worker_request` messages, a worker needs a `name` of up to 255 bytes. If two registrations on a node
/// share a name and partition, the later one fails as if it had crashed.
///
/// Fails with `invalid_argument` for partition 0, an empty factory, an overlong name or a remote node. A factory or
/// worker that stores a handle to `node` keeps it alive until `stop`.
failure_or<worker_registration> spawn_on_leader(const raft_actor& node, std::optional<partition_id> partition,
                                                worker_factory factory, std::string name = {});

} // namespace kommander

namespace kommander::cafx {

template <>
inline constexpr bool survives_exceptions<worker_task> = true;

} // namespace kommander::cafx

KOMMANDER_LOCAL_MESSAGE(20'720, kommander::worker_task)
KOMMANDER_LOCAL_MESSAGE(20'721, kommander::worker_response)
