/// The actor for one partition replica. It drives a `raft_core` and responds to its callers.
///
/// Each message is fed to the core immediately. The first input sends `flush_output`, which queues behind the waiting
/// requests, so proposals from many callers become one write and one append per peer.
#pragma once

#include <map>
#include <memory>
#include <vector>

#include "actors/caf/copy_messages.hpp"
#include "actors/common/disk_state.hpp"
#include "actors/common/node_budget.hpp"
#include "actors/common/node_clock.hpp"
#include "actors/common/node_counters.hpp"
#include "actors/partition/compaction/compaction_core.hpp"
#include "actors/partition/compaction/log_tail.hpp"
#include "actors/partition/curable_stops.hpp"
#include "actors/partition/election_limiter.hpp"
#include "actors/partition/leadership.hpp"
#include "actors/partition/read/term_checker_actor.hpp"
#include "actors/partition/snapshot/snapshot_limiter.hpp"
#include "actors/partition/snapshot/snapshot_work.hpp"
#include "actors/partition/throttled_logger.hpp"
#include "actors/raft/raft_core.hpp"
#include "actors/rpc/node_calls.hpp"
#include "actors/rpc/node_directory.hpp"
#include "actors/rpc/node_request.hpp"
#include "actors/wal_scheduler/slow_operation_log.hpp"
#include "actors/wal_scheduler/wal_reader_actor.hpp"
#include "actors/wal_scheduler/wal_writer_actor.hpp"
#include "kommander/messages.hpp"
#include "kommander/state_machine.hpp"
#include "kommander/transport.hpp"

