/// One partition of a node: the actor drives a `raft_core` and answers its callers.
///
/// Each message is an input of the core at once. The first input sends `flush_output`, which arrives behind the waiting
/// requests. Thus the proposals of many callers become one write, and one append for each peer.
#pragma once

#include <map>
#include <memory>
#include <vector>

#include "actors/caf/copy_messages.hpp"
#include "actors/common/disk_state.hpp"
#include "actors/common/node_budget.hpp"
#include "actors/common/node_clock.hpp"
#include "actors/common/node_counters.hpp"
#include "actors/partition/compaction_core.hpp"
#include "actors/partition/crowd_log.hpp"
#include "actors/partition/leadership.hpp"
#include "actors/partition/log_tail.hpp"
#include "actors/partition/node_pace.hpp"
#include "actors/partition/snapshot_gate.hpp"
#include "actors/peers/node_directory.hpp"
#include "actors/peers/node_request.hpp"
#include "actors/raft/raft_core.hpp"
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

/// The node returns this message. It then arrives behind the proposals that are already on their way to the partition.
/// A follower gets it after a `delivery_tick`.
struct batch_tick {
  partition_id partition;
};

/// The timer for the `delivery_batcher`s of all partitions.
struct delivery_tick {};

/// Partition 0 has applied a new version of the map on this node.
struct map_update {
  std::shared_ptr<const partition_map> map;
};

/// Receives the reports of partitions. All have high priority, so those of one partition keep their order.
using node_observer =
  cafx::typed<void(leader_update), void(restore_started), void(restore_finished), void(replication_error),
              void(partition_failed), void(disk_stalled), void(map_update), void(batch_tick), void(delivery_tick)>;

// -- to the partition ---------------------------------------------------------------------------------------------

/// Messages of one peer for this partition, in order. They have high priority, so they do not wait behind proposals.
struct peer_messages {
  std::vector<raft_message> messages;
};

/// The time has advanced.
struct partition_tick {};

/// This quiesced partition relies on `peer`, which the node suspects or which has restarted.
struct peer_suspected {
  raft_id peer;
};

/// A disk of this node has become low or full, or its store has failed or was replaced.
struct disk_worsened {};

/// The map has a higher version of the state machine than before.
struct machine_version_rose {};

/// Other members are in maintenance now. Also a part of `partition_parts`.
struct maintenance_changed {
  std::shared_ptr<const std::vector<raft_id>> nodes; ///< Members in maintenance, ascending.
};

/// The partition's message to itself: the core may have output.
struct flush_output {};

/// The partition's message to itself: a ticket may have expired.
struct ticket_alarm {};

/// The partition's message to itself: the read of a feed may have waited for long enough.
struct feed_turn {};

/// A merge has removed the partition. The answer follows when its feeds have read the log, or their time is over.
struct finish_feeds {};

/// A snapshot may continue: it has a place at the `snapshot_gate`, or the time for its next part has come.
struct snapshot_turn {};

/// Ends the partition after its callers have their answers and its current writes are complete.
struct partition_stop {
  bool removed = false; ///< True if the partition was removed from this node. False if the node stops.
  std::chrono::milliseconds machine_time{1000}; ///< Maximum wait for the last answer of the state machine.
};

using partition_actor =
  cafx::typed<propose_result(propose), propose_batch_result(propose_batch), propose_result(commit_proposal),
              propose_result(rollback_proposal), propose_result(checkpoint), pending_tickets(get_pending_tickets),
              operation_result(transfer_leadership), operation_result(step_down), read_result(read_barrier),
              operation_result(retain), operation_result(release), control_result(control_proposal),
              range_part(range_export), group_report(group_request), control_result(handover_request),
              partition_status(get_partition_status), query_result(query), void(peer_messages), void(partition_tick),
              void(peer_suspected), void(disk_worsened), void(machine_version_rose), void(maintenance_changed),
              void(ticket_alarm), void(partition_stop), void(wal_written), void(wal_compacted), void(wal_read_done),
              void(batch_tick), state_part(copy_state), void(end_copy), void(snapshot_turn), log_part(copy_log),
              operation_result(retain_for_client), applied_page(read_applied), void(feed_turn),
              operation_result(finish_feeds), void(flush_output), operation_result(reseed)>;

// -- set-up -------------------------------------------------------------------------------------------------------

class awake_partitions;

