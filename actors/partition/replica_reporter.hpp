/// Reports this replica's leader and state to the node, in log lines and in the status.
#pragma once

#include "actors/common/voter_clocks.hpp"
#include "actors/partition/apply/machine_driver.hpp"
#include "actors/partition/replica_monitor.hpp"

namespace kommander {

class replica_reporter {
public:
  replica_reporter(const local_replica& replica, const machine_driver& machine, const partition_parts& parts)
    : replica_{replica},
      machine_{machine},
      counters_{*parts.counters},
      disk_{*parts.disk},
      damage_{parts.recovered.damage} {}

  /// Notifies the node if the leadership state has changed.
  void report();

  /// Notifies the node, once, that the restore is complete. True if this call did so.
  bool report_restored();

  /// Logs the unresponsive members while there is no leader. Call on every tick.
  void report_missing();

  /// True if the last report named this node as the leader.
  [[nodiscard]] bool was_reported_leader() const noexcept {
    return reported_.leader == replica_.core().options().self;
  }

  /// True while the node polls other members, because the voters consider the log clock slow but are too few to move
  /// it.
  [[nodiscard]] bool awaits_clock() const {
    return replica_.ticket_clock.uncertainty().count() > 0 && replica_.now() < clock_poll_deadline_;
  }

  void on_vote(raft_id voter, raft_term term, const vote_reply& vote);
  void on_heartbeat(const heartbeat& beat);
  void log_unknown_sender(raft_id sender);

  /// Returns the parts of the status that the core, the state machine and `watch` know.
  [[nodiscard]] partition_status describe(const replica_monitor& watch) const;

private:
  void record_clock(raft_id voter, std::uint64_t wall);
  void report_quarantine();
  [[nodiscard]] std::optional<served_keys> keys_for_workers();
  [[nodiscard]] bool is_ready() const noexcept;
  [[nodiscard]] std::string explain_quarantine() const;
  [[nodiscard]] std::string explain_failure() const;

  const local_replica& replica_;
  const machine_driver& machine_;
  node_counters& counters_;
  const disk_state& disk_;
  const std::string& damage_; ///< Log corruption found at startup; may be empty.
  voter_clocks clocks_;
  raft_term clocks_term_; ///< Election in which `clocks_` were read.
  time_point clock_poll_deadline_{};
  leadership reported_;
  std::optional<served_keys> served_keys_; ///< Keys served at the last report as leader.
  log_index keys_changed_index_;           ///< Commit index when they last changed.
  bool restore_reported_ = false;          ///< The node has been notified that the restore is complete.
  bool quarantined_ = false;               ///< The quarantine state that was last logged.
  bool was_campaigning_ = false;           ///< True if the replica campaigned at the last report.
  bool snapshot_required_ = false;         ///< Taken from the leader's last heartbeat.
  time_point missing_members_log_due_{};   ///< Next time to log the members that do not respond.
  time_point unknown_sender_log_due_{};    ///< Next time to log an unknown sender.
};

} // namespace kommander