namespace kommander {

// -- to the node --------------------------------------------------------------------------------------------------

/// The partition's leadership has changed.
struct leader_update {
  partition_id partition;
  leadership what;
};

/// The node echoes this message, so that it arrives behind the proposals already on their way to the partition. A
/// follower receives it after a `delivery_tick`.
struct batch_tick {
  partition_id partition;
};

/// The timer for the `delivery_batcher`s of all partitions.
struct delivery_tick {};

/// Partition 0 has applied a new version of the map on this node.
struct map_update {
  std::shared_ptr<const partition_map> map;
};

/// Receives partition reports. All are sent with high priority, so each partition's reports stay in order.
using node_observer =
  cafx::typed<void(leader_update), void(restore_started), void(restore_finished), void(replication_error),
              void(partition_failed), void(disk_stalled), void(map_update), void(batch_tick), void(delivery_tick)>;

// -- to the partition ---------------------------------------------------------------------------------------------

/// One peer's messages for this partition, in order. Sent with high priority, so they do not wait behind proposals.
struct peer_messages {
  std::vector<raft_message> messages;
};

/// Drives the timeouts of an active partition.
struct partition_tick {};

/// This quiesced partition relies on `peer`, which the node suspects or which has restarted.
struct peer_suspected {
  raft_id peer;
  bool disconnected = false; ///< See `peer_disconnected_input`. Sent to all partitions, maybe without the disk number.
};

/// A local disk has become low on space or full, has begun or ceased to hang, or the store has failed or been replaced.
struct disk_degraded {};

/// The state machine version in the map has increased.
struct machine_version_raised {};

/// The set of members in maintenance has changed. `partition_parts` carries the initial set.
struct maintenance_changed {
  std::shared_ptr<const std::vector<raft_id>> nodes; ///< Members in maintenance, ascending.
};

/// Self-message: the core may have output.
struct flush_output {};

/// Self-message: a ticket may have expired.
struct ticket_timer {};

/// Self-message: a feed read may have reached its deadline.
struct feed_timer {};

/// A merge has removed the partition. It responds once its feeds have read the rest of the log or timed out.
struct drain_feeds {};

/// A snapshot can proceed: the `snapshot_limiter` has granted it a slot, or its next part is due.
struct resume_snapshots {};

/// Stops the partition once its callers have their responses and in-flight writes have completed.
struct partition_stop {
  bool removed = false; ///< True if the partition was removed from this node. False if the node stops.
  std::chrono::milliseconds machine_timeout{1000}; ///< Maximum wait for the state machine's last response.
};

using partition_actor =
  cafx::typed<propose_result(propose), propose_batch_result(propose_batch), propose_result(commit_proposal),
              propose_result(rollback_proposal), propose_result(checkpoint), pending_tickets(get_pending_tickets),
              operation_result(transfer_leadership), operation_result(step_down), read_result(read_barrier),
              operation_result(retain), operation_result(release), control_result(control_proposal),
              range_part(range_export), group_report(group_request), control_result(leader_transfer_request),
              partition_status(get_partition_status), query_result(query), void(peer_messages), void(partition_tick),
              void(peer_suspected), void(disk_degraded), void(machine_version_raised), void(maintenance_changed),
              void(ticket_timer), void(partition_stop), void(wal_written), void(wal_compacted), void(wal_read_done),
              void(batch_tick), state_part(copy_state), void(end_copy), void(resume_snapshots), log_part(copy_log),
              operation_result(retain_for_client), applied_page(read_applied), void(feed_timer),
              operation_result(drain_feeds), void(flush_output), operation_result(reseed),
              operation_result(erasure_request), void(term_checked_input)>;

// -- set-up -------------------------------------------------------------------------------------------------------

class active_partitions;

struct partition_parts : partition_settings {
  raft_core_options options;
  recovered_partition recovered;
  bool incomplete = false; ///< True if the log may lack acknowledged entries, in addition to the damage in `recovered`.
  partition_info initial_config;                                   ///< The partition as it was created.
  std::uint64_t seed = 1;                                          ///< Seeds the randomized election timeouts.
  std::vector<raft_id> maintenance;                                ///< Members in maintenance, ascending.
  admission_ptr admission = std::make_shared<admission_control>(); ///< Shared with the ports.
  std::shared_ptr<node_budget> tails = std::make_shared<node_budget>(queue_cost{});       ///< Node-wide.
  std::shared_ptr<node_budget> history = std::make_shared<node_budget>(queue_cost{});     ///< Node-wide.
  std::shared_ptr<snapshot_limiter> snapshots = std::make_shared<snapshot_limiter>(1, 0); ///< Node-wide.
  std::shared_ptr<snapshot_work> snapshot_requests = std::make_shared<snapshot_work>();   ///< Node-wide.
  std::shared_ptr<slow_operation_log> slow_commits;                                       ///< Node-wide.
  std::shared_ptr<node_counters> counters;                                                ///< Node-wide.
  std::shared_ptr<budget_share> proposals; ///< The node charges each proposal; the partition refunds it.
  std::shared_ptr<budget_share> writes;    ///< Budget for entries that are not on disk yet.
  std::shared_ptr<disk_state> disk = std::make_shared<disk_state>();          ///< Node-wide.
  std::shared_ptr<curable_stops> stops = std::make_shared<curable_stops>();   ///< Node-wide.
  std::shared_ptr<followed_terms> terms = std::make_shared<followed_terms>(); ///< Node-wide.
  std::shared_ptr<const node_directory> links;
  std::shared_ptr<node_clock> clock;           ///< Node-wide.
  std::shared_ptr<active_partitions> active;   ///< Node-wide.
  std::shared_ptr<election_limiter> elections; ///< Node-wide.
  std::shared_ptr<throttled_logger> logger;    ///< Node-wide.
  wal_writer writer;                           ///< Gets all writes of this partition.
  wal_reader reader;
  machine_handle machine;
  std::uint64_t cluster = 0;                  ///< Random cluster id. 0: not known yet.
  std::vector<std::uint64_t> former_clusters; ///< Ids that the cluster had before its recoveries.
  log_actor forwarder; ///< Takes over requests when this node no longer leads. Invalid: they are rejected.
  term_checker_actor term_checker;
  caf::weak_actor_ptr observer;   ///< A `node_observer`. Weak, so that an unreferenced node can terminate.
  std::string previous_failure;   ///< Why the replica failed, if it is restarting for a reseed. Empty: a normal start.
  bool had_broken_import = false; ///< True if the last import before this start threw an exception.
};

/// Returns the cost of a request in the node's budget.
queue_cost cost_of(const propose& request) noexcept;
queue_cost cost_of(const propose_batch& request) noexcept;

/// Cost of a decision or a checkpoint.
inline constexpr queue_cost small_request_cost{1, 64};

/// Spawns a partition lazily. On its first message it starts taking part in Raft and delivering committed entries.
partition_actor spawn_partition(caf::actor_system& system, partition_parts parts);

} // namespace kommander

KOMMANDER_LOCAL_MESSAGE(20'360, kommander::leader_update)
KOMMANDER_LOCAL_MESSAGE(20'361, kommander::map_update)
KOMMANDER_LOCAL_MESSAGE(20'378, kommander::batch_tick)
KOMMANDER_LOCAL_MESSAGE(20'379, kommander::peer_messages)
KOMMANDER_LOCAL_MESSAGE(20'380, kommander::partition_tick)
KOMMANDER_LOCAL_MESSAGE(20'381, kommander::peer_suspected)
KOMMANDER_LOCAL_MESSAGE(20'382, kommander::maintenance_changed)
KOMMANDER_LOCAL_MESSAGE(20'383, kommander::ticket_timer)
KOMMANDER_LOCAL_MESSAGE(20'384, kommander::partition_stop)
KOMMANDER_LOCAL_MESSAGE(20'385, kommander::delivery_tick)
KOMMANDER_LOCAL_MESSAGE(20'456, kommander::disk_degraded)
KOMMANDER_LOCAL_MESSAGE(20'397, kommander::resume_snapshots)
KOMMANDER_LOCAL_MESSAGE(20'398, kommander::flush_output)
KOMMANDER_LOCAL_MESSAGE(20'770, kommander::machine_version_raised)
KOMMANDER_LOCAL_MESSAGE(20'746, kommander::feed_timer)
KOMMANDER_LOCAL_MESSAGE(20'748, kommander::drain_feeds)