struct partition_parts : partition_settings {
  raft_core_options options;
  recovered_partition recovered;
  bool incomplete = false; ///< True if the log may lack acknowledged entries, in addition to the damage in `recovered`.
  partition_info birth;    ///< The partition as it was created.
  std::uint64_t seed = 1;  ///< Seed of the random election timeouts.
  std::vector<raft_id> maintenance;                                ///< Members in maintenance, ascending.
  admission_ptr admission = std::make_shared<admission_control>(); ///< Shared with the ports.
  std::shared_ptr<node_budget> tails = std::make_shared<node_budget>(queue_cost{});   ///< Shared by the partitions.
  std::shared_ptr<node_budget> history = std::make_shared<node_budget>(queue_cost{}); ///< The same.
  std::shared_ptr<snapshot_gate> snapshots = std::make_shared<snapshot_gate>(1, 0);   ///< The same.
  std::shared_ptr<slow_operation_log> slow_commits; ///< Shared by the partitions of the node.
  std::shared_ptr<node_counters> counters;          ///< Shared by the partitions of the node.
  std::shared_ptr<budget_share> proposals; ///< The node charges each proposal; the partition returns the charge.
  std::shared_ptr<budget_share> writes;    ///< Entries on their way to the disk.
  std::shared_ptr<disk_state> disk = std::make_shared<disk_state>(); ///< Shared by the partitions of the node.
  std::shared_ptr<const node_directory> links;
  std::shared_ptr<node_clock> clock;       ///< Shared by the partitions of the node.
  std::shared_ptr<awake_partitions> sleep; ///< The same.
  std::shared_ptr<node_pace> pace;         ///< The same.
  std::shared_ptr<crowd_log> lines;        ///< The same.
  wal_writer writer;                       ///< Gets all writes of this partition.
  wal_reader reader;
  machine_handle machine;
  std::uint64_t cluster = 0;                  ///< Random id of the cluster. 0: not known yet.
  std::vector<std::uint64_t> former_clusters; ///< Former ids of the cluster, from before its recoveries.
  log_actor forwarder;          ///< Receives requests for which this node no longer leads. Invalid: they are refused.
  caf::weak_actor_ptr observer; ///< A `node_observer`. It is weak, so that an unused node can end.
  std::string
    former_failure; ///< Reason why the replica had failed, if it starts again for a reseed. Empty: a usual start.
};

/// Returns the cost of a request in the node's budget.
queue_cost cost_of(const propose& request) noexcept;
queue_cost cost_of(const propose_batch& request) noexcept;

/// Cost of a decision or a checkpoint.
inline constexpr queue_cost small_request{1, 64};

/// Makes a partition. With its first message, it begins to take part in Raft and to deliver the committed entries.
partition_actor spawn_partition(caf::actor_system& system, partition_parts parts);

} // namespace kommander

KOMMANDER_LOCAL_MESSAGE(20'360, kommander::leader_update)
KOMMANDER_LOCAL_MESSAGE(20'361, kommander::map_update)
KOMMANDER_LOCAL_MESSAGE(20'362, kommander::control_proposal)
KOMMANDER_LOCAL_MESSAGE(20'363, kommander::control_result)
KOMMANDER_LOCAL_MESSAGE(20'364, kommander::range_export)
KOMMANDER_LOCAL_MESSAGE(20'365, kommander::range_part)
KOMMANDER_LOCAL_MESSAGE(20'366, kommander::group_request)
KOMMANDER_LOCAL_MESSAGE(20'367, kommander::group_report)
KOMMANDER_LOCAL_MESSAGE(20'368, kommander::member_request)
KOMMANDER_LOCAL_MESSAGE(20'369, kommander::handover_request)
KOMMANDER_LOCAL_MESSAGE(20'370, kommander::leader_load_request)
KOMMANDER_LOCAL_MESSAGE(20'371, kommander::load_report)
KOMMANDER_LOCAL_MESSAGE(20'372, kommander::progress_request)
KOMMANDER_LOCAL_MESSAGE(20'373, kommander::progress_report)
KOMMANDER_LOCAL_MESSAGE(20'374, kommander::status_request)
KOMMANDER_LOCAL_MESSAGE(20'375, kommander::status_report)
KOMMANDER_LOCAL_MESSAGE(20'376, kommander::forwarded_request)
KOMMANDER_LOCAL_MESSAGE(20'377, kommander::forwarded_reply)
KOMMANDER_LOCAL_MESSAGE(20'378, kommander::batch_tick)
KOMMANDER_LOCAL_MESSAGE(20'379, kommander::peer_messages)
KOMMANDER_LOCAL_MESSAGE(20'380, kommander::partition_tick)
KOMMANDER_LOCAL_MESSAGE(20'381, kommander::peer_suspected)
KOMMANDER_LOCAL_MESSAGE(20'382, kommander::maintenance_changed)
KOMMANDER_LOCAL_MESSAGE(20'383, kommander::ticket_alarm)
KOMMANDER_LOCAL_MESSAGE(20'384, kommander::partition_stop)
KOMMANDER_LOCAL_MESSAGE(20'385, kommander::delivery_tick)
KOMMANDER_LOCAL_MESSAGE(20'456, kommander::disk_worsened)
KOMMANDER_LOCAL_MESSAGE(20'397, kommander::snapshot_turn)
KOMMANDER_LOCAL_MESSAGE(20'398, kommander::flush_output)
KOMMANDER_LOCAL_MESSAGE(20'770, kommander::machine_version_rose)
KOMMANDER_LOCAL_MESSAGE(20'746, kommander::feed_turn)
KOMMANDER_LOCAL_MESSAGE(20'748, kommander::finish_feeds)
