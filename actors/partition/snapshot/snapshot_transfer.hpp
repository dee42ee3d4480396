/// Moves snapshots between the core and the state machine: exports on a leader, imports on a follower or from a backup.
#pragma once

#include "actors/partition/compaction/log_compactor.hpp"
#include "actors/partition/snapshot/copy_service.hpp"
#include "actors/replicated/restored_part.hpp"

namespace kommander {

class snapshot_transfer {
public:
  /// `set_timer` must arrange for `continue_exports` to be called after the given delay.
  snapshot_transfer(local_replica& replica, replica_owner& owner, machine_driver& machine, log_compactor& compactor,
                    copy_service& copies, snapshot_export& exports, replica_monitor& watch,
                    const partition_parts& parts, std::function<void(time_span)> set_timer);

  /// Handles the snapshot work in the core's output.
  void serve(raft_output& out);

  void continue_exports();

  /// Releases the slots of unresponsive peers. Call on every tick.
  void watch_peers();

  /// True if a peer would wait in vain for a snapshot. After an exception, another replica may yet take over and
  /// export.
  [[nodiscard]] bool cannot_export() const;

  /// Sends the next queued part once the state machine is ready. `entries_wait`: some committed entries have not yet
  /// entered the replicated state.
  void continue_import(bool entries_wait);

  /// Rejects a reseed's last part if it cannot reach the state machine, because the log accepts no entries meanwhile.
  void watch_import();

  /// Returns and clears the reason why the last snapshot was not imported. Empty: none was rejected.
  std::string take_rejection() {
    return std::exchange(rejection_, {});
  }

  /// Stops waiting for an unresponsive state machine.
  void on_halt();

  /// Sends the state machine one part of the backup state embedded in a restored log.
  void deliver_restored(restored_part part);

  void describe(raft_id peer, peer_status& result) const;

  /// Releases all state machine sessions and limiter slots when the partition stops.
  void end_all();

private:
  /// A part of a snapshot that the state machine is importing.
  struct inflight_part {
    snapshot_session session = 0;
    std::uint64_t end = 0;
    bool last = false;
  };

  void close(raft_id peer, snapshot_session session);
  void request_export(const snapshot_export::machine_request& request);
  [[nodiscard]] bool is_export_ahead_of_core() const;
  void import_part(snapshot_import::part part, std::uint64_t end);
  [[nodiscard]] std::optional<replicated_state> imported_state() const;
  void on_import_result(const import_result& reply);
  void finish_import();
  void reject_import(snapshot_session session, const std::string& cause);
  void end_import();

  local_replica& replica_;
  replica_owner& owner_;
  machine_driver& machine_;
  log_compactor& compactor_;
  copy_service& copies_;
  snapshot_export& exports_;
  replica_monitor& monitor_;
  node_counters& counters_;
  std::function<void(time_span)> set_timer_;
  snapshot_scheduler scheduler_;
  bool export_failed_ = false; ///< True if the state machine has rejected the last export for a peer.
  snapshot_import import_;
  ring_queue<snapshot_write>
    received_parts_; ///< One session's parts queued for the state machine, bounded by the leader's window.
  std::optional<inflight_part> inflight_;
  std::string rejection_;
  bool metadata_only_ = false;       ///< Only the replicated state is being imported.
  std::uint64_t restored_bytes_ = 0; ///< Bytes of the restored state that the state machine has imported.
};

} // namespace kommander
